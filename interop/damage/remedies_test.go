package damage

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/interop/migration"
	"ottla/interop/target"
)

// patience is how long the operator leaves the cluster to itself before each remedy.
const patience = 15 * time.Second

// followRemedies starts the nodes, and does what the messages say until the cluster serves again.
// No time decides the result: a remedy that comes too early must lose nothing either.
func (t *trial) followRemedies() {
	t.spawnPresent()
	acted := time.Now()
	t.Eventually("the remedies", func() error {
		err := t.serves()
		if err != nil && time.Since(acted) > patience {
			t.followRemedy()
			t.spawnPresent()
			acted = time.Now()
		}
		return err
	})
}

func (t *trial) spawnPresent() {
	for _, n := range t.present() {
		if !n.Running() {
			n.Spawn(migration.Ottla)
		}
	}
}

// starting returns the nodes that have ended, or have not got through their start.
func (t *trial) starting() []*migration.Node {
	return slices.DeleteFunc(t.present(), func(n *migration.Node) bool { return n.Running() && strings.Contains(n.Log(), "\n  bootstrap  ") })
}

// serves returns nil if the cluster is healthy, but for a node that is away.
func (t *trial) serves() error {
	if nodes := t.starting(); len(nodes) > 0 {
		return fmt.Errorf("%v have not started", nodes)
	}
	if t.away == nil {
		return t.healthy()
	}
	ctx, cancel := context.WithTimeout(t.t.Context(), 5*time.Second)
	defer cancel()
	listed, err := t.admin.ListTopicsWithInternal(ctx)
	listed.EachPartition(func(p kadm.PartitionDetail) {
		if p.Leader < 0 || len(p.ISR) != 2 || slices.Contains(p.ISR, t.away.ID) {
			err = fmt.Errorf("%s-%d has the leader %d and the ISR %v", p.Topic, p.Partition, p.Leader, p.ISR)
		}
	})
	return err
}

// followRemedy asks health only when all nodes run, because each of its remedies begins with that.
func (t *trial) followRemedy() {
	nodes := t.starting()
	for _, n := range nodes {
		if strings.Contains(n.Log(), "has replaced the quorum of this node") && !n.Running() {
			t.t.Log("the metadata folder of", n, "is moved away")
			t.check(os.RemoveAll(n.MetadataDir()))
			return
		}
	}
	says := func(n *migration.Node) bool { return strings.Contains(n.Log(), "'ottla quorum recover'") }
	switch {
	case len(nodes) == len(t.present()) && slices.ContainsFunc(nodes, says):
		t.Kill(slices.DeleteFunc(nodes, func(n *migration.Node) bool { return !n.Running() })...)
		t.check(t.run("quorum", "recover", "-c", t.Nodes[1].Properties, "--execute")) // no event damages its metadata
	case len(nodes) == 0 && strings.Contains(fmt.Sprint(t.healthy()), "cluster elect --unclean"):
		if err := t.run("cluster", "elect", "--unclean", "--execute", "-b", strings.Join(t.Addrs(), ",")); err != nil {
			t.t.Log(err) // health then names the remedy again
		}
	}
}

// run runs a command of the operator, and logs its output.
func (t *trial) run(args ...string) error {
	program, err := target.Binary()
	t.check(err)
	out, err := exec.Command(program, args...).CombinedOutput()
	t.t.Logf("ottla %s\n%s", strings.Join(args, " "), out)
	return err
}
