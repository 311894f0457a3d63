package broker

import (
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/security"
	"ottla/internal/testkit/securitytest"
	"ottla/internal/vfs"
)

// secured is a cluster with an authority and an identity provider. Port 9092 is
// PLAINTEXT, 9094 SSL, 9095 SASL_SSL.
type secured struct {
	*cluster
	ca  securitytest.Authority
	idp *securitytest.Provider
}

func withSecurity(t *testing.T, test func(t *testing.T, s *secured), set ...string) {
	synctest.Test(t, func(t *testing.T) {
		s := &secured{ca: securitytest.NewAuthority(), idp: securitytest.NewProvider()}
		s.cluster = newCluster(t, append([]string{
			"controller.quorum.voters=1@n1:9093", "default.replication.factor=1",
			"listeners=PLAINTEXT://:9092,CONTROLLER://:9093,SSL://:9094,SASL_SSL://:9095", "controller.listener.names=CONTROLLER",
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_SSL:SASL_SSL,CONTROLLER:SSL",
			"ssl.keystore.location=/key.pem", "ssl.truststore.location=/ca.pem", "ssl.client.auth=required", `ssl.principal.mapping.rules=RULE:CN=(\w+)/$1/`,
			"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
			`listener.name.sasl_ssl.plain.sasl.jaas.config=PlainLoginModule required user_admin="hush-admin" user_alice="hush-alice";`,
			"ottla.bootstrap.scram=SCRAM-SHA-256=[name=alice,password=hush-alice],SCRAM-SHA-512=[name=admin,password=hush-admin]",
			"sasl.oauthbearer.jwks.endpoint.url=http://idp:80/keys", "sasl.oauthbearer.token.endpoint.url=http://idp:80/token", "ottla.oauthbearer.allow.http=true",
			"sasl.oauthbearer.expected.audience=kafka", "sasl.oauthbearer.expected.issuer=idp",
			"authorizer.class.name=StandardAuthorizer", "super.users=User:admin", "delegation.token.secret.key=hush-tokens",
		}, set...)...)
		l, err := s.net.Host("idp").Listen("tcp", ":80")
		s.world(1).must(err)
		provider := &http.Server{Handler: s.idp}
		go provider.Serve(l)
		defer provider.Close()
		for id := int32(1); id <= 4; id++ {
			s.write(id, "/key.pem", s.ca.KeyStore("admin", 20, hostOf(id)))
			s.write(id, "/ca.pem", s.ca.TrustStore())
		}
		test(t, s)
		for id, w := range s.worlds {
			s.noSecretIn(fmt.Sprint("the log of node ", id), w.log.String())
		}
	})
}

func (s *secured) noSecretIn(what, text string) {
	s.Helper()
	for _, secret := range []string{"hush", "PRIVATE KEY", "eyJhbGci"} {
		if strings.Contains(text, secret) {
			s.Errorf("%s has %q", what, secret)
		}
	}
}

func (s *secured) write(id int32, name, content string) {
	s.world(id).must(vfs.WriteFileAtomic(s.world(id).mem, name, []byte(content), 0o600))
}

// settings returns a client's settings, each name=value. A file's name is its content.
func (s *secured) settings(set ...string) *security.Client {
	values := map[string]string{"security.protocol": "SSL", "ssl.truststore.certificates": s.ca.TrustStore()}
	for _, setting := range set {
		name, value, _ := strings.Cut(setting, "=")
		values[name] = value
	}
	c, err := security.NewClient(security.SettingsOf(values), security.Env{Dial: s.outside.Dial, Now: time.Now, ReadFile: func(name string) ([]byte, error) { return []byte(name), nil }})
	s.world(1).must(err)
	return c
}

func byPassword(mechanism, user, password string) []string {
	return []string{"security.protocol=SASL_SSL", "sasl.mechanism=" + mechanism, "sasl.username=" + user, "sasl.password=" + password}
}

func byBearer(token string) []string {
	return []string{"security.protocol=SASL_SSL", "sasl.mechanism=OAUTHBEARER", "sasl.oauthbearer.token.endpoint.url=file:" + token}
}

