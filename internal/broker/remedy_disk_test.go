package broker

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
	"ottla/internal/record"
	"ottla/internal/storage/inspect"
	"ottla/internal/vfs"
)

// The tests of this file reach advice about disks or elections, follow it, and see that it works.

// A case has a wrong setting that is corrected, or a missing file that is put back.
func TestRefusedStartSucceedsAsAdvised(t *testing.T) {
	t.Parallel()
	right := []string{"log.dirs=/data,/more", "metadata.log.dir=/more", "ottla.disk.reserve.bytes=0"}
	for _, c := range []struct{ advice, wrong, moved string }{
		{advice: "Set node.id=1", wrong: "node.id=2"},
		{advice: "Leave ottla.cluster.id out", wrong: "ottla.cluster.id=AAAAAAAAQACAAAAAAAAAAA"},
		{advice: "set metadata.log.dir=/more", wrong: "metadata.log.dir=/data"},
		{advice: "name only the log dirs of one cluster", wrong: "log.dirs=/data,/more,/other"},
		{advice: "Name only one of them", wrong: "log.dirs=/data,/more,/copy"},
		{advice: "choose a folder on another disk", wrong: "ottla.bucket.url=file:///data/bucket"},
		{advice: "Put the file back", moved: "/data/meta.properties"},
		{advice: "Put the folder back", moved: "/more/__cluster_metadata-0"},
	} {
		bubble(t, func(t *testing.T, w *world) {
			w.fill(right...)
			w.close(w.start("log.dirs=/other", "ottla.disk.reserve.bytes=0"))
			w.must(w.mem.MkdirAll("/copy", 0o755))
			w.must(vfs.WriteFileAtomic(w.mem, "/copy/meta.properties", []byte(w.files()["/data/meta.properties"]), 0o644))
			if c.moved == "" {
				_, err := w.tryStart(append(slices.Clone(right), c.wrong)...)
				wantErrorWith(t, err, c.advice)
			} else {
				w.must(w.mem.Remove(metaCopyPath))
				w.must(w.mem.Rename(c.moved, "/away"))
				w.wantRefusal(c.advice, right...)
				w.must(w.mem.Rename("/away", c.moved))
			}
			reader := w.connect(w.start(append(slices.Clone(right), "ottla.bucket.url=file:///bucket")...))
			for p := range int32(4) {
				if got, code := reader.fetch("t", p); !slices.Equal(got, []string{"v"}) {
					t.Errorf("%s: t-%d has %q, %v", c.advice, p, got, code)
				}
			}
		})
	}
}

type withoutSyncfs struct{ vfs.FS }

func (withoutSyncfs) OpenSyncer(string) (vfs.Syncer, error) { return nil, errors.ErrUnsupported }

func TestUnsupportedFlushMethodIsRemoved(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, w *world) {
		for _, set := range [][]string{{"ottla.flush.method=syncfs"}, nil} {
			w.log = &journal{}
			env := w.env()
			env.FS = withoutSyncfs{env.FS}
			n, err := Start(t.Context(), load(t, append(set, "ottla.disk.reserve.bytes=0")...), env)
			w.must(err)
			w.close(n)
			if strings.Contains(w.log.String(), "remove that setting") != (set != nil) {
				t.Errorf("with %v:\n%s", set, w.log)
			}
		}
	})
}

func TestDamagedJoiningFileIsReplaced(t *testing.T) {
	t.Parallel()
	inCluster(t, func(_ *testing.T, c *cluster) {
		const file = "/data/" + joiningFile
		c.stop(1)
		c.setDisk(1, vfs.NewMem())
		w := c.world(1)
		w.must(w.mem.MkdirAll("/data", 0o755))
		w.must(vfs.WriteFileAtomic(w.mem, file, []byte("short"), 0o644))
		c.start(1)
		c.awaitQuorum(1, "[1 2 3] []")
	})
}

func TestMissingJournalIsCopiedBack(t *testing.T) {
	t.Parallel()
	onReplicas(t, []int32{1}, func(_ *testing.T, r *replicaSet) {
		r.writeToJournals()
		r.powerOff(1)
		w := r.world(1)
		w.must(w.mem.Rename(journalFile, "/original"))
		r.wantRefused(1, "from the original dir")
		w.must(w.mem.Rename("/original", journalFile))
		r.start(1)
		r.agree(1)
	}, smallJournal)
}

