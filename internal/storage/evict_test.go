package storage

import (
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"testing"
	"time"

	"ottla/internal/config"
	"ottla/internal/record"
	"ottla/internal/storage/inspect"
	"ottla/internal/storage/logfile"
	"ottla/internal/testkit/race"
	"ottla/internal/vfs"
)

func stillHolds() bool { return true }

// evict evicts up to one of the last stable batches, or does what a follower does that has
// fallen behind the local start of its leader.
func (w *world) evict(p *model) {
	if w.rng.IntN(6) == 0 {
		w.startEvicted(p)
		return
	}
	l := w.log(p)
	p.hw = p.end
	l.SetHighWatermark(p.hw)
	to := l.LocalStartOffset()
	for _, b := range p.batches {
		if b.NextOffset() <= l.LastStableOffset(p.hw) && w.rng.IntN(3) > 0 {
			to = max(to, b.NextOffset())
		}
	}
	w.doing = fmt.Sprintf("evict %d below %d", p.tp.Partition, to)
	w.must(l.Evict(to, stillHolds))
	if l.LocalStartOffset() != to {
		w.fatal("the local start is %d", l.LocalStartOffset())
	}
}

func (w *world) startEvicted(p *model) {
	next := *p
	next.epoch++
	next.pending = []record.Batch{next.stamped(w.build(record.BuilderOptions{}, 3))}
	next.appended()
	next.hw, next.durable, next.startLow = next.end, next.end, next.start
	var epochs logfile.EpochCache
	for _, b := range next.batches {
		epochs.AssignNewer(b.LeaderEpoch(), b.BaseOffset())
	}
	producers := next.fold(next.batches)
	w.doing, p.inherited = fmt.Sprintf("start %d evicted at %d", p.tp.Partition, next.end), &next
	w.must(w.log(p).StartEvicted(Evicted{LogStart: p.start, LocalStart: next.end, Epochs: epochs.Entries, Producers: producers.Sorted()}))
	*p = next
	p.unflushed = false
}

// checkEvicted checks that evicted records are neither served nor taken for damage, and that
// other programs refuse the dir.
func (w *world) checkEvicted(l *Log) {
	if !l.HasEvicted() {
		return
	}
	meta, err := logfile.ReadMetaProperties(l.env.fs, l.dir.path)
	w.must(err)
	if _, err := l.Read(l.StartOffset(), math.MaxInt64, 1, true); !errors.Is(err, ErrEvicted) || len(l.Damaged()) > 0 || !meta.Incomplete {
		w.fatal("a read gives %v, with the damage %v and %+v", err, l.Damaged(), meta)
	}
}

// TestCrashOfEviction is TestCrash with a crash before every I/O of Evict and StartEvicted.
func TestCrashOfEviction(t *testing.T) {
	for n := range seedsOf(race.Less[uint64](3, 1)) {
		seed := 1 + 6*n // small segments, in both durability modes
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			c := newCrashes(t, seed, os.Getenv("CRASH"))
			c.evicting = true
			for range race.Less(110, 15) {
				c.step()
			}
			c.startEvicted(c.pick())
			c.closeAndOpen()
			c.m.abandon()
		})
	}
}

// evictedLog is inTwoDirs with the local start 6, and a separate metadata dir.
func evictedLog(t *testing.T) *oneLog {
	o, _ := inTwoDirs(t)
	o.o.MetadataDir, o.m.options.MetadataDir = "/meta", "/meta"
	meta := logfile.MetaProperties{ClusterID: "cluster", DirectoryID: [16]byte{1}}
	if err := errors.Join(o.mem.MkdirAll("/meta", 0o755), logfile.WriteMetaProperties(o.mem, "/meta", meta), o.Evict(6, stillHolds)); err != nil {
		t.Fatal(err)
	}
	return o
}

func wantStarts(t *testing.T, l *Log, start, local int64) {
	t.Helper()
	if l.StartOffset() != start || l.LocalStartOffset() != local || len(l.Damaged()) > 0 {
		t.Fatalf("the log starts at %d and locally at %d, not at %d and %d; damage: %v", l.StartOffset(), l.LocalStartOffset(), start, local, l.Damaged())
	}
}

func TestEvictRefuses(t *testing.T) {
	o := evictedLog(t)
	o.write(1, record.BuilderOptions{Transactional: true, Producer: &record.ProducerInfo{ID: 1}})
	o.SetHighWatermark(9)
	if err := errors.Join(o.Evict(8, func() bool { return false }), o.Evict(9, stillHolds), o.Evict(4, stillHolds)); err != nil {
		t.Fatal(err)
	}
	wantStarts(t, o.Log, 3, 6)
}

