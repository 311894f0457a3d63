package storage

import (
	"strings"
	"syscall"
	"testing"

	"ottla/internal/config"
	"ottla/internal/record"
	"ottla/internal/vfs"
)

// TestRestartAfterFailedSync, for a log whose durability recovery does not know.
func TestMakeDurableAfterFailedSync(t *testing.T) {
	cfg := must(config.Load(config.Sources{Set: []string{"node.id=1"}}))(t)
	fsync := must(cfg.Topic(map[string]string{config.TopicDurability: "fsync"}))(t)
	o := newLogTest(t, func(o *Options) { o.Durability = config.PageCache })
	must(o.AppendAsLeader(batch(t, 1, record.BuilderOptions{}, strings.Repeat("x", 3*vfs.BlockSize)), AppendOptions{}))(t)
	o.fs.Add(vfs.Rule{Op: vfs.OpSync, Path: "*.log", Err: syscall.EIO})
	if o.Flush() == nil {
		t.Fatal("the flush did not fail")
	}
	o.down(false)

	o.o.FS, o.o.manual = o.mem, false
	m := openManager(t, o.o)
	defer m.Close(-1)
	m.Log("t", 0).UpdateConfig(fsync)
	MakeDurable([]*Log{m.Log("t", 0)})

	o.o.FS = o.mem.CrashClone(vfs.CrashOptions{})
	rebooted := openManager(t, o.o)
	defer rebooted.Close(-1)
	if l := rebooted.Log("t", 0); l.EndOffset() != 1 || len(l.Damaged()) > 0 {
		t.Errorf("the log ends at %d and has the damage %v", l.EndOffset(), l.Damaged())
	}
}

// A sync of the segment takes two writes in a row, so transactions would be slower than with fsync.
func TestMarkerInPageCacheModeIsFlushedByTheJournal(t *testing.T) {
	pageCache := func(o *Options) { o.Durability = config.PageCache }
	for name, next := range map[string]func(*journalRig){
		"nothing": func(*journalRig) {},
		"a roll":  func(r *journalRig) { must(r.log(0).Roll())(t); r.append(0, "later") },
	} {
		r := newJournalRig(t, 1, pageCache)
		must(r.log(0).AppendAsLeader(batch(t, 1, txn(1, 0), "a"), AppendOptions{Origin: record.Coordinator}))(t)
		producer := record.BuilderOptions{Producer: &record.ProducerInfo{ID: 1, BaseSequence: record.NoSequence}}
		marker := must(record.EndTxnBatch(producer, 0, record.EndTxnMarker{Commit: true, CoordinatorEpoch: 1}))(t)
		must(r.log(0).AppendAsLeader(marker, AppendOptions{Origin: record.Coordinator}))(t)
		r.round()
		if !r.log(0).needsJournal() {
			t.Fatal("the round has synced the segment")
		}
		next(r)
		if l := r.powerLoss(pageCache).log(0); l.EndOffset() < 3 || len(l.Damaged()) > 0 {
			t.Errorf("after %s, the log ends at %d and has the damage %v", name, l.EndOffset(), l.Damaged())
		}
	}
}
