package damage

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"

	"ottla/internal/testkit/damage"
	"ottla/internal/vfs"
	"ottla/interop/migration"
	"ottla/interop/target"
)

var (
	onlyFault = flag.String("fault", "", fmt.Sprint("try only one of ", damage.Faults))
	onlyStop  = flag.String("stop", "", fmt.Sprint("try only one of ", stops))
	seed      = flag.Uint64("seed", 1, "decides which files and bytes are damaged")
)

// stops are the ways in which the node ends before the damage. With "all" it is the last of all nodes to stop.
var stops = []string{"clean", "kill", "all"}

// The long form makes one trial in stride. The number is above that of the stops, so that the faults of a kind differ.
const stride = 5

// TestSweep gives each kind of file each fault, or in the long form some of them. A kind has its own cluster,
// so that a loss does not fail the others.
func TestSweep(t *testing.T) {
	killed, stopped := listKinds(t)
	all := maps.Clone(killed)
	maps.Copy(all, stopped)
	for k, kind := range slices.Sorted(maps.Keys(all)) {
		t.Run(strings.ReplaceAll(kind, "/", "_"), func(t *testing.T) {
			t.Parallel()
			c, r := newCluster(t), rand.New(rand.NewPCG(*seed, 0))
			var trials []func()
			for i, fault := range damage.Faults {
				for _, stop := range stops {
					exists := stop == "kill" && killed[kind] != nil || stop != "kill" && stopped[kind] != nil
					if exists && chosen(kind, fault, stop, uint64(i)+*seed) {
						trials = append(trials, func() { c.try(r, kind, fault, stop) })
					}
				}
			}
			for i, try := range trials {
				if target.Full() || *onlyFault != "" || *onlyStop != "" || (uint64(i+k)+*seed)%stride == 0 {
					try()
				}
			}
			c.Stop(c.Nodes[0])
			c.verify()
		})
	}
}

// chosen applies the flags, and saves time. Only segments get both clean stops, and an older folder is the
// same fault for all of its files.
func chosen(kind string, fault damage.Fault, stop string, turn uint64) bool {
	segment := path.Ext(kind) == ".log"
	switch {
	case *onlyFault != "" && *onlyFault != string(fault), fault == damage.OlderFolder && !segment:
		return false
	case *onlyStop != "":
		return *onlyStop == stop
	}
	return segment || stop != []string{"clean", "all"}[turn%2]
}

// listKinds returns the files of a used node by their kinds, after a kill and after a clean stop.
func listKinds(t *testing.T) (killed, stopped map[string][]string) {
	c := newCluster(t)
	defer c.Kill(c.Nodes...)
	c.Stop(c.Nodes[1])
	c.Kill(c.Nodes[0])
	killed, stopped = c.read(c.Nodes[0]).ByKind(), c.read(c.Nodes[1]).ByKind()
	for _, known := range []string{"partition/N.txnindex", "metadata/N-N.checkpoint", "log-start-offset-checkpoint", ".ottla_journal"} {
		if killed[known] == nil {
			t.Fatalf("the folder is not used enough: it has no %s", known)
		}
	}
	return killed, stopped
}

func (c *cluster) read(n *migration.Node) damage.Files {
	files, err := damage.Read(vfs.OS{}, n.LogDirs...)
	c.check(err)
	return files
}

// try damages node 1, which leads all partitions, and waits until it leads them again.
func (c *cluster) try(r *rand.Rand, kind string, fault damage.Fault, stop string) {
	victim, healthy := c.Nodes[0], c.Nodes[1:]
	var older damage.Files
	if fault == damage.OlderFile || fault == damage.OlderFolder {
		if stop == "kill" { // some files exist only while a node runs
			c.Kill(victim)
		} else {
			c.Stop(victim)
		}
		older = c.read(victim)
		c.Start(migration.Ottla, victim)
		c.lead(victim)
		c.write()
	}
	switch stop {
	case "kill":
		c.Kill(victim)
	case "all":
		c.Stop(healthy[1])
		c.Stop(healthy[0])
		fallthrough
	default:
		c.Stop(victim)
	}
	if stop != "all" {
		c.verify() // the healthy nodes have survived the last trial, and now lead
	}
	c.t.Logf("%s, after the stop %q", fault, stop)
	c.damage(r, victim, kind, fault, older)
	for _, n := range c.Nodes {
		if !n.Running() {
			n.Spawn(migration.Ottla)
		}
	}
	c.awaitRepair(victim)
	c.verify()
	c.write()
	c.wantNoRepair(healthy...)
}

// damage changes one file of the kind in each folder, so that one restart covers all topics.
func (c *cluster) damage(r *rand.Rand, n *migration.Node, kind string, fault damage.Fault, older damage.Files) {
	files, folders := c.read(n), map[string][]string{}
	for _, name := range files.ByKind()[kind] {
		folders[path.Dir(name)] = append(folders[path.Dir(name)], name)
	}
	for _, folder := range slices.Sorted(maps.Keys(folders)) {
		names := folders[folder]
		name := names[[]int{0, r.IntN(len(names)), len(names) - 1}[r.IntN(3)]]
		if change, ok := files.Draw(r, fault, name, older); ok {
			c.t.Log("  ", strings.ReplaceAll(change.String(), n.LogDirs[0], ""))
			c.check(change.Apply(vfs.OS{}))
		}
	}
}

// awaitRepair starts the damaged node again whenever it ends, as a supervisor does.
func (c *cluster) awaitRepair(victim *migration.Node) {
	const maxRestarts = 3
	restarts := 0
	c.Eventually("the repair", func() error {
		for _, n := range c.Nodes {
			switch {
			case n.Running():
			case n != victim || restarts == maxRestarts:
				c.t.Fatalf("%v has ended", n)
			default:
				restarts++
				n.Spawn(migration.Ottla)
			}
		}
		if !strings.Contains(victim.Log(), "\n  bootstrap  ") {
			return fmt.Errorf("%v has not started", victim)
		}
		if err := c.healthy(); err != nil {
			return err
		}
		return c.tryLead(victim)
	})
}
