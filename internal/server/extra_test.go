package server

import (
	"testing"
	"testing/synctest"
	"time"
)

// echoAs is echo with a client id.
func (c *client) echoAs(id string, correlation int32) {
	frame := request(testEcho, 0, correlation, nil)
	frame = append(append(frame[:13], byte(len(id))), id...)
	frame[3] = byte(len(frame) - 4)
	c.write(frame)
}

func TestNodesGetInBehindALeak(t *testing.T) {
	for _, leakSends := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			const possible = 80
			x := newTest(t)
			x.options.Config.Network.PossibleConnections, x.options.Config.Network.ExtraConnections = possible-10, 10
			leak := func() {
				for range 2 * possible {
					if c := x.connect(); leakSends {
						c.echo(1, "")
					}
					synctest.Wait()
				}
			}
			first := x.connect()
			leak()
			served := []*client{first}
			for _, id := range []string{"broker-2-fetcher", "broker-2-fetcher-0", "broker-2", "raft-client-2", "2", "ottla"} {
				c := x.connect()
				c.echoAs(id, 1)
				c.expect(1, "")
				served = append(served, c)
			}
			leak()
			for _, c := range served {
				c.echo(2, "stays")
				c.expect(2, "stays")
			}
			synctest.Wait()
			if n, u := x.server.Connections(), x.server.Usage()[0]; n > possible || !u.Full() || u.Key != "" || u.OfBusiest != n {
				t.Errorf("%d connections, %+v", n, u)
			}
			x.expectOne("out of connections", "file descriptors")
		})
	}
}

func TestLeakedConnectionsMakeRoomForClients(t *testing.T) {
	for _, leakSends := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			x := newTest(t)
			x.options.Config.Network.PossibleConnections, x.options.Config.Network.ExtraConnections = 14, 2
			var leaked []*client
			for range 13 {
				c := x.connect()
				if leaked = append(leaked, c); leakSends {
					c.echo(1, "")
					c.expect(1, "")
				}
				<-time.After(time.Second)
			}
			working := x.connect()
			working.echo(1, "")
			working.expect(1, "")
			x.connect()
			synctest.Wait()
			late := x.connect()
			late.echo(1, "gets in")
			late.expect(1, "gets in")
			working.echo(2, "stays")
			working.expect(2, "stays")
			synctest.Wait()
			if x.server.Connections() != len(leaked)+2 {
				t.Errorf("%d connections, want one closed", x.server.Connections())
			}
		})
	}
}
