package migration

import (
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"ottla/internal/testkit/securitytest"
	"ottla/interop/target"
)

// wantCheck matches "output exit N" of serve --check, with single spaces.
func (n *Node) wantCheck(want string, set ...string) {
	c := n.cluster
	c.t.Helper()
	binary, err := target.Binary()
	c.check(err)
	args := []string{"serve", "--check", "-c", n.Properties, "--set", "ottla.http.listener=none"}
	for _, setting := range set {
		args = append(args, "--set", setting)
	}
	cmd := exec.CommandContext(c.t.Context(), binary, args...)
	out, _ := cmd.CombinedOutput()
	got := strings.Join(strings.Fields(fmt.Sprint(string(out), " exit ", cmd.ProcessState.ExitCode())), " ")
	if !regexp.MustCompile(want).MatchString(got) || strings.Contains(got, "was not checked") {
		c.t.Errorf("the check of %v: %s, want %s", n, got, want)
	}
}

func TestServeCheckBesideKafka(t *testing.T) {
	c := New(t, Options{Controllers: 1, Brokers: 1, Secure: true, Set: []string{"metrics.num.samples=3"}})
	c.Start(Kafka, c.Nodes...)
	c.check(c.commandLine("topic create t -p 1", "exit 0"))
	for _, n := range c.Nodes {
		n.wantCheck("metrics.num.samples .* has no effect.* can serve this node. exit 0")
	}
	c.Node(1).wantCheck("credentials for SCRAM-SHA-512 are refused.* exit 1",
		"listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config="+jaasEntry("scram.ScramLoginModule", "nobody")+";")
	c.check(c.commandLine("served | produce t", "exit 0"))
}

func TestServeCheckFindsCertificatesWithOnlyACommonName(t *testing.T) {
	c := New(t, Options{Controllers: 1, Brokers: 1, Secure: true})
	authority := securitytest.NewAuthority()
	c.write(c.trustStore(), authority.TrustStore())
	c.write(c.keyStore(), authority.WithoutHosts("localhost"))
	for _, n := range c.Nodes {
		for i, line := range n.lines {
			n.lines[i] = strings.ReplaceAll(line, "127.0.0.1", "localhost")
		}
		n.Set()
	}
	c.Start(Kafka, c.Nodes...)
	c.Node(1).wantCheck("problem: .* has only a common name.* exit 1")
}

func TestEmptyBrokerJoinsAtMetadataVersion36(t *testing.T) {
	m := newMixed(t, Options{Version: Kafka39, Set: []string{"inter.broker.protocol.version=3.6"}})
	m.Start(Kafka, m.controller)
	m.Eventually("a metadata.version", func() error {
		if finalizedAt(m.controller) == nil {
			return errors.New("none is finalized")
		}
		return nil
	})
	n := m.AddBroker()
	n.wantCheck("problem: .* set ottla.cluster.id .* exit 1")
	n.Set("ottla.cluster.id=" + m.ID)
	n.wantCheck("exit 0")
	m.Start(Ottla, n)
	m.create(n, "t", []int32{n.ID})
}
