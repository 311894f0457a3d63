package damage

import (
	"flag"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"ottla/internal/datadir"
	"ottla/internal/storage/logfile"
	"ottla/internal/testkit/damage"
	"ottla/internal/vfs"
	"ottla/interop/migration"
	"ottla/interop/target"
)

// pairsOfLongForm is the number of pairs that the long form draws.
const pairsOfLongForm = 15

var allPairs = flag.Bool("all-pairs", false, "let TestPairs try all pairs, or those that -run names")

// event happens while the nodes run, or when all have stopped. Only the records of node 1 are damaged, only
// node 2 falls behind, and only node 3 stays away. So any two events leave a copy of each record on a node that runs.
type event struct {
	name             string
	running, stopped func(*trial)
}

var events = []event{
	{name: "stale", running: func(t *trial) { t.Stop(t.Nodes[1]); t.write() }},
	{name: "away", running: func(t *trial) { t.Kill(t.Nodes[2]); t.away = t.Nodes[2] }},
	{name: "cut-segments", stopped: func(t *trial) { t.damage(t.rand, t.Nodes[0], "partition/N.log", damage.Cut, nil) }},
	{name: "flipped-segments", stopped: func(t *trial) { t.damage(t.rand, t.Nodes[0], "partition/N.log", damage.Flip, nil) }},
	{name: "raised-start", stopped: (*trial).raiseStart},
	{name: "lost-folder", stopped: func(t *trial) { t.check(os.RemoveAll(filepath.Join(t.Nodes[0].LogDirs[0], "plain-0"))) }},
	{name: "lost-mark", stopped: func(t *trial) { t.damage(t.rand, t.Nodes[0], "metadata/N.ottla-N.deleted", damage.Delete, nil) }},
	{name: "lost-metadata", stopped: func(t *trial) { t.check(os.RemoveAll(t.Nodes[0].MetadataDir())) }},
	{name: "lost-quorum", stopped: (*trial).loseQuorum},
	{name: "moved-folders", stopped: (*trial).moveFolders},
}

// trial is a cluster to which two events happen.
type trial struct {
	*cluster
	rand *rand.Rand
	// away does not start until the others serve all records. It may be nil.
	away *migration.Node
}

// TestPairs lets two events coincide, and follows the remedies that the messages name. No record may be lost.
func TestPairs(t *testing.T) {
	var pairs [][2]event
	for i, first := range events {
		for _, second := range events[i+1:] {
			pairs = append(pairs, [2]event{first, second})
		}
	}
	order := rand.New(rand.NewPCG(*seed, 1)).Perm(len(pairs))
	if !target.Full() && !*allPairs {
		order = order[:pairsOfLongForm]
	}
	for _, i := range order {
		t.Run(pairs[i][0].name+"+"+pairs[i][1].name, func(t *testing.T) {
			t.Parallel()
			(&trial{cluster: newCluster(t), rand: rand.New(rand.NewPCG(*seed, uint64(i)))}).play(pairs[i])
		})
	}
}

func (t *trial) play(pair [2]event) {
	for _, e := range pair {
		if e.running != nil {
			e.running(t)
		}
	}
	t.stopAll()
	for _, e := range pair {
		if e.stopped != nil {
			e.stopped(t)
		}
	}
	t.followRemedies()
	if t.away != nil {
		t.verify()
		t.away = nil
		t.followRemedies()
	}
	for _, n := range t.Nodes[:2] {
		t.lead(n)
		t.verify()
	}
	t.write()
}

// present returns the nodes that are not away.
func (t *trial) present() []*migration.Node {
	return slices.DeleteFunc(slices.Clone(t.Nodes), func(n *migration.Node) bool { return n == t.away })
}

// stopAll stops node 1 last, so that the cluster depends on its files.
func (t *trial) stopAll() {
	for _, n := range slices.Backward(t.Nodes) {
		if n.Running() {
			t.Stop(n)
		}
	}
}

// raiseStart writes a checkpoint that deletes a record which was not trimmed. The file may have no line
// to change, because retention may have removed the segments below the start.
func (t *trial) raiseStart() {
	line := logfile.OffsetLine{PartitionKey: logfile.PartitionKey{Topic: "trimmed"}, Offset: 2*t.rounds + 1}
	t.check(os.WriteFile(filepath.Join(t.Nodes[0].LogDirs[0], logfile.StartOffsetsFile), logfile.EncodeOffsets([]logfile.OffsetLine{line}), 0o644))
}

// loseQuorum leaves intact metadata only on node 2, which may be stale.
func (t *trial) loseQuorum() {
	for _, n := range []*migration.Node{t.Nodes[0], t.Nodes[2]} {
		t.damage(t.rand, n, "metadata/N.log", damage.Empty, nil)
	}
}

// moveFolders gives each node that has stopped cleanly a new log dir, and moves the folders of the topics there.
func (t *trial) moveFolders() {
	for _, n := range t.present() {
		from, to := n.LogDirs[0], filepath.Join(n.Dir, "new")
		old, err := logfile.ReadMetaProperties(vfs.OS{}, from)
		t.check(err)
		t.check(os.Mkdir(to, 0o755))
		t.check(logfile.WriteMetaProperties(vfs.OS{}, to, logfile.MetaProperties{ClusterID: old.ClusterID, NodeID: n.ID, DirectoryID: datadir.NewUUID(t.rand)}))
		for topic := range topics {
			t.check(vfs.IgnoreNotExist(os.Rename(filepath.Join(from, topic+"-0"), filepath.Join(to, topic+"-0")))) // the other event may have removed it
		}
		n.Set("log.dirs=" + from + "," + to)
	}
}
