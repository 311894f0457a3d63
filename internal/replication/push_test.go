package replication

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// pushed is the frame of a response that announces another one.
func (x *fixture) pushed(partitions ...answer) []byte {
	resp := kmsg.FetchResponse{Version: protocol.FollowerFetchVersion, SessionID: 1, Topics: []kmsg.FetchResponseTopic{{TopicID: topicID, Partitions: partitions}}}
	resp.UnknownTags.Set(protocol.PushTag, nil)
	return x.frame(&resp)
}

func TestFollowerOnlyReportsWhileItsLeaderPushes(t *testing.T) {
	inBubble(t, func(x *fixture) {
		log := x.followWithSlowDisk(1, 2).Log()
		x.send(x.pushed(x.records(0, 0, 5, 0)))
		x.wantReport("0@1/5 received")
		x.wantReport("0@1/5")
		// Two responses and a part of a length arrive at once.
		second, last := x.pushed(x.records(0, 1, 5, 1), x.records(0, 2, 5, 1)), x.response(x.records(0, 3, 5, 3))
		x.send(slices.Concat(x.pushed(), second, last[:3]))
		x.wantReport("0@3/5 received")
		x.wantReport("0@3/5")
		if log.FlushedOffset() != 3 {
			x.Errorf("%d is flushed", log.FlushedOffset())
		}
		x.send(last[3:])
		x.wantFetch("next 0@3/5:4")
	})
}

func TestPushedRecordsOfAPageCacheTopicAreReportedAtOnce(t *testing.T) {
	inBubble(t, func(x *fixture) {
		x.Commit(&metadata.ConfigRecord{ResourceType: metadata.ResourceTopic, ResourceName: "t", Name: "ottla.durability", Value: new("page-cache")})
		x.followWithSlowDisk(1, 2)
		synctest.Wait()
		x.send(x.pushed(x.records(0, 0, 5, 0)))
		x.wantReport("0@1/5")
	})
}

// The leader cannot know of the failure, and goes on after the records that the follower lacks.
func TestFollowerTakesNoPushAfterAFailedAppend(t *testing.T) {
	inBubble(t, func(x *fixture) {
		log := x.followWithSlowDisk(1, 2).Log()
		corrupt := x.records(0, 0, 5, 0)
		corrupt.RecordBatches[len(corrupt.RecordBatches)-1]++
		x.send(slices.Concat(x.pushed(corrupt), x.pushed(x.records(0, 1, 5, 0))))
		x.reply("next -0", x.records(0, 2, 5, 0))
		if log.EndOffset() != 0 {
			x.Errorf("the log ends at %d", log.EndOffset())
		}
	})
}

// pushSession has a waiting fetch of a follower that has read, but not flushed, the first record of partition 1.
func pushSession(x *fixture, change func(*protocol.FetchRequest)) *backlogSession {
	s := newBacklogSession(x)
	s.write(s.inSync, 10)
	s.FollowerSession.maxWait = time.Hour
	req := protocol.FetchRequest{ReplicaID: 2, ReplicaEpoch: 9, MinBytes: 1, MaxBytes: 10 << 20, MaxWaitMillis: 500}
	req.Add(topicID, protocol.FetchPartition{Index: 1, MaxBytes: 100_000})
	s.must(s.Fetch(s.Context(), &req))
	s.Visited()[0].TakeNews()
	s.Release()
	req.SessionID, req.SessionEpoch, req.Push = 1, 1, true
	req.Topics[0].Partitions[0].ReadOffset = 1
	change(&req)
	s.must(s.Fetch(s.Context(), &req))
	return s
}

// respond ends a response, and tells whether another one follows.
func (s *backlogSession) respond() bool {
	s.Wait(s.Context())
	more := s.Push()
	for _, f := range s.Visited() {
		f.TakeNews()
	}
	s.Release()
	if more {
		s.Resume()
	}
	return more
}

func TestLeaderPushesWithinItsLimits(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*protocol.FetchRequest)
		bytes  int
		pause  time.Duration
		want   int
	}{
		"small batches":               {func(*protocol.FetchRequest) {}, 10, 0, pushBytes/minPushBytes - 1},
		"large batches":               {func(*protocol.FetchRequest) {}, 99_000, 0, 10},
		"the end of the wait":         {func(*protocol.FetchRequest) {}, 10, 110 * time.Millisecond, 4},
		"a batch beyond the limit":    {func(*protocol.FetchRequest) {}, 100_000, 0, 0},
		"a follower of 0.8.0":         {func(r *protocol.FetchRequest) { r.Push = false }, 10, 0, 0},
		"a follower without an epoch": {func(r *protocol.FetchRequest) { r.Topics[0].Partitions[0].LastFetchedEpoch = -1 }, 10, 0, 0},
		"beside a backlog": {func(r *protocol.FetchRequest) {
			r.Add(topicID, protocol.FetchPartition{Index: 0, LastFetchedEpoch: -1, MaxBytes: 1000})
		}, 10, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(x *fixture) {
				s := pushSession(x, c.change)
				defer s.Close()
				pushes := 0
				for ; ; pushes++ {
					write := time.AfterFunc(c.pause, func() { s.write(s.inSync, c.bytes) })
					more := s.respond()
					write.Stop()
					synctest.Wait()
					if !more {
						break
					}
				}
				if pushes != c.want {
					x.Errorf("%d pushes, want %d", pushes, c.want)
				}
			})
		})
	}
}

func TestPushedRecordsCountOnlyWhenTheyAreReported(t *testing.T) {
	inBubble(t, func(x *fixture) {
		s := pushSession(x, func(*protocol.FetchRequest) {})
		defer s.Close()
		s.write(s.inSync, 10)
		pushed := s.respond()
		s.write(s.inSync, 10)
		for _, step := range [][2]int64{{3, 0}, {2, 2}} { // the last record has not been sent
			s.Report(protocol.Flushed{Topic: topicID, Partition: 1, Offset: step[0]})
			if got := s.inSync.HighWatermark(); !pushed || got != step[1] {
				x.Errorf("pushed: %t; after a report of %d the high watermark is %d", pushed, step[0], got)
			}
		}
		s.Release()
	})
}