func TestKeptJournalIsPrintedAndMovedAway(t *testing.T) {
	t.Parallel()
	onReplicas(t, allThree, func(t *testing.T, r *replicaSet) {
		r.place("sole", 1) // so the journal may have the only copy of a record
		r.writeToJournals()
		r.powerOff(1)
		w := r.world(1)
		w.must(w.mem.RemoveAll("/data/t-0"))
		r.start(1)
		r.awaitWarning(1, "ottla storage dump --print-data-log FILE")
		kept, printed := r.nodes[1].warnings()[0].Detail, ""
		w.must(inspect.Dump(kept, inspect.DumpOptions{FS: w.mem, Codecs: record.NewCodecs(), Records: true, Data: true}, func(line inspect.DumpLine) error {
			for _, field := range line.Fields {
				printed += fmt.Sprintf("%s\n", field.Value)
			}
			return nil
		}))
		if !strings.Contains(printed, "only in the journal") {
			t.Errorf("the dump lacks the last record:\n%s", printed)
		}
		w.must(w.mem.Rename(kept, "/kept"))
		r.await("the end of the warning", func() bool { return !r.warns(1, "journal_kept") })
	}, smallJournal)
}

func TestDamagedFolderIsSetAsideBesideAnotherReplica(t *testing.T) {
	t.Parallel()
	withTiering(t, 3, func(_ *testing.T, r *tierRig) {
		r.place("t", 1, 2)
		r.configure(evictAll...)
		r.send(13)
		r.awaitEvicted()
		letExpire()
		r.stop(1)
		w := r.world(1)
		w.must(w.mem.Remove("/data/t-0/.ottla_tier"))
		r.start(1)
		r.awaitISR(1, 2)
		r.awaitWarning(1, "/data/t-0.") // the folder that was set aside
		r.stop(2)
		r.wantAll(0)
	})
}

// awaitReport waits until the health of a node has a part, or no longer has it.
func (c *cluster) awaitReport(id int32, part string, want bool) {
	c.Helper()
	c.await(fmt.Sprintf("%q in the health of node %d: %t", part, id, want), func() bool {
		r := c.nodes[id].stopReport(c.Context())
		return strings.Contains(fmt.Sprint(r), part) == want && (want || r.Err() == nil)
	})
}

func TestPartitionWithoutLeaderGetsItsBrokerBack(t *testing.T) {
	t.Parallel()
	onReplicas(t, []int32{1, 2}, func(_ *testing.T, r *replicaSet) {
		r.stop(2)
		r.write("only on 1")
		r.stop(1)
		r.start(2)
		r.awaitReport(2, "Start their brokers with their data", true)
		r.start(1)
		r.awaitReport(2, "no leader", false)
		r.agree(1, 2)
	}, "min.insync.replicas=1")
}

func TestSingleVoterGetsTwoMore(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.own[1] = []string{"controller.quorum.voters=1@n1:9093"}
		c.start(1)
		c.awaitReport(1, "Run three controllers", true)
		c.stop(1)
		c.own[1] = nil
		c.start(1)
		c.awaitReport(1, "Start the other controllers", true)
		c.start(2, 3)
		c.awaitReport(1, "controllers", false)
	})
}

func TestVoterOnANewDiskIsRemovedAndAdded(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		remove := &kmsg.RemoveRaftVoterRequest{VoterID: 1, VoterDirectoryID: c.nodes[1].directoryID}
		c.awaitQuorum(1, "[1 2 3] []")
		c.stop(1)
		c.setDisk(1, vfs.NewMem())
		c.start(1)
		c.awaitLog(1, "run 'ottla quorum remove 1' and 'ottla quorum add 1'")
		c.awaitQuorum(2, "[2 3] [1]")
		wantCode(t, "removing 1", ask[*kmsg.RemoveRaftVoterResponse](c.connect(2), 0, remove).ErrorCode, protocol.None)
		wantCode(t, "adding 1", c.addVoter(c.connect(2), 1), protocol.None)
		c.awaitWhole()
		c.awaitMayStop(1, 2, 3)
	}, neverJoin)
}
