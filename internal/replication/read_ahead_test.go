package replication

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/replica"
	"ottla/internal/vfs"
)

// followWithSlowDisk makes broker 1 follow partition 0 of a leader that allows reading ahead. Each flush takes a second.
func (x *fixture) followWithSlowDisk(isr ...int32) *replica.Partition {
	x.negotiates.Store(true)
	p := x.elect(0, 2, 5, isr...)
	x.wantFetch("new 0@0/-1")
	x.Faults.Add(vfs.Rule{Op: vfs.OpSyncFS, Delay: time.Second})
	return p
}

// wantReport reads a FlushReport. want is PARTITION@OFFSET/LEADEREPOCH, and " received" for a receipt.
func (x *fixture) wantReport(want string) {
	x.Helper()
	const header = 10 // with an empty client id
	fetch, got := x.correlation, ""
	frame := x.readFrame()
	x.correlation = fetch
	x.must(protocol.ReadFlushReport(frame[header:], func(f protocol.Flushed) {
		got += fmt.Sprintf("%d@%d/%d%s", f.Partition, f.Offset, f.LeaderEpoch, map[bool]string{true: " received"}[f.Receipt])
	}))
	if key, _, _ := protocol.PeekRequestHeader(frame); key != protocol.FlushReport || got != want {
		x.Fatalf("request %d reports %q, want %q", key, got, want)
	}
}

func TestFollowerReceivesWhileItFlushes(t *testing.T) {
	inBubble(t, func(x *fixture) {
		log := x.followWithSlowDisk(1, 2).Log()
		x.reply("next 0@0/5:1", x.records(0, 0, 5, 0))
		synctest.Wait() // the flush has begun
		x.reply("next 0@0/5:2", x.records(0, 1, 5, 0))
		if leaders := x.service.TakeSenders(true); len(leaders) != 1 {
			x.Error("a disk that works does not excuse the missing report")
		}
		for offset := int64(1); offset <= 2; offset++ {
			x.wantReport(fmt.Sprintf("0@%d/5", offset))
			if log.FlushedOffset() != offset {
				x.Errorf("%d is reported with %d flushed", offset, log.FlushedOffset())
			}
		}
		x.reply("next")
		synctest.Wait()
		if leaders := x.service.TakeSenders(true); len(leaders) != 0 {
			x.Error("an idle fetcher counts as busy")
		}

		x.reply("next 0@2/5:3", x.records(0, 2, 5, 2))
		x.must(x.conn.Close())
		x.wantFetch("new 0@3/5")
		if log.FlushedOffset() != 3 {
			x.Errorf("a session begins with %d flushed", log.FlushedOffset())
		}
	})
}

// The log learns of the change first, so its last records may get no flush that would cause a report.
func TestFollowerReportsWhenItsTopicChangesToPageCache(t *testing.T) {
	inBubble(t, func(x *fixture) {
		log := x.followWithSlowDisk(1, 2).Log()
		x.reply("next 0@0/5:1", x.records(0, 0, 5, 0))
		x.Commit(&metadata.ConfigRecord{ResourceType: metadata.ResourceTopic, ResourceName: "t", Name: "ottla.durability", Value: new("page-cache")})
		x.wantReport("0@1/5")
		if log.FlushedOffset() != 0 {
			x.Error("the report has waited for a flush")
		}
	})
}

func TestFollowerOutsideTheISRWaitsForItsFlush(t *testing.T) {
	inBubble(t, func(x *fixture) {
		x.followWithSlowDisk(2)
		x.reply("next 0@1/5", x.records(0, 0, 5, 0))
	})
}

func TestFollowerThatIsElectedCountsOnlyWhatItHasFlushed(t *testing.T) {
	inBubble(t, func(x *fixture) {
		p := x.followWithSlowDisk(1, 2)
		x.reply("next 0@0/5:1", x.records(0, 0, 5, 0))
		x.elect(0, 1, 6, 1)
		before := p.HighWatermark()
		x.pass(2 * time.Second)
		if after := p.HighWatermark(); before != 0 || after != 1 {
			x.Errorf("the high watermark is %d before the flush, and %d after it", before, after)
		}
	})
}

func TestTruncatedRecordsAreNotReported(t *testing.T) {
	inBubble(t, func(x *fixture) {
		x.followWithSlowDisk(1, 2)
		x.elect(1, 2, 5, 1, 2) // keeps the connection
		x.reply("next 0@0/5:1 1@0/-1", x.records(0, 0, 5, 0))
		x.elect(0, 2, 6, 1, 2)
		x.reply("next -0")
		x.reply("next 0@1/5") // the first fetch of an epoch waits for the flush, and no report precedes it
		diverges := x.records(0, 0, 5, 0)
		diverges.RecordBatches, diverges.DivergingEpoch.Epoch, diverges.DivergingEpoch.EndOffset = nil, 5, 0
		x.reply("next 0@0/-1", diverges)
		x.reply("next 0@0/6:1", x.records(0, 0, 6, 0))
		x.wantReport("0@1/6")
	})
}

func TestLeaderCountsOnlyWhatAFollowerHasFlushed(t *testing.T) {
	inBubble(t, func(x *fixture) {
		s := newBacklogSession(x)
		defer s.Close()
		for range 5 {
			s.write(s.inSync, 10)
		}
		fetch := func(epoch int32, p protocol.FetchPartition) {
			req := protocol.FetchRequest{ReplicaID: 2, ReplicaEpoch: 9, SessionID: 1, SessionEpoch: epoch, MinBytes: 1, MaxBytes: 1 << 20}
			p.Index, p.MaxBytes = 1, 1<<20
			req.Add(topicID, p)
			s.must(s.Fetch(s.Context(), &req))
		}
		report := func(leaderEpoch int32, offset, want int64) {
			x.Helper()
			s.Report(protocol.Flushed{Topic: topicID, Partition: 1, LeaderEpoch: leaderEpoch, Offset: offset})
			if got := s.inSync.HighWatermark(); got != want {
				x.Errorf("after a report of %d in epoch %d the high watermark is %d, want %d", offset, leaderEpoch, got, want)
			}
		}
		fetch(0, protocol.FetchPartition{FetchOffset: 1, ReadOffset: 3})
		if read := s.Visited()[0].Read.Records.Len(); int64(read) != 2*s.inSync.Log().Size()/5 {
			x.Errorf("the follower gets %d bytes, and not the last two records", read)
		}
		report(1, 2, 1) // another epoch
		report(0, 4, 1) // beyond the position that was checked
		report(0, 2, 2)
		s.Release()
		report(0, 3, 3)

		fetch(1, protocol.FetchPartition{FetchOffset: 3, ReadOffset: 9}) // diverges
		report(0, 5, 3)
		s.Release()
	})
}
