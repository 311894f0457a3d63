package broker

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"ottla/internal/metadata"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

const firstSegment = "/data/t-0/00000000000000000000.log"

// folderOf returns the files of t-0 on a stopped node.
func (r *replicaSet) folderOf(id int32) map[string]string {
	files := map[string]string{}
	for name, content := range r.world(id).files() {
		if strings.HasPrefix(name, "/data/t-0/") {
			files[name] = content
		}
	}
	return files
}

func (w *world) replace(name, content string) {
	w.must(vfs.WriteFileAtomic(w.mem, name, []byte(content), 0o644))
}

// writeInTwoEpochs lets broker 1 lead in two leader epochs, and stops all brokers cleanly, broker 1 last.
// It returns the folder of broker 1 after the first epoch.
func (r *replicaSet) writeInTwoEpochs() (older map[string]string) {
	r.write("early")
	r.agree(1, 2, 3)
	r.stop(1)
	older = r.folderOf(1)
	r.start(1)
	r.await("the preferred leader", func() bool { return r.state().Leader == 1 })
	r.write("late")
	r.write("last")
	r.agree(1, 2, 3)
	for _, id := range slices.Backward(allThree) {
		r.stop(id)
	}
	return older
}

const quickPreference = "leader.imbalance.check.interval.seconds=1"

// endFaults are the ways in which a stopped node loses the records after those of older.
var endFaults = map[string]func(r *replicaSet, id int32, older map[string]string){
	"a short segment": func(r *replicaSet, id int32, older map[string]string) {
		r.world(id).replace(firstSegment, older[firstSegment])
	},
	"a damaged end": func(r *replicaSet, id int32, older map[string]string) {
		lost := len(r.folderOf(id)[firstSegment]) - len(older[firstSegment])
		r.world(id).replace(firstSegment, older[firstSegment]+strings.Repeat("x", lost))
	},
	"an older folder": func(r *replicaSet, id int32, older map[string]string) {
		w := r.world(id)
		w.must(errors.Join(w.mem.RemoveAll("/data/t-0"), w.mem.MkdirAll("/data/t-0", 0o755)))
		for name, content := range older {
			w.replace(name, content)
		}
	},
	"a missing folder": func(r *replicaSet, id int32, _ map[string]string) { r.withoutFolder(id) },
	"a folder that cannot be opened": func(r *replicaSet, id int32, _ map[string]string) {
		r.world(id).replace("/data/t-0/"+logfile.TierFile, "no such file is valid")
	},
}

func (r *replicaSet) wantNoDoubtOnDisk(id int32) {
	r.Helper()
	for name := range r.folderOf(id) {
		if strings.HasSuffix(name, logfile.DoubtSuffix) {
			r.Errorf("%s is left", name)
		}
	}
}

func TestLastLeaderThatLacksItsEndIsRepaired(t *testing.T) {
	t.Parallel()
	for name, fault := range endFaults {
		for _, minISR := range []string{"min.insync.replicas=1", "min.insync.replicas=2"} {
			t.Run(name+", "+minISR, func(t *testing.T) {
				onReplicas(t, allThree, func(t *testing.T, r *replicaSet) {
					fault(r, 1, r.writeInTwoEpochs())
					r.start(1)
					r.wantLeader(metadata.NoLeader)
					if p := r.state(); slices.Contains(p.ELR, 1) || !r.warns(1, "replicas_incomplete") {
						t.Errorf("ELR %v; findings %v", p.ELR, r.nodes[1].findings())
					}
					r.stop(1) // the doubt must outlast this
					r.start(1)
					r.start(3)
					r.start(2)
					r.agree(1, 2, 3)
					r.await("the preferred leader", func() bool { return r.state().Leader == 1 })
					r.write("new")
					r.agree(1, 2, 3)
					r.wantNoDoubtOnDisk(1)
					if !r.warns(1, "files_repaired") || r.warns(1, "replicas_incomplete") || r.warns(2, "files_repaired") || r.warns(2, "records_truncated") {
						t.Errorf("findings: %v and %v", r.nodes[1].findings(), r.nodes[2].findings())
					}
				}, minISR, quickPreference)
			})
		}
	}
}

func TestElectionThatCoversTheDamageIsClean(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"a short segment", "a damaged end", "an older folder"} {
		t.Run(name, func(t *testing.T) {
			onReplicas(t, allThree, func(t *testing.T, r *replicaSet) {
				endFaults[name](r, 1, r.writeInTwoEpochs())
				r.start(1, 2, 3)
				r.agree(1, 2, 3)
				for _, id := range allThree {
					if r.warns(id, "unclean_election") || r.warns(id, "records_truncated") {
						t.Errorf("findings: %v", r.nodes[id].findings())
					}
				}
			}, "min.insync.replicas=1", quickPreference)
		})
	}
}

