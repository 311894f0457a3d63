package rest_test

import (
	"encoding/base64"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"ottla/internal/testkit/securitytest"
	"ottla/ottlatest"
)

func withProvider(t *testing.T) (*securitytest.Provider, map[string]string) {
	provider := securitytest.NewProvider()
	keys := httptest.NewServer(provider)
	t.Cleanup(keys.Close)
	return provider, map[string]string{
		"listener.security.protocol.map": "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT", "inter.broker.listener.name": "PLAINTEXT",
		"sasl.enabled.mechanisms": "PLAIN,OAUTHBEARER", "sasl.mechanism.inter.broker.protocol": "PLAIN",
		"listener.name.plaintext.plain.sasl.jaas.config": "PlainLoginModule required username=root password=p user_root=p;",
		"sasl.oauthbearer.jwks.endpoint.url":             keys.URL, "sasl.oauthbearer.expected.audience": "kafka", "ottla.oauthbearer.allow.http": "true",
		"sasl.oauthbearer.allow.unverified.issuer": "true",
	}
}

// TestGroupsOfABearerToken asks node 1 for a topic on node 2.
func TestGroupsOfABearerToken(t *testing.T) {
	t.Parallel()
	provider, settings := withProvider(t)
	settings["authorizer.class.name"], settings["super.users"] = "StandardAuthorizer", "User:root;User:ANONYMOUS"
	settings["ottla.oauthbearer.groups.claim.name"] = "realm_access.roles"
	u := start(t, settings, ottlatest.Nodes(2))
	u.as("root").expect(`POST ~/topics {"topic_name":"t","replicas_assignments":[{"partition_id":0,"broker_ids":[2]}]}`, 201)
	_, admin := u.kafka(kgo.SASL(plain.Auth{User: "root", Pass: "p"}.AsMechanism()))
	u.check(admin.CreateACLs(t.Context(), kadm.NewACLs().Allow("Group:shop").Topics("t").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpAll)))
	member := u.with("Authorization", "Bearer "+provider.Token("ann", map[string]any{"realm_access": map[string]any{"roles": []string{"shop"}}}))
	former := u.with("Authorization", "Bearer "+provider.Token("ann", nil))

	const write = `POST /topics/t {"records":[{"value":"x"}]}`
	member.await(write, 200, `"offset":0`)
	former.expect(write, 403)
	member.expect(`POST /consumers/g {"name":"a"}`, 200)
	former.expect("GET /consumers/g/instances/a/subscription", 404)
}

// TestLoginsWithoutAnAuthorizer asks node 1 for a topic on node 2.
func TestLoginsWithoutAnAuthorizer(t *testing.T) {
	t.Parallel()
	provider, settings := withProvider(t)
	u := start(t, settings, ottlatest.Nodes(2))
	root, ann := u.as("root"), u.with("Authorization", "Bearer "+provider.Token("ann", nil))
	u.with("Authorization", "Bearer "+provider.Token("ann", map[string]any{"exp": time.Now().Add(-time.Hour).Unix()})).expect("GET /topics", 401)
	root.expect(`POST ~/topics {"topic_name":"t","replicas_assignments":[{"partition_id":0,"broker_ids":[2]}]}`, 201)
	_, admin := u.kafka(kgo.SASL(plain.Auth{User: "root", Pass: "p"}.AsMechanism()))
	u.check(admin.AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("ann")}}, Ops: []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1000}},
	}}))
	large := `POST /topics/t {"records":[{"value":"` + strings.Repeat("x", 50_000) + `"}]}`
	ann.await(large, 429, "User:ann has exceeded a quota")
	root.expect(large, 200)
}

func TestLoginsBehindAProxy(t *testing.T) {
	t.Parallel()
	_, settings := withProvider(t)
	settings["ottla.http.services"], settings["ottla.http.trusted.proxies"] = "registry,rest", "127.0.0.0/8"
	settings["ottla.http.login.failures.max"] = "1"
	u := start(t, settings)
	guesser := u.with("X-Forwarded-For", "192.0.2.1")
	guesser.with("Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte("root:guess"))).expect("GET /subjects", 401)
	guesser.as("root").expect("GET /topics", 429)
	guesser.as("root").expect("GET /subjects", 429)
	u.with("X-Forwarded-For", "192.0.2.2").as("root").expect("GET /topics", 200)
	u.expect("GET /metrics", 200, `failed_authentication_total{listener="HTTP"} 3`)
}
