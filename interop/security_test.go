package interop

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/IBM/sarama"
	kafkago "github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/sasl/plain"
	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/internal/testkit/securitytest"
	"ottla/interop/clients"
	"ottla/interop/target"
)

const jaasOf = "sasl.jaas.config=org.apache.kafka.common.security."

// securedNode is Ottla with every way to log in. alice may use all names that begin
// with her own.
type securedNode struct {
	*target.Broker
	dir, ssl, sasl, tokenURL string
	ca                       securitytest.Authority
	idp                      *securitytest.Provider
}

func freeAddr(t *testing.T) string {
	port, err := target.FreePort()
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprint("127.0.0.1:", port)
}

func startSecured(t *testing.T, set ...string) *securedNode {
	s := &securedNode{dir: t.TempDir(), ssl: freeAddr(t), sasl: freeAddr(t), ca: securitytest.NewAuthority(), idp: securitytest.NewProvider()}
	provider := httptest.NewServer(s.idp)
	t.Cleanup(provider.Close)
	s.tokenURL = provider.URL
	javaCertificate, _ := os.ReadFile("../internal/security/testdata/cert.pem")
	s.file(t, "ca.pem", s.ca.TrustStore())
	s.Broker = target.Start(t, target.Options{Kind: target.Ottla, HTTP: true, Listeners: []string{"SSL://" + s.ssl, "SASL_SSL://" + s.sasl}, Set: slices.Concat([]string{
		"ssl.keystore.location=" + s.file(t, "node.pem", s.ca.KeyStore("node", 99, "127.0.0.1")), "ssl.client.auth=required",
		"ssl.truststore.location=" + s.file(t, "trust.pem", s.ca.TrustStore(), string(javaCertificate)), `ssl.principal.mapping.rules=RULE:.*DC=com/alice/,RULE:CN=(.*)/$1/`,
		"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER", "sasl.oauthbearer.jwks.endpoint.url=" + provider.URL,
		"sasl.oauthbearer.allow.unverified.issuer=true",
		"sasl.oauthbearer.expected.audience=kafka",
		"listener.name.sasl_ssl.plain." + jaasOf + "plain.PlainLoginModule required user_alice=hush-alice;",
		"ottla.bootstrap.scram=SCRAM-SHA-256=[name=alice,password=hush-alice],SCRAM-SHA-512=[name=alice,password=hush-alice],SCRAM-SHA-256=[name=auditor,password=hush-auditor]",
		"ottla.audit.topic=audit",
		"delegation.token.secret.key=hush", "group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
	}, guarded, set)})
	withAdmin(t, s.Addr, func(ctx context.Context, admin *kadm.Client) error {
		if _, err := admin.CreateTopic(ctx, 1, 1, nil, "alice"); err != nil {
			return err
		}
		_, err := admin.CreateACLs(ctx, kadm.NewACLs().Topics("alice").Groups("alice").TransactionalIDs("alice").
			ResourcePatternType(kadm.ACLPatternPrefixed).Operations(kadm.OpRead, kadm.OpWrite).Allow("User:alice").AllowHosts())
		return err
	})
	return s
}

