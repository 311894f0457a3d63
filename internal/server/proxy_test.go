package server

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/api"
	"ottla/internal/testkit/securitytest"
)

const (
	balancer     = "10.0.0.1:1234"
	balancersKey = "listener.name.plaintext.ottla.proxy.protocol.networks"
	headerV1     = "PROXY TCP4 192.0.2.7 10.0.0.9 40000 9092\r\n"
	signatureV2  = "\r\n\r\n\x00\r\nQUIT\n"
	addressesV2  = "\xc0\x00\x02\x07\x0a\x00\x00\x09\x9c\x40\x23\x84"
	headerV2     = signatureV2 + "\x21\x11\x00\x0c" + addressesV2
	localV2      = signatureV2 + "\x20\x00\x00\x00"
)

// newBalancedTest trusts 10.0.0.0/24 by default. Metadata answers with the client's address.
func newBalancedTest(t *testing.T, protocol string, set ...string) *test {
	if !strings.Contains(fmt.Sprint(set), balancersKey) {
		set = append(set, balancersKey+"=10.0.0.0/24")
	}
	if protocol == "SSL" {
		key, certificate, _ := strings.Cut(securitytest.NewAuthority().KeyStore("node", 9, "127.0.0.1"), "-----BEGIN CERTIFICATE")
		set = append(set, "ssl.keystore.type=PEM", "ssl.keystore.key="+key, "ssl.keystore.certificate.chain=-----BEGIN CERTIFICATE"+certificate)
	}
	x := newSecureTest(t, protocol, set...)
	x.log.take() // the certificate is short-lived
	x.echo = func(_ context.Context, r *api.Request) (api.Reply, error) {
		return reply([]byte(r.Session.Peer.String())), nil
	}
	return x
}

// send does not wait until the server has read everything.
func (c *client) send(text string) *client {
	go func() { _, _ = io.WriteString(c.nc, text) }()
	return c
}

var whoAmI = string(request(testEcho, 0, 1, nil))

func (x *test) expectQuiet() {
	x.Helper()
	synctest.Wait()
	if lines := x.log.take(); len(lines) > 0 {
		x.Errorf("the log has %q", lines)
	}
}

func TestProxyHeaderNamesTheClient(t *testing.T) {
	for header, want := range map[string]string{
		headerV1: "192.0.2.7:40000",
		headerV2: "192.0.2.7:40000",
		signatureV2 + "\x21\x11\x00\x11" + addressesV2 + "\xea\x00\x02ab": "192.0.2.7:40000",
		"PROXY TCP6 2001:db8::7 2001:db8::9 40000 9092\r\n":               "[2001:db8::7]:40000",
		"PROXY TCP6 ::ffff:192.0.2.7 ::1 40000 9092\r\n":                  "192.0.2.7:40000",
		"PROXY TCP4 127.0.0.1 127.0.0.1 40000 9092\r\n":                   balancer,
		localV2: balancer,
		signatureV2 + "\x20\x11\x00\x0c" + addressesV2: balancer,
		signatureV2 + "\x21\x12\x00\x0c" + addressesV2: "0.0.0.0:0",
		signatureV2 + "\x21\x00\x00\x00":               "0.0.0.0:0",
		signatureV2 + "\x21\x00\x00\x0c" + addressesV2: "0.0.0.0:0",
		"PROXY UNKNOWN\r\n":                            "0.0.0.0:0",
	} {
		synctest.Test(t, func(t *testing.T) {
			x := newBalancedTest(t, plaintext)
			x.connectFrom(balancer).send(header+whoAmI).expect(1, want)
			slow := x.connectFrom(balancer)
			for _, b := range []byte(header + whoAmI) {
				slow.write([]byte{b})
			}
			slow.expect(1, want)
			silent := x.connectFrom(balancer)
			for range 3 { // until a deadline of the header would have passed
				time.Sleep(5 * time.Minute)
				slow.send(whoAmI).expect(1, want)
				silent.send(header+whoAmI).expect(1, want)
				header = ""
			}
			x.connectFrom("10.0.1.1:5").send(whoAmI).expect(1, "10.0.1.1:5")
			x.expectQuiet()
		})
	}
}

