package storage

import (
	"strings"
	"testing"
	"testing/synctest"

	"ottla/internal/record"
	"ottla/internal/vfs"
)

// withStuckSync runs a test with the flusher's goroutine, while the sync of partition 0 does not return.
func withStuckSync(t *testing.T, test func(r *journalRig, g *gate)) {
	synctest.Test(t, func(t *testing.T) {
		r, g := newJournalRig(t, 3, func(o *Options) { o.manual = false }), newGate()
		large := testConfig()
		large.SegmentBytes = 4 * unflushedAhead // a roll would wait for the sync
		r.log(0).UpdateConfig(large)
		synctest.Wait()
		r.fs.Add(vfs.Rule{Op: vfs.OpSync, Path: "t-0/", Count: 1, Hook: g.hook})
		r.append(0, strings.Repeat("x", maxEntryBytes))
		<-g.reached
		test(r, g)
		r.must(r.m.Close(-1))
	})
}

func (r *journalRig) wantFlushed(want ...int64) {
	r.t.Helper()
	synctest.Wait()
	for p, offset := range want {
		if got := r.log(p).FlushedOffset(); got != offset {
			r.t.Errorf("partition %d has flushed %d, want %d", p, got, offset)
		}
	}
}

func TestSlowSyncDelaysOnlyItsOwnLog(t *testing.T) {
	withStuckSync(t, func(r *journalRig, g *gate) {
		r.append(0, "during its own sync")
		r.append(1, "for the journal")
		r.wantFlushed(1, 2, 1)
		r.append(2, strings.Repeat("x", maxEntryBytes))
		r.wantFlushed(1, 2, 2)
		FlushFetched([]*Log{r.log(1), r.log(2)})
		close(g.open)
		r.wantFlushed(3, 2, 2)
	})
}

func TestFlushOfAllLogsIncludesOneThatIsInARound(t *testing.T) {
	withStuckSync(t, func(r *journalRig, g *gate) {
		r.append(0, "during its own sync")
		done := make(chan bool)
		go func() {
			r.m.dirs[0].flushDirty()
			done <- r.log(0).dirty()
		}()
		synctest.Wait()
		close(g.open)
		if <-done {
			t.Error("the log is still dirty, so its file stays open")
		}
	})
}

func TestFetcherGoesAheadOnlyUpToALimit(t *testing.T) {
	fetchAhead(t, unflushedMax, unflushedMax)
	fetchAhead(t, unflushedShared, unflushedAhead)
}

// fetchAhead counts more bytes than it appends. limit is that of the producers.
func fetchAhead(t *testing.T, limit int64, want int) {
	withStuckSync(t, func(r *journalRig, g *gate) {
		const size = 100 << 10
		l := r.log(0)
		l.dir.flusher.mu.Lock()
		l.dir.flusher.limit = limit
		l.dir.flusher.mu.Unlock()
		fetch := func() bool {
			r.must(l.AppendFetched(batch(r.t, 1, record.BuilderOptions{BaseOffset: l.EndOffset()}, "x"), 0))
			return FlushAhead([]Fetched{{l, size}})
		}
		ahead := 0
		for ahead < 2*want && fetch() {
			ahead += size
		}
		if ahead > want || ahead < want-2*size {
			t.Errorf("%d bytes went ahead", ahead)
		}
		close(g.open)
		FlushFetched([]*Log{l})
		if l.FlushedOffset() != l.EndOffset() || !fetch() {
			t.Error("the flush has not made room")
		}
	})
}
