package main

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/testkit/securitytest"
	"ottla/interop/target"
)

// settings differ from the defaults so that deletion and compaction begin in the first
// minutes, also in the internal topics.
var settings = []string{
	"default.replication.factor=3", "min.insync.replicas=2", "auto.create.topics.enable=false",
	"log.initial.task.delay.ms=1000", "log.retention.check.interval.ms=5000", "log.segment.delete.delay.ms=5000",
	"offsets.topic.num.partitions=3", "offsets.topic.segment.bytes=1048576",
	"transaction.state.log.num.partitions=3", "transaction.state.log.segment.bytes=1048576",
	"controller.listener.names=CONTROLLER", "inter.broker.listener.name=SSL",
	"listener.security.protocol.map=SSL:SSL,CONTROLLER:SSL",
}

type node struct {
	*target.Broker
	name, data             string
	addr, controller, http string
}

type cluster struct {
	ottla string
	nodes []*node
	tls   *tls.Config
}

// startCluster starts three nodes and does not wait for them. The caller must kill the
// cluster, also after an error.
func startCluster(ottla, dir string) (*cluster, error) {
	authority := securitytest.NewAuthority()
	c := &cluster{ottla: ottla, tls: &tls.Config{RootCAs: x509.NewCertPool()}}
	c.tls.RootCAs.AddCert(authority.Certificate)
	if _, err := exec.LookPath(ottla); err != nil {
		return c, fmt.Errorf("%w; run `make build`, or name the program with -ottla", err)
	}
	ca, key := filepath.Join(dir, "ca.pem"), filepath.Join(dir, "node.pem")
	if err := errors.Join(os.WriteFile(ca, []byte(authority.TrustStore()), 0o600),
		os.WriteFile(key, []byte(authority.KeyStore("node", 360, "127.0.0.1")), 0o600)); err != nil {
		return c, err
	}
	var nodes []*node
	var voters []string
	for id := 1; id <= 3; id++ {
		n := &node{name: fmt.Sprint("node ", id), data: filepath.Join(dir, fmt.Sprint("node", id))}
		for _, addr := range []*string{&n.addr, &n.controller, &n.http} {
			port, err := target.FreePort()
			if err != nil {
				return c, err
			}
			*addr = fmt.Sprint("127.0.0.1:", port)
		}
		nodes, voters = append(nodes, n), append(voters, fmt.Sprint(id, "@", n.controller))
	}
	for i, n := range nodes {
		err := n.start(ottla, fmt.Sprint("node.id=", i+1), "controller.quorum.voters="+strings.Join(voters, ","),
			"ssl.keystore.location="+key, "ssl.truststore.location="+ca)
		if err != nil {
			return c, err
		}
		c.nodes = append(c.nodes, n)
	}
	return c, nil
}

// start gives the node a session of its own, so that an interrupt from the terminal does not
// stop it. Its log goes to a file, because that of a long run would fill the memory.
func (n *node) start(ottla string, set ...string) (err error) {
	argv := []string{"setsid", "sh", "-c", `exec "$@" >"$0" 2>&1`, n.data + ".log", ottla, "serve", "--data", n.data}
	set = append(set, "listeners=SSL://"+n.addr+",CONTROLLER://"+n.controller, "ottla.http.listener="+n.http)
	for _, setting := range append(set, settings...) {
		argv = append(argv, "--set", setting)
	}
	n.Broker, err = target.Spawn(argv...)
	return err
}

// connect returns the options with which a client reaches the cluster.
func (c *cluster) connect() []kgo.Opt {
	var seeds []string
	for _, n := range c.nodes {
		seeds = append(seeds, n.addr)
	}
	return []kgo.Opt{kgo.SeedBrokers(seeds...), kgo.DialTLSConfig(c.tls)}
}

// check returns an error if a node has ended.
func (c *cluster) check() error {
	for _, n := range c.nodes {
		select {
		case <-n.Done():
			return fmt.Errorf("%s has ended by itself; see %s.log", n.name, n.data)
		default:
		}
	}
	return nil
}

// stop stops the nodes and verifies their files. Clients read only from leaders, so nothing
// else looks at the followers' copies.
func (c *cluster) stop() (err error) {
	for _, n := range c.nodes {
		if stopErr := n.Stop(); stopErr != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", n.name, stopErr))
		} else if out, verifyErr := exec.Command(c.ottla, "storage", "verify", n.data).CombinedOutput(); verifyErr != nil {
			err = errors.Join(err, fmt.Errorf("verifying the files of %s: %w\n%s", n.name, verifyErr, out))
		}
	}
	return err
}

func (c *cluster) kill() {
	for _, n := range c.nodes {
		n.Kill()
	}
}

func (c *cluster) removeData() (err error) {
	for _, n := range c.nodes {
		err = errors.Join(err, os.RemoveAll(n.data))
	}
	return err
}
