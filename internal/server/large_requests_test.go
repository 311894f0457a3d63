package server

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/api"
)

// TestLargeRequestSlots has one slot. While a large request is in it, small requests and Produce
// pass, and another large request waits until the first one does what the case says.
func TestLargeRequestSlots(t *testing.T) {
	for name, wait := range map[string]time.Duration{"responds": 0, "fails": 0, "parks": 0, "lacks memory": 0, "hangs": slotLease} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				x, large := newTest(t), strings.Repeat("x", largeRequest+1)
				proceed, end, entered := make(chan struct{}), make(chan struct{}), make(chan time.Time, 1)
				defer close(end)
				x.echo = func(_ context.Context, r *api.Request) (api.Reply, error) {
					if r.Header.CorrelationID == 1 {
						<-proceed
						return actInSlot(x, name, r, end)
					}
					if len(r.Body) > largeRequest {
						entered <- time.Now()
					}
					return reply(nil), nil
				}
				x.start()
				x.server.largeRequestSlots = make(chan struct{}, 1)
				first, second, other, began := x.connect(), x.connect(), x.connect(), time.Now()
				first.echo(1, large)
				synctest.Wait()
				second.echo(2, large)
				other.echo(3, "")
				other.expect(3, "")
				other.produce(4, large)
				other.expect(4, large)
				synctest.Wait()
				if len(entered) > 0 {
					t.Error("two requests are in one slot")
				}
				close(proceed)
				if waited := (<-entered).Sub(began); waited != wait {
					t.Errorf("the second request waited %v, want %v", waited, wait)
				}
				second.expect(2, "")
				first.nc.Close()
				synctest.Wait()
				x.log.take()
			})
		})
	}
}

func TestWhoNeedsASlot(t *testing.T) {
	fetch, commit := &api.Endpoint{Key: 1}, &api.Endpoint{Key: 8}
	client, large := &conn{listener: &listener{}}, &api.Request{Body: make([]byte, largeRequest+1)}
	if !client.needsSlot(fetch, large) || client.needsSlot(commit, large) {
		t.Error("a large Fetch needs a slot, a large OffsetCommit does not")
	}
	for _, node := range []*conn{{listener: &listener{protected: true}}, {listener: &listener{}, session: api.Session{Controller: true}}} {
		if node.needsSlot(fetch, large) {
			t.Error("a node waits for clients")
		}
	}
}

func actInSlot(x *test, what string, r *api.Request, end <-chan struct{}) (api.Reply, error) {
	switch what {
	case "responds": // and its client does not read
		return reply(make([]byte, 1<<20)), nil
	case "fails":
		return api.Reply{}, errDst
	case "parks":
		r.Wait(1)
	case "lacks memory":
		all := share{budget: x.server.leaving}
		all.take(all.budget.capacity, nil)
		go func() {
			<-end
			all.give(all.held)
		}()
		return reply(nil), r.Meter.Charge(1 << 20)
	}
	<-end
	return reply(nil), nil
}
