package kerberos

import (
	"context"
	"encoding/binary"
	"errors"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/oiweiwei/gokrb5.fork/v9/iana/etypeID"
	"github.com/oiweiwei/gokrb5.fork/v9/types"

	"ottla/internal/testkit/kerberostest"
	"ottla/internal/testkit/memnet"
)

// clientTest has alice's keytab, and a network with the KDC at kdc:88.
type clientTest struct {
	*realm
	network  *memnet.Network
	listener net.Listener
	options  ClientOptions
}

func withKDC(t *testing.T, test func(*clientTest)) {
	synctest.Test(t, func(t *testing.T) {
		x := &clientTest{realm: newRealm(t), network: memnet.New()}
		x.env.Dial = x.network.Host("client").Dial
		x.write("alice.keytab", x.kdc.Keytab("alice"))
		x.options = ClientOptions{Config: new(Config), Keytab: x.keytab("alice.keytab", "alice"), Service: "kafka", RenewFactor: 0.8, RenewPause: time.Minute}
		x.options.Config.Add("kdc", "realms", kerberostest.Realm, "kdc")
		x.startKDC()
		defer func() { x.listener.Close() }()
		test(x)
	})
}

func (x *clientTest) startKDC() {
	x.listener = kerberostest.Must(x.network.Host("kdc").Listen("tcp", ":88"))
	go x.kdc.Serve(x.listener)
}

func (x *clientTest) client() *Client { return kerberostest.Must(NewClient(x.env, x.options)) }

func (x *clientTest) connect(c *Client, host string) error {
	session, token, err := c.Authenticate(x.Context(), host+":9092")
	if err != nil {
		return err
	}
	login := x.server.Begin()
	if token, _, err = login.Step(token); err != nil {
		return err
	}
	if _, token, err = session.Challenge(token); err != nil {
		return err
	}
	_, _, err = login.Step(token)
	return err
}

// step waits and logs in. A new ticket takes three requests.
func (x *clientTest) step(what string, c *Client, wait time.Duration, requests int64, want string) {
	x.Helper()
	time.Sleep(wait)
	x.kdc.Requests.Store(0)
	x.expect(what, x.connect(c, "N1"), want)
	if x.kdc.Requests.Load() != requests {
		x.Errorf("%s: %d requests to the KDC, want %d", what, x.kdc.Requests.Load(), requests)
	}
}

func TestRenewal(t *testing.T) {
	withKDC(t, func(x *clientTest) {
		c := x.client()
		x.step("first", c, 0, 3, "")
		x.step("young ticket", c, 47*time.Minute, 0, "")
		x.step("old ticket", c, 2*time.Minute, 3, "")
		x.listener.Close()
		x.step("old ticket, no KDC", c, 59*time.Minute, 0, "")
		x.step("expired ticket, no KDC", c, 2*time.Minute, 0, "no KDC of TEST answers by TCP (kdc:88: ")
		x.startKDC()
		x.step("at once", c, 0, 0, "no KDC")
		x.step("the KDC is back", c, failurePause, 3, "")

		x.kdc.Rekey(service, aes256)
		x.write("server.keytab", x.kdc.Keytab(service))
		x.step("the server has a new key", c, time.Minute, 0, "old key version")
		x.step("a refused ticket is replaced", c, 0, 3, "")

		x.kdc.Rekey("alice", aes256)
		x.step("the client's key is old", c, 2*time.Hour, 2, "another key of alice@TEST than version 1 in alice.keytab")
		x.step("it is not sent again", c, failurePause, 0, "another key")
		x.write("alice.keytab", slices.Concat(x.files["alice.keytab"].Data, x.kdc.Keytab("alice")[2:]))
		x.step("its new keytab", c, failurePause, 3, "")
	})
}

func TestClientErrors(t *testing.T) {
	withKDC(t, func(x *clientTest) {
		x.expect("host", x.connect(x.client(), "n2"), "does not know kafka/n2@TEST; connect by the host name")
		x.env.Now = func() time.Time { return time.Now().Add(10 * time.Minute) }
		x.expect("clock", x.connect(x.client(), "n1"), "the clock of the KDC differs by 10m0s")
		x.env.Now = time.Now
		x.kdc.Rekey("alice", etypeID.RC4_HMAC)
		x.expect("RC4", x.connect(x.client(), "n1"), "perhaps only RC4")
		x.write("bob.keytab", kerberostest.New("bob").Keytab("bob"))
		x.options.Keytab = x.keytab("bob.keytab", "bob")
		x.expect("user", x.connect(x.client(), "n1"), "does not know bob@TEST")
		x.options.Config = new(Config)
		x.options.Config.Add("false", "libdefaults", "dns_lookup_kdc")
		_, err := NewClient(x.env, x.options)
		x.expect("no address", err, "no KDC of TEST is known")
	})
}

