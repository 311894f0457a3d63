package cli

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/netip"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"ottla/internal/security"
)

// nodeName is the common name of all nodes, so that one super user covers them.
const nodeName = "ottla-node"

// certsRun is one run of cluster certs.
type certsRun struct {
	app     *App
	dir     string
	clients []string
	days    int
	written []string
}

func (a *App) clusterCerts() *cobra.Command {
	c := &certsRun{app: a}
	cmd := &cobra.Command{
		Use:   "certs [HOST[,ALIAS…]]…",
		Short: "Make a certificate authority and certificates for nodes and clients",
		Long: "Write a key with its certificate for each node and client, and a file of settings that uses them for mutual\n" +
			"TLS. The authority in the folder is used again if there is one, so a later run adds or renews certificates.\n" +
			"Whoever has ca-key.pem can act as any user: keep it off the nodes.",
		Args:    cobra.ArbitraryArgs,
		Example: example("ottla cluster certs localhost,127.0.0.1 --client admin\nottla cluster certs kafka1 kafka2 kafka3 --client admin --dir /etc/ottla/certs"),
		RunE: func(_ *cobra.Command, nodes []string) error {
			if err := c.run(nodes); err != nil {
				return err
			}
			return a.Print(map[string]any{"files": c.written}, func(w io.Writer) { fmt.Fprintln(w, strings.Join(c.written, "\n")) })
		},
	}
	cmd.Flags().StringVar(&c.dir, "dir", "certs", "`folder` of the files")
	cmd.Flags().StringArrayVar(&c.clients, "client", nil, "user `name` of a client; admin is a super user (repeatable)")
	cmd.Flags().IntVar(&c.days, "days", 365, "days for which the certificates are valid")
	return cmd
}

func (c *certsRun) run(nodes []string) error {
	if len(nodes)+len(c.clients) == 0 || c.days < 1 || c.app.WriteFile == nil {
		return usagef("give a host or a --client, and a validity of at least one day")
	}
	valid := regexp.MustCompile(`^\w[\w.@-]*$`)
	taken := []string{"ca", "ca-key", nodeName}
	for i, name := range slices.Concat(nodes, c.clients) {
		if i < len(nodes) {
			name, _ = hostsOf(name)
		}
		if !valid.MatchString(name) || slices.Contains(taken, strings.ToLower(name)) {
			return usagef("%q is not a valid name, or is taken", name)
		}
		taken = append(taken, strings.ToLower(name))
	}
	ca, err := c.authority()
	if err != nil {
		return err
	}
	for _, node := range nodes {
		file, hosts := hostsOf(node)
		err = errors.Join(err, c.issue(ca, file, nodeName, hosts, nodeSecurity))
	}
	for _, name := range c.clients {
		err = errors.Join(err, c.issue(ca, name, name, nil, "security.protocol=SSL\n"))
	}
	return err
}

// hostsOf returns the hosts of a node, and the name of its files. An IPv6 address may have brackets.
// Its files have underscores, because Windows and scp give a colon another meaning.
func hostsOf(node string) (file string, hosts []string) {
	hosts = strings.Split(node, ",")
	file = hosts[0]
	for i, host := range hosts {
		if ip, err := netip.ParseAddr(strings.Trim(host, "[]")); err == nil && ip.Is6() {
			if hosts[i] = ip.WithZone("").String(); i == 0 {
				file = strings.ReplaceAll(hosts[0], ":", "_")
			}
		}
	}
	return file, hosts
}

const nodeSecurity = `listener.security.protocol.map=SSL:SSL,SASL_SSL:SASL_SSL,CONTROLLER:SSL
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:` + nodeName + `;User:admin
ssl.client.auth=required
ssl.principal.mapping.rules=RULE:^CN=([^,]+)$/$1/
`

// Certificates are valid from an hour ago, because clocks differ.
func (c *certsRun) validity(days int) (from, until time.Time) {
	return time.Now().Add(-time.Hour), time.Now().AddDate(0, 0, days)
}

func (c *certsRun) authority() (*security.KeyPair, error) {
	text, err := c.app.ReadFile(c.path("ca-key.pem"))
	if err == nil {
		return security.ParseKeyPair(text)
	}
	if _, other := c.app.ReadFile(c.path("ca.pem")); other == nil || !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("the key of the authority: %w", err)
	}
	from, until := c.validity(max(c.days, 3650))
	ca, err := security.NewAuthority("Ottla CA", from, until)
	if err != nil {
		return nil, err
	}
	c.app.Notef("Creating a new certificate authority, because %s does not exist.", c.path("ca-key.pem"))
	return ca, errors.Join(c.write("ca-key.pem", ca.PEM), c.write("ca.pem", ca.CertificatePEM()))
}

func (c *certsRun) issue(ca *security.KeyPair, file, name string, hosts []string, settings string) error {
	from, until := c.validity(c.days)
	pair, err := ca.Issue(name, hosts, from, until)
	if err == nil {
		err = c.write(file+".pem", pair.PEM)
	}
	if _, missing := c.app.ReadFile(c.path(file + ".properties")); err != nil || missing == nil { // the user may have edited it
		return err
	}
	return c.write(file+".properties", fmt.Appendf(nil, "%sssl.keystore.type=PEM\nssl.keystore.location=%s\nssl.truststore.type=PEM\nssl.truststore.location=%s\n",
		settings, c.path(file+".pem"), c.path("ca.pem")))
}

func (c *certsRun) path(name string) string { return filepath.ToSlash(filepath.Join(c.dir, name)) }

func (c *certsRun) write(name string, content []byte) error {
	c.written = append(c.written, c.path(name))
	return c.app.WriteFile(c.path(name), content)
}
