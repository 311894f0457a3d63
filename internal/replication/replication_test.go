package replication

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/replica"
	"ottla/internal/vfs"
)

// follow makes broker 1 follow the partitions 0 and 1 in epoch 5. A fetch waits.
func (x *fixture) follow() *replica.Partition {
	p := x.elect(0, 2, 5, 2)
	x.wantFetch("new 0@0/-1")
	x.elect(1, 2, 5, 2)
	x.reply("next 1@0/-1")
	return p
}

func TestFetchNamesOnlyWhatChanged(t *testing.T) {
	inBubble(t, func(x *fixture) {
		x.follow()
		x.reply("next")
		x.reply("next 1@1/5", x.records(1, 0, 5, 0))
		x.must(x.conn.Close())
		x.wantFetch("new 0@0/-1 1@1/5")
		x.wantFetch("new 0@0/-1 1@1/5") // after replica.socket.timeout.ms
	})
}

func TestFetchOffsetIsFlushedFromTheHighWatermarkOn(t *testing.T) {
	inBubble(t, func(x *fixture) {
		log := x.follow().Log()
		x.Faults.Add(vfs.Rule{Op: vfs.OpSyncFS, Delay: time.Second})
		for offset, step := range []struct {
			fetch   string
			flushed int64
		}{{"next 0@1/5", 0}, {"next 0@2/5", 0}, {"next 0@3/5", 3}, {"next 0@4/5", 4}} {
			x.reply(step.fetch, x.records(0, int64(offset), 5, 3))
			if log.FlushedOffset() != step.flushed {
				x.Errorf("%s with %d flushed", step.fetch, log.FlushedOffset())
			}
		}
	})
}

// backlog is an answer that fills a response and ends at the high watermark.
func (x *fixture) backlog(partition int32, offset int64) answer {
	a := x.large(partition, offset)
	a.HighWatermark = offset + 3
	return a
}

func TestFetcherGoesOnWhileABacklogIsFlushed(t *testing.T) {
	inBubble(t, func(x *fixture) {
		first, second := x.follow().Log(), x.Storage.Log("t", 1)
		wantFlushed := func(want ...int64) {
			x.Helper()
			if got := []int64{first.FlushedOffset(), second.FlushedOffset()}; !slices.Equal(got, want) {
				x.Errorf("flushed %v, want %v", got, want)
			}
		}
		x.Faults.Add(vfs.Rule{Op: vfs.OpSyncFS, Delay: time.Second})
		x.reply("next 0@0/-1:held", x.backlog(0, 0))
		wantFlushed(0, 0)
		if x.maxWait != 1 {
			x.Errorf("the leader may keep the request for %d ms", x.maxWait)
		}
		x.pass(1500 * time.Millisecond)
		x.reply("next 0@3/5 1@0/-1:held", x.backlog(1, 0))
		wantFlushed(3, 0)
		x.reply("next 1@3/5") // nothing else to fetch
		wantFlushed(3, 3)

		// The leader waits for records above the high watermark.
		x.reply("next 0@6/5", x.large(0, 3))
		wantFlushed(6, 3)

		x.reply("next 1@3/5:held", x.backlog(1, 3))
		x.must(x.conn.Close())
		x.wantFetch("new 0@6/5 1@6/5")
		wantFlushed(6, 6)
	}, "replica.fetch.response.max.bytes=400000")
}

func TestFetcherOfPartitionsInSyncNeverWaitsForABacklog(t *testing.T) {
	inBubble(t, func(x *fixture) {
		x.follow()
		x.reply("next 0@1/5", x.records(0, 0, 5, 0))
		x.Faults.Add(vfs.Rule{Op: vfs.OpSyncFS, Delay: time.Second})
		x.reply("next 1@0/-1:held", x.backlog(1, 0))
		if x.maxWait != int32(heldWait.Milliseconds()) {
			x.Errorf("the leader may keep the request for %d ms", x.maxWait)
		}
		x.pass(5 * time.Second)
		x.reply("next 1@3/5")

		// It goes on until the disk is 8 MiB behind.
		far := func(offset int64) answer {
			a := x.large(1, offset)
			a.HighWatermark = 1000
			return a
		}
		const last = 3 * 28
		for offset := int64(3); offset < last; offset += 3 {
			x.reply(fmt.Sprintf("next 1@%d/5", offset+3), far(offset))
		}
		x.reply(fmt.Sprintf("next 1@%d/5:held", last), far(last))
		x.pass(5 * time.Second)
		x.reply(fmt.Sprintf("next 1@%d/5", last+3))
	})
}

