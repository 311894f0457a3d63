package server

import (
	"crypto/tls"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/health"
	"ottla/internal/testkit/securitytest"
)

// storm lets n clients of one host connect at once. Each tries again until login succeeds. It
// returns the number of attempts.
func (x *test) storm(n int, login func(*client) bool) int {
	var attempts atomic.Int64
	var all sync.WaitGroup
	for range n {
		all.Go(func() {
			for attempts.Add(1) < 20*int64(n) && !login(x.connect()) {
				time.Sleep(time.Second)
			}
		})
	}
	all.Wait()
	return int(attempts.Load())
}

// Each step of a handshake waits a second for a processor. So a connection is in the queue for
// longer than the time limit of its handshake.
func TestStormOnABusyNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const clients = 60
		x := newSecureTest(t, "SASL_SSL", "ssl.keystore.key="+securitytest.NewAuthority().KeyStore("node", 99, "node"))
		x.start()
		processors := x.server.processors
		for range cap(processors) - 1 {
			processors <- struct{}{}
		}
		var over atomic.Bool
		var busy sync.WaitGroup
		busy.Go(func() {
			for !over.Load() {
				processors <- struct{}{}
				time.Sleep(time.Second)
				<-processors
			}
		})
		attempts := x.storm(clients, func(c *client) bool {
			secure := tls.Client(c.nc, &tls.Config{InsecureSkipVerify: true, CurvePreferences: []tls.CurveID{tls.X25519}})
			c.nc = secure
			return secure.Handshake() == nil && c.say("hello:PLAIN") != "closed" && c.say("auth:/a/p") == "60000ms"
		})
		over.Store(true)
		busy.Wait()
		if attempts != clients {
			t.Errorf("%d clients needed %d attempts: %q", clients, attempts, x.log.take())
		}
		if w := x.server.Warnings(1); len(w) != 1 || w[0].Code != health.LoginsDelayed {
			t.Errorf("health: %+v", w)
		}
	})
}

// The clients need longer than the usual grace period, as when their own host is overloaded.
func TestStormOfSlowClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const clients = 200
		x := newSecureTest(t, "SASL_PLAINTEXT")
		x.options.Config.Network.MaxIdle = -1
		x.start()
		attempts := x.storm(clients, func(c *client) bool {
			defer c.nc.Close()
			c.say("hello:PLAIN")
			time.Sleep(4 * time.Second)
			return c.say("auth:/a/p") == "60000ms"
		})
		if attempts > 2*clients {
			t.Errorf("%d clients needed %d attempts", clients, attempts)
		}
	})
}

// The least patient Kafka clients give up after 10 s.
func TestFloodDoesNotKeepOutAClient(t *testing.T) {
	for name, sent := range map[string][]byte{"nothing": nil, "half a request": loginFrame("hello:PLAIN")[:9], "half a login": loginFrame("hello:PLAIN")} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				x := newSecureTest(t, "SASL_PLAINTEXT")
				x.options.Config.Network.MaxConnections = 400
				began := time.Now()
				for i := range 4096 { // a full backlog
					if c := x.connectFrom(fmt.Sprintf("10.1.%d.%d:1", i/256, i%256)); sent != nil {
						c.write(sent)
					}
				}
				c := x.connect()
				c.say("hello:PLAIN")
				if got := c.say("auth:/a/p"); got != "60000ms" || time.Since(began) > 9*time.Second {
					t.Errorf("%s after %v", got, time.Since(began))
				}
			})
		})
	}
}

// The client needs a second between two steps of its login, as for SCRAM on a busy host.
func TestSilentConnectionsLeaveTimeForALogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newSecureTest(t, "SASL_PLAINTEXT")
		x.options.Config.Network.MaxConnections = 400
		flood := func() {
			for range 2000 {
				x.connect()
			}
		}
		flood()
		c := x.connect()
		c.say("hello:PLAIN")
		flood() // takes about a second
		if got := c.say("auth:/a/p"); got != "60000ms" {
			t.Error(got)
		}
	})
}
