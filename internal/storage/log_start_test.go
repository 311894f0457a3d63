package storage

import (
	"strings"
	"testing"

	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

func (r *journalRig) trim(p int, to int64) {
	r.log(p).SetHighWatermark(to)
	r.must(r.log(p).IncrementStartOffset(to))
}

func TestOneWriteSavesAllStarts(t *testing.T) {
	const logs = 20
	r := newJournalRig(t, logs)
	r.round("a")
	for p := range logs {
		r.trim(p, 1)
	}
	if saved := r.log(0).SavedStartOffset(); saved != 0 {
		t.Errorf("the start %d counts as saved", saved)
	}
	syncs := r.syncs(func() {
		for l := range r.m.All() {
			r.must(l.SaveStartOffset())
		}
	})
	if syncs != 4 {
		t.Errorf("%d syncs, want those of the two copies of the inventory, one file and its name", syncs)
	}
	r.powerLoss().want(logs-1, "a")
}

func TestStartStaysSavedWhileItsSegmentsAreRemoved(t *testing.T) {
	r := newJournalRig(t, 1)
	r.log(0).active().sealed = true
	r.round("a")
	r.trim(0, 1)
	var crash *vfs.Mem
	r.fs.Add(vfs.Rule{Op: vfs.OpRemove, Path: "*.log", Hook: func(vfs.Event) {
		r.must(r.m.dirs[0].writeStarts())
		crash = r.lost()
	}})
	if n, err := r.m.CheckRetention(); n != 1 || err != nil {
		t.Fatalf("removed %d segments: %v", n, err)
	}
	openJournalRig(t, crash).want(0, "a")
}

func TestStartOfALogThatCannotBeOpenedStaysSaved(t *testing.T) {
	const damaged = "/data/t-0/" + logfile.TierFile
	r := newJournalRig(t, 1)
	r.round("a")
	r.trim(0, 1)
	r.must(r.m.Close(-1))
	r.must(writeFile(r.mem, damaged, []byte("damaged")))
	r.must(openJournalRig(t, r.mem).m.Close(-1))
	r.must(r.mem.Remove(damaged))
	openJournalRig(t, r.mem).want(0, "a")
}

func TestStartAboveTheEndKeepsTheSegment(t *testing.T) {
	r := newJournalRig(t, 1)
	r.round("precious")
	r.must(r.m.Close(-1))
	removeInventory(t, r.mem) // only a folder that is taken over after a crash has no second witness of its start
	r.must(r.mem.Remove("/data/" + logfile.CleanShutdownFile))
	r.must(writeFile(r.mem, "/data/"+logfile.StartOffsetsFile, []byte("0\n1\nt 0 900\n")))
	if dump := openJournalRig(t, r.mem).dump(journaledPath + ".0.0" + logfile.CutSuffix); !strings.Contains(dump, "precious") {
		t.Errorf("the kept segment has\n%s", dump)
	}
}