func TestFetcherThatWaitsForAWorkingDiskDoesNotLookCutOff(t *testing.T) {
	inBubble(t, func(x *fixture) {
		wantSenders := func(when string, diskWorks bool, want ...int32) {
			x.Helper()
			synctest.Wait()
			if got := x.service.TakeSenders(diskWorks); !slices.Equal(got, want) {
				x.Errorf("%s: the senders are %v, want %v", when, got, want)
			}
		}
		x.follow()
		wantSenders("without a response", true)
		x.Faults.Add(vfs.Rule{Op: vfs.OpSyncFS, Delay: time.Second})
		response := x.response(x.records(0, 0, 5, 0))
		x.send(response[:len(response)/2])
		wantSenders("within a response", true)
		x.send(response[len(response)/2:])
		wantSenders("in a flush", true, 2)
		wantSenders("in a flush that hangs", false)
		x.wantFetch("next 0@1/5")
	})
}

func TestBorrowedRecordsMustBeOfTheRequestedPartition(t *testing.T) {
	inBubble(t, func(x *fixture) {
		c, result := copier{service: x.service, partition: x.elect(0, 1, 5, 1, 2)}, make(chan error)
		go func() { _, err := c.fetchFrom(2, 0); result <- err }()
		x.conn = <-x.conns
		x.readFetch()
		x.send(x.response(x.records(1, 0, 5, 1)))
		if err := <-result; !errors.Is(err, errOtherPartition) {
			x.Error(err)
		}
	})
}

func TestWhatAReplicaOutOfSyncSaysOfDamagedRecords(t *testing.T) {
	refusal := func(code protocol.Code) func(*fixture) answer {
		return func(*fixture) answer { return answer{ErrorCode: int16(code)} }
	}
	for name, c := range map[string]struct {
		answer func(*fixture) answer // nil closes the connection
		fenced bool
		want   string
	}{
		"the same epoch": {answer: func(x *fixture) answer { return x.records(0, 0, 5, 0) }, want: "has them"},
		"another epoch":  {answer: func(x *fixture) answer { return x.records(0, 0, 4, 1) }, want: "lacks them"},
		"a shorter log":  {answer: refusal(protocol.OffsetOutOfRange), want: "lacks them"},
		"a refusal":      {answer: refusal(protocol.NotLeaderOrFollower), want: "may have them"},
		"no answer":      {want: "may have them"},
		"stopped":        {fenced: true, want: "may have them"},
	} {
		inBubble(t, func(x *fixture) {
			x.Commit(&metadata.RegisterBrokerRecord{BrokerID: 2, BrokerEpoch: 10, Fenced: c.fenced})
			repair, result := copier{service: x.service, replicas: x.Replicas, partition: x.elect(0, 1, 5, 1)}, make(chan error, 1)
			go func() { result <- repair.probe(0) }()
			synctest.Wait()
			if len(x.conns) > 0 {
				x.conn = <-x.conns
				x.readFetch()
				if c.answer != nil {
					x.send(x.response(c.answer(x)))
				}
				x.must(x.conn.Close())
			}
			got := "has them"
			if err := <-result; errors.Is(err, errMayHaveRecords) {
				got = "may have them"
			} else if err != nil {
				got = "lacks them"
			}
			if got != c.want {
				x.Errorf("%s: it %s, want: it %s", name, got, c.want)
			}
		})
	}
}

func TestReplicaThatMissedATombstoneIsTheLastResort(t *testing.T) {
	inBubble(t, func(x *fixture) {
		repair := copier{partition: x.elect(0, 1, 5, 1)}
		gap := x.batch(3, 5, nil) // a follower cannot tell what compaction has removed before it
		x.must(errors.Join(repair.partition.Log().InheritRemovals(gap, 10), repair.partition.Log().AppendAsFollower(gap)))
		for _, c := range []struct {
			highWatermark    int64
			lastResort, fits bool
		}{{1, false, false}, {1, true, true}, {10, false, true}} {
			if _, err := repair.fitting(2, borrowed{x.batch(0, 5, nil), c.highWatermark}, c.lastResort); (err == nil) != c.fits {
				x.Errorf("%+v: %v", c, err)
			}
		}
	}, "log.cleanup.policy=compact")
}

func TestFailedPartitionIsFetchedAgain(t *testing.T) {
	for name, spoil := range map[string]func(*answer){
		"corrupt":      func(a *answer) { a.RecordBatches[65]++ },
		"future epoch": func(a *answer) { a.RecordBatches[15] = 6 },
		"refused":      func(a *answer) { a.ErrorCode = int16(protocol.UnknownLeaderEpoch) },
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(x *fixture) {
				x.follow()
				bad := x.records(0, 0, 5, 0)
				spoil(&bad)
				x.reply("next -0 1@1/5", bad, x.records(1, 0, 5, 0))
				x.pass(firstPause)
				x.reply("next 0@0/-1")
				x.reply("next -0", bad)
				x.pass(firstPause)
				x.reply("next") // the pause has doubled
				x.pass(firstPause)
				x.reply("next 0@0/-1")
				x.reply("next 0@1/5", x.records(0, 0, 5, 0))
			})
		})
	}
}

