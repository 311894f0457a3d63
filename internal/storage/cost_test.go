package storage

import (
	"io/fs"
	"strings"
	"testing"
	"time"

	"ottla/internal/config"
	"ottla/internal/record"
	"ottla/internal/vfs"
)

// putEach appends n batches of one record, with a time between them.
func (c *cleanTest) putEach(n int, apart time.Duration, value string) {
	for range n {
		c.clock.ms += apart.Milliseconds()
		c.put(record.BuilderOptions{}, kv("k", value))
	}
}

// blocks returns what the files of the log take on a disk with blocks of 4 KiB.
func (c *cleanTest) blocks() (bytes int64) {
	err := vfs.Walk(c.mem, c.Path(), func(_ string, info fs.FileInfo) error {
		bytes += (info.Size() + blockBytes - 1) / blockBytes * blockBytes
		return nil
	})
	if err != nil {
		c.t.Fatal(err)
	}
	return bytes
}

func withTopic(t *testing.T, set func(*config.Topic)) *cleanTest {
	return newCleanTest(t, func(o *Options) {
		o.Default = testConfig()
		o.Default.SegmentBytes, o.Default.SegmentIndexBytes, o.Default.IndexIntervalBytes = 1<<30, 10<<20, 4096
		set(&o.Default)
	})
}

func TestNoConfigTakesMoreThanSizeAndOverhead(t *testing.T) {
	for name, test := range map[string]struct {
		set     func(*config.Topic)
		batches int
		apart   time.Duration
	}{
		"segment.ms":            {func(c *config.Topic) { c.SegmentAge = time.Millisecond }, 300, time.Second},
		"segment.jitter.ms":     {func(c *config.Topic) { c.SegmentJitter = c.SegmentAge }, 300, 4 * 24 * time.Hour},
		"segment.index.bytes":   {func(c *config.Topic) { c.SegmentIndexBytes = 4 }, 300, 0},
		"max.compaction.lag.ms": {func(c *config.Topic) { c.Compact, c.MaxCompactionLagMs = true, 1 }, 300, time.Second},
		"index.interval.bytes":  {func(c *config.Topic) { c.IndexIntervalBytes = 0 }, 20_000, time.Millisecond},
		"timestamps":            {func(*config.Topic) {}, 300, 8 * 24 * time.Hour},
		"preallocate":           {func(c *config.Topic) { c.Preallocate = true }, 1, 0},
	} {
		c := withTopic(t, test.set)
		c.putEach(test.batches, test.apart, "v")
		c.reopen()
		if counted, taken := c.Size()+c.Overhead(), c.blocks(); taken > counted+(freeSegments+1)*segmentBlocks {
			t.Errorf("%s: the log takes %d bytes, and counts with %d", name, taken, counted)
		}
		c.close()
	}
}

func TestOverheadHasTheSnapshotsOfManyProducers(t *testing.T) {
	c := withTopic(t, func(c *config.Topic) { c.SegmentBytes = 128 << 10 })
	for id := range int64(2000) {
		c.first(id)
	}
	c.putEach(400, 0, strings.Repeat("v", 10_000))
	for _, when := range []string{"at first", "after a restart"} {
		free := (freeSegments+1)*segmentBlocks + freeSegments*int64(100_000)
		if counted, taken := c.Size()+c.Overhead(), c.blocks(); taken > counted+free || taken < counted {
			t.Errorf("%s the log takes %d bytes, and counts with %d", when, taken, counted)
		}
		c.reopen()
	}
	c.SetHighWatermark(c.EndOffset())
	if err := c.IncrementStartOffset(c.EndOffset()); err != nil {
		t.Fatal(err)
	}
	must(c.m.CheckRetention())(t)
	if got := c.Overhead(); got != 0 {
		t.Errorf("without records the overhead is %d", got)
	}
	c.close()
}

func TestOrdinaryLogsHaveLittleOverhead(t *testing.T) {
	c := withTopic(t, func(*config.Topic) {})
	for week := range freeSegments - 1 {
		if got := c.Overhead(); got != 0 {
			t.Errorf("a small log has an overhead of %d in week %d", got, week)
		}
		c.putEach(1, 8*24*time.Hour, "v")
	}
	c.close()
	c = withTopic(t, func(c *config.Topic) { c.SegmentBytes = 1 << 20 }) // the least that is allowed
	c.putEach(4000, time.Millisecond, strings.Repeat("v", 5000))
	if overhead, size := c.Overhead(), c.Size(); overhead > size/50 {
		t.Errorf("%d bytes have an overhead of %d", size, overhead)
	}
	c.close()
}

func TestAppendTellsItsSurplus(t *testing.T) {
	c := withTopic(t, func(c *config.Topic) { c.SegmentIndexBytes, c.Compression.Codec = 4, config.Uncompressed })
	var counted int64
	for range 10 {
		b := batch(t, 1, record.BuilderOptions{Compression: record.Gzip, Codecs: c.o.Codecs}, strings.Repeat("v", 100_000))
		counted += int64(len(b)) + must(c.AppendAsLeader(b, AppendOptions{}))(t).Surplus
	}
	if want := c.Size() + (10-freeSegments)*segmentBlocks; counted != want {
		t.Errorf("the appends tell of %d bytes, want %d", counted, want)
	}
	c.close()
}