// A recorded token of the server does not convince a client a second time.
func TestServerMustHaveTheKey(t *testing.T) {
	withKDC(t, func(x *clientTest) {
		c := x.client()
		_, token, _ := c.Authenticate(x.Context(), "n1:9092")
		offer, _, err := x.server.Begin().Step(token)
		x.expect("first", err, "")
		session, _, _ := c.Authenticate(x.Context(), "n1:9092")
		_, _, err = session.Challenge(offer)
		x.expect("second", err, "wrong signature")
	})
}

// A caller that gives up before the KDC's timeout still reaches the second KDC.
func TestSilentKDC(t *testing.T) {
	withKDC(t, func(x *clientTest) {
		defer kerberostest.Must(x.network.Host("silent").Listen("tcp", ":88")).Close()
		x.options.Config = new(Config)
		x.options.Config.Add("silent kdc", "realms", kerberostest.Realm, "kdc")
		x.step("patient", x.client(), 0, 3, "")
		c := x.client()
		ctx, cancel := context.WithTimeout(x.Context(), time.Second)
		defer cancel()
		_, _, err := c.Authenticate(ctx, "n1:9092")
		x.expect("impatient", err, "silent:88: context deadline exceeded")
		x.step("again", c, failurePause, 3, "")
	})
}

type fakeDNS map[string]string

func (d fakeDNS) LookupSRV(_ context.Context, service, proto, name string) (string, []*net.SRV, error) {
	return "", []*net.SRV{{Target: d["_"+service+"._"+proto+"."+name], Port: 88}}, nil
}

func (d fakeDNS) LookupAddr(_ context.Context, addr string) ([]string, error) {
	return strings.Fields(d[addr]), nil
}

func (d fakeDNS) LookupCNAME(_ context.Context, host string) (string, error) { return d[host], nil }

func TestDNS(t *testing.T) {
	withKDC(t, func(x *clientTest) {
		x.options.Config = new(Config)
		x.env.DNS = fakeDNS{"_kerberos._tcp.TEST.": "kdc", "10.0.0.1": "n1.", "alias": "n1.", "n2": "n2.example.com."}
		c := x.client()
		x.expect("address", x.connect(c, "10.0.0.1"), "")
		x.expect("address without a name", x.connect(c, "10.0.0.2"), "does not know kafka/10.0.0.2@")
		x.expect("DNS cannot name another server", x.connect(c, "alias"), "does not know kafka/alias@")
		x.expect("short name", x.connect(c, "n2"), "does not know kafka/n2.example.com@")
	})
}

// ticketCache returns what kinit writes, in version 4 of the format.
func (x *clientTest) ticketCache() []byte {
	number := func(n int) string { return string(binary.BigEndian.AppendUint32(nil, uint32(n))) }
	text := func(s string) string { return number(len(s)) + s }
	content := x.kdc.Content("alice")
	granting := x.kdc.Ticket("krbtgt/TEST", content)
	alice := number(1) + number(1) + text("TEST") + text("alice")
	return []byte("\x05\x04\x00\x00" + alice + alice + number(2) + number(2) + text("TEST") + text("krbtgt") + text("TEST") +
		"\x00\x12" + text(string(content.Key.KeyValue)) + strings.Repeat(number(int(content.EndTime.Unix())), 4) + string(make([]byte, 13)) +
		text(string(kerberostest.Must(granting.Marshal()))) + text(""))
}

func TestTicketCache(t *testing.T) {
	withKDC(t, func(x *clientTest) {
		x.options.Keytab, x.options.TicketCache = nil, "cache"
		whole := x.ticketCache()
		for n := range whole {
			x.write("cache", whole[:n])
			_, err := NewClient(x.env, x.options)
			x.expect("a part of the file", err, "run kinit")
		}
		x.write("cache", whole)
		c := x.client()
		x.step("first", c, 0, 1, "")
		x.step("expired", c, 2*time.Hour, 0, `"alice@TEST" has expired; run kinit`)
		x.write("cache", x.ticketCache())
		x.step("after kinit", c, failurePause, 1, "")
		x.options.Principal = principal("bob")
		_, err := NewClient(x.env, x.options)
		x.expect("another user", err, "not to bob@TEST")
	})
}

