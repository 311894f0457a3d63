package storage

import (
	"slices"
	"testing"

	"ottla/internal/config"
	"ottla/internal/record"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// newRolledRig has "first" and "old" in a segment that is not synced, and "new" in the next one.
func newRolledRig(t *testing.T) bufferRig {
	r := newBufferRig(t, 1, 16)
	r.acksAll(0, "old")
	c := testConfig()
	c.SegmentBytes = int32(r.log(0).Size())
	r.log(0).UpdateConfig(c)
	r.fs.Add(vfs.Rule{Op: vfs.OpSync | vfs.OpSyncDir | vfs.OpSyncFS, Hook: func(e vfs.Event) { t.Errorf("the roll syncs %s", e.Path) }})
	r.must(r.tryAcksAll(0, "new"))
	r.fs.Clear()
	if len(r.log(0).segments) != 2 {
		t.Fatal("the log has not rolled")
	}
	return r
}

func TestRollLeavesItsSyncToTheFlusher(t *testing.T) {
	r := newRolledRig(t)
	r.want(0, "first", "old", "new")
	for _, keep := range []float64{0, 1} {
		after := r.afterCrash(keep)
		after.want(0, "first", "old")
		if slices.Contains(names(t, after.mem, "/data/t-0"), logfile.SegmentName(2, logfile.LogSuffix+logfile.NewSuffix)) {
			t.Error("the start has left the unnamed segment")
		}
	}
	r.round()
	r.afterCrash(0).want(0, "first", "old", "new")
}

func TestFirstRollOfANewLogLeavesItsSyncToo(t *testing.T) {
	r, c := newBufferRig(t, 1, 16), testConfig()
	c.SegmentBytes = int32(r.log(0).Size())
	l := must(r.m.Create(TopicPartition{Topic: "t", TopicID: [16]byte{1}, Partition: 1}, c, [16]byte{}))(t)
	r.acksAll(1, "old")
	r.must(r.tryAcksAll(1, "new"))
	if l.unnamed == nil {
		t.Fatal("the roll has synced the log")
	}
	r.afterCrash(0).want(1, "old")
	r.fs.Add(vfs.Rule{Op: vfs.OpRename, Hook: func(vfs.Event) {
		if _, err := r.lost().Stat("/data/t-1/" + logfile.SegmentName(0, logfile.LogSuffix)); err != nil {
			t.Errorf("the second segment gets its name before the first one is durable: %v", err)
		}
	}})
	r.round()
	r.afterCrash(0).want(1, "old", "new")
}

func TestUnnamedSegmentTakesNothingThatMustSurviveAKill(t *testing.T) {
	r := newRolledRig(t)
	r.append(0, "1")
	r.afterCrash(1).want(0, "first", "old", "new", "1")

	r = newRolledRig(t)
	cfg := must(config.Load(config.Sources{}))(t)
	r.log(0).UpdateConfig(must(cfg.Topic(map[string]string{config.TopicDurability: "page-cache"}))(t))
	r.afterCrash(1).want(0, "first", "old", "new")
}

func TestLastNamedSegmentOutlastsItsRetention(t *testing.T) {
	r := newRolledRig(t)
	c := r.log(0).Config()
	c.RetentionBytes = 0
	r.log(0).UpdateConfig(c)
	r.log(0).SetHighWatermark(3)
	if moved, err := r.log(0).retireSegments(); moved != nil || err != nil {
		t.Errorf("retention has moved the start: %v, %v", moved, err)
	}
	r.trim(0, 2)
	r.must(r.log(0).SaveStartOffset())
	if n, err := r.log(0).DeleteBelowStart(); n > 0 || err != nil {
		t.Errorf("%d segments are deleted: %v", n, err)
	}
}

// Other replicas have committed the records.
func TestLogStartDoesNotPassTheFlushedOffset(t *testing.T) {
	r := newBufferRig(t, 1, 16)
	r.must(r.tryAcksAll(0, "unflushed"))
	r.trim(0, 2)
	if r.log(0).FlushedOffset() != 2 {
		t.Errorf("the log starts at 2, and is flushed up to %d", r.log(0).FlushedOffset())
	}
}

func TestFollowersRollAtOtherOffsetsThanTheirLeader(t *testing.T) {
	var firstRolls []int64
	for _, id := range []byte{0, 1, 2} {
		r := newBufferRig(t, 1, 16)
		l, c := r.log(0), testConfig()
		c.SegmentBytes, l.dir.id = rollParts*int32(l.Size()), [16]byte{15: id}
		l.UpdateConfig(c)
		for len(l.segments) == 1 {
			b := record.Batch(batch(t, 1, record.BuilderOptions{}, "first"))
			b.SetBaseOffset(l.EndOffset())
			b.SetLeaderEpoch(0)
			if id == 0 {
				r.must(r.tryAcksAll(0, "first"))
			} else {
				r.must(l.AppendAsFollower(b))
			}
		}
		firstRolls = append(firstRolls, l.active().base)
	}
	if firstRolls[0] != rollParts || firstRolls[1] == firstRolls[2] || slices.Max(firstRolls[1:]) >= rollParts || slices.Min(firstRolls) < rollParts-maxEarlyParts {
		t.Errorf("the leader and its followers roll at %v", firstRolls)
	}
}