func TestOnlyTheLogThatFillsTheBudgetOfSegmentsStopsRolling(t *testing.T) {
	const limit = 100
	c := newCleanTest(t, func(o *Options) {
		o.Default, o.SegmentsMax = testConfig(), limit
		o.Default.SegmentAge = time.Millisecond
	})
	want := func(when string, segments int, used int64) {
		t.Helper()
		if got, _, _ := c.m.Segments(); len(c.segments) != segments || got != used {
			t.Errorf("%s: the log has %d segments and the node counts %d, want %d and %d", when, len(c.segments), got, segments, used)
		}
	}
	c.putEach(3*limit, time.Second, "v")
	want("at the limit", limit+freeSegments, limit)
	c.reopen()
	c.putEach(10, time.Second, "v")
	want("after a restart", limit+freeSegments, limit)

	c.Log = must(c.m.Create(TopicPartition{Topic: "other"}, c.o.Default, [16]byte{}))(t)
	c.putEach(20+freeSegments, time.Second, "v")
	want("a log with less than its part", 20+freeSegments, limit+20)
	for partition := range int32(20) {
		c.Log = must(c.m.Create(TopicPartition{Topic: "t", Partition: 1 + partition}, c.o.Default, [16]byte{}))(t)
		c.putEach(limit, time.Second, "v")
	}
	want("after ever more logs", freeSegments, 2*limit)

	for partition := range int32(20) {
		if err := c.m.Delete("t", partition); err != nil {
			t.Fatal(err)
		}
	}
	c.putEach(1, time.Second, "v")
	want("with room again", freeSegments+1, 21)
	c.close()
}

// fewInodes is a disk with a limited number of inodes.
type fewInodes struct {
	vfs.FS
	free *uint64
}

func (f fewInodes) Usage(path string) (vfs.Usage, error) {
	u, err := f.FS.Usage(path)
	u.Inodes, u.FreeInodes = 1600, *f.free
	return u, err
}

func TestInodesLimitSegments(t *testing.T) {
	o := newLogTest(t, func(o *Options) { o.FS, o.SegmentsMax = fewInodes{o.FS, new(uint64(1600))}, 1000 })
	if _, limit, byInodes := o.m.Segments(); limit != 100 || !byInodes {
		t.Errorf("the limit is %d, by inodes: %t", limit, byInodes)
	}
	o.close()
}

func TestCompactionSplitsNoSegmentForLowerConfigs(t *testing.T) {
	c := newCleanTest(t, nil)
	for i := range 200 {
		c.put(record.BuilderOptions{}, kv(strings.Repeat("k", 1+i%150), "v"))
	}
	c.roll()
	c.settled()
	lower := c.Config()
	lower.SegmentBytes, lower.SegmentIndexBytes = 1000, 4
	c.UpdateConfig(lower)
	c.clean(1)
	if len(c.segments) != 2 {
		t.Errorf("2 segments have become %d", len(c.segments))
	}
	c.close()
}

func TestQuotasShortenTheDelayOfDeletedFiles(t *testing.T) {
	for name, test := range map[string]struct {
		quotas, kept bool
		passes       time.Duration
		freeInodes   uint64
		fillDisk     bool
	}{
		"without quotas":            {passes: time.Hour, freeInodes: 399, fillDisk: true, kept: true},
		"within the broker's delay": {quotas: true, passes: time.Second, freeInodes: 400, kept: true},
		"after the broker's delay":  {quotas: true, passes: time.Minute, freeInodes: 400},
		"with little space":         {quotas: true, freeInodes: 400, fillDisk: true},
		"with few inodes":           {quotas: true, freeInodes: 399},
	} {
		c := newCleanTest(t, func(o *Options) {
			o.Default, o.FS = testConfig(), fewInodes{o.FS, &test.freeInodes}
			o.Default.FileDeleteDelay, o.Default.RetentionBytes = 1000*time.Hour, 0
			o.QuotaDelay = func() (time.Duration, bool) { return time.Minute, test.quotas }
		})
		c.putEach(1, 0, strings.Repeat("v", 500_000))
		c.roll()
		must(c.m.CheckRetention())(t)
		c.Log = must(c.m.Create(TopicPartition{Topic: "deleted"}, c.o.Default, [16]byte{}))(t)
		c.putEach(1, 0, strings.Repeat("v", 500_000))
		if err := c.m.Delete("deleted", 0); err != nil {
			t.Fatal(err)
		}
		if test.fillDisk {
			c.mem.SetCapacity(1_200_000)
		}
		c.clock.ms += test.passes.Milliseconds()
		c.m.EmptyTrash()
		u := must(c.mem.Usage("/"))(t)
		if used := u.Total - u.Free; test.kept && used < 1_000_000 || !test.kept && used > 100_000 {
			t.Errorf("%s: %d bytes are on the disk", name, used)
		}
		c.close()
	}
}
