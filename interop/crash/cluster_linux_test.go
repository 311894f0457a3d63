package crash

import (
	"context"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"ottla/interop/migration"
	"ottla/interop/target"
)

// powerCluster has three brokers, each on a disk whose power can be cut, and all acknowledgements about the topic "power".
type powerCluster struct {
	*migration.Cluster
	t      *testing.T
	disks  map[*migration.Node]*target.Disk
	frozen []*migration.Node
	acked  map[position]string
	cycles int
	loads  int
	plain  int // how many producers do not retry after the power loss
}

func newPowerCluster(t *testing.T, o migration.Options) *powerCluster {
	var disks []*target.Disk // first, so that they are unmounted last
	for range o.Combined + o.Brokers + o.Controllers {
		disks = append(disks, target.NewDisk(t))
	}
	o.Empty = true
	c := &powerCluster{Cluster: migration.New(t, o), t: t, disks: map[*migration.Node]*target.Disk{}, acked: map[position]string{}}
	for i, n := range c.Nodes {
		c.disks[n], n.LogDirs = disks[i], []string{filepath.Join(disks[i].Dir, "data")}
		n.Set("log.dirs=" + n.LogDirs[0])
		n.Set("ottla.write.buffer.bytes=8388608") // without a buffer, a frozen file system would block each append
	}
	return c
}

func (c *powerCluster) createTopic(key, value string) {
	_, err := c.Admin().CreateTopic(patient(c.t), powerPartitions, 3, map[string]*string{"min.insync.replicas": new("2"), key: &value}, "power")
	must(c.t, err)
	c.AwaitISRs()
}

// cycle cuts the power of all nodes under load, while the disk of paused takes no writes. All nodes but late must
// then have each acknowledged record, and take more. Both may be nil.
func (c *powerCluster) cycle(paused, late *migration.Node) {
	t, running := c.t, slices.DeleteFunc(slices.Clone(c.Nodes), func(n *migration.Node) bool { return n == late })
	addr := running[len(running)-1].Addr
	l := c.startLoad(addr, c.plain)
	c.cycles++
	must(t, l.await(patient(t), 20_000))
	c.freeze(paused)
	err := l.await(patient(t), l.acks.Load()+3000)
	if late != nil {
		// Only the late node can flush now. A record that is still acknowledged would be missing without it.
		for _, n := range running {
			c.freeze(n)
		}
		briefly, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
		defer cancel()
		_ = l.await(briefly, l.acks.Load()+3000) // a correct cluster lets this time out
	}
	c.losePower()
	must(t, err)
	l.stop()
	c.restart(running...)
	c.finish(l)
	l = c.startLoad(addr, 0) // only a commit in each partition shows that its high watermark is back
	must(t, l.await(patient(t), 100))
	c.finish(l)
	report(t, addr, "power", c.acked)
	if late != nil {
		c.restart(late)
	}
	c.AwaitISRs()
	if t.Failed() {
		t.Fatalf("in cycle %d", c.cycles)
	}
}

// startLoad starts two producers, of which so many do not retry.
func (c *powerCluster) startLoad(addr string, plain int) *load {
	l, err := startLoad(c.t.Context(), loadOptions{addr: addr, topic: "power", partitions: powerPartitions, first: 1 + 2*c.loads, idempotent: 2 - plain, plain: plain})
	must(c.t, err)
	c.t.Cleanup(l.close)
	c.loads++
	return l
}

func (c *powerCluster) finish(l *load) {
	must(c.t, l.finish(patient(c.t)))
	maps.Copy(c.acked, l.acked)
}

// freeze lets the disk of a node take no writes until losePower. The node may be nil.
func (c *powerCluster) freeze(n *migration.Node) {
	if n != nil && !slices.Contains(c.frozen, n) {
		must(c.t, target.Run("fsfreeze", "--freeze", c.disks[n].Dir))
		c.frozen = append(c.frozen, n)
	}
}

// losePower stops all processes before it cuts the first disk, so that no node learns of another's end.
func (c *powerCluster) losePower() {
	for _, n := range c.Nodes {
		n.Pause()
	}
	for _, n := range c.frozen {
		must(c.t, syscall.Kill(n.PID(), syscall.SIGKILL)) // otherwise it could still flush
		must(c.t, target.Run("fsfreeze", "--unfreeze", c.disks[n].Dir))
	}
	c.frozen = nil
	for _, n := range c.Nodes {
		must(c.t, c.disks[n].Cut(n.PID()))
		n.Kill()
		must(c.t, c.disks[n].Power())
	}
}

// restart starts the programs that the nodes have run.
func (c *powerCluster) restart(nodes ...*migration.Node) {
	for _, n := range nodes {
		n.Spawn(n.Kind)
	}
	for _, n := range nodes {
		must(c.t, n.AwaitStart())
	}
}

func (c *powerCluster) replace(n *migration.Node, program string) {
	c.Stop(n)
	n.Program = program
	c.Start(migration.Ottla, n)
	c.AwaitISRs()
}

// The node that returns late has one of the two copies of the last records, or none.
func TestPowerLossOfThreeNodes(t *testing.T) {
	c := newPowerCluster(t, migration.Options{Combined: 3})
	c.Start(migration.Ottla, c.Nodes...)
	c.createTopic("segment.bytes", "1073741824") // a roll would wait for a frozen file system, and stop the load
	for cycle := range powerCycles(t) {
		c.cycle(c.Nodes[cycle%3], c.Nodes[(cycle+1+cycle/3)%3])
		for _, n := range c.Nodes {
			if strings.Contains(n.Log(), "unclean") {
				t.Fatalf("%v tells of an unclean election:\n%s", n, n.Log())
			}
		}
	}
}

func TestPowerLossDuringARoll(t *testing.T) {
	c := newPowerCluster(t, migration.Options{Combined: 3})
	released := target.Release(t, target.PreviousRelease)
	for _, n := range c.Nodes {
		n.Program = released
	}
	c.Start(migration.Ottla, c.Nodes...)
	c.createTopic("internal.segment.bytes", "150000")
	for _, program := range []string{"", released} {
		for i, n := range c.Nodes {
			c.replace(n, program)
			c.cycle(c.Nodes[(i+1)%3], nil)
		}
	}
}

// Kafka's replicas flush here. Otherwise its controller could elect one that has lost records.
func TestPowerLossDuringAMigration(t *testing.T) {
	c := newPowerCluster(t, migration.Options{Controllers: 1, Brokers: 3})
	c.plain = 2 // after a crash, Kafka can refuse the retry of a batch that it has, and the client then writes it again
	c.Format(c.Nodes...)
	c.Start(migration.Kafka, c.Nodes...)
	c.createTopic("flush.messages", "1")
	for i, n := range c.Brokers {
		c.replace(n, "")
		syscall.Sync() // Kafka does not flush the files with which a folder begins
		if i > 0 {
			c.cycle(n, nil)
		}
	}
}
