package cli

import (
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"ottla/internal/config"
	"ottla/internal/security"
	"ottla/internal/testkit/securitytest"
	"ottla/ottlatest"
)

// TestSecurityCommands follows docs/security.md: certificates, nodes that use them,
// then users, ACLs and tokens, and the mistakes that doctor finds.
func TestSecurityCommands(t *testing.T) {
	t.Parallel()
	dir := filepath.ToSlash(t.TempDir())
	words := strings.NewReplacer("DIR", dir)
	// The output, with single spaces, must match want.
	step := func(line string, wantCode int, want string) string {
		t.Helper()
		code, out, errs := run(t, Streams{
			In: strings.NewReader("hush\n"), Env: []string{ConfigEnv + "=" + dir + "/profiles.yaml"},
			ReadFile: os.ReadFile, WriteFile: func(name string, content []byte) error { return os.WriteFile(name, content, 0o600) },
		}, strings.Fields(words.Replace(line))...)
		if code != wantCode || !regexp.MustCompile(want).MatchString(strings.Join(strings.Fields(out+errs), " ")) {
			t.Errorf("%s: exit %d, want %d and %s:\n%s%s", line, code, wantCode, want, out, errs)
		}
		return out
	}
	step("cluster certs 127.0.0.1 --dir DIR", 0, "ca-key.pem")
	step("cluster certs --client admin --dir DIR", 0, `^\S+admin.pem \S+admin.properties$`)
	step("cluster certs ::1 [2001:DB8::7],kafka7 --dir DIR", 0, `__1.pem \S+__1.properties \S+2001_db8__7.pem`)
	step("cluster certs ::2 [0::2] --dir DIR", 2, "is taken")
	if text, _ := os.ReadFile(dir + "/2001_db8__7.pem"); len(text) > 0 {
		if pair, err := security.ParseKeyPair(text); err != nil || pair.Certificate.VerifyHostname("2001:db8::7") != nil {
			t.Errorf("the certificate lacks its IPv6 address: %v", err)
		}
	}
	step("cluster certs --client ca --dir DIR", 2, "is taken")
	settings := map[string]string{"listeners": "SSL://127.0.0.1:0", "sasl.enabled.mechanisms": "SCRAM-SHA-512", "delegation.token.secret.key": "k"}
	text, _ := os.ReadFile(dir + "/127.0.0.1.properties")
	entries, _ := config.ParseProperties(string(text))
	for _, e := range entries {
		settings[e.Name] = e.Value
	}
	ssl := ottlatest.Start(t, ottlatest.With(settings)).Addr()
	settings["listeners"], settings["ottla.bootstrap.scram"] = "SASL_SSL://127.0.0.1:0", "SCRAM-SHA-512=[name=admin,password=p]"
	sasl := ottlatest.Start(t, ottlatest.With(settings)).Addr()
	trust := " -X ssl.ca.location=" + dir + "/ca.pem "
	login := "-b " + sasl + trust + "-X security.protocol=sasl_ssl -X sasl.mechanisms=SCRAM-SHA-512"
	words = strings.NewReplacer("DIR", dir, "TRUST", trust, "LOGIN", login, "CERT", "-b "+ssl+" -F "+dir+"/admin.properties",
		"ADMIN", login+" -X sasl.username=admin -X sasl.password=p", "ALICE", login+" -X sasl.username=alice -X sasl.password=hush")

	step("acl list CERT", 0, "HOST$")
	step("topic create orders payroll ADMIN", 0, "")
	step("topic list ALICE", 1, "no login at .*SASL_AUTHENTICATION_FAILED")
	step("user set alice ADMIN", 0, "set the password of alice")
	step("user set bob --generate ALICE", 1, "CLUSTER_AUTHORIZATION_FAILED")
	step("user list ADMIN", 0, "alice SCRAM-SHA-256 4096 alice SCRAM-SHA-512 4096$")
	step("acl allow alice -o all --cluster ALICE", 1, "CLUSTER_AUTHORIZATION_FAILED")
	step("acl deny alice -o all --cluster --host example.com ADMIN", 2, "IP addresses")
	step("acl allow alice -o all --cluster --host= ADMIN", 2, "--host is empty")
	step("acl delete --cluster --operation= ADMIN", 2, "--operation is empty")
	step("acl allow alice --producer --consumer -t ord* -g billing ADMIN", 0, `WRITE TOPIC ord\* .* READ TOPIC ord\* .* READ GROUP billing \*$`)
	step("acl deny * -o delete -t orders ADMIN", 0, "DENY")
	step("acl list -t orders -o read,delete ADMIN", 0, `HOST User:\* DENY DELETE TOPIC orders \* User:alice ALLOW READ TOPIC ord\* \*$`)
	step("acl delete alice --dry-run --format json ADMIN", 0, `"pattern": "PREFIXED"`)
	step("acl delete -t orders ADMIN", 0, `HOST User:\* DENY DELETE TOPIC orders \*$`)
	step("produce orders ALICE", 0, "")
	step("produce payroll ALICE", 1, "TOPIC_AUTHORIZATION_FAILED")
	const network = " alice -o write -t orders --host 127.0.0.0/8 ADMIN"
	step("acl deny"+network, 1, "UNSUPPORTED_VERSION.*ottla cluster upgrade")
	step("cluster upgrade ADMIN", 0, "TO metadata.version 4.3-IV0 4.4-IV2 share.version 1 2 Nothing was changed")
	step("cluster upgrade metadata --execute ADMIN", 2, "not one of the features")
	step("cluster upgrade metadata.version --execute ADMIN", 0, "4.3-IV0 4.4-IV2$")
	step("cluster upgrade --execute ADMIN", 0, "TO share.version 1 2$")
	step("cluster upgrade ADMIN", 0, "No feature")
	step("quorum unregister 1 ADMIN", 1, "is a voter")
	step("quorum unregister 9 ADMIN", 1, "CONTROLLER_ID_NOT_REGISTERED")
	step("acl deny"+network, 0, "127.0.0.0/8")
	step("produce orders ALICE", 1, "TOPIC_AUTHORIZATION_FAILED")
	step("acl delete"+network, 0, "127.0.0.0/8")
	step("bench produce orders --raw --records 10 --records-per-batch 1 --duration 0 ADMIN", 0, "10 records in")

	token := step("token create --lifetime 1h ALICE", 0, "token of User:alice")
	os.WriteFile(dir+"/token.properties", []byte(token), 0o600)
	id := strings.Split(token+`"`, `"`)[1]
	step("topic list LOGIN -F DIR/token.properties", 0, "orders[^a-z]*$")
	step("token renew "+id+" ALICE", 0, id+" User:alice")
	step("token expire "+id+" ALICE", 0, id)
	step("token list ALICE", 0, "UNTIL$")
	step("topic list LOGIN -F DIR/token.properties", 1, "no login")

	step("doctor ALICE", 0, "TLS 1.3 with CN=ottla-node.*logged in by SCRAM-SHA-512")
	step("doctor -b "+ssl, 1, "the port speaks TLS")
	step("doctor -X security.protocol=SSL -b "+ssl, 1, "set ssl.truststore.location")
	step("doctor -X security.protocol=SSL TRUST -b "+ssl, 1, "set ssl.keystore.location")
	step("doctor CERT -b "+strings.Replace(ssl, "127.0.0.1", "localhost", 1), 1, "add localhost to the node's certificate.*: 127.0.0.1")
	step("doctor CERT -b "+sasl, 1, "requires a login by SCRAM-SHA-512")
	step("doctor ALICE -X sasl.mechanism=PLAIN", 1, `offers \[SCRAM-SHA-512\]`)
	step("doctor ALICE CERT", 1, "the listener has no SASL")
	step("user delete alice ADMIN", 0, "deleted alice")
	step("user delete alice ADMIN", 1, "RESOURCE_NOT_FOUND")
	step("doctor ALICE", 1, "check the user name and password")
	step("profile create p ALICE", 0, "")
	step("profile show p", 0, `sasl.password=\[hidden\]`)
}

