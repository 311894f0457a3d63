package interop

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http/httptest"
	"os"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"ottla/internal/testkit/securitytest"
	"ottla/interop/target"
	"ottla/interop/wire"
)

// loginSide is Kafka or Ottla with the SCRAM user alice, bearer tokens and client
// certificates. Its methods return what a client sees of a login.
type loginSide struct {
	*testing.T
	plain, ssl, sasl string
	ca               securitytest.Authority
}

const loggedIn = "logged in"

func startLoginSide(t *testing.T, kind target.Kind, ca securitytest.Authority, keysURL string) *loginSide {
	s, files := &loginSide{T: t, ssl: freeAddr(t), sasl: freeAddr(t), ca: ca}, &securedNode{dir: t.TempDir()}
	const listener = "listener.name.sasl_plaintext."
	s.plain = target.Start(t, target.Options{
		Kind: kind, Listeners: []string{"SSL://" + s.ssl, "SASL_PLAINTEXT://" + s.sasl},
		JVM: []string{"-Xmx512m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=" + keysURL},
		Set: []string{
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT",
			"ssl.keystore.type=PEM", "ssl.keystore.location=" + files.file(t, "node.pem", ca.KeyStore("node", 99, "127.0.0.1")),
			"ssl.truststore.type=PEM", "ssl.truststore.location=" + files.file(t, "ca.pem", ca.TrustStore()), "ssl.client.auth=required",
			"sasl.enabled.mechanisms=SCRAM-SHA-256,OAUTHBEARER", listener + "scram-sha-256." + jaasOf + "scram.ScramLoginModule required;",
			listener + "oauthbearer." + jaasOf + "oauthbearer.OAuthBearerLoginModule required;",
			listener + "oauthbearer.sasl.server.callback.handler.class=org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler",
			"sasl.oauthbearer.jwks.endpoint.url=" + keysURL, "sasl.oauthbearer.expected.audience=kafka", "sasl.oauthbearer.expected.issuer=idp",
		},
	}).Addr
	withAdmin(t, s.plain, func(ctx context.Context, admin *kadm.Client) error {
		_, err := admin.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: "alice", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "p"}})
		return err
	})
	for ctx := callContext(t); ctx.Err() == nil; <-time.After(20 * time.Millisecond) {
		if s.byPassword("alice", "p") == loggedIn {
			return s
		}
	}
	t.Fatalf("%s does not know alice", kind)
	return nil
}

func (s *loginSide) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// exchange sends first, and then the answers of next until that has none.
func (s *loginSide) exchange(mechanism string, first []byte, next func(challenge []byte) []byte) string {
	conn, err := wire.Dial(s.sasl)
	s.must(err)
	defer conn.Close()
	_, err = conn.Request(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: mechanism})
	s.must(err)
	for message := first; len(message) > 0; {
		answer, err := conn.Request(&kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: message})
		s.must(err)
		resp := answer.Response.(*kmsg.SASLAuthenticateResponse)
		if resp.ErrorCode != 0 {
			_, err := conn.ReadFrame()
			return fmt.Sprintf("error %d %q, then: %v", resp.ErrorCode, *resp.ErrorMessage, err)
		}
		message = next(resp.SASLAuthBytes)
	}
	_, err = conn.Request(&kmsg.MetadataRequest{Version: 1})
	s.must(err)
	return loggedIn
}

// byPassword does not tell which message fails. Ottla refuses an unknown user as late as
// a wrong password, and Kafka earlier.
func (s *loginSide) byPassword(user, password string) string {
	session, first, err := scram.Auth{User: user, Pass: password}.AsSha256Mechanism().Authenticate(s.Context(), s.sasl)
	s.must(err)
	return s.exchange("SCRAM-SHA-256", first, func(challenge []byte) []byte {
		_, message, err := session.Challenge(challenge)
		s.must(err)
		return message
	})
}