func TestEvictionMarkEndsWithTheEvictedRecords(t *testing.T) {
	for name, end := range map[string]func(*oneLog) error{
		"deleted records": func(o *oneLog) error { return o.IncrementStartOffset(6) },
		"deleted topic":   func(o *oneLog) error { return o.m.Delete("t", 0) },
		"truncation":      func(o *oneLog) error { defer wantStarts(t, o.Log, 3, 3); return o.TruncateTo(5) },
	} {
		o := evictedLog(t)
		marked := func(want bool) {
			_, err := o.mem.Stat("/data/t-0/" + logfile.TierFile)
			for _, dir := range []string{"/data", "/other", "/meta"} {
				if meta := must(logfile.ReadMetaProperties(o.mem, dir))(t); meta.Incomplete != want || (err == nil) != want {
					t.Errorf("%s: %s has %+v, and the file of the log %v", name, dir, meta, err)
				}
			}
		}
		o.reopen()
		marked(true)
		if err := errors.Join(end(o), o.m.Close(-1)); err != nil {
			t.Fatal(err)
		}
		marked(false)
	}
}

func TestEvictedLogMoves(t *testing.T) {
	race.Skip(t)
	o := evictedLog(t)
	epochs, want := o.Epochs(), must(o.readAll(6, 1<<20))(t)
	check := func(l *Log, what string) {
		wantStarts(t, l, 3, 6)
		sameBatches(t, must((&oneLog{Log: l, t: t}).readAll(6, 1<<20))(t), want)
		if !slices.Equal(l.Epochs(), epochs) {
			t.Fatalf("%s: the epochs are %v, not %v", what, l.Epochs(), epochs)
		}
	}
	o.everyCrash(func() error { return o.replace(1, nil) }, check)
	check(o.Log, "at the end")
	o.reopen()
	check(o.Log, "after a restart")
}

// A loss must not raise the log start, which would delete the records in the bucket.
func TestLossBesideEvictedRecords(t *testing.T) {
	o, _ := damaged(t)
	o.SetHighWatermark(60)
	if err := o.Evict(17, stillHolds); err != nil {
		t.Fatal(err)
	}
	o.down(false)
	o.edit(logfile.SegmentName(17, logfile.LogSuffix), func([]byte) []byte { return nil })
	if err := o.up(); err != nil {
		t.Fatal(err)
	}
	if d := o.Damaged(); o.StartOffset() != 0 || len(d) != 1 || d[0].From != 17 || d[0].To != 34 {
		t.Errorf("the log starts at %d, with the damage %v", o.StartOffset(), d)
	}
	o.down(true)
	o.edit(logfile.TierFile, func(b []byte) []byte { b[13]++; return b })
	problems := must(inspect.Verify("/data", inspect.VerifyOptions{FS: o.mem, Codecs: o.o.Codecs}))(t)
	if err := o.up(); err == nil || len(problems) != 1 || problems[0].File != "/data/t-0/"+logfile.TierFile {
		t.Errorf("with a damaged file the log opens with %v, and verify finds %v", err, problems)
	}
}

// fixedUsage is a file system that reports a given space.
type fixedUsage struct {
	vfs.FS
	usage vfs.Usage
}

func (f fixedUsage) Usage(string) (vfs.Usage, error) { return f.usage, nil }

func TestEvictable(t *testing.T) {
	roomy := vfs.Usage{Total: 1 << 40, Free: 11 << 30}
	for name, c := range map[string]struct {
		ms, bytes     int64
		disk          vfs.Usage
		before, after int64 // the periodic tasks
	}{
		"no limits":   {-1, -1, roomy, 0, 0},
		"young":       {math.MaxInt64, 1 << 20, roomy, 0, 0},
		"one byte":    {-1, 1, roomy, 4, 4},
		"no byte":     {-1, 0, roomy, 4, 8},
		"old":         {1000, -1, roomy, 4, 8},
		"nearly full": {-1, -1, vfs.Usage{Total: 10_000, Free: 999}, 4, 8},
	} {
		o, _ := inTwoDirs(t)
		o.env.fs, o.env.now = fixedUsage{o.env.fs, c.disk}, (&clock{startMs + 5000}).now
		topic := o.Config()
		topic.Remote = config.TopicRemote{Enable: true, LocalRetentionMs: c.ms, LocalRetentionBytes: c.bytes}
		o.UpdateConfig(topic)
		before := o.Evictable()
		must(o.m.CheckRetention())(t)
		o.m.reclaimSpace()
		if before != c.before || o.Evictable() != c.after {
			t.Errorf("%s: %d and then %d, not %d and %d", name, before, o.Evictable(), c.before, c.after)
		}
	}
}