func (s *secured) open(addr string, set ...string) *client {
	s.Helper()
	conn, err := s.settings(set...).Dial(s.Context(), addr)
	s.world(1).must(err)
	s.Cleanup(func() { conn.Close() })
	return &client{TB: s.T, conn: conn}
}

func (s *secured) login(id int32, user string) *client {
	return s.open(hostOf(id)+":9095", byPassword("PLAIN", user, securitytest.Password(user))...)
}

// who returns the name of the connection's user, "" if it is closed. A refused
// CreateDelegationToken tells it.
func (c *client) who() string {
	resp, err := c.try(&kmsg.CreateDelegationTokenRequest{Version: 3, Renewers: make([]kmsg.CreateDelegationTokenRequestRenewer, 1)})
	if err != nil {
		return ""
	}
	return resp.(*kmsg.CreateDelegationTokenResponse).PrincipalName
}

// who logs in, and returns as whom.
func (s *secured) who(addr string, set ...string) string {
	conn, err := s.settings(set...).Dial(s.Context(), addr)
	if err != nil {
		s.noSecretIn("an error", err.Error())
		return ""
	}
	defer conn.Close()
	return (&client{TB: s.T, conn: conn}).who()
}

func (s *secured) expect(what, got, want string) {
	s.Helper()
	if got != want {
		s.Errorf("%s: %q, want %q", what, got, want)
	}
}

