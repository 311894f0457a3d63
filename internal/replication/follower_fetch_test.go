package replication

import (
	"testing"
	"time"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/metrics"
	"ottla/internal/protocol"
	"ottla/internal/replica"
	"ottla/internal/vfs"
)

// backlogSession is that of a follower which lacks 3 MB of partition 0, and is in sync with partition 1.
type backlogSession struct {
	*fixture
	*FollowerSession
	behind, inSync *replica.Partition
}

func newBacklogSession(x *fixture) *backlogSession {
	followers := Followers{
		Replicas: x.Replicas, Image: func() *metadata.Image { return x.Image }, Config: func() *config.Broker { return x.Config },
		Produced: new(metrics.Counter),
	}
	s := &backlogSession{fixture: x, behind: x.elect(0, 1, 0, 1), inSync: x.elect(1, 1, 0, 1, 2)}
	s.FollowerSession = followers.NewSession()
	for range 300 {
		s.write(s.behind, 10_000)
	}
	return s
}

func (s *backlogSession) write(p *replica.Partition, bytes int) {
	_, err := p.Append(s.batch(0, 0, make([]byte, bytes)), replica.AppendOptions{Acks: 1})
	s.must(err)
	s.must(p.Log().Flush())
}

// fetch asks for both partitions from their offsets, and returns the bytes of each.
func (s *backlogSession) fetch(epoch int32, offsets [2]int64) (bytes [2]int) {
	req := protocol.FetchRequest{ReplicaID: 2, ReplicaEpoch: 9, SessionID: 1, SessionEpoch: epoch, MinBytes: 1, MaxBytes: 10 << 20, MaxWaitMillis: 60_000}
	for _, p := range []int32{1, 0} {
		req.Add(topicID, protocol.FetchPartition{Index: p, FetchOffset: offsets[p], LastFetchedEpoch: -1, MaxBytes: 2 << 20})
	}
	s.must(s.Fetch(s.Context(), &req))
	defer s.Release()
	s.Wait(s.Context())
	for _, f := range s.Visited() {
		f.TakeNews()
		bytes[f.Index()] = f.Read.Records.Len()
	}
	return bytes
}

func TestBacklogSharesAResponseWithPartitionsInSync(t *testing.T) {
	inBubble(t, func(x *fixture) {
		s := newBacklogSession(x)
		defer s.Close()
		backlog := func() int { return s.fetch(0, [2]int64{})[0] }
		alone := backlog()
		s.write(s.inSync, 10)
		shared := backlog()
		s.shared.Produced.Add(1000)
		if busy := backlog(); alone != 2<<20 || shared != sharedBytes || busy != sharedBytes+2000 {
			x.Errorf("the backlog gets %d bytes alone, %d beside records, and %d beside producers", alone, shared, busy)
		}
	})
}

func TestRecordsInSyncDoNotWaitForTheReadOfABacklog(t *testing.T) {
	inBubble(t, func(x *fixture) {
		s := newBacklogSession(x)
		defer s.Close()
		s.write(s.inSync, 10)
		s.fetch(0, [2]int64{})
		s.FollowerSession.maxWait = time.Hour
		read := make(chan struct{})
		x.Faults.Add(vfs.Rule{Op: vfs.OpRead, Path: s.behind.Log().Path(), Count: 1, Hook: func(vfs.Event) { <-read }})
		s.write(s.inSync, 10)
		if bytes := s.fetch(1, [2]int64{50, 1}); bytes[0] > 0 || bytes[1] == 0 {
			x.Errorf("%v bytes during the read", bytes)
		}
		time.AfterFunc(time.Second, func() { close(read) })
		began := time.Now()
		s.fetch(2, [2]int64{50, 2})
		if bytes := s.fetch(3, [2]int64{50, 2}); bytes[0] != sharedBytes || time.Since(began) != time.Second {
			x.Errorf("%v bytes after %v", bytes, time.Since(began))
		}
	})
}

func TestSlowFollowerGetsAPartOfEachPartition(t *testing.T) {
	inBubble(t, func(x *fixture) {
		s := newBacklogSession(x)
		defer s.Close()
		var now time.Duration
		s.shared.Elapsed = func() time.Duration { return now }
		other := x.elect(2, 1, 0, 1, 2)
		for range 30 {
			s.write(s.inSync, 10_000)
			s.write(other, 100_000) // larger than a part
		}
		served := func(epoch int32, after time.Duration) (partitions int) {
			now += after
			req := protocol.FetchRequest{ReplicaID: 2, ReplicaEpoch: 9, SessionID: 1, SessionEpoch: epoch, MinBytes: 1, MaxBytes: 2 * minPart}
			for _, p := range []int32{1, 2} {
				req.Add(topicID, protocol.FetchPartition{Index: p, LastFetchedEpoch: -1, MaxBytes: 1 << 20})
			}
			s.must(s.Fetch(s.Context(), &req))
			defer s.Release()
			for _, f := range s.Visited() {
				if f.Read.Records.Len() > 0 {
					partitions++
				}
			}
			return partitions
		}
		served(0, 0)
		if quick, slow := served(1, 0), served(2, slowResponse); quick != 1 || slow != 2 {
			x.Errorf("a quick follower gets %d partitions, a slow one %d", quick, slow)
		}
	})
}

// A read returns a part of one segment, so the end of a finished segment never grows to MinBytes.
func TestFollowerDoesNotWaitAtTheEndOfASegment(t *testing.T) {
	inBubble(t, func(x *fixture) {
		s := newBacklogSession(x)
		defer s.Close()
		for epoch, offset := range []int64{99, 100, 299} {
			req := protocol.FetchRequest{ReplicaID: 2, ReplicaEpoch: 9, SessionID: 1, SessionEpoch: int32(epoch), MinBytes: 1 << 20, MaxBytes: 10 << 20, MaxWaitMillis: 500}
			req.Add(topicID, protocol.FetchPartition{FetchOffset: offset, LastFetchedEpoch: -1, MaxBytes: 2 << 20})
			began := time.Now()
			s.must(s.Fetch(s.Context(), &req))
			s.Wait(s.Context())
			for _, f := range s.Visited() {
				f.TakeNews()
			}
			s.Release()
			// The first response has news for the follower, so only the later ones could wait.
			if waited := time.Since(began) > 0; waited != (offset == 299) {
				x.Errorf("offset %d: an answer after %v", offset, time.Since(began))
			}
		}
	}, "log.segment.bytes=1048576")
}