func TestProxyHeaderIsRefused(t *testing.T) {
	const stranger, untrusted = "10.0.1.1:5", "add its address to " + balancersKey
	for _, c := range []struct{ name, from, sent, set, want string }{
		{"version 1 of a stranger", stranger, headerV1, "", untrusted},
		{"version 2 of a stranger", stranger, headerV2, "", untrusted},
		{"without the setting", balancer, headerV1, balancersKey + "=", untrusted},
		{"with large requests", stranger, headerV2, "socket.request.max.bytes=2000000000", untrusted},
		{"a second header", balancer, headerV2 + "PROXY TCP4 10.0.0.2 10.0.0.9 1 2\r\n", "", "peer=192.0.2.7:40000 reason=a second header"},
		{"a header after LOCAL", balancer, localV2 + headerV2, "", "a second header"},
		{"no header", balancer, "", "", "does not begin with a header"},
		{"a wrong address", balancer, "PROXY TCP4 192.0.2 10.0.0.9 1 2\r\n", "", "invalid address"},
		{"an endless line", balancer, "PROXY " + strings.Repeat("x", 200), "", "107 bytes"},
		{"a huge header", balancer, signatureV2 + "\x21\x11\xff\xff", "", "65535 bytes"},
		{"half a header", balancer, signatureV2 + "\x21\x11\x01\x00", "", "has not arrived"},
	} {
		for _, protocol := range []string{plaintext, "SASL_PLAINTEXT", "SSL"} {
			t.Run(c.name+" "+protocol, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					x := newBalancedTest(t, protocol, strings.Fields(c.set)...)
					x.connectFrom(c.from).send(c.sent + whoAmI).expectClosed()
					synctest.Wait()
					x.expectOne("PROXY protocol", c.want)
				})
			})
		}
	}
}

func TestHealthChecksOfABalancerAreQuiet(t *testing.T) {
	for _, protocol := range []string{plaintext, "SASL_PLAINTEXT", "SSL"} {
		synctest.Test(t, func(t *testing.T) {
			x := newBalancedTest(t, protocol)
			for _, sent := range []string{"", localV2, "PROXY UNKNOWN\r\n", headerV1} {
				c := x.connectFrom(balancer).send(sent)
				synctest.Wait()
				c.nc.Close()
			}
			x.connectFrom(balancer).expectClosed()
			x.expectQuiet()
		})
	}
}

func TestLimitsCountTheClientsOfABalancer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newBalancedTest(t, plaintext, "max.connections.per.ip=1")
		x.connectFrom(balancer).send(headerV1+whoAmI).expect(1, "192.0.2.7:40000")
		x.connectFrom(balancer).send("PROXY TCP4 192.0.2.8 10.0.0.9 1 2\r\n"+whoAmI).expect(1, "192.0.2.8:1")
		x.connectFrom("10.0.0.2:1").send(headerV2 + whoAmI).expectClosed()
		x.expectOne("too many connections of this address", "peer=192.0.2.7:40000")
	})
}

func TestConnectionsWithoutHeaderMakeRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newBalancedTest(t, plaintext)
		x.options.Config.Network.ExtraConnections = 32
		began := time.Now()
		var silent []*client
		for range 20 {
			silent = append(silent, x.connectFrom(balancer))
		}
		x.connectFrom(balancer).send(headerV1+whoAmI).expect(1, "192.0.2.7:40000")
		if waited := time.Since(began); waited >= 5*time.Second {
			t.Errorf("the client has waited for %v of virtual time", waited)
		}
		open := 0
		for _, c := range silent {
			if _, err := io.WriteString(c.nc, "P"); err == nil {
				open++
			}
		}
		if open != 7 { // the client has needed the eighth place
			t.Errorf("%d connections wait for their header", open)
		}
		began = time.Now()
		x.stop()
		if time.Since(began) > 0 {
			t.Error("the shutdown waits for headers")
		}
		x.expectQuiet()
	})
}

// sendfile and the direct reads need the socket itself.
func TestProxiedConnectionIsNotWrapped(t *testing.T) {
	x := newBalancedTest(t, plaintext, balancersKey+"=127.0.0.1")
	x.options.Listen = func(network, _ string) (net.Listener, error) { return net.Listen(network, "127.0.0.1:0") }
	x.start()
	nc, err := net.Dial("tcp", fmt.Sprint(x.server.Addr("PLAINTEXT")))
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	(&client{x, nc}).send(headerV2+whoAmI).expect(1, "192.0.2.7:40000")
	x.server.mu.Lock()
	defer x.server.mu.Unlock()
	for c := range x.server.conns {
		if _, ok := c.nc.(lingerer); !ok || c.raw == nil {
			t.Errorf("the connection is a %T", c.nc)
		}
	}
}