// Each way to log in gives its principal. Each failure writes one line with the reason.
func TestLogins(t *testing.T) {
	t.Parallel()
	withSecurity(t, func(t *testing.T, s *secured) {
		revoked := s.ca.KeyStore("alice", 1)
		s.write(1, "/ca.pem", s.ca.TrustStore(revoked))
		s.start(1)
		certificate := func(store string, more ...string) []string { return append(more, "ssl.keystore.key="+store) }
		claim := func(name string, value any) []string {
			return byBearer(s.idp.Token("alice", map[string]any{name: value}))
		}
		parts := strings.Split(s.idp.Token("admin", nil), ".")
		header := func(alg string) string { return base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"` + alg + `"}`)) }
		for i, c := range []struct {
			port      int
			set       []string
			want, log string
		}{
			{9095, claim("exp", time.Now().Unix()-20), "alice", ""},
			{9094, certificate(s.ca.KeyStore("alice", 1)), "alice", ""},
			{9094, certificate(s.ca.KeyStore("alice", 1), "ssl.enabled.protocols=TLSv1.2", "ssl.endpoint.identification.algorithm="), "alice", ""},
			{9094, certificate(s.ca.KeyStore("alice", 1, slices.Repeat([]string{"a.long.example.com"}, 2000)...)), "", "more than 32 KiB"},
			{9094, nil, "", "didn't provide a certificate"},
			{9094, certificate(s.ca.KeyStore("alice", -1)), "", "expired"},
			{9094, certificate(revoked), "", "revoked"},
			{9094, certificate(securitytest.NewAuthority().KeyStore("admin", 1)), "", "unknown authority"},
			{9094, certificate(s.ca.KeyStore("admin,OU=x", 1)), "", `matches CN=admin`},
			{9094, certificate(s.ca.KeyStore("", 1)), "", "no subject"},
			{9095, []string{"ssl.endpoint.identification.algorithm=", "ssl.truststore.certificates=" + securitytest.NewAuthority().TrustStore()}, "", "TLS authentication failed"},
			{9094, []string{"security.protocol=PLAINTEXT"}, "", "does not speak TLS"},
			{9092, nil, "", "a TLS handshake?"},
			{9095, certificate(s.ca.KeyStore("admin", 1)), "", "before authentication"},
			{9095, byPassword("PLAIN", "alice", "hush-alice"), "alice", ""},
			{9095, byPassword("PLAIN", "alice", "hush-admin"), "", "wrong password"},
			{9095, byPassword("PLAIN", "nobody", "hush-alice"), "", "wrong password"},
			{9095, byPassword("SCRAM-SHA-256", "alice", "hush-alice"), "alice", ""},
			{9095, byPassword("SCRAM-SHA-512", "admin", "hush-admin"), "admin", ""},
			{9095, byPassword("SCRAM-SHA-256", "alice", "hush-admin"), "", "wrong password"},
			{9095, byPassword("SCRAM-SHA-512", "alice", "hush-alice"), "", "wrong password"},
			{9095, claim("groups", strings.Repeat("g", 8000)), "alice", ""},
			{9095, claim("groups", strings.Repeat("g", 16000)), "", "at most 16384"},
			{9095, claim("exp", time.Now().Unix()-31), "", "expired"},
			{9095, claim("nbf", time.Now().Unix()+600), "", "not valid yet"},
			{9095, claim("exp", nil), "", "needs the claims"},
			{9095, claim("sub", " "), "", "needs the claims"},
			{9095, claim("aud", "shop"), "", "audience"},
			{9095, claim("iss", "other"), "", "issuer"},
			{9095, byBearer(header("none") + "." + parts[1] + "."), "", "not a JWT"},
			{9095, byBearer(header("HS256") + "." + parts[1] + "." + parts[2]), "", "not a JWT"},
			{9095, byBearer(parts[0] + "." + parts[1] + "." + strings.Split(s.idp.Token("alice", nil), ".")[2]), "", "no key"},
		} {
			before := len(s.world(1).log.String())
			if addr := fmt.Sprint("n1:", c.port); slices.Contains(c.set, "security.protocol=PLAINTEXT") {
				plain := s.dial(addr)
				plain.send(&kmsg.ApiVersionsRequest{})
				alert, _ := io.ReadAll(plain.conn)
				s.expect("the answer without TLS", string(alert), "\x15\x03\x03\x00\x02\x02\x0a")
			} else {
				s.expect(fmt.Sprint("case ", i), s.who(addr, c.set...), c.want)
			}
			time.Sleep(2 * time.Second)
			if log := s.world(1).log.String()[before:]; strings.Count(log, "WARN") != min(len(c.log), 1) || !strings.Contains(log, c.log) {
				t.Errorf("case %d: want %q in one warning:\n%s", i, c.log, log)
			}
		}
		admin, large := s.login(1, "admin"), strings.Repeat("0123456789", 70_000)
		admin.mustCreate("topic", 1)
		admin.mustProduce("topic", 0, large)
		if values, _ := admin.fetch("topic", 0); !slices.Equal(values, []string{large}) {
			t.Error("a large record has changed under TLS")
		}
	})
}

// A new key of the identity provider works at once, unknown keys cause few loads,
// known keys outlive an outage, and a withdrawn key ends with the next refresh.
func TestProviderKeys(t *testing.T) {
	t.Parallel()
	withSecurity(t, func(t *testing.T, s *secured) {
		s.start(1)
		time.Sleep(15 * time.Second)
		s.idp.Rotate()
		token := byBearer(s.idp.Token("alice", nil))
		s.expect("a new key", s.who("n1:9095", token...), "alice")
		for range 5 {
			s.expect("a foreign key", s.who("n1:9095", byBearer(securitytest.NewProvider().Token("alice", nil))...), "")
		}
		s.expect("loads", fmt.Sprint(s.idp.KeyLoads.Load()), "2")
		s.idp.Down.Store(true)
		time.Sleep(90 * time.Second)
		s.expect("during an outage", s.who("n1:9095", token...), "alice")
		s.idp.Rotate()
		s.idp.Down.Store(false)
		time.Sleep(25 * time.Second)
		s.expect("a withdrawn key", s.who("n1:9095", token...), "")
	}, "sasl.oauthbearer.jwks.endpoint.refresh.ms=60000")
}

func TestCertificateReload(t *testing.T) {
	t.Parallel()
	withSecurity(t, func(t *testing.T, s *secured) {
		s.start(1)
		admin, tickets := s.login(1, "admin"), tls.NewLRUClientSessionCache(1)
		served := func(what, want string) {
			t.Helper()
			time.Sleep(21 * time.Second)
			settings := s.settings()
			settings.TLS.ClientSessionCache = tickets
			conn, err := settings.Handshake(t.Context(), s.dial("n1:9095").conn, "n1:9095")
			s.world(1).must(err)
			defer conn.Close()
			ask[kmsg.Response](&client{TB: t, conn: conn}, 0, &kmsg.ApiVersionsRequest{}) // brings the ticket
			state := conn.ConnectionState()
			s.expect(what, fmt.Sprintf("%.0f days, resumed %t", time.Until(state.PeerCertificates[0].NotAfter).Hours()/24, state.DidResume), want)
		}
		alter := func(key, value string, want protocol.Code) {
			t.Helper()
			resp := ask[*kmsg.IncrementalAlterConfigsResponse](admin, 1, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "1", Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "listener.name.sasl_ssl." + key, Value: &value}},
			}}})
			wantCode(t, key, resp.Resources[0].ErrorCode, want)
			s.noSecretIn("the answer", string(resp.AppendTo(nil)))
		}
		served("at the start", "20 days, resumed false")
		s.write(1, "/key.pem", s.ca.KeyStore("admin", 50, "n1"))
		served("a changed file", "50 days, resumed false")
		for _, bad := range []string{"half a file", s.ca.KeyStore("admin", -1, "n1"), s.ca.KeyStore("other", 60, "n1"), s.ca.KeyStore("admin", 60, "n2")} {
			s.write(1, "/key.pem", bad)
			served("a bad file", "50 days, resumed true")
		}
		s.write(1, "/key.pem", s.ca.KeyStore("admin", 50, "n1"))
		alter("ssl.keystore.location", "/new.pem", protocol.InvalidRequest)
		s.write(1, "/new.pem", s.ca.KeyStore("admin", 70, "n1"))
		alter("ssl.keystore.location", "/new.pem", protocol.None)
		served("an altered config", "70 days, resumed false")
		log := s.world(1).log.String()
		s.expect("lines", fmt.Sprint(strings.Count(log, "error=listener SASL_SSL"), strings.Count(log, "expires soon listener=SASL_SSL")), "4 1")

		alter("sasl.oauthbearer.expected.issuer", "other", protocol.None)
		alter("plain.sasl.jaas.config", `PlainLoginModule required user_bob=hush/bob;`, protocol.InvalidRequest)
		alter("plain.sasl.jaas.config", `PlainLoginModule required user_bob=hush-bob;`, protocol.None)
		s.expect("a new PLAIN user", s.login(1, "bob").who(), "bob")
		s.expect("a key that needs a restart", s.who("n1:9095", byBearer(s.idp.Token("alice", nil))...), "alice")
		describe := &kmsg.DescribeConfigsRequest{IncludeSynonyms: true, Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "1"}}}
		s.noSecretIn("DescribeConfigs", string(ask[kmsg.Response](admin, 4, describe).AppendTo(nil)))
		for record := range s.image().Records() {
			s.noSecretIn("a dump", fmt.Sprint(metadata.Tree(record))+strings.ReplaceAll(metadata.Format(record), "StoredKey=", "hush"))
		}
	})
}

// The nodes keep their certificates until they trust the new authority.
func TestNewAuthority(t *testing.T) {
	t.Parallel()
	withSecurity(t, func(t *testing.T, s *secured) {
		s.start(1, 2)
		next := securitytest.NewAuthority()
		daysAfter := func(file, content string) string {
			s.write(1, file, content)
			time.Sleep(11 * time.Second)
			return fmt.Sprintf("%.0f", time.Until(s.nodes[1].security.Listener("CONTROLLER").Expiry()).Hours()/24)
		}
		s.expect("only the key store", daysAfter("/key.pem", next.KeyStore("admin", 50, "n1")), "20")
		s.write(2, "/ca.pem", s.ca.TrustStore()+next.TrustStore())
		s.expect("both stores", daysAfter("/ca.pem", s.ca.TrustStore()+next.TrustStore()), "50")
	}, "controller.quorum.voters=1@n1:9093,2@n2:9093")
}

func TestDeletedUserIsOut(t *testing.T) {
	t.Parallel()
	withSecurity(t, func(t *testing.T, s *secured) {
		s.start(1)
		admin, byFile := s.login(1, "admin"), s.login(1, "alice")
		alice := s.open("n1:9095", byPassword("SCRAM-SHA-256", "alice", "hush-alice")...)
		newJob := func() (*client, []byte) {
			token := ask[*kmsg.CreateDelegationTokenResponse](alice, 3, &kmsg.CreateDelegationTokenRequest{MaxLifetimeMillis: -1})
			password := byPassword("SCRAM-SHA-512", token.TokenID, base64.StdEncoding.EncodeToString(token.HMAC))
			return s.open("n1:9095", append(password, "sasl.jaas.config=ScramLoginModule required tokenauth=true;")...), token.HMAC
		}
		first, secret := newJob()
		second, _ := newJob()
		expect := func(what, want string) {
			t.Helper()
			synctest.Wait()
			s.expect(what, fmt.Sprintf("%q", []string{first.who(), second.who(), alice.who(), byFile.who()}), want)
		}
		alter := func(req *kmsg.AlterUserSCRAMCredentialsRequest) {
			wantCode(t, "the change", ask[*kmsg.AlterUserSCRAMCredentialsResponse](admin, 0, req).Results[0].ErrorCode, protocol.None)
		}

		alter(&kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
			{Name: "alice", Mechanism: 1, Iterations: 4096, Salt: []byte("salt"), SaltedPassword: make([]byte, 32)},
		}})
		expect("after a new password", `["alice" "alice" "alice" "alice"]`)
		ask[*kmsg.ExpireDelegationTokenResponse](alice, 2, &kmsg.ExpireDelegationTokenRequest{HMAC: secret, ExpiryPeriodMillis: -1})
		expect("after the end of a token", `["" "alice" "alice" "alice"]`)
		alter(&kmsg.AlterUserSCRAMCredentialsRequest{Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "alice", Mechanism: 1}}})
		expect("after the deletion", `["" "" "" "alice"]`)
	})
}

func TestDelegationTokens(t *testing.T) {
	t.Parallel()
	withSecurity(t, func(t *testing.T, s *secured) {
		s.start(1)
		alice, bob := s.login(1, "alice"), s.open("n1:9094", "ssl.keystore.key="+s.ca.KeyStore("bob", 1))
		token := ask[*kmsg.CreateDelegationTokenResponse](alice, 3, &kmsg.CreateDelegationTokenRequest{MaxLifetimeMillis: 30_000})
		password := byPassword("SCRAM-SHA-256", token.TokenID, base64.StdEncoding.EncodeToString(token.HMAC))
		withToken := append(slices.Clone(password), "sasl.jaas.config=ScramLoginModule required tokenauth=true;")
		job := s.open("n1:9095", withToken...)
		s.expect("with the token", job.who(), "alice")
		s.expect("without tokenauth", s.who("n1:9095", password...), "")
		renew := func(c *client) *kmsg.RenewDelegationTokenResponse {
			return ask[*kmsg.RenewDelegationTokenResponse](c, 2, &kmsg.RenewDelegationTokenRequest{HMAC: token.HMAC, RenewTimeMillis: 1<<63 - 1})
		}
		seen := func(c *client) int {
			return len(ask[*kmsg.DescribeDelegationTokenResponse](c, 3, &kmsg.DescribeDelegationTokenRequest{}).TokenDetails)
		}
		wantCode(t, "renewal by the token", renew(job).ErrorCode, protocol.DelegationTokenRequestNotAllowed)
		wantCode(t, "renewal by another user", renew(bob).ErrorCode, protocol.DelegationTokenOwnerMismatch)
		admin := s.login(1, "admin")
		s.expect("visible tokens", fmt.Sprint(seen(alice), seen(bob), seen(job), seen(admin)), "1 0 0 1")
		person := &kmsg.CreateDelegationTokenRequest{OwnerPrincipalType: new("User"), OwnerPrincipalName: new("sso/ann")}
		wantCode(t, "a person's token", ask[*kmsg.CreateDelegationTokenResponse](admin, 3, person).ErrorCode, protocol.DelegationTokenRequestNotAllowed)
		internal := &kmsg.CreateDelegationTokenRequest{OwnerPrincipalType: new("Node"), OwnerPrincipalName: new("ottla")}
		wantCode(t, "a token of "+acl.Internal, ask[*kmsg.CreateDelegationTokenResponse](admin, 3, internal).ErrorCode, protocol.InvalidPrincipalType)
		time.Sleep(15 * time.Second)
		s.expect("lifetimes", fmt.Sprint(token.ExpiryTimestamp-token.IssueTimestamp, renew(alice).ExpiryTimestamp-token.IssueTimestamp), "20000 30000")
		time.Sleep(10 * time.Second)
		s.expect("after the renewal", job.who(), "alice")
		time.Sleep(10 * time.Second)
		s.expect("after the end", job.who()+s.who("n1:9095", withToken...), "")
		wantCode(t, "a late renewal", renew(alice).ErrorCode, protocol.DelegationTokenExpired)
		time.Sleep(30 * time.Second)
		wantCode(t, "after the removal", renew(alice).ErrorCode, protocol.DelegationTokenNotFound)
	}, "delegation.token.expiry.time.ms=20000", "delegation.token.expiry.check.interval.ms=60000")
}

// Unlike Go's client, browsers, curl and Java accept session tickets by default.
func TestHTTPSWithSessionTickets(t *testing.T) {
	t.Parallel()
	for clientAuth, resumes := range map[string]bool{"none": true, "requested": false} {
		for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
			withSecurity(t, func(t *testing.T, s *secured) {
				s.start(1)
				settings := s.settings().TLS
				settings.MaxVersion, settings.ClientSessionCache = version, tls.NewLRUClientSessionCache(1)
				transport := &http.Transport{TLSClientConfig: settings, DisableKeepAlives: true, DialContext: s.outside.Dial}
				get := func(what string, resumed bool) {
					t.Helper()
					req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://n1:9644/livez", nil)
					resp, err := transport.RoundTrip(req)
					s.world(1).must(err)
					defer resp.Body.Close()
					s.expect(what, fmt.Sprint(resp.StatusCode, resp.TLS.DidResume), fmt.Sprint(200, resumed))
				}
				get("the first connection", false)
				get("the second connection", resumes)
				s.write(1, "/key.pem", s.ca.KeyStore("admin", 50, "n1"))
				time.Sleep(21 * time.Second)
				get("after a reload", false)
			}, "ottla.http.listener=:9644", "ottla.http.tls=true", "listener.name.http.ssl.client.auth="+clientAuth)
		}
	}
}

func TestHTTPLogins(t *testing.T) {
	t.Parallel()
	withSecurity(t, func(t *testing.T, s *secured) {
		s.start(1)
		basic := func(user, password string) string {
			return "Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password))
		}
		get := func(path, authorization string, want int, set ...string) string {
			t.Helper()
			transport := &http.Transport{TLSClientConfig: s.settings(set...).TLS, DisableKeepAlives: true, DialContext: s.outside.Dial}
			req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://n1:9644"+path, nil)
			req.Header.Set("Authorization", authorization)
			resp, err := transport.RoundTrip(req)
			s.world(1).must(err)
			defer resp.Body.Close()
			body, _ := io.ReadAll(resp.Body)
			s.expect(path, fmt.Sprint(resp.StatusCode), fmt.Sprint(want))
			s.noSecretIn(path, string(body))
			return string(body)
		}
		admin := basic("admin", "hush-admin")
		get("/readyz", "", 200)
		get("/metrics", "", 401)
		get("/metrics", basic("alice", "hush-alice"), 403)
		get("/metrics", "Bearer "+s.idp.Token("admin", nil), 200)
		get("/metrics", "", 200, "ssl.keystore.key="+s.ca.KeyStore("admin", 1))
		get("/debug/pprof/", admin, 403)
		for op, want := range map[acl.Operation]string{acl.Describe: "404", acl.Alter: "401"} {
			answer := httptest.NewRecorder()
			s.nodes[1].requireOnCluster(op, http.NotFoundHandler()).ServeHTTP(answer, &http.Request{RemoteAddr: "127.0.0.1:1"})
			s.expect("a caller on the node", fmt.Sprint(answer.Code), want)
		}
		s.who("n1:9095", byPassword("PLAIN", "alice", "wrong")...)
		synctest.Wait() // the failure is counted
		metrics := get("/metrics", admin, 200)
		for _, want := range []string{`failed_authentication_total{listener="SASL_SSL"} 1`, `ottla_certificate_expiry_timestamp_seconds{listener="SSL"}`, "ottla_authorization_denied_total 3"} {
			if !strings.Contains(metrics, want) {
				t.Errorf("the metrics lack %s", want)
			}
		}
		get("/metrics", "Bearer wrong", 401)
		for i := range 10 {
			get("/metrics", basic("admin", fmt.Sprint("wrong", i)), 401)
		}
		get("/metrics", admin, 401)
		time.Sleep(time.Minute)
		get("/metrics", admin, 200)
	}, "ottla.http.listener=:9644", "ottla.http.tls=true", "listener.name.http.ssl.client.auth=requested")
}

// nodesBySASL returns the settings of nodes that log in to each other with a login module.
func nodesBySASL(mechanism, module string) []string {
	set := []string{
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SASL_SSL,SASL_SSL:SASL_SSL,CONTROLLER:SASL_PLAINTEXT",
		"sasl.mechanism.inter.broker.protocol=" + mechanism, "sasl.mechanism.controller.protocol=" + mechanism,
	}
	for _, prefix := range []string{"listener.name.ssl.", "listener.name.controller."} {
		set = append(set, prefix+"sasl.enabled.mechanisms="+mechanism, prefix+strings.ToLower(mechanism)+".sasl.jaas.config="+module)
	}
	return set
}

// A cluster forms, replicates, forwards with the client's rights and restarts with
// each way in which nodes can log in. Node 4 is only a broker.
func TestSecuredCluster(t *testing.T) {
	t.Parallel()
	for name, set := range map[string][]string{
		"certificates": nil,
		"SCRAM":        nodesBySASL("SCRAM-SHA-512", "ScramLoginModule required username=admin password=hush-admin;"),
		"OAUTHBEARER":  append(nodesBySASL("OAUTHBEARER", "OAuthBearerLoginModule required clientId=admin clientSecret=hush-admin;"), "connections.max.reauth.ms=8000"),
	} {
		t.Run(name, func(t *testing.T) {
			withSecurity(t, func(t *testing.T, s *secured) {
				s.own[4] = []string{"process.roles=broker", "listeners=SSL://:9094,SASL_SSL://:9095", "ottla.audit.topic=audit"}
				s.start(1, 2, 3)
				s.start(4)
				alice := s.login(4, "alice")
				wantCode(t, "a forwarded request without the right", int16(alice.create("topic", 1)), protocol.TopicAuthorizationFailed)
				right := forAlice(acl.Topic, acl.All)
				right.Host, _, _ = net.SplitHostPort(alice.conn.LocalAddr().String())
				s.login(4, "admin").createACLs(right)
				s.settle()
				alice.mustCreate("topic", 1)
				_, epoch := s.nodes[4].controller.Leader()
				time.Sleep(20 * time.Second) // sessions end
				if _, later := s.nodes[4].controller.Leader(); later != epoch {
					t.Errorf("the controller's epoch went from %d to %d", epoch, later)
				}
				leader := func() int32 { return s.image().TopicByName("topic").Partition(0).Leader }
				s.login(leader(), "alice").mustProduce("topic", 0, "v")

				s.await("the broker has audited the request that it forwarded", func() bool {
					values, _ := s.login(s.image().TopicByName("audit").Partition(0).Leader, "admin").fetch("audit", 0)
					return strings.Contains(fmt.Sprint(values), `"node":4,"allowed":false,"principal":"User:alice"`)
				})
				own, err := s.nodes[4].DialAs(acl.Caller{Principal: acl.Internal, Host: netip.Addr{}})(t.Context(), "tcp", s.nodes[4].Seed())
				s.world(1).must(err)
				(&client{TB: t, conn: own}).mustCreate("of-the-node", 1)
				own.Close()

				conn, err := s.nodes[1].DialAs(acl.Caller{Principal: "User:bob", Host: netip.IPv6Loopback()})(t.Context(), "tcp", "n2:9094")
				s.world(1).must(err)
				s.expect("a user of the console at another broker", (&client{TB: t, conn: conn}).who(), "bob")
				conn.Close()

				s.powerOff(1, 2, 3, 4)
				s.start(1, 2, 3, 4)
				s.await("the record is back", func() bool {
					values, _ := s.login(max(leader(), 1), "alice").fetch("topic", 0)
					return slices.Equal(values, []string{"v"})
				})
			}, append(set, "controller.quorum.voters=1@n1:9093,2@n2:9093,3@n3:9093", "inter.broker.listener.name=SSL", "default.replication.factor=3", "min.insync.replicas=2", "compression.type=uncompressed")...)
		})
	}
}

// A node does not start with settings that protect less than they seem to.
func TestUnsafeSettings(t *testing.T) {
	t.Parallel()
	withSecurity(t, func(t *testing.T, s *secured) {
		key, _, _ := strings.Cut(s.ca.KeyStore("admin", 1), "-----BEGIN CERT")
		s.write(1, "/mixed.pem", key+s.ca.TrustStore())
		for setting, want := range map[string]string{
			"super.users= controller.quorum.voters=1@n1:9093,2@n2:9093": "super.users must",
			"ssl.keystore.location=":                                    "TLS needs a key",
			"ssl.keystore.location=/mixed.pem":                          "no certificate belongs",
			"ssl.keystore.location=/":                                   "not a regular file",
			"ssl.truststore.location=":                                  "ssl.client.auth needs",
			"ssl.enabled.protocols=TLSv1.1":                             "no safe cipher suite",
			"ssl.cipher.suites=TLS_AES_256_GCM_SHA384":                  "all or none",
			"ssl.principal.mapping.rules=RULE:(?!x)/a/":                 "lookaround",
			"sasl.enabled.mechanisms=GSSAPI":                            "sasl.enabled.mechanisms",
			"ottla.config.encryption.keys=hush":                         "a key needs 32 characters",
			"sasl.jaas.config=hush":                                     "write listener.name.sasl_ssl.",
			"sasl.oauthbearer.jwks.endpoint.url=":                       "unsigned tokens",
			"sasl.oauthbearer.expected.issuer=":                         "allow.unverified.issuer",
			"ottla.oauthbearer.allow.http=false":                        "use https",
			"ottla.bootstrap.scram=SCRAM-SHA-256=[password=hush]":       "name is missing",
		} {
			s.own[1] = strings.Fields(setting)
			err := s.tryStart(1)
			if !errors.As(err, new(*config.Error)) || !strings.Contains(err.Error(), want) {
				t.Fatalf("%s: %v, want %q", setting, err, want)
			}
			s.noSecretIn(setting, err.Error())
		}
	})
}

func TestExposedControllerListener(t *testing.T) {
	t.Parallel()
	const plain = "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT"
	for settings, want := range map[string]bool{
		"": false,
		"listener.name.controller.ssl.client.auth=requested": true,
		plain: true,
		plain + " listeners=SSL://:9094,CONTROLLER://127.0.0.1:9093 controller.quorum.voters=1@127.0.0.1:9093": false,
		plain + " listeners=PLAINTEXT://:9092,CONTROLLER://:9093 authorizer.class.name=":                       false,
	} {
		withSecurity(t, func(t *testing.T, s *secured) {
			s.start(1)
			synctest.Wait()
			if got := strings.Contains(s.world(1).log.String(), "the controller listener without authentication"); got != want {
				t.Errorf("%q: warned %t", settings, got)
			}
		}, strings.Fields(settings)...)
	}
}

func TestNoExpectedAudience(t *testing.T) {
	t.Parallel()
	for allowed, want := range map[string]string{
		"ottla.oauthbearer.allow.any.audience=false": "", "ottla.oauthbearer.allow.any.audience=true": "alice", "sasl.oauthbearer.allow.unverified.audience=true": "alice",
	} {
		withSecurity(t, func(_ *testing.T, s *secured) {
			s.start(1)
			s.expect("no audience", s.who("n1:9095", byBearer(s.idp.Token("alice", map[string]any{"aud": nil}))...), "alice")
			s.expect("an audience", s.who("n1:9095", byBearer(s.idp.Token("alice", nil))...), want)
		}, "sasl.oauthbearer.expected.audience=", allowed)
	}
}
