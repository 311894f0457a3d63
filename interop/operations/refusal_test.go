package operations

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"ottla/interop/target"
)

// askingTime is also how long a start waits for the releases of the other nodes.
const askingTime = "controller.quorum.election.timeout.ms"

// refusalOf is the beginning of the message that refuses a node.
func refusalOf(n *node) string {
	return fmt.Sprintf("node %d runs a release of Ottla before %s", n.id, target.PreviousRelease)
}

// The way of a cluster that is two releases behind: no roll, but an upgrade of all nodes at once.
func TestOlderReleaseIsRefused(t *testing.T) {
	old := release(t, target.RefusedRelease)
	c := newCluster(t, map[string]string{"default.replication.factor": "3", askingTime: "3000"})
	present := c.program
	c.program = old
	first, second, third := c.add(), c.add(), c.add()
	c.start(first, second, third)
	c.wantOutput("1\n2\n3\n", "sh", "-c", `seq 3 | "$0" produce orders -b "$1" && "$0" consume orders -e -b "$1"`, old, first.addr)

	c.wantOutput(refusalOf(first), present, "topic", "delete", "orders", "-b", first.addr)
	standby := newClusterOf(t, present, nil).add()
	standby.start(standby)
	c.wantOutput(refusalOf(first), present, "mirror", "create", "old", "--from", first.addr, "-b", standby.addr)
	first.run("systemctl stop ottla")
	first.wantRefusal(present, refusalOf(second), true)
	first.wantLateRefusal(present, second, third)

	second.run("systemctl stop ottla")
	third.run("systemctl stop ottla")
	first.installed, second.installed = present, present
	c.start(first, second)
	third.wantRefusal(old, "ottla: ", false) // its handshake or its registration is refused, whichever comes first
	if !strings.Contains(first.process.Log()+second.process.Log(), refusalOf(third)) {
		t.Error("no node says why the old one is refused")
	}
	c.wantOutput("INVALID_REQUEST", old, "topic", "delete", "orders", "-b", first.addr)
	if !strings.Contains(first.process.Log(), "a command was refused") {
		t.Error("the node does not say why it refuses the command")
	}
	third.installed = present
	c.start(third)
	first.run("ottla cluster health --wait")
	if got := third.run("ottla consume orders -e"); got != "1\n2\n3\n" {
		t.Errorf("after the upgrade the topic has %q", got)
	}
}

// Brokers without the role of a controller have no handshake that would show their release.
func TestOlderBrokerIsRefused(t *testing.T) {
	old := release(t, target.RefusedRelease)
	c := newCluster(t, map[string]string{askingTime: "3000"})
	present := c.program
	c.program = old
	voter, broker := c.add(), c.add()
	broker.role = "broker"
	c.start(voter, broker)

	broker.run("systemctl stop ottla")
	broker.wantRefusal(present, refusalOf(voter), true)
	c.start(broker)
	voter.run("systemctl stop ottla")
	voter.wantRefusal(present, refusalOf(broker), true)

	broker.process.Kill()
	voter.installed = present
	c.start(voter)
	broker.wantRefusal(old, "UNSUPPORTED_VERSION", false)
	if !strings.Contains(voter.process.Log(), refusalOf(broker)) {
		t.Error("the controller does not say why it refuses the broker")
	}
}

// A dedicated controller has no login for the brokers, so it finds them only by their heartbeats.
func TestControllerRefusesOlderBrokers(t *testing.T) {
	old := release(t, target.RefusedRelease)
	c := newCluster(t, nil)
	present := c.program
	c.program = old
	voter, broker := c.add(), c.add()
	voter.role, broker.role = "controller", "broker"
	c.start(voter, broker)

	c.wantOutput(refusalOf(broker), present, "serve", "--check", "-c", voter.properties())
	voter.run("systemctl stop ottla")
	voter.wantRefusal(present, refusalOf(broker), false)

	broker.process.Kill()
	voter.installed, broker.installed = present, present
	c.start(voter, broker)
}

// wantRefusal starts a program on the node's folder, and expects it to end with a reason.
func (n *node) wantRefusal(program, reason string, unchanged bool) {
	n.Helper()
	before := n.files()
	n.wantOutput(reason, program, "serve", "-c", n.properties())
	if unchanged && !maps.Equal(before, n.files()) {
		n.Errorf("the refused start has changed the folder of node %d", n.id)
	}
}

// wantLateRefusal freezes the old nodes until the new one has given up asking them.
func (n *node) wantLateRefusal(program string, old ...*node) {
	signal := func(name string) {
		for _, o := range old {
			n.check(exec.Command("sh", "-c", fmt.Sprint("kill -", name, " ", o.process.PID())).Run())
		}
	}
	signal("STOP")
	n.process = must(target.Spawn(program, "serve", "-c", n.properties()))
	n.eventually("the opening of the folder", func() bool {
		_, err := os.Stat(filepath.Join(n.data(), ".ottla_inventory"))
		return err == nil
	})
	signal("CONT")
	n.eventually("the refusal", func() bool { return strings.Contains(n.process.Log(), refusalOf(old[0])) })
	<-n.process.Done()
	if strings.Contains(n.process.Log(), "  bootstrap  ") {
		n.Error("the node has served clients")
	}
}

func (c *cluster) wantOutput(part string, argv ...string) {
	c.Helper()
	ctx, cancel := context.WithTimeout(c.Context(), limit)
	defer cancel()
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + c.TempDir()}
	out, err := cmd.CombinedOutput()
	if !strings.Contains(string(out), part) || ctx.Err() != nil {
		c.Fatalf("%v: want an end with %q: %v\n%s", argv[1:], part, errors.Join(err, ctx.Err()), out)
	}
}

// files returns the content of each file in the node's folder.
func (n *node) files() map[string]string {
	files := map[string]string{}
	n.check(filepath.WalkDir(n.data(), func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			files[path] = string(must(os.ReadFile(path)))
		}
		return err
	}))
	return files
}
