package storage

import (
	"errors"
	"syscall"
	"testing"

	"ottla/internal/record"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// commitOne appends, flushes and commits a record.
func commitOne(t *testing.T, l *Log) {
	t.Helper()
	must(l.AppendAsLeader(batch(t, 1, record.BuilderOptions{}, "v"), AppendOptions{}))(t)
	must(0, l.Flush())(t)
	l.SetHighWatermark(l.EndOffset())
}

// becomeIdle writes the checkpoints, after which no log may count as changed.
func (o *oneLog) becomeIdle() {
	o.t.Helper()
	must(0, errors.Join(o.m.MoveRecoveryPoints(), o.dir.refreshHighWatermarks()))(o.t)
	if n := len(o.dir.subset(changedLogs)); n > 0 {
		o.t.Fatalf("%d logs count as changed after the checkpoints", n)
	}
}

func (o *oneLog) offsetsIn(name string) map[logfile.PartitionKey]int64 {
	return must(logfile.ReadOffsets(o.mem, "/data/"+name))(o.t)
}

func TestFrequentCheckpointsSkipIdleLogs(t *testing.T) {
	o := newLogTest(t, nil)
	for _, l := range append(o.createMany(20)[:10], o.Log) {
		commitOne(t, l)
	}
	if n := len(o.m.list(nil)); n != 11 {
		t.Errorf("the periodic tasks visit %d logs, but 11 have files", n)
	}
	o.becomeIdle()
	o.write(1, record.BuilderOptions{})
	must(0, errors.Join(o.Flush(), o.dir.writeFlushed()))(t)
	if got := o.offsetsIn(logfile.FlushedFile); len(got) != 3 || got[o.key()] != 2 || len(o.dir.subset(changedLogs)) != 1 {
		t.Errorf("flushed offsets %v, want the hash, the line of the release and the busy log", got)
	}
	for _, change := range []func(){func() { o.SetHighWatermark(2) }, func() { must(0, o.TruncateTo(1))(t) }} {
		o.becomeIdle()
		change()
		must(0, o.dir.refreshHighWatermarks())(t)
		if got := o.offsetsIn(logfile.HighWatermarksFile); len(got) != 11 || got[o.key()] != o.HighWatermark() {
			t.Errorf("high watermarks %v, want 11 lines and %d for t-0", got, o.HighWatermark())
		}
	}
}

func TestWithOpenTransactions(t *testing.T) {
	o := newLogTest(t, nil)
	want := func(n int, when string) {
		t.Helper()
		if got := len(o.m.WithOpenTransactions()); got != n {
			t.Errorf("%s: %d logs, want %d", when, got, n)
		}
	}
	o.write(1, record.BuilderOptions{})
	want(0, "before")
	o.write(1, record.BuilderOptions{Transactional: true, Producer: &record.ProducerInfo{ID: 1}})
	want(1, "begun")
	must(0, o.mark(1, 0, true, 0))(t)
	want(0, "committed")
	must(0, o.TruncateTo(2))(t)
	want(1, "the marker was truncated")
	o.kill()
	want(1, "after a restart")
	must(0, o.m.Delete("t", 0))(t)
	want(0, "deleted")
}

func TestWithDamage(t *testing.T) {
	segment := "t-0/" + logfile.SegmentName(17, logfile.LogSuffix)
	for name, damage := range map[string]func(*oneLog){
		"records": func(o *oneLog) { flipBit(t, o.mem, "/data/"+segment, 70, 0) },
		"length":  func(o *oneLog) { flipBit(t, o.mem, "/data/"+segment, 8, 6) },
		"sector":  func(o *oneLog) { o.fs.Add(vfs.Rule{Op: vfs.OpRead, Path: segment, Err: syscall.EIO}) },
	} {
		o, _ := damaged(t)
		o.SetHighWatermark(60)
		before := len(o.m.WithDamage())
		damage(o)
		newScrubber(o.dir, 1).step()
		if after := len(o.m.WithDamage()); before != 0 || after != 1 {
			t.Errorf("%s: %d damaged logs before, %d after", name, before, after)
		}
	}
}

func TestIdleLogGivesUpItsBuffers(t *testing.T) {
	o := newLogTest(t, func(o *Options) { o.Default.IndexIntervalBytes = 1 })
	for range 5 {
		commitOne(t, o.Log)
	}
	for _, kept := range []bool{true, false} {
		must(0, o.m.MoveRecoveryPoints())(t)
		if tail, ring := cap(o.active().offsets.Tail), cap(o.recent.ring); tail > 0 != kept || ring > 0 != kept {
			t.Errorf("buffers of %d and %d, want them kept: %t", tail, ring, kept)
		}
	}
	commitOne(t, o.Log)
	if got := must(o.readAll(3, 1))(t); len(got) != 3 || got[0].BaseOffset() != 3 {
		t.Errorf("read %v from offset 3", got)
	}
}
