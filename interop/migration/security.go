package migration

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"ottla/internal/security"
	"ottla/internal/testkit/securitytest"
	"ottla/interop/target"
)

// The users of a secure cluster. The nodes log in as SuperUser. User has only the
// rights that a test grants.
const (
	SuperUser = "admin"
	User      = "alice"
)

const scramMechanism = "SCRAM-SHA-512"

func scramCredential(user string) string {
	return fmt.Sprintf("%s=[name=%s,password=%s]", scramMechanism, user, securitytest.Password(user))
}

// jaasEntry returns a value of sasl.jaas.config without its semicolon.
func jaasEntry(module, user string) string {
	return fmt.Sprintf("org.apache.kafka.common.security.%s required username=%q password=%q", module, user, securitytest.Password(user))
}

// protocol is the security protocol of all listeners, and the name of the brokers' one.
func (c *Cluster) protocol() string {
	if c.options.Secure {
		return "SASL_SSL"
	}
	return "PLAINTEXT"
}

func (c *Cluster) trustStore() string { return filepath.Join(c.dir, "ca.pem") }
func (c *Cluster) keyStore() string   { return filepath.Join(c.dir, "node.pem") }

func (c *Cluster) writeKeyStores() {
	authority := securitytest.NewAuthority()
	c.write(c.trustStore(), authority.TrustStore())
	c.write(c.keyStore(), authority.KeyStore("node", 99, "127.0.0.1", "localhost"))
}

// secure gives brokers SCRAM and controllers PLAIN: Kafka's cannot form a quorum with SCRAM.
func (c *Cluster) secure(n *Node) {
	n.Set("ssl.keystore.type=PEM", "ssl.keystore.location="+c.keyStore(), "ssl.truststore.type=PEM", "ssl.truststore.location="+c.trustStore(),
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:"+SuperUser,
		"sasl.enabled.mechanisms="+scramMechanism, "sasl.mechanism.inter.broker.protocol="+scramMechanism,
		"listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config="+jaasEntry("scram.ScramLoginModule", SuperUser)+";",
		"listener.name.controller.sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.controller.protocol=PLAIN",
		fmt.Sprintf("listener.name.controller.plain.sasl.jaas.config=%s user_%s=%q;", jaasEntry("plain.PlainLoginModule", SuperUser), SuperUser, securitytest.Password(SuperUser)))
	if c.options.Empty {
		n.Set("ottla.bootstrap.scram=" + scramCredential(SuperUser) + "," + scramCredential(User))
	}
}

func (c *Cluster) clientSettings(user string) map[string]string {
	if !c.options.Secure {
		return nil
	}
	return map[string]string{
		"security.protocol": c.protocol(), "ssl.truststore.type": "PEM", "ssl.truststore.location": c.trustStore(),
		"sasl.mechanism": scramMechanism, "sasl.jaas.config": jaasEntry("scram.ScramLoginModule", user) + ";",
	}
}

// ClientProperties returns the path of a file with the settings of a Java client.
func (c *Cluster) ClientProperties(user string) string {
	lines := []string{"bootstrap.servers=" + strings.Join(c.Addrs(), ",")}
	for key, value := range c.clientSettings(user) {
		lines = append(lines, key+"="+value)
	}
	path := filepath.Join(c.t.TempDir(), "client.properties")
	c.write(path, strings.Join(lines, "\n")+"\n")
	return path
}

// Login returns how a user gets into the brokers; nil if the cluster is not secure.
func (c *Cluster) Login(user string) *target.Login {
	if !c.options.Secure {
		return nil
	}
	env := security.Env{ReadFile: os.ReadFile, Dial: new(net.Dialer).DialContext, Now: time.Now}
	client, err := security.NewClient(security.SettingsOf(c.clientSettings(user)), env)
	c.check(err)
	return &target.Login{Client: client, Mechanism: scramMechanism, User: user, Secret: securitytest.Password(user), CAFile: c.trustStore()}
}