func TestFollowerWritesWhileTheResponseArrives(t *testing.T) {
	inBubble(t, func(x *fixture) {
		log := x.follow().Log()
		x.reply("next 0@3/5 1@3/5", x.large(0, 0), x.large(1, 0))
		x.send(x.response(x.large(0, 3))[:250_000])
		synctest.Wait()
		if log.EndOffset() != 5 {
			x.Errorf("the log ends at %d, want two more batches", log.EndOffset())
		}
		x.must(x.conn.Close())
		x.wantFetch("new 0@5/5 1@3/5")
		if log.FlushedOffset() != 5 {
			x.Errorf("offset 5 is acknowledged, but only %d is flushed", log.FlushedOffset())
		}
	})
}

// A follower accepts gaps, because compaction leaves them.
func TestNoPartFollowsACorruptOne(t *testing.T) {
	inBubble(t, func(x *fixture) {
		x.follow()
		bad := x.large(0, 0)
		bad.RecordBatches[150_000]++
		x.reply("next -0 1@3/5", bad, x.large(1, 0))
		x.pass(firstPause)
		x.reply("next 0@1/5")
	})
}

func TestFollowerTruncatesAndRestarts(t *testing.T) {
	inBubble(t, func(x *fixture) {
		x.follow()
		x.reply("next 0@1/1", x.records(0, 0, 1, 0))
		x.reply("next 0@2/3", x.records(0, 1, 3, 0))
		diverging, gone := kmsg.NewFetchResponseTopicPartition(), kmsg.NewFetchResponseTopicPartition()
		diverging.DivergingEpoch.Epoch, diverging.DivergingEpoch.EndOffset = 2, 9
		x.reply("next 0@1/1", diverging) // KIP-279: its own end of the epoch is the lower one
		gone.ErrorCode, gone.LogStartOffset = int16(protocol.OffsetOutOfRange), 40
		x.reply("next 0@40/-1", gone)
	})
}

func TestLateResponseIsDropped(t *testing.T) {
	inBubble(t, func(x *fixture) {
		p := x.follow()
		x.elect(0, 2, 6, 2)
		x.reply("next -0", x.records(0, 0, 5, 1))
		x.reply("next 0@0/-1") // in one request Kafka would forget it last
		x.elect(0, 1, 7, 1)
		x.reply("next -0", x.records(0, 0, 6, 1))
		if p.Log().EndOffset() != 0 {
			x.Error("a leader took the record")
		}
	})
}

func TestProposalIsRepeatedUntilTheMetadataDecides(t *testing.T) {
	inBubble(t, func(x *fixture) {
		p := x.elect(0, 1, 0, 1)
		x.must(p.ReplicaFetched(replica.Member{ID: 2, Epoch: 9}, replica.Position{}))
		x.wantProposal("1/-1", "2/9")
		x.wantProposal("1/-1", "2/9") // after the timeout
		x.decided <- protocol.None
		x.wantProposal("1/-1", "2/9")
		x.decided <- protocol.IneligibleReplica
		x.wantProposal("1/-1")
		x.elect(0, 1, 1, 1)
		x.wantProposal()
	})
}

func TestNewFollowersShareOneFlush(t *testing.T) {
	inBubble(t, func(x *fixture) {
		x.elect(0, 2, 5, 2)
		x.wantFetch("new 0@0/-1")
		for partition := int32(1); partition <= 3; partition++ {
			log := x.elect(partition, 1, 5, 1, 2).Log()
			x.must(log.AppendFetched(x.batch(0, 5, []byte("unflushed")), 5))
			x.elect(partition, 2, 6, 2)
		}
		const syncs = vfs.OpSync | vfs.OpSyncFS | vfs.OpSyncDir
		before := x.Faults.Count(syncs)
		x.reply("next 1@1/5 2@1/5 3@1/5")
		if x.Faults.Count(syncs)-before != 1 {
			x.Errorf("three positions took %d syncs", x.Faults.Count(syncs)-before)
		}
	})
}

func TestDivergingLogsAreTruncatedTogether(t *testing.T) {
	inBubble(t, func(x *fixture) {
		x.follow()
		x.reply("next 0@1/1 1@1/1", x.records(0, 0, 1, 0), x.records(1, 0, 1, 0))
		// Each truncation waits for the other.
		met := make(chan struct{})
		x.Faults.Add(vfs.Rule{Op: vfs.OpTruncate, Path: "*.log", Count: 2, Hook: func(vfs.Event) {
			select {
			case met <- struct{}{}:
			case <-met:
			case <-time.After(time.Second):
				x.Error("a truncation ran alone")
			}
		}})
		diverging := []answer{kmsg.NewFetchResponseTopicPartition(), kmsg.NewFetchResponseTopicPartition()}
		for i := range diverging {
			diverging[i].Partition, diverging[i].DivergingEpoch.Epoch, diverging[i].DivergingEpoch.EndOffset = int32(i), 0, 0
		}
		x.reply("next 0@0/-1 1@0/-1", diverging...)
	})
}