func TestLongestIntactLogLeadsIfAllLackTheirEnd(t *testing.T) {
	t.Parallel()
	onReplicas(t, allThree, func(t *testing.T, r *replicaSet) {
		older := r.writeInTwoEpochs()
		endFaults["a damaged end"](r, 1, older)
		endFaults["a missing folder"](r, 2, older)
		whole := r.folderOf(3)[firstSegment]
		r.world(3).replace(firstSegment, whole[:len(whole)-1])
		r.start(1, 2, 3)
		r.written = r.written[:2]
		r.agree(1, 2, 3)
		r.write("new")
		r.agree(1, 2, 3)
		if found := fmt.Sprint(r.nodes[3].findings()); !strings.Contains(found, "the partition continues at offset 2") {
			t.Error(found)
		}
	}, quickPreference)
}

func TestPartitionWithoutAnyFolderWaitsForTheOperator(t *testing.T) {
	t.Parallel()
	onReplicas(t, allThree, func(_ *testing.T, r *replicaSet) {
		r.writeInTwoEpochs()
		r.withoutFolder(1)
		r.withoutFolder(2)
		putBack := r.withoutFolder(3)
		for range 2 {
			r.start(1, 2, 3)
			r.wantLeader(metadata.NoLeader)
			r.awaitWarning(1, "put the files back")
			r.stop(1)
			r.stop(2)
			r.stop(3)
		}
		putBack()
		r.start(1, 2, 3)
		r.agree(1, 2, 3)
	}, quickPreference)
}

func TestEndThatIsPutBackIsServed(t *testing.T) {
	t.Parallel()
	for _, replicas := range [][]int32{{1}, {1, 2}} {
		onReplicas(t, replicas, func(_ *testing.T, r *replicaSet) {
			r.write("first")
			older := r.folderOf(1)
			r.stop(2)
			r.write("only on 1")
			r.stop(1)
			whole := r.folderOf(1)[firstSegment]
			endFaults["a damaged end"](r, 1, older)
			r.start(1)
			r.awaitWarning(1, firstSegment)
			r.awaitWarning(1, "back and restart")
			r.stop(1)
			r.world(1).replace(firstSegment, whole)
			r.start(1, 2)
			r.agree(replicas...)
			r.wantNoDoubtOnDisk(1)
		}, "min.insync.replicas=1", "ottla.journal.bytes=0")
	}
}

func TestDamagedLogAloneWinsNoAllowedElection(t *testing.T) {
	t.Parallel()
	onReplicas(t, allThree, func(_ *testing.T, r *replicaSet) {
		endFaults["a short segment"](r, 1, r.writeInTwoEpochs())
		r.start(1)
		r.wantLeader(metadata.NoLeader)
		r.start(2, 3)
		r.agree(1, 2, 3)
	}, quickPreference, "min.insync.replicas=1", "unclean.leader.election.enable=true")
}

func TestFollowerWithAnEpochOfTheFutureIsRepaired(t *testing.T) {
	t.Parallel()
	onReplicas(t, allThree, func(t *testing.T, r *replicaSet) {
		r.write("first")
		last := r.on(1).Log().Size()
		r.write("second")
		r.agree(1, 2, 3)
		r.kill(1)
		w := r.world(1)
		f, err := w.mem.OpenFile(firstSegment, os.O_RDWR, 0)
		w.must(err)
		_, err = f.WriteAt([]byte{1}, last+14)
		w.must(errors.Join(err, f.Close()))
		r.write("third")
		r.start(1)
		r.agree(1, 2, 3)
		if found := fmt.Sprint(r.nodes[1].findings()); !strings.Contains(found, "files_repaired") {
			t.Error(found)
		}
	}, "ottla.journal.bytes=0")
}

func TestFollowerKeepsTheCommittedRecordsThatItTruncates(t *testing.T) {
	t.Parallel()
	onReplicas(t, []int32{1, 2}, func(t *testing.T, r *replicaSet) {
		r.write("first")
		r.stop(2)
		r.connect(1).mustProduce("t", 0, "only on 1")
		r.stop(1)
		r.start(2)
		r.connect(2).electUnclean("t")
		r.start(1)
		r.agree(1, 2)
		var kept []string
		for name, content := range r.folderOf(1) {
			if strings.Contains(content, "only on 1") && !strings.Contains(content, "first") {
				kept = append(kept, name)
			}
		}
		if len(kept) != 1 || !strings.HasSuffix(kept[0], logfile.CutSuffix) {
			t.Fatalf("the record is in %v", kept)
		}
		r.awaitWarning(1, "offsets 1 to 1 of t-0, which the leader 2 lacks; kept: "+kept[0])
	}, "min.insync.replicas=1")
}
