package kerberos

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/jcmturner/gokrb5/v8/client"
	"github.com/jcmturner/gokrb5/v8/config"
	"github.com/jcmturner/gokrb5/v8/gssapi"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/spnego"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	franzkerberos "github.com/twmb/franz-go/pkg/sasl/kerberos"

	"ottla/internal/testkit/kerberostest"
	"ottla/interop/target"
	"ottla/interop/wire"
)

func TestMain(m *testing.M) { os.Exit(target.Main(m)) }

// node is Ottla with GSSAPI. Only alice and bob have rights.
type node struct {
	*KDC
	*testing.T
	process       *target.Broker
	binary, addr  string
	keytab, alice string // paths of keytabs
}

func startNode(t *testing.T, kdc *KDC, set ...string) *node {
	n := &node{KDC: kdc, T: t, keytab: kdc.Add(Service, Realm), alice: kdc.Add("alice", Realm)}
	n.binary, n.addr = kerberostest.Must(target.Binary()), fmt.Sprint("localhost:", kerberostest.Must(target.FreePort()))
	argv := []string{n.binary, "serve", "--data", t.TempDir(), "--listen", "SASL_PLAINTEXT://" + n.addr}
	for _, line := range append(set, "ottla.http.listener=none", "ottla.kerberos.config.file="+kdc.Config,
		"listener.name.sasl_plaintext.gssapi.sasl.jaas.config="+JAAS(Service, n.keytab), "authorizer.class.name=StandardAuthorizer", "super.users=User:alice;User:bob",
	) {
		argv = append(argv, "--set", line)
	}
	n.process = n.spawn(argv...)
	AwaitLog(t, n.process, "\n  bootstrap  ")
	n.Run(n.binary, "topic", "create", "t", "-p", "1", "-F", n.properties("alice", n.alice))
	return n
}

func (n *node) Run(argv ...string) string { n.Helper(); return n.KDC.Run(argv...) }

func (n *node) spawn(argv ...string) *target.Broker {
	process := kerberostest.Must(target.Spawn(argv...))
	n.Cleanup(func() {
		process.Kill()
		if n.Failed() {
			log := process.Log()
			n.Logf("output of %s:\n%s", argv[0], log[max(0, len(log)-3000):])
		}
	})
	return process
}

// properties returns the file of a Java client. It has no sasl.mechanism, as GSSAPI is the default.
func (n *node) properties(principal, keytab string) string {
	path := filepath.Join(n.TempDir(), "client.properties")
	n.check(os.WriteFile(path, []byte("bootstrap.servers="+n.addr+"\nsecurity.protocol=SASL_PLAINTEXT\nsasl.kerberos.service.name=kafka\n"+
		"sasl.kerberos.min.time.before.relogin=1000\nsasl.kerberos.ticket.renew.window.factor=0.5\nsasl.jaas.config="+JAAS(principal, keytab)+"\n"), 0o600))
	return path
}

func (n *node) kcat(args ...string) []string {
	return append([]string{
		target.Program(n, "kcat"), "-b", n.addr, "-Xbroker.address.family=v4", "-Xsecurity.protocol=SASL_PLAINTEXT",
		"-Xsasl.kerberos.principal=alice", "-Xsasl.kerberos.keytab=" + n.alice, "-Xsasl.kerberos.min.time.before.relogin=5000", "-Xreconnect.backoff.max.ms=200",
	}, args...)
}

// gokrb5 returns alice's client in the library that franz-go uses.
func gokrb5(t *testing.T, kdc *KDC, file string) *client.Client {
	c := client.NewWithKeytab("alice", Realm, kerberostest.Must(keytab.Load(file)), kerberostest.Must(config.Load(kdc.Config)), client.DisablePAFXFAST(true))
	t.Cleanup(c.Destroy)
	kdc.check(c.Login())
	return c
}