// doctor explains what has to do with time: the end of a certificate or of a token,
// and clocks that differ.
func TestDoctorAndTime(t *testing.T) {
	t.Parallel()
	ca, idp := securitytest.NewAuthority(), securitytest.NewProvider()
	provider := httptest.NewServer(idp)
	defer provider.Close()
	for _, c := range []struct {
		days   int
		claims map[string]any
		want   string
	}{
		{-1, nil, "renew the certificate of CN=node"},
		{9, nil, "the certificate of CN=node expires on"},
		{99, map[string]any{"exp": 1000}, "get a new one"},
		{99, map[string]any{"iat": time.Now().Unix() + 3000}, "correct the clocks"},
	} {
		node := ottlatest.Start(t, ottlatest.With(map[string]string{
			"listeners": "SASL_SSL://127.0.0.1:0", "ssl.keystore.key": ca.KeyStore("node", c.days, "127.0.0.1"),
			"sasl.enabled.mechanisms": "OAUTHBEARER", "sasl.oauthbearer.expected.audience": "kafka", "sasl.oauthbearer.jwks.endpoint.url": provider.URL,
			"sasl.oauthbearer.allow.unverified.issuer": "true",
		}))
		files := map[string]string{"ca": ca.TrustStore(), "token": idp.Token("alice", c.claims)}
		code, out, errs := run(t, Streams{ReadFile: func(name string) ([]byte, error) { return []byte(files[name]), nil }}, "doctor", "-b", node.Addr(),
			"-Xsecurity.protocol=SASL_SSL", "-Xssl.ca.location=ca", "-Xsasl.mechanism=OAUTHBEARER", "-Xsasl.oauthbearer.token.endpoint.url=file:token")
		if code != 1 || !strings.Contains(out+errs, c.want) {
			t.Errorf("exit %d, want 1 and %q:\n%s%s", code, c.want, out, errs)
		}
	}
}
