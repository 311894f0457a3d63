package storage

import (
	"slices"
	"strings"
	"syscall"
	"testing"

	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// maintainAll does what the journal's goroutine would until it sleeps.
func (r *journalRig) maintainAll() {
	j := r.journal()
	r.until(func() bool { return !j.stepDue() }, j.maintain)
}

func TestCheckpointKeepsPaceWithTheRounds(t *testing.T) {
	const logs, laps = 8 * flushWidth, 4
	r, flushed := newJournalRig(t, logs, withJournalOf(1<<20), func(o *Options) { o.OpenFilesMax = 4 * logs }).pace(), []string{"first"}
	j, most, total := r.journal(), 0, 0
	for j.end < laps*j.size/ringParts {
		r.round("a")
		flushed = append(flushed, "a")
		n := r.segmentSyncs(r.maintainAll)
		if most, total = max(most, n), total+n; n > 0 && total%(3*flushWidth) == 0 {
			after := r.powerLoss()
			for p := range logs {
				after.want(p, flushed...)
			}
		}
	}
	if most > flushWidth || total < (laps-2)*logs || total > laps*logs {
		t.Errorf("%d syncs of %d logs in %d parts of the ring, up to %d after one round", total, logs, laps, most)
	}
	if used := j.percentUsed.Load(); used > 50 {
		t.Errorf("the visits have not freed their frames: %d %% are used", used)
	}
}

func TestCheckpointOfFewLogsSyncsOneAtATime(t *testing.T) {
	r := newJournalRig(t, 8, withJournalOf(1<<20)).pace()
	j := r.journal()
	r.round("a")
	j.beginCheckpoint()
	must(j.step())(t)
	if len(j.latest.pending) != 7 {
		t.Errorf("the first step has left %d of 8 logs", len(j.latest.pending))
	}
}

func TestCheckpointSkipsALogThatWasSyncedMeanwhile(t *testing.T) {
	r := newJournalRig(t, 2, withJournalOf(1<<20)).pace()
	j := r.journal()
	r.round("a")
	j.beginCheckpoint()
	r.must(r.m.dirs[0].moveRecoveryPoint(r.log(0)))
	r.round("b")
	for must(j.step())(t) {
	}
	if !r.log(0).needsJournal() || r.log(1).needsJournal() {
		t.Error("the checkpoint has not visited just the other log")
	}
	r.powerLoss().want(0, "first", "a", "b")
}

// A log may leave a full ring only after a checkpoint, which must not rely on the list of logs.
func TestCheckpointEndsEntriesThatNoLogNeeds(t *testing.T) {
	r := newJournalRig(t, 1, withJournalOf(1<<20))
	j := r.journal()
	r.round("a")
	r.must(r.m.dirs[0].syncJournaled([]*Log{r.log(0)}, 1))
	r.must(j.free(j.size))
	r.must(j.checkpoint())
	if entries := must(logfile.ReadJournal(r.lost(), journalPath))(t); len(entries) > 0 {
		t.Errorf("%d entries are left", len(entries))
	}
}

func TestOneMoveTakesTheRecoveryPointToItsSnapshot(t *testing.T) {
	r := newJournalRig(t, 1, withJournalOf(4<<20))
	l := r.log(0)
	c := l.Config()
	c.SegmentBytes, c.SegmentIndexBytes = 1<<30, 1<<20
	l.UpdateConfig(c)
	for l.snapshots.appended < snapshotEvery {
		r.round(strings.Repeat("x", maxEntryBytes/2))
	}
	r.must(l.dir.moveDueRecoveryPoints(noPause))
	if point := l.dir.pointOnDisk(l); point != l.EndOffset() || !l.hasSnapshot(point) || l.unsaved > 0 {
		t.Errorf("the point is %d of %d, the snapshots are %v", point, l.EndOffset(), l.snapshots.offsets)
	}
	if entries := must(logfile.ReadJournal(r.lost(), journalPath))(t); len(entries) > 0 {
		t.Errorf("the journal still has %d entries", len(entries))
	}
}

func TestDueLogs(t *testing.T) {
	var logs []*Log
	for _, x := range [][2]int64{{10, 5}, {90, 4}, {0, 9}, {1, 1}, {50, 8}, {2, 7}} {
		logs = append(logs, &Log{unsaved: x[0], savedMs: x[1], snapshots: new(snapshots)})
	}
	logs[5].snapshots.wanted.Store(true)
	for _, c := range []struct {
		turns    int
		maxBytes int64
		want     []int
	}{
		{0, 151, []int{2, 5}},
		{1, 150, []int{2, 5, 3}},
		{1, 149, []int{2, 5, 3, 1}},
		{2, 59, []int{2, 5, 3, 1, 4}},
		{9, 1000, []int{2, 5, 3, 1, 0, 4}},
	} {
		var got []int
		for _, l := range dueLogs(logs, c.turns, c.maxBytes) {
			got = append(got, slices.Index(logs, l))
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("with %d turns and %d bytes %v are due, want %v", c.turns, c.maxBytes, got, c.want)
		}
	}
}

func TestEachLogGetsItsTurn(t *testing.T) {
	const logs = pointsPerTurn + 2
	c := &clock{startMs}
	r := newJournalRig(t, logs, withJournalOf(1<<20), func(o *Options) { o.Now, o.OpenFilesMax = c.now, 4*logs })
	d := r.m.dirs[0]
	r.must(r.m.MoveRecoveryPoints())
	moved := func(value string) (n int) {
		c.ms += 60_000
		r.pace().round(value)
		r.must(d.moveDueRecoveryPoints(noPause))
		for p := range logs {
			if d.pointOnDisk(r.log(p)) > 1 {
				n++
			}
		}
		r.powerLoss().want(logs-1, r.values(logs-1)...)
		return n
	}
	if first, second := moved("a"), moved("b"); first != pointsPerTurn || second != logs {
		t.Errorf("%d points have moved after one interval, %d after two", first, second)
	}
	r.round("c")
	c.ms += 60_000
	r.must(d.moveDueRecoveryPoints(noPause))
	if slices.ContainsFunc(r.m.all(), func(l *Log) bool { return d.pointOnDisk(l) < l.EndOffset() }) {
		t.Error("an idle disk has not moved all points")
	}
}

// The failed sync of a segment drops its pages. A syncfs at the same time must not count them as written.
func TestSyncfsBesideAFailedSync(t *testing.T) {
	r := newJournalRig(t, 1)
	d := r.m.dirs[0]
	r.append(0, "a")
	r.fs.Add(vfs.Rule{Op: vfs.OpSyncFS, Count: 1, Hook: func(vfs.Event) { _ = d.fail(syscall.EIO) }})
	d.syncTogether([]*Log{r.log(0)}, d.flusher.syncer)
	if got := r.log(0).FlushedOffset(); got != 1 {
		t.Errorf("offset %d counts as flushed", got)
	}
}