// oneTicket returns a function that makes first tokens, all with the same ticket.
func oneTicket(c *client.Client) func() []byte {
	ticket, key, err := c.GetServiceTicket(Service)
	return func() []byte {
		token := kerberostest.Must(spnego.NewKRB5TokenAPREQ(c, kerberostest.Must(ticket, err), key, []int{gssapi.ContextFlagInteg}, nil))
		return kerberostest.Must(token.Marshal())
	}
}

func (n *node) handshake() *wire.Conn {
	conn := kerberostest.Must(wire.Dial(n.addr))
	kerberostest.Must(conn.Request(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "GSSAPI"}))
	return conn
}

var errRefused = errors.New("refused")

func authenticate(conn *wire.Conn, token []byte) ([]byte, error) {
	answer, err := conn.Request(&kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: token})
	if err != nil {
		return nil, err
	}
	resp := answer.Response.(*kmsg.SASLAuthenticateResponse)
	if resp.ErrorCode != 0 {
		return nil, errRefused
	}
	return resp.SASLAuthBytes, nil
}

// offer sends a first token.
func (n *node) offer(token []byte, want error) error {
	conn := n.handshake()
	defer conn.Close()
	if _, err := authenticate(conn, token); !errors.Is(err, want) {
		return errors.New(fmt.Sprint("a first token gets ", err, ", want ", want))
	}
	return nil
}

// awaitNewSessions returns when all sessions that exist now have ended.
func (n *node) awaitNewSessions(m sasl.Mechanism) {
	session, token, err := m.Authenticate(n.Context(), n.addr)
	n.check(err)
	conn := n.handshake()
	defer conn.Close()
	_, token, err = session.Challenge(kerberostest.Must(authenticate(conn, token)))
	n.check(err)
	kerberostest.Must(authenticate(conn, token))
	Await(n.T, func() error {
		if _, err := conn.Request(&kmsg.ApiVersionsRequest{}); err == nil {
			return errors.New("the session goes on")
		}
		return nil
	})
}

// TestClients keeps one process of each client running, and makes it log in again and again.
func TestClients(t *testing.T) {
	n := startNode(t, StartKDC(t), "connections.max.reauth.ms=3000")
	alice := gokrb5(t, n.KDC, n.alice)
	mechanism := franzkerberos.Auth{Client: alice, Service: "kafka"}.AsMechanism()
	franz := kerberostest.Must(kgo.NewClient(kgo.SeedBrokers(n.addr), kgo.SASL(mechanism), kgo.DefaultProduceTopic("t")))
	defer franz.Close()
	readers := []*target.Broker{
		n.spawn(slices.Concat([]string{"java", "-Djava.security.krb5.conf=" + n.Config, "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn"}, target.SmallJVM, []string{
			"-cp", target.Jars(t), "org.apache.kafka.tools.consumer.ConsoleConsumer", "--bootstrap-server", n.addr,
			"--command-config", n.properties("alice", n.alice), "--topic", "t", "--partition", "0", "--offset", "earliest",
		})...),
		n.spawn(n.Command(n.kcat("-C", "-E", "-u", "-t", "t")...)...),
		n.spawn(n.Command(n.binary, "consume", "t", "-o", "beginning", "-F", n.properties("alice", n.alice))...),
	}
	allLogIn := func(step string) {
		n.awaitNewSessions(mechanism)
		for i := range 2 { // a fetch of an old session may get the first
			value := fmt.Sprint(step, " ", i)
			n.check(franz.ProduceSync(t.Context(), kgo.StringRecord(value)).FirstErr())
			for _, reader := range readers {
				AwaitLog(t, reader, value)
			}
		}
	}
	allLogIn("first tickets")

	old := oneTicket(gokrb5(t, n.KDC, n.alice))
	n.Rekey(Service, n.keytab)
	token := old()
	n.check(n.offer(token, nil))
	n.check(n.offer(token, wire.ErrClosed))
	AwaitLog(t, n.process, "is a replay")
	allLogIn("two versions of the key")

	Await(t, func() error { return n.offer(old(), errRefused) })
	AwaitLog(t, n.process, "the ticket expired")
	n.Admin(Realm, "ktremove", "-k", n.keytab, Service, "old")
	allLogIn("new tickets")
	n.check(n.offer(old(), errRefused))
	AwaitLog(t, n.process, "old key version")
}

