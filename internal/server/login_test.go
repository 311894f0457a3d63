package server

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/api"
	"ottla/internal/budgets"
	"ottla/internal/config"
	"ottla/internal/health"
	"ottla/internal/security"
	"ottla/internal/testkit/budgettest"
	"ottla/internal/testkit/securitytest"
)

// newSecureTest has the PLAIN users a and b with the password p. Metadata and
// Produce answer with the principal.
func newSecureTest(t *testing.T, protocol string, set ...string) *test {
	x := newTest(t)
	cfg, err := config.Load(config.Sources{Set: append(set, "listeners=PLAINTEXT://:1", "listener.security.protocol.map=PLAINTEXT:"+protocol,
		"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256", "connections.max.reauth.ms=60000", "max.connections=80",
		"listener.name.plaintext.plain.sasl.jaas.config=PlainLoginModule required user_a=p user_b=p;")})
	if err == nil {
		x.options.Config, x.options.Now = cfg, time.Now
		x.options.Security, err = security.New(cfg, security.Env{Now: time.Now, Log: x.options.Log})
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range api.Table() {
		if e.Key == saslHandshake || e.Key == saslAuthenticate {
			x.options.Table = append(x.options.Table, e)
		}
	}
	x.echo = func(_ context.Context, r *api.Request) (api.Reply, error) { return reply([]byte(r.Principal)), nil }
	x.produce = x.echo
	return x
}

// loginFrame returns the frame of a word of TestLoginSteps.
func loginFrame(word string) []byte {
	switch kind, arg, _ := strings.Cut(strings.ReplaceAll(word, "/", "\x00"), ":"); kind {
	case "versions":
		return request(testVersions, 0, 1, nil)
	case "future":
		return request(testVersions, 99, 1, []byte{0})
	case "huge":
		return request(testVersions, 0, 1, make([]byte, 16<<10))
	case "hello0", "hello":
		return request(saslHandshake, map[string]int16{"hello": 1}[kind], 1, (&kmsg.SASLHandshakeRequest{Mechanism: arg}).AppendTo(nil))
	case "auth":
		return request(saslAuthenticate, 1, 1, (&kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte(arg)}).AppendTo(nil))
	case "bare":
		return append(binary.BigEndian.AppendUint32(nil, uint32(len(arg))), arg...)
	}
	return request(testProduce, 3, 1, nil)
}

// say sends a word. It returns "closed", or the delay and the gist of the answer.
func (c *client) say(word string) string {
	began := time.Now()
	go c.nc.Write(loginFrame(word))
	var size int32
	if binary.Read(c.nc, binary.BigEndian, &size) != nil {
		return "closed"
	}
	body, _ := io.ReadAll(io.LimitReader(c.nc, int64(size)))
	delay := strings.TrimSuffix("+"+time.Since(began).String(), "+0s")
	switch {
	case size <= 4:
		return "-"
	case word == "who":
		return string(body[4:])
	case strings.HasPrefix(word, "auth") && body[5] == 0:
		return fmt.Sprint(binary.BigEndian.Uint64(body[len(body)-8:]), "ms")
	}
	return fmt.Sprint(body[5], delay)
}

const loggedIn = "hello:PLAIN=0 auth:/a/p=60000ms "

// loginScripts are words with their answers, and pauses. The value is in the log.
var loginScripts = map[string]string{
	"future=- future=- versions=- " + loggedIn + "who=User:a auth:/b/p=34 who=User:a": "",
	"hello0:PLAIN=0 bare:/a/p=- who=User:a 61s who=closed":                            "session of User:a has expired",
	"hello0:PLAIN=0 bare:/a/x=closed":                                                 "wrong password",
	"hello0:PLAIN=0 auth:/a/p=closed":                                                 "malformed PLAIN",
	"hello0:PLAIN=0 huge=closed":                                                      "sasl.server.max.receive.size",
	"huge=closed":                                                                     "at most 16384",
	"who=closed":                                                                      "before authentication",
	"versions=- versions=closed":                                                      "instead of SaslHandshake",
	"auth:/a/p=closed":                                                                "instead of SaslHandshake",
	"hello:GSSAPI=33+100ms hello:PLAIN=closed":                                        "GSSAPI",
	"hello:PLAIN=0 auth:/a/x=58+100ms auth:/a/p=closed":                               "wrong password",
	"hello:PLAIN=0 auth:/z/p=58+100ms who=closed":                                     "wrong password",
	"hello:PLAIN=0 hello:PLAIN=34+100ms auth:/a/p=closed":                             "during the exchange",
	"hello:PLAIN=0 35s auth:/a/p=closed":                                              "took too long",
	loggedIn + "90s " + loggedIn + "hello:PLAIN=34 59s who=User:a":                    "",
	loggedIn + "hello:PLAIN=0 who=closed":                                             "Produce during the exchange",
	loggedIn + "hello:PLAIN=0 auth:/b/p=58+100ms who=closed":                          "from User.a: User.b",
	loggedIn + "hello:SCRAM-SHA-256=0+100ms who=closed":                               "another mechanism",
}

func TestLoginSteps(t *testing.T) {
	for script, logged := range loginScripts {
		synctest.Test(t, func(t *testing.T) {
			x := newSecureTest(t, "SASL_PLAINTEXT")
			c := x.connect()
			for step := range strings.FieldsSeq(script) {
				word, want, _ := strings.Cut(step, "=")
				if pause, err := time.ParseDuration(word); err == nil {
					time.Sleep(pause)
				} else if got := c.say(word); got != want {
					t.Errorf("%s: %s is answered with %s", script, step, got)
				}
			}
			synctest.Wait()
			if logged != "" {
				x.expectOne(logged)
			}
		})
	}
}