func (s *securedNode) file(t *testing.T, name string, lines ...string) string {
	path := filepath.Join(s.dir, name)
	if err := os.WriteFile(path, []byte(strings.Join(lines, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// java writes the settings of a Java client for SASL_SSL. Later lines win.
func (s *securedNode) java(t *testing.T, name string, lines ...string) string {
	return s.file(t, name, append([]string{
		"bootstrap.servers=" + s.sasl, "security.protocol=SASL_SSL", "sasl.mechanism=SCRAM-SHA-512", "fetch.max.wait.ms=50",
		"ssl.truststore.type=PEM", "ssl.truststore.location=" + s.dir + "/ca.pem",
	}, lines...)...)
}

// outputOf returns what a client prints, whatever its exit code.
func outputOf(t *testing.T, c clients.Command, args ...string) string {
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, c.Argv[0], slices.Concat(c.Argv[1:], args)...)
	cmd.Env = append(os.Environ(), c.Env...)
	out, _ := cmd.CombinedOutput()
	return string(out)
}

func mustMatch(t *testing.T, out, pattern string) []string {
	t.Helper()
	found := regexp.MustCompile(pattern).FindStringSubmatch(out)
	if found == nil {
		t.Fatalf("no %s in:\n%s", pattern, out)
	}
	return found
}

// TestClientsLogIn: each client logs in over TLS, and works with few rights.
func TestClientsLogIn(t *testing.T) {
	s := startSecured(t)
	defer s.showsNoSecret(t)
	t.Run("java", s.javaLogsIn)
	t.Run("kcat", s.kcatLogsIn)
	t.Run("sarama and kafka-go", s.goLogsIn)
	for _, client := range []string{"confluent-kafka", "kafka-python", "aiokafka", "kafkajs", "platformatic"} {
		for mechanism, secret := range map[string]string{"SCRAM-SHA-512": "hush-alice", "OAUTHBEARER": s.idp.Token("alice", nil)} {
			if client != "confluent-kafka" && !target.Long() {
				continue
			}
			t.Run(client+" "+mechanism, func(t *testing.T) {
				command := clients.Python(t, "login.py")
				if client == "kafkajs" || client == "platformatic" {
					command = clients.Node(t, "login.cjs")
				}
				login := target.Login{Mechanism: mechanism, User: "alice", Secret: secret, CAFile: s.dir + "/ca.pem"}
				command.Env = append(command.Env, login.Env()...)
				mustMatch(t, outputOf(t, command, client, s.sasl), "(?m)^logged in")
			})
		}
	}
}

// showsNoSecret searches the log, the metrics, the profiles, the console and the audit topic.
func (s *securedNode) showsNoSecret(t *testing.T) {
	withAdmin(t, s.Addr, func(ctx context.Context, admin *kadm.Client) error {
		_, err := admin.CreateACLs(ctx, kadm.NewACLs().Topics("*").Groups("*").Clusters().
			ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpAll).Allow("User:auditor").AllowHosts())
		return err
	})
	jar, _ := cookiejar.New(nil)
	browser := &http.Client{Jar: jar}
	read := func(method, path, form string) string {
		req, _ := http.NewRequest(method, s.HTTP+path, strings.NewReader(form))
		req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		resp, err := browser.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		body, _ := io.ReadAll(resp.Body)
		return string(body)
	}
	var shown, audit string
	for _, password := range []string{"hush-wrong", "hush-auditor"} {
		shown += read(http.MethodPost, "/console/login", "user=auditor&secret="+password)
	}
	// The auditor's own decisions come after those of the clients.
	for ctx := callContext(t); ctx.Err() == nil && !strings.Contains(audit, `"principal":"User:auditor"`); <-time.After(20 * time.Millisecond) {
		audit = read(http.MethodGet, "/console/download?name=audit&offset=beginning", "")
	}
	mustMatch(t, audit, `(?s)"principal":"User:alice".*"principal":"User:auditor"`)
	for _, path := range []string{
		"/metrics", "/debug/pprof/cmdline", "/debug/pprof/heap?debug=1", "/debug/pprof/goroutine?debug=2",
		"/console/cluster", "/console/groups", "/console/access", "/console/node", "/console/topic?name=audit",
	} {
		shown += read(http.MethodGet, path, "")
	}
	for from, page := 0, ">Next<"; strings.Contains(page, ">Next<"); from += 100 {
		page = read(http.MethodGet, fmt.Sprint("/console/broker?name=1&from=", from), "")
		shown += page
	}
	shown += audit + s.Log()
	mustMatch(t, shown, `(?s)SCRAM-SHA-512.*Connections.*<td[^>]*>delegation\.token\.secret\.key.*<td[^>]*>ottla\.bootstrap\.scram`)
	mustMatch(t, shown, `(?s)ottla_certificate_expiry.*heap profile.*goroutine \d+`)
	if found := regexp.MustCompile(`.*(\bhush\b|PRIVATE KEY|eyJhbGci).*`).FindString(shown); found != "" {
		t.Errorf("a secret is shown: %s", found)
	}
}

func (s *securedNode) javaLogsIn(t *testing.T) {
	ssl := "security.protocol=SSL\nbootstrap.servers=" + s.ssl
	pem := func(user string) string {
		return "ssl.keystore.type=PEM\nssl.keystore.location=" + s.file(t, user+".pem", s.ca.KeyStore(user, 1))
	}
	out := outputOf(t, clients.Java(t, "Login"),
		s.java(t, "scram", jaasOf+"scram.ScramLoginModule required username=alice password=hush-alice;", "group.protocol=consumer"),
		s.java(t, "plain", jaasOf+"plain.PlainLoginModule required username=alice password=hush-alice;", "sasl.mechanism=PLAIN", "ssl.enabled.protocols=TLSv1.2"),
		s.java(t, "oauth", jaasOf+"oauthbearer.OAuthBearerLoginModule required clientId=alice clientSecret=hush-alice;", "sasl.mechanism=OAUTHBEARER",
			"sasl.oauthbearer.token.endpoint.url="+s.tokenURL, "sasl.login.callback.handler.class=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler"),
		s.java(t, "pem", ssl, pem("alice")),
		s.java(t, "jks", ssl, "ssl.keystore.location=../internal/security/testdata/key.jks", "ssl.keystore.password=storepass", "ssl.key.password=keypass"),
		s.java(t, "bob", ssl, pem("bob")),
		s.java(t, "wrong", jaasOf+"scram.ScramLoginModule required username=alice password=x;"),
		s.java(t, "unsigned", jaasOf+"oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub=alice;", "sasl.mechanism=OAUTHBEARER"))
	for _, want := range []string{
		"scram: ok", "plain: ok", "oauth: ok", "pem: ok", "jks: ok", "bob: .*TopicAuthorizationException",
		"wrong: .*SaslAuthenticationException.*invalid credentials", "unsigned: .*SaslAuthenticationException.*invalid_token",
	} {
		mustMatch(t, out, "/"+want)
	}
}

// The record is large enough for sendfile, which must not bypass TLS.
func (s *securedNode) kcatLogsIn(t *testing.T) {
	kcat := clients.Command{Argv: []string{target.Program(t, "kcat"), "-t", "alice", "-b", s.sasl, "-Xsecurity.protocol=SASL_SSL", "-Xssl.ca.location=" + s.dir + "/ca.pem",
		"-Xsasl.mechanism=SCRAM-SHA-256", "-Xsasl.username=alice", "-Xsasl.password=hush-alice"}}
	out := outputOf(t, kcat, "-P", s.file(t, "record", strings.Repeat("x", 900_000)))
	mustMatch(t, out+outputOf(t, kcat, "-C", "-e", "-f", "[%S]", "-Xcheck.crcs=true"), `\[900000\]`)
}

func (s *securedNode) goLogsIn(t *testing.T) {
	trust := &tls.Config{RootCAs: x509.NewCertPool()}
	trust.RootCAs.AddCert(s.ca.Certificate)
	for version := range int16(2) { // 0 sends bare frames
		c := sarama.NewConfig()
		c.Net.TLS.Enable, c.Net.TLS.Config, c.Producer.Return.Successes, c.ApiVersionsRequest = true, trust, true, version > 0
		c.Net.SASL.Enable, c.Net.SASL.Version, c.Net.SASL.User, c.Net.SASL.Password = true, version, "alice", "hush-alice"
		producer, err := sarama.NewSyncProducer([]string{s.sasl}, c)
		if err == nil {
			_, _, err = producer.SendMessage(&sarama.ProducerMessage{Topic: "alice", Value: sarama.StringEncoder("v")})
			producer.Close()
		}
		if err != nil {
			t.Errorf("sarama, handshake %d: %v", version, err)
		}
	}
	conn, err := (&kafkago.Dialer{TLS: trust, SASLMechanism: plain.Mechanism{Username: "alice", Password: "hush-alice"}}).DialLeader(callContext(t), "tcp", s.sasl, "alice", 0)
	if err == nil {
		_, err = conn.Write([]byte("v"))
		conn.Close()
	}
	if err != nil {
		t.Errorf("kafka-go: %v", err)
	}
}

// Kafka's tools create a user, its rights and its token, and then use the token.
func TestSecurityTools(t *testing.T) {
	if !target.Long() {
		t.Skip("starts five JVMs; OTTLA_TEST=long runs it")
	}
	s := startSecured(t)
	tool := func(class, addr, args, want string) []string {
		t.Helper()
		out, err := runTool(t, "", class, strings.Fields(args+" --bootstrap-server "+addr)...)
		if err != nil {
			t.Fatalf("%s %s: %v\n%s", class, args, err, out)
		}
		return mustMatch(t, out, want)
	}
	const tools = "org.apache.kafka.tools."
	tool("org.apache.kafka.tools.ConfigCommand", s.Addr, "--alter --user bob --add-config SCRAM-SHA-512=[password=p]", "Completed")
	tool(tools+"AclCommand", s.Addr, "--add --allow-principal User:bob --operation Alter --cluster", "Adding ACLs")
	bob := " --command-config " + s.java(t, "bob", jaasOf+"scram.ScramLoginModule required username=bob password=p;")
	token := tool(tools+"DelegationTokenCommand", s.sasl, "--create --max-life-time-period -1"+bob, `(\S{22})\s+(\S{86}==)\s+User:bob`)
	job := " --command-config " + s.java(t, "job", fmt.Sprintf("%sscram.ScramLoginModule required username=%q password=%q tokenauth=true;", jaasOf, token[1], token[2]))
	tool(tools+"AclCommand", s.sasl, "--remove --force --allow-principal User:alice --operation Write --topic alice --resource-pattern-type prefixed"+job, "")
	tool(tools+"AclCommand", s.sasl, "--list --topic alice-1 --resource-pattern-type match"+job, "PREFIXED\\)`:\\s+\\(principal=User:alice, host=\\*, operation=READ, permissionType=ALLOW\\)\\s*$")
}
