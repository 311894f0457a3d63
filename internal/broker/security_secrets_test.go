package broker

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/backup/point"
	"ottla/internal/config"
	"ottla/internal/protocol"
)

const (
	plainUsersKey = "listener.name.sasl_ssl.plain.sasl.jaas.config"
	// bobForAlice removes a user of the static value, and adds one.
	bobForAlice = "PlainLoginModule required user_admin=hush-admin user_bob=hush-bob;"
	asText      = "are stored unencrypted in the metadata log"
)

func encryptionKeys(names ...string) string {
	var keys []string
	for _, name := range names {
		keys = append(keys, strings.Repeat("hush", 8)+name)
	}
	return "ottla.config.encryption.keys=" + strings.Join(keys, ",")
}

// setOnBroker alters one config of a broker, or with "" of all.
func (c *client) setOnBroker(broker, name, value string, want protocol.Code) {
	c.Helper()
	resp := ask[*kmsg.IncrementalAlterConfigsResponse](c, 1, &kmsg.IncrementalAlterConfigsRequest{
		Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: broker,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
		}},
	})
	wantCode(c, name, resp.Resources[0].ErrorCode, want)
	synctest.Wait()
}

// wantPlainUser checks which of alice and bob can log in at node 1.
func (s *secured) wantPlainUser(when, want string) {
	s.Helper()
	var got string
	for _, user := range []string{"alice", "bob"} {
		got += s.who("n1:9095", byPassword("PLAIN", user, "hush-"+user)...)
	}
	s.expect(when, got, want)
}

func TestMetadataHasNoSecret(t *testing.T) {
	t.Parallel()
	withSecurity(t, func(t *testing.T, s *secured) {
		s.start(1)
		admin := s.login(1, "admin")
		admin.setOnBroker("1", plainUsersKey, bobForAlice, protocol.None)
		admin.setOnBroker("1", "listener.name.other.ssl.keystore.key", s.ca.KeyStore("admin", 1), protocol.None)
		admin.setOnBroker("1", "listener.name.other.ssl.key.password", "hush", protocol.None)
		token := ask[*kmsg.CreateDelegationTokenResponse](admin, 3, &kmsg.CreateDelegationTokenRequest{})
		wantCode(t, "a token", token.ErrorCode, protocol.None)
		s.wantPlainUser("after the change", "bob")
		s.stop(1)

		var stored strings.Builder
		for name, content := range s.world(1).files() {
			if strings.HasPrefix(name, "/data/") {
				stored.WriteString(content)
			}
		}
		s.noSecretIn("the data folder", stored.String())
		if !strings.Contains(stored.String(), token.TokenID) || strings.Contains(stored.String(), string(token.HMAC)) {
			t.Error("the data folder must have the id of the token, and not its secret")
		}
		if strings.Contains(s.world(1).log.String(), asText) {
			t.Error("the node warns of an encrypted secret")
		}
	}, encryptionKeys("a"))
}

func TestChangeOfEncryptionKeys(t *testing.T) {
	t.Parallel()
	withSecurity(t, func(t *testing.T, s *secured) {
		startAndAlter := func(user string, set ...string) {
			s.own[1] = set
			s.start(1)
			s.wantPlainUser(fmt.Sprint("at the start with ", set), user)
			s.login(1, "admin").setOnBroker("1", plainUsersKey, bobForAlice, protocol.None)
			s.wantPlainUser(fmt.Sprint("after the change with ", set), "bob")
			s.stop(1)
		}
		startAndAlter("alice")
		if !strings.Contains(s.world(1).log.String(), asText) {
			t.Error("no warning of a secret that is not encrypted")
		}
		startAndAlter("bob", encryptionKeys("a"))
		startAndAlter("bob", encryptionKeys("b", "a"))
		startAndAlter("bob", encryptionKeys("b"))

		for _, wrong := range [][]string{nil, {encryptionKeys("c")}} {
			s.own[1] = wrong
			if err := s.tryStart(1); !errors.As(err, new(*config.Error)) || !strings.Contains(err.Error(), plainUsersKey) {
				t.Fatalf("the start with %v: %v", wrong, err)
			}
		}
		startAndAlter("alice", encryptionKeys("c"), "ottla.config.encryption.skip.unreadable=true")
	})
}

// Secrets can be altered only for single brokers, whose configs a backup leaves out.
func TestBackupHasNoAlteredSecret(t *testing.T) {
	t.Parallel()
	withBackup(t, 1, func(t *testing.T, r *tierRig) {
		for _, name := range []string{plainUsersKey, "sasl.jaas.config", "ssl.keystore.key", "delegation.token.secret.key"} {
			r.to(1).setOnBroker("", name, bobForAlice, protocol.InvalidRequest)
		}
		r.to(1).setOnBroker("1", plainUsersKey, bobForAlice, protocol.None)
		r.to(1).setOnBroker("", "log.retention.ms", "123456789", protocol.None)
		newest := r.awaitPoint()
		saved, err := point.Read(t.Context(), r.root(), r.points(), newest)
		r.world(1).must(err)
		configs := fmt.Sprint(maps.Collect(saved.Image.AllConfigs()))
		if !strings.Contains(configs, "123456789") || strings.Contains(configs, "hush") {
			t.Errorf("the backup has %s", configs)
		}
	})
}

// A broker that lacks the controller's key keeps its settings, and says why.
func TestBrokerWithAnotherEncryptionKey(t *testing.T) {
	t.Parallel()
	withSecurity(t, func(t *testing.T, s *secured) {
		s.own[1] = []string{"process.roles=broker", "listeners=SSL://:9094,SASL_SSL://:9095", encryptionKeys("b")}
		s.start(1, 2)
		s.login(1, "admin").setOnBroker("1", plainUsersKey, bobForAlice, protocol.None)
		s.settle()
		s.wantPlainUser("after the change", "alice")
		if !strings.Contains(s.world(1).log.String(), "is encrypted with a key that is not in") {
			t.Error("the log does not name the cause")
		}
		if got := fmt.Sprint(s.nodes[1].warnings()); !strings.Contains(got, plainUsersKey) {
			t.Errorf("health has the warnings %s", got)
		}
	}, "controller.quorum.voters=2@n2:9093", "inter.broker.listener.name=SSL", encryptionKeys("a"))
}
