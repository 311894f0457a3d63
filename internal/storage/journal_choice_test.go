package storage

import (
	"slices"
	"strings"
	"testing"

	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

func TestRoundChoosesJournalOrSyncs(t *testing.T) {
	for name, c := range map[string]struct {
		kib     []int // for each log
		journal bool  // for the first
	}{
		"one log":                     {[]int{60}, true},
		"one large append":            {[]int{70}, false},
		"little for each log":         {slices.Repeat([]int{30}, 20), true},
		"much for each log":           {slices.Repeat([]int{40}, 20), false},
		"beside one very large":       {[]int{1, 1, 900}, true},
		"among large ones":            {[]int{1, 70, 70, 70, 70}, false},
		"much among many with little": {[]int{60, 1, 1, 1, 1}, true},
	} {
		t.Run(name, func(t *testing.T) {
			r := newJournalRig(t, len(c.kib), withJournalOf(4<<20)).pace()
			for p, kib := range c.kib {
				r.append(p, strings.Repeat("x", kib<<10))
			}
			r.round()
			if r.log(0).needsJournal() != c.journal {
				t.Errorf("in the journal: %v", !c.journal)
			}
			after := r.powerLoss()
			for p, kib := range c.kib {
				after.want(p, "first", strings.Repeat("x", kib<<10))
			}
		})
	}
}

func TestBypassIsReportedWhileTheDiskIsBusy(t *testing.T) {
	r := newJournalRig(t, 4, withJournalOf(4<<20)).pace()
	for i, step := range []struct {
		kib            int
		busy, bypassed bool
	}{{70, true, false}, {50, true, true}, {70, true, true}, {1, true, false}, {50, true, true}, {50, false, false}} {
		if step.busy {
			r.fs.Add(vfs.Rule{Op: vfs.OpSync, Count: 1, Hook: func(vfs.Event) { r.m.dirs[0].flushSoon(r.log(0)) }})
		}
		r.round(strings.Repeat("x", step.kib<<10))
		if r.m.Disks()[0].JournalBypassed != step.bypassed {
			t.Errorf("after round %d the journal is bypassed: %v", i, !step.bypassed)
		}
	}
}

func TestOnlyFilesThatGrowMakeCommitsCostly(t *testing.T) {
	r := newBufferRig(t, 3, 16)
	j := r.journal()
	j.costlyCommits.Store(true)
	r.round("acks=1")
	r.acksAll(0, "a")
	r.acksAll(0, "b")
	r.acksAll(1, strings.Repeat("x", 2*pageBytes))
	if got := j.commitBytes(); got != logfile.JournalBlock {
		t.Errorf("%d bytes with one log outside the buffer", got)
	}
	r.round("acks=1")
	if j.commitBytes() != 3*logfile.JournalBlock {
		t.Errorf("%d bytes with an empty buffer", j.commitBytes())
	}
}

func TestBypassSyncsAllLogsAtOnce(t *testing.T) {
	r := newJournalRig(t, syncfsLogs, withJournalOf(16<<20)).pace()
	for range 10 {
		r.round(strings.Repeat("x", 25<<10))
	}
	r.round(strings.Repeat("x", 50<<10)) // the segments now have all entries
	before := r.fs.Count(vfs.OpSyncFS)
	r.round(strings.Repeat("x", 50<<10))
	if r.fs.Count(vfs.OpSyncFS) != before+1 {
		t.Error("the earlier entries of its own logs have cost the round a sync for each")
	}
	r.powerLoss().want(0, r.values(0)...)
}