func TestForeignTickets(t *testing.T) {
	n := startNode(t, StartKDC(t, "TRUSTED.TEST", "MAPPED.TEST"), `sasl.kerberos.principal.to.local.rules=RULE:[1:$1@$0](.*@MAPPED\.TEST)s/@.*//L,DEFAULT`)
	foreign := StartKDC(t)
	foreign.Add(Service, Realm)
	n.check(n.offer(oneTicket(gokrb5(t, foreign, foreign.Add("alice", Realm)))(), errRefused))
	AwaitLog(t, n.process, "another KDC made it")

	list := func(name, realm string) (string, error) {
		for _, in := range []string{realm, Realm} {
			n.Admin(in, "addprinc", "-pw", "trust", "krbtgt/"+Realm+"@"+realm)
		}
		return n.Try(n.binary, "topic", "describe", "t", "-F", n.properties(name+"@"+realm, n.Add(name, realm)))
	}
	if out, _ := list("alice", "TRUSTED.TEST"); !strings.Contains(out, "no login at") {
		t.Errorf("alice of a realm without a rule: %s", out)
	}
	AwaitLog(t, n.process, "DEFAULT takes only the default realm")
	_, err := list("Bob", "MAPPED.TEST")
	n.check(err)
}

func TestCommandsAndKeyTypes(t *testing.T) {
	n := startNode(t, StartKDC(t))
	byCache := []string{n.binary, "topic", "describe", "t", "-b", n.addr, "-X", "security.protocol=SASL_PLAINTEXT", "-X", "sasl.mechanism=GSSAPI"}
	if out, _ := n.Try(byCache...); !strings.Contains(out, "run kinit") {
		t.Errorf("without a ticket: %s", out)
	}
	for _, etype := range []string{"aes128-cts-hmac-sha1-96", "aes128-cts-hmac-sha256-128", "aes256-cts-hmac-sha384-192", "aes256-cts-hmac-sha1-96"} {
		n.Rekey(Service, n.keytab, "-e", etype+":normal")
		n.Admin(Realm, "setstr", Service, "session_enctypes", etype)
		n.Rekey("alice", n.alice, "-e", etype+":normal")
		n.Run("kinit", "-kt", n.alice, "alice")
		n.Run(byCache...)
		n.Run(n.kcat("-L", "-m", "60")...)
		n.Run(n.binary, "doctor", "-F", n.properties("alice", n.alice))
	}
	if out := n.Run(n.binary, "container", "kafka-topics", "--list", "--bootstrap-server", n.addr, "--command-config", n.properties("alice", n.alice)); out != "t\n" {
		t.Errorf("kafka-topics.sh: %q", out)
	}

	n.Rekey(Service, n.keytab, "-e", "arcfour-hmac:normal")
	if out, _ := n.Try(n.binary, "topic", "list", "-F", n.properties("alice", n.alice)); !strings.Contains(out, "no login at") {
		t.Errorf("RC4: %s", out)
	}
	AwaitLog(t, n.process, "the ticket has RC4")
	n.Stop()
	if out, _ := n.Try(n.binary, "topic", "list", "-F", n.properties("alice", n.alice)); !strings.Contains(out, "no login at") || !strings.Contains(out, "no KDC of") {
		t.Errorf("without a KDC: %s", out)
	}
}

func TestNamesBesideKafka(t *testing.T) {
	if !target.Long() {
		t.Skip("only with OTTLA_TEST=long: it runs Java")
	}
	const file = "../../internal/security/testdata/kerberos_names.tsv"
	out, err := exec.Command("java", slices.Concat(target.SmallJVM, []string{"-cp", target.Jars(t), "Names.java", file})...).Output()
	if want := kerberostest.Must(os.ReadFile(file)); err != nil || string(out) != string(want) {
		t.Errorf("Kafka has other users than %s: %v\n%s", file, err, out)
	}
}
