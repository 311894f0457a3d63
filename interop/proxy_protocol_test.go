package interop

import (
	"context"
	"net"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/internal/testkit/securitytest"
	"ottla/interop/clients"
	"ottla/interop/target"
)

// The addresses from which kcat and HAProxy connect.
const clientHost, balancerHost = "127.0.0.1", "127.0.0.5"

// TestProxyProtocol has kcat log in over TLS through HAProxy, as docs/proxies.md sets it up.
func TestProxyProtocol(t *testing.T) {
	if !target.Long() || target.LoginMechanism() != "" {
		t.Skip("needs OTTLA_TEST=long, and has its own logins")
	}
	for _, version := range []string{"send-proxy", "send-proxy-v2"} {
		t.Run(version, func(t *testing.T) {
			s, front := startBehindBalancer(t)
			startBalancer(t, s, front, "send-proxy-v2", version+" source "+balancerHost+" inter 20ms")
			kcat := clients.Command{Argv: []string{
				target.Program(t, "kcat"), "-b", front, "-Xsecurity.protocol=SASL_SSL", "-Xssl.ca.location=" + s.dir + "/ca.pem",
				"-Xsasl.mechanism=SCRAM-SHA-256", "-Xsasl.username=alice", "-Xsasl.password=hush",
			}}
			record := s.file(t, "record", strings.Repeat("x", 900_000))
			mustMatch(t, outputOf(t, kcat, "-P", "-t", balancerHost, record), "Topic authorization failed")
			out := outputOf(t, kcat, "-P", "-t", clientHost, record)
			mustMatch(t, out+outputOf(t, kcat, "-C", "-t", clientHost, "-e", "-f", "[%S]"), `\[900000\]`)

			denial := regexp.MustCompile(`.*"principal":"User:alice".*`)
			inside, audit := clients.Command{Argv: []string{kcat.Argv[0], "-b", s.Addr}}, ""
			for ctx := callContext(t); ctx.Err() == nil && audit == ""; {
				audit = denial.FindString(outputOf(t, inside, "-C", "-t", "audit", "-e"))
			}
			mustMatch(t, audit, `"host":"`+clientHost+`"`)
			if warning := regexp.MustCompile(`.*WARN.*peer=.*`).FindString(s.Log()); warning != "" {
				t.Errorf("clients or health checks cause a warning: %s", warning)
			}
		})
	}
}

// startBehindBalancer returns a node and the address that it advertises. Each of its two topics
// has the name of the only host that may use it.
func startBehindBalancer(t *testing.T) (s *securedNode, front string) {
	s, front = &securedNode{dir: t.TempDir(), sasl: freeAddr(t), ca: securitytest.NewAuthority()}, freeAddr(t)
	s.file(t, "ca.pem", s.ca.TrustStore())
	s.Broker = target.Start(t, target.Options{Kind: target.Ottla, Listeners: []string{"SASL_SSL://" + s.sasl}, Set: append([]string{
		"advertised.listeners=PLAINTEXT://127.0.0.1:0,SASL_SSL://" + front, "listener.name.sasl_ssl.ottla.proxy.protocol.networks=" + balancerHost,
		"ssl.keystore.location=" + s.file(t, "node.pem", s.ca.KeyStore("node", 99, "127.0.0.1")), "ottla.audit.topic=audit",
		"sasl.enabled.mechanisms=SCRAM-SHA-256", "ottla.bootstrap.scram=SCRAM-SHA-256=[name=alice,password=hush]",
	}, guarded...)})
	for _, host := range []string{clientHost, balancerHost} {
		withAdmin(t, s.Addr, func(ctx context.Context, admin *kadm.Client) error {
			if _, err := admin.CreateTopic(ctx, 1, 1, nil, host); err != nil {
				return err
			}
			_, err := admin.CreateACLs(ctx, kadm.NewACLs().Topics(host).ResourcePatternType(kadm.ACLPatternLiteral).
				Operations(kadm.OpRead, kadm.OpWrite).Allow("User:alice").AllowHosts(host))
			return err
		})
	}
	return s, front
}

// startBalancer runs the manual's section of HAProxy. changes are further pairs of an old and a new text.
func startBalancer(t *testing.T, s *securedNode, front string, changes ...string) {
	manual, err := os.ReadFile("../docs/proxies.md")
	if err != nil {
		t.Fatal(err)
	}
	section := mustMatch(t, string(manual), "(?s)```haproxy\n(.*?)```")[1]
	section = strings.NewReplacer(append(changes, ":9101", front, "node1.example.com:9094", s.sasl)...).Replace(section)
	process, err := target.Spawn(target.Installed(t, "proxies", "usr", "sbin", "haproxy"), "-f", s.file(t, "haproxy.cfg", "global", "maxconn 100", section))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(process.Kill)
	for ctx, tick := callContext(t), time.Tick(20*time.Millisecond); ctx.Err() == nil; <-tick {
		if conn, err := net.Dial("tcp", front); err == nil {
			conn.Close()
			return
		}
	}
	t.Fatalf("HAProxy does not listen:\n%s", process.Log())
}