// byToken confirms an error as RFC 7628 demands.
func (s *loginSide) byToken(token string) string {
	var refusal []byte
	outcome := s.exchange("OAUTHBEARER", []byte("n,,\x01auth=Bearer "+token+"\x01\x01"), func(challenge []byte) []byte {
		if refusal = challenge; len(challenge) == 0 {
			return nil
		}
		return []byte{1}
	})
	return string(refusal) + outcome
}

var apiVersionsFrame = kmsg.NewRequestFormatter().AppendRequest(nil, &kmsg.ApiVersionsRequest{}, 1)

func (s *loginSide) dial(addr string) net.Conn {
	conn, err := net.Dial("tcp", addr)
	s.must(err)
	s.Cleanup(func() { conn.Close() })
	s.must(conn.SetDeadline(time.Now().Add(time.Minute)))
	return conn
}

// byCertificate presents a certificate of issuer, whether the broker asks for that one or not.
// The alert of a refusal is not compared: it is the choice of the TLS library, and a reset may overtake it.
func (s *loginSide) byCertificate(addr string, issuer securitytest.Authority) string {
	store := []byte(issuer.KeyStore("alice", 1))
	pair, err := tls.X509KeyPair(store, store)
	s.must(err)
	settings := &tls.Config{ServerName: "127.0.0.1", RootCAs: x509.NewCertPool()}
	settings.RootCAs.AddCert(s.ca.Certificate)
	settings.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	conn := tls.Client(s.dial(addr), settings)
	if _, err = conn.Write(apiVersionsFrame); err == nil {
		_, err = io.ReadFull(conn, make([]byte, 4))
	}
	if err == nil {
		return loggedIn
	}
	return fmt.Sprintf("server seen: %t, closed: %t", conn.ConnectionState().PeerCertificates != nil, !errors.Is(err, os.ErrDeadlineExceeded))
}

// withoutTLS returns the header of the answer. Clients recognise the mistake by it.
func (s *loginSide) withoutTLS() string {
	conn := s.dial(s.ssl)
	_, err := conn.Write(apiVersionsFrame)
	s.must(err)
	answer, err := io.ReadAll(conn)
	return fmt.Sprintf("% x, closed: %t", answer[:min(len(answer), 6)], !errors.Is(err, os.ErrDeadlineExceeded))
}

// TestLoginsBesideKafka compares the code, the message and the closing of failed logins.
func TestLoginsBesideKafka(t *testing.T) {
	if !target.Full() {
		t.Skip("starts Apache Kafka; OTTLA_TEST=full runs it")
	}
	ca, idp := securitytest.NewAuthority(), securitytest.NewProvider()
	keys := httptest.NewServer(idp)
	defer keys.Close()
	kafka, ottla := startLoginSide(t, target.Kafka, ca, keys.URL), startLoginSide(t, target.Ottla, ca, keys.URL)
	expired := idp.Token("alice", map[string]any{"iat": time.Now().Unix() - 7200, "exp": time.Now().Unix() - 3600})
	for _, c := range []struct {
		name  string
		works bool
		login func(*loginSide) string
	}{
		{"wrong password", false, func(s *loginSide) string { return s.byPassword("alice", "wrong") }},
		{"unknown user", false, func(s *loginSide) string { return s.byPassword("nobody", "p") }},
		{"token", true, func(s *loginSide) string { return s.byToken(idp.Token("alice", nil)) }},
		{"expired token", false, func(s *loginSide) string { return s.byToken(expired) }},
		{"certificate", true, func(s *loginSide) string { return s.byCertificate(s.ssl, ca) }},
		{"wrong authority", false, func(s *loginSide) string { return s.byCertificate(s.ssl, securitytest.NewAuthority()) }},
		{"TLS on a plaintext port", false, func(s *loginSide) string { return s.byCertificate(s.plain, ca) }},
		{"plaintext on a TLS port", false, (*loginSide).withoutTLS},
	} {
		got, want := c.login(ottla), c.login(kafka)
		t.Logf("%s: %s", c.name, got)
		if got != want || (got == loggedIn) != c.works {
			t.Errorf("%s:\nOttla %s\nKafka %s", c.name, got, want)
		}
	}
}
