package console

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"github.com/twmb/franz-go/pkg/sr"

	"ottla/internal/testkit/securitytest"
)

// securedCluster starts two brokers with TLS, SASL and ACLs. The first is the
// controller. It returns a browser of the second and a client of a super user.
func securedCluster(t *testing.T, keysURL string) (b *browser, root *kgo.Client) {
	quorum, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ca := securitytest.NewAuthority()
	keys := ca.KeyStore("node", 99, "127.0.0.1")
	set := map[string]string{
		"node.id": "1", "controller.quorum.voters": "1@" + quorum.Addr().String(), "broker.session.timeout.ms": "120000",
		"listeners": "SASL_SSL://127.0.0.1:0,CONTROLLER://" + quorum.Addr().String(), "inter.broker.listener.name": "SASL_SSL",
		"listener.security.protocol.map": "SASL_SSL:SASL_SSL,CONTROLLER:SSL", "listener.name.controller.ssl.client.auth": "required",
		"ssl.keystore.key": keys, "ssl.keystore.certificate.chain": keys, "ssl.truststore.certificates": ca.TrustStore(), "ottla.http.tls": "true",
		"sasl.enabled.mechanisms": "SCRAM-SHA-256,OAUTHBEARER", "sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-256",
		"sasl.oauthbearer.jwks.endpoint.url": keysURL, "sasl.oauthbearer.expected.audience": "kafka", "ottla.bootstrap.scram": "SCRAM-SHA-256=[name=root,password=p]",
		"sasl.oauthbearer.allow.unverified.issuer":              "true",
		"listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config": "ScramLoginModule required username=root password=p;",
		"authorizer.class.name":                                 "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:root;User:CN=node",
	}
	for range 2 {
		node, err := start(t, set, quorum)
		if err != nil {
			t.Fatal(err)
		}
		b = browse(t, node)
		set["node.id"], set["process.roles"], set["listeners"] = "2", "broker", "SASL_SSL://127.0.0.1:0"
	}
	trust := &tls.Config{RootCAs: x509.NewCertPool()}
	trust.RootCAs.AppendCertsFromPEM([]byte(ca.TrustStore()))
	b.Transport = &http.Transport{TLSClientConfig: trust}
	return b, b.client(kgo.DialTLSConfig(trust), kgo.SASL(scram.Auth{User: "root", Pass: "p"}.AsSha256Mechanism()))
}

// TestSecuredCluster uses the console and registry of one broker for logs that are on
// another. There the console has the rights of its user, not those of its broker.
func TestSecuredCluster(t *testing.T) {
	t.Parallel()
	tokens := securitytest.NewProvider()
	keys := httptest.NewServer(tokens)
	defer keys.Close()
	b, root := securedCluster(t, keys.URL)
	create := func(topic string, broker int32, config, value string) {
		req := kmsg.NewPtrCreateTopicsRequest()
		req.Topics = []kmsg.CreateTopicsRequestTopic{{
			Topic: topic, NumPartitions: -1, ReplicationFactor: -1, Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: config, Value: &value}},
			ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{broker}}},
		}}
		resp, err := req.RequestWith(t.Context(), root)
		b.check(err)
		b.check(kerr.ErrorForCode(resp.Topics[0].ErrorCode))
	}
	create("_schemas", 1, "cleanup.policy", "compact")
	create("far", 1, "confluent.value.schema.validation", "true")
	create("near", 2, "confluent.value.schema.validation", "true")
	create("seen", 1, "retention.ms", "-1")
	allow := func(op kadm.ACLOperation, topics ...string) error {
		_, err := kadm.NewClient(root).CreateACLs(t.Context(), kadm.NewACLs().Allow("User:ann").Topics(topics...).ResourcePatternType(kadm.ACLPatternLiteral).Operations(op))
		return err
	}
	b.check(cmp.Or(allow(kadm.OpDescribe, "seen"), allow(kadm.OpAll, "far", "near")))

	token := tokens.Token("ann", nil)
	registry, err := sr.NewClient(sr.URLs(strings.TrimSuffix(b.base, "/console/")), sr.HTTPClient(&b.Client), sr.BearerToken(token))
	b.check(err)
	register := func(topic string) error {
		_, err := registry.RegisterSchema(t.Context(), topic+"-value", sr.Schema{Schema: `"int"`}, -1, -1)
		return err
	}
	b.expect("POST login secret="+token, 200, "User:ann")
	b.expectProtection(url.Values{"secret": {token}})
	for _, topic := range []string{"far", "near"} {
		b.until(func() error { return register(topic) })
		b.await("POST do/produce schema=latest&value=7&name="+topic, 200)
		b.await("POST do/produce value=7&name="+topic, 422, "INVALID_RECORD")
		b.await("GET topic?name="+topic, 200, "AVRO schema 1 7")
	}
	if refusal, ok := errors.AsType[*sr.ResponseError](register("seen")); !ok || refusal.StatusCode != http.StatusForbidden {
		t.Errorf("registering without the right: %v", refusal)
	}
	b.expect("POST do/produce value=7&name=seen", 422, "AUTHORIZATION_FAILED")
	b.expect("GET topic?name=_schemas", 200, "AUTHORIZATION_FAILED", "0 shown")
}