func TestOldestSegmentIsEvictableWhenDamaged(t *testing.T) {
	o, batches := inTwoDirs(t)
	o.down(true)
	o.edit(logfile.SegmentName(0, logfile.LogSuffix), func(b []byte) []byte { b[len(batches[0])+65] ^= 1; return b })
	if err := o.up(); err != nil {
		t.Fatal(err)
	}
	topic := o.Config()
	topic.Remote = config.TopicRemote{Enable: true, LocalRetentionMs: math.MaxInt64, LocalRetentionBytes: -1}
	o.UpdateConfig(topic)
	if _, err := o.readAll(3, 1<<20); !isCorrupt(err) || o.Evictable() != 4 {
		t.Errorf("%d is evictable after %v", o.Evictable(), err)
	}
}

func TestBytesFrom(t *testing.T) {
	o, batches := inTwoDirs(t)
	for offset := int64(0); offset <= 8; offset += 2 {
		left := (8 - offset) / 2
		if bytes, segments := o.BytesFrom(offset); bytes != left*int64(len(batches[0])) || int64(segments) != (left+1)/2 {
			t.Errorf("from %d: %d bytes in %d segments", offset, bytes, segments)
		}
	}
}

func TestCleanerLeavesTieredAndLimitedLogs(t *testing.T) {
	c := filled(t)
	topic := c.Config()
	topic.Remote.Enable = true
	c.UpdateConfig(topic)
	c.clean(0)
	topic.Remote.Enable = false
	c.UpdateConfig(topic)
	release, limit := c.LimitCleaning(0), c.bases()[2]
	c.LimitCleaning(limit)
	c.clean(0)
	release()
	c.clean(1)
	if upTo, passes := c.Cleaning(); upTo != limit || passes != 1 {
		t.Errorf("%d passes went to %d, with the limit %d", passes, upTo, limit)
	}
}

func TestCatalogIsDurableInPageCacheMode(t *testing.T) {
	o := newLogTest(t, func(o *Options) { o.Durability = config.PageCache })
	catalog := must(o.m.Create(TopicPartition{Topic: config.TierTopic, TopicID: [16]byte{9}}, testConfig(), [16]byte{}))(t)
	for _, l := range []*Log{o.Log, catalog} {
		must(l.AppendAsLeader(batch(t, 1, record.BuilderOptions{}, "v"), AppendOptions{}))(t)
	}
	o.m.dirs[0].flusher.round()
	if o.FlushedOffset() != 0 || catalog.FlushedOffset() != 1 {
		t.Errorf("flushed: %d of a topic, %d of the catalog", o.FlushedOffset(), catalog.FlushedOffset())
	}
}

// The transaction index goes with its segment, while a Slice keeps the batches readable.
func TestReadCommittedDuringAnEviction(t *testing.T) {
	o := newLogTest(t, func(o *Options) { o.Default.SegmentBytes = 200 })
	o.write(1, record.BuilderOptions{Transactional: true, Producer: &record.ProducerInfo{ID: 1}})
	err := o.mark(1, 0, false, 0)
	o.write(1, record.BuilderOptions{})
	o.SetHighWatermark(3)
	if err := errors.Join(err, o.Flush(), o.m.MoveRecoveryPoints()); err != nil {
		t.Fatal(err)
	}
	o.fs.Add(vfs.Rule{Op: vfs.OpRead, Path: "*.log", Count: 1, Hook: func(vfs.Event) { o.Evict(2, stillHolds) }})
	slice, aborted, err := o.ReadCommitted(0, 3, 1<<20, true)
	if !errors.Is(err, ErrEvicted) {
		t.Errorf("%d bytes with the aborted transactions %v, %v", slice.Len(), aborted, err)
	}
	slice.Release()
}

func TestFutureTimestampKeepsNoSegmentOnDisk(t *testing.T) {
	o, now := testOptions(vfs.OS{}), time.Now() // which knows the times of its files
	o.Dirs, o.Now = []string{t.TempDir()}, func() time.Time { return now }
	o.Default.Remote = config.TopicRemote{Enable: true, LocalRetentionMs: time.Hour.Milliseconds(), LocalRetentionBytes: -1}
	m := openManager(t, o)
	l := must(m.Create(TopicPartition{Topic: "t"}, o.Default, [16]byte{}))(t)
	b := record.NewBuilder(record.BuilderOptions{})
	b.Append(now.Add(100*time.Hour).UnixMilli(), nil, nil)
	must(l.AppendAsLeader(must(b.Build())(t), AppendOptions{}))(t)
	for _, want := range []int64{0, 1} {
		must(m.CheckRetention())(t)
		if got := l.Evictable(); got != want {
			t.Errorf("%d is evictable, want %d", got, want)
		}
		now = now.Add(2 * time.Hour)
	}
	if err := m.Close(-1); err != nil {
		t.Fatal(err)
	}
}
