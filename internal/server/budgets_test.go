package server

import (
	"context"
	"fmt"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/admission"
	"ottla/internal/api"
	"ottla/internal/budgets"
	"ottla/internal/health"
	"ottla/internal/testkit/budgettest"
)

const busiest = "10.0.0.7"

func (x *test) monitor() *budgets.Monitor {
	synctest.Wait()
	return budgettest.Monitor(x.server.Budgets)
}

func (x *test) connectBusiest() *client { return x.connectFrom(busiest + ":1") }

func TestBudgetOfConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newTest(t)
		x.options.Config.Network.MaxConnections = 5
		x.connect()
		for range 3 {
			x.connectBusiest()
		}
		budgettest.Want(t, x.monitor(), budgets.Connections, health.StateWarning, busiest+`", with 3 connections`)
	})
}

func TestBudgetOfLogins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newSecureTest(t, "SASL_PLAINTEXT")
		x.options.Config.Network.MaxConnections = 80
		for range 20 {
			x.connectBusiest()
		}
		budgettest.Want(t, x.monitor(), budgets.Logins, health.StateWarning, busiest)
		x.connectBusiest()
		time.Sleep(admission.UsualGrace)
		budgettest.Want(t, x.monitor(), budgets.Logins, health.StateProblem, busiest)
		x.log.take()
	})
}

func TestBudgetsOfRequests(t *testing.T) {
	for _, controller := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			x, gate := newTest(t), make(chan struct{})
			defer close(gate)
			x.options.Config.Network.QueuedMaxRequestBytes = 200 << 10
			x.options.Config.Listeners[0].Controller = controller
			x.echo = func(context.Context, *api.Request) (api.Reply, error) {
				<-gate
				return api.Reply{None: true}, nil
			}
			x.connectBusiest().write(request(testEcho, 0, 1, make([]byte, 190<<10)))
			if controller {
				budgettest.Want(t, x.monitor(), budgets.NodeListeners, health.StateWarning, busiest)
			} else {
				budgettest.Want(t, x.monitor(), budgets.Requests, health.StateWarning, busiest)
			}
		})
	}
}

func TestBudgetOfResponses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newCrowded(t)
		for i := range int32(unreadLimit) {
			c := x.connectBusiest()
			c.echo(i, "large")
			defer c.nc.Close()
		}
		budgettest.Want(t, x.monitor(), budgets.Responses, health.StateWarning, busiest)
	})
}

func TestBudgetOfWaitingRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, gate := newTest(t), make(chan struct{})
		defer close(gate)
		x.echo = func(_ context.Context, r *api.Request) (api.Reply, error) {
			if r.Wait(30 << 20) {
				<-gate
			}
			return api.Reply{None: true}, nil
		}
		x.connectBusiest().echo(1, "")
		budgettest.Want(t, x.monitor(), budgets.WaitingRequests, health.StateWarning, busiest)
		x.connect().echo(2, "")
		budgettest.Want(t, x.monitor(), budgets.WaitingRequests, health.StateProblem, busiest)
	})
}

func TestBudgetOfTheLargestResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newTest(t)
		x.options.Config.Network.MaxIdle = -1
		x.echo = func(_ context.Context, r *api.Request) (api.Reply, error) {
			mib, _ := strconv.Atoi(string(r.Body))
			return reply(nil), r.Meter.Charge(mib << 20)
		}
		c := x.connectBusiest()
		for i, mib := range []int{60, 1} {
			c.echo(int32(i), fmt.Sprint(mib))
			c.expect(int32(i), "")
		}
		budgettest.Want(t, x.monitor(), budgets.LargestResponse, health.StateWarning, busiest)
		time.Sleep(keepLargestResponse + time.Minute)
		if got := x.monitor().Findings(); got != nil {
			t.Errorf("later: %v", got)
		}
		c.echo(2, "65")
		c.expectClosed()
		budgettest.Want(t, x.monitor(), budgets.LargestResponse, health.StateProblem, busiest)
		x.log.take()
	})
}

// A client repeats a request that outgrows the limit, while another takes memory for responses and reads nothing.
func TestTooLargeResponsesBesideAClientThatDoesNotRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newCrowded(t)
		answer := x.echo
		x.echo = func(ctx context.Context, r *api.Request) (api.Reply, error) {
			for mib := 0; mib < 65 && string(r.Body) == "all"; mib++ {
				if err := r.Meter.Charge(1 << 20); err != nil {
					return api.Reply{}, err
				}
			}
			return answer(ctx, r)
		}
		for range 3 {
			x.ask(unreadLimit, same)
			greedy := x.connectBusiest()
			greedy.echo(1, "all")
			synctest.Wait()
			other := x.connect()
			other.echo(2, "large")
			if _, body := other.read(); len(body) != unreadSize {
				t.Errorf("another client gets %d bytes", len(body))
			}
			greedy.expectClosed()
		}
		budgettest.Want(t, x.monitor(), budgets.LargestResponse, health.StateProblem, busiest)
		time.Sleep(time.Hour)
		if held := x.server.use(x.server.leaving).Used; held != 0 {
			t.Errorf("closed connections hold %d bytes", held)
		}
		x.log.take()
	})
}