// No bytes reach a handler, unless they have a password.
func FuzzLogin(f *testing.F) {
	for script := range loginScripts {
		var input []byte
		for step := range strings.FieldsSeq(script) {
			word, _, _ := strings.Cut(step, "=")
			input = append(input, loginFrame(word)...)
		}
		f.Add(input)
	}
	f.Fuzz(func(t *testing.T, input []byte) {
		synctest.Test(t, func(t *testing.T) {
			x := newSecureTest(t, "SASL_PLAINTEXT")
			x.echo = func(_ context.Context, r *api.Request) (api.Reply, error) {
				if user, ok := strings.CutPrefix(r.Principal, "User:"); r.Header.Key != apiVersions && (!ok || !strings.Contains(string(input), "\x00"+user+"\x00p")) {
					t.Errorf("%q got in", r.Principal)
				}
				return reply(nil), nil
			}
			x.produce = x.echo
			c := x.connect()
			go io.Copy(io.Discard, c.nc)
			c.nc.Write(input)
			time.Sleep(time.Second)
			if log := fmt.Sprint(x.log.take()); strings.Contains(log, "goroutine ") {
				t.Error(log)
			}
		})
	})
}

// Half-open handshakes take a quarter of the places, for ten seconds. A real client
// gets in beside them. If it then reads nothing, the server can still stop.
func TestHalfOpenHandshakes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := securitytest.NewAuthority()
		x := newSecureTest(t, "SASL_SSL", "ssl.keystore.key="+ca.KeyStore("node", 99, "node"))
		for range 200 {
			x.connect().write([]byte("\x16\x03\x01\x02\x00\x01"))
		}
		synctest.Wait()
		if x.server.Connections() != 20 {
			t.Errorf("%d connections", x.server.Connections())
		}
		settings, err := security.NewClient(security.SettingsOf(map[string]string{"security.protocol": "SSL", "ssl.truststore.certificates": ca.TrustStore()}), security.Env{Now: time.Now})
		c := x.connect()
		if err == nil {
			c.nc, err = settings.Handshake(t.Context(), c.nc, "node:1")
		}
		if err != nil {
			t.Fatal(err)
		}
		c.say("hello:PLAIN")
		c.say("auth:/a/p")
		time.Sleep(15 * time.Second)
		if got := c.say("who"); got != "User:a" || x.server.Connections() != 1 {
			t.Errorf("%s, %d connections", got, x.server.Connections())
		}
		x.stop()
	})
}

func TestFloodCutsOnlyItsOwnAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newSecureTest(t, "SASL_PLAINTEXT")
		slow := x.connect()
		slow.say("hello:PLAIN")
		for i := range 100 {
			x.connectFrom(fmt.Sprintf("[fd00::%d]:1", i))
		}
		synctest.Wait()
		if got := slow.say("auth:/a/p"); got != "60000ms" || x.server.Connections() != 20 {
			t.Errorf("%s, %d connections", got, x.server.Connections())
		}
	})
}

// The node has restarted, so many hosts log in at once.
func TestClientsReconnectDuringAFlood(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newSecureTest(t, "SASL_PLAINTEXT")
		var clients []*client
		for i := range 12 {
			c := x.connectFrom(fmt.Sprintf("10.0.1.%d:1", i))
			c.say("hello:PLAIN")
			clients = append(clients, c)
			for range 30 {
				x.connectBusiest()
			}
			synctest.Wait()
		}
		for i, c := range clients {
			if got := c.say("auth:/a/p"); got != "60000ms" {
				t.Errorf("the login of host %d: %s", i, got)
			}
		}
		x.log.take()
	})
}

func TestTLSConnectionsHaveAShareOfMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := securitytest.NewAuthority()
		x := newSecureTest(t, "SSL", "ssl.keystore.key="+ca.KeyStore("node", 99, "node"), "ottla.memory.max=67108864")
		x.options.Config.Network.MaxConnections = 2000
		settings, _ := security.NewClient(security.SettingsOf(map[string]string{"security.protocol": "SSL", "ssl.truststore.certificates": ca.TrustStore()}), security.Env{Now: time.Now})
		var open []*client
		connect := func() bool {
			c := x.connect()
			open = append(open, c)
			_, err := settings.Handshake(t.Context(), c.nc, "node:1")
			synctest.Wait()
			return err == nil
		}
		for i := range 513 {
			if connect() != (i < 512) {
				t.Fatalf("connection %d", i)
			}
			if i == 511 {
				budgettest.Want(t, x.monitor(), budgets.TLSConnections, health.StateWarning, "with 16.0 MiB")
			}
		}
		budgettest.Want(t, x.monitor(), budgets.TLSConnections, health.StateProblem, "with 16.0 MiB")
		if log := fmt.Sprint(x.log.take()); !strings.Contains(log, "raise ottla.memory.max") {
			t.Error(log)
		}
		open[0].nc.Close()
		synctest.Wait()
		if !connect() {
			t.Error("a closed connection keeps its memory")
		}
		if x.server.listeners[0].protected = true; !connect() {
			t.Error("a broker that has restarted is refused")
		}
	})
}