func TestConfig(t *testing.T) {
	r := newRealm(t)
	for name, text := range map[string]string{
		"krb5.conf": "# as on Red Hat\r\nincludedir d\r\n[libdefaults]\r\n dns_canonicalize_hostname = fallback\r\n default_realm = LATE\r\n" +
			"include realms\n clockskew = 2m\n[domain_realm]\n .example.com = B\n example.org = C\n one.example.com = D",
		"d/10.conf": "[libdefaults]\n default_realm = \"A\"\n dns_lookup_kdc = no", "d/10.conf~": "[libdefaults]\nbroken",
		"realms": "[realms]\n A = {\n kdc = k1 # first\n x = {\n kdc = inner\n }\n kdc = tcp/k2:750\n }\n B =\n {\n kdc = [::1]\n }*\n",
		"loop":   "include loop", "bad": "[realms]\n\n}", "skew": "[libdefaults]\nclockskew = soon", "lost": "includedir nowhere",
	} {
		r.write(name, []byte(text))
	}
	var c Config
	r.expect("krb5.conf", c.Read(r.env, "krb5.conf"), "")
	got := slices.Concat(c.kdcs("A"), c.kdcs("B"), []string{c.clockSkew().String()})
	for _, host := range []string{"other", "a.b.example.com", "example.com", "a.example.org", "one.example.com"} {
		got = append(got, c.realmOf(host))
	}
	if want := "k1:88 k2:750 [::1]:88 2m0s A B A C D"; strings.Join(got, " ") != want || c.looksUpKDCs() {
		t.Errorf("%v, want %s", got, want)
	}
	for file, want := range map[string]string{"loop": "includes itself", "bad": "bad:3: the line is neither", "skew": "clockskew must", "lost": "lost:1: open nowhere"} {
		r.expect(file, new(Config).Read(r.env, file), want)
	}
}

func TestCommentsAndListsOfConfigs(t *testing.T) {
	r := newRealm(t)
	r.write("d/a.conf", []byte("[libdefaults] # x\n default_realm = A # \"main\"\n clockskew = 60\t; s\n quoted = \"a # b\" # c\n plain = a#b"))
	r.write("realms", []byte("[realms]\n A = { # main\n kdc = k1 ; first one\n } # end\n B = # other\n {\n kdc = k2\n }"))
	r.write("lost", []byte("include nowhere"))
	var c Config
	r.expect("a list", c.ReadList(r.env, []string{"missing", "", "d", "realms"}), "")
	got := slices.Concat(c.kdcs("A"), c.kdcs("B"), []string{c.realmOf("h"), c.clockSkew().String(), c.Default("quoted"), c.Default("plain")})
	if want := "k1:88|k2:88|A|1m0s|a # b|a#b"; strings.Join(got, "|") != want {
		t.Errorf("%q, want %s", got, want)
	}
	r.expect("nothing", c.ReadList(r.env, []string{"missing"}), "correct KRB5_CONFIG")
	r.expect("a missing include", c.ReadList(r.env, []string{"realms", "lost"}), "lost:1: nowhere")
}

// wantDoubt asks a server that knows no KDC.
func (x *clientTest) wantDoubt(when string, want bool) {
	x.Helper()
	err := NewSelfCheck(x.env, x.server).Run(x.Context(), "n1")
	if !errors.Is(err, ErrNotChecked) || errors.Is(err, ErrInDoubt) != want {
		x.Errorf("%s: %v, want doubt: %t", when, err, want)
	}
}

func TestOutdatedKeytabIsInDoubtUntilItIsMended(t *testing.T) {
	withKDC(t, func(x *clientTest) {
		a := x.attempt()
		old := x.token(a)
		x.kdc.Rekey(service, aes256)
		x.wantDoubt("before a login", false)
		x.expect("a new ticket", x.login(x.attempt()), "install the current keytab")
		_, err := x.finish(old, a.auth.SubKey)
		x.expect("an old ticket", err, "")
		x.wantDoubt("while only old tickets work", true)
		x.write("server.keytab", x.kdc.Keytab(service))
		x.wantDoubt("mended", false)
		x.finish(old, a.auth.SubKey)
		x.wantDoubt("a lower version, as of a principal that was created anew", true)
	})
}

func TestDoubtByAForeignTicketEnds(t *testing.T) {
	for name, end := range map[string]func(*clientTest){
		"time":         func(*clientTest) { time.Sleep(keepDoubt) },
		"a new ticket": func(x *clientTest) { x.expect("login", x.login(x.attempt()), "") },
		"the KDC": func(x *clientTest) {
			x.server.Config = x.options.Config
			x.expect("check", NewSelfCheck(x.env, x.server).Run(x.Context(), "n1"), "")
		},
	} {
		withKDC(t, func(x *clientTest) {
			foreign := newRealm(x)
			x.finish(foreign.token(foreign.attempt()), types.EncryptionKey{})
			time.Sleep(time.Second)
			x.wantDoubt("before "+name, true)
			end(x)
			if x.server.InDoubt() {
				x.Errorf("%s does not end the doubt", name)
			}
		})
	}
}
