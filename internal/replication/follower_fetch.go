package replication

import (
	"context"
	"errors"
	"math"
	"time"

	"ottla/internal/protocol"
	"ottla/internal/replica"
)

// Fetch applies a request to the session. After Wait, Visited returns the results. An error ends the
// session. The caller must call Release in either case, and the next Fetch waits for that.
func (s *FollowerSession) Fetch(ctx context.Context, req *protocol.FetchRequest) error {
	s.busy.Lock() // until Release
	if err := errors.Join(ctx.Err(), s.open(req)); err != nil {
		s.clear()
		return err
	}
	s.update(req)
	s.maxBytes = max(0, int(min(req.MaxBytes, s.shared.Config().Network.FetchMaxBytes)))
	s.backlogLeft = sharedBytes + 2*min(s.producedSince(), s.maxBytes)
	s.continued = req.SessionEpoch > protocol.SessionInitial
	s.loader.finish()
	s.collect(false)
	s.part = 0
	if s.slowFrom > 0 && s.shared.Elapsed() >= s.slowFrom {
		s.part = max(s.maxBytes/max(len(s.queue), 1), minPart)
	}
	full := max(int(req.MinBytes), s.fullBytes())
	for _, f := range s.queue {
		if !f.counted || s.bytes < full {
			s.read(f)
			s.count(f)
		}
	}
	if s.sharing > 0 {
		s.loader.start(s.queue)
	}
	s.beginWait(req)
	return nil
}

func (s *FollowerSession) beginWait(req *protocol.FetchRequest) {
	s.minBytes, s.pushLeft = 0, 0
	if req.MaxWaitMillis > 0 {
		s.minBytes = int(req.MinBytes)
	}
	if !s.MustWait() {
		return
	}
	s.timer.Reset(min(time.Duration(req.MaxWaitMillis)*time.Millisecond, s.maxWait))
	if req.Push && s.readsAhead && s.id != 0 {
		s.pushLeft = pushBytes
	}
}

// fullBytes returns the size at which a response counts as full. Filling the last eighth is not worth a
// search among thousands of partitions.
func (s *FollowerSession) fullBytes() int { return max(1, s.maxBytes-s.maxBytes/8) }

// producedSince returns the bytes that producers have written to this node since its last call.
func (s *FollowerSession) producedSince() int {
	before := s.produced
	if s.shared.Produced != nil {
		s.produced = s.shared.Produced.Load()
	}
	return int(min(s.produced-before, math.MaxInt32))
}

// ID is the session id for the response.
func (s *FollowerSession) ID() int32 { return s.id }

// Visited returns the partitions of the current request. They are valid until Release.
func (s *FollowerSession) Visited() []*Followed { return s.queue }

// MostlyErrors tells whether the current request named far more partitions than the
// session has. Buffers of that size are not worth keeping.
func (s *FollowerSession) MostlyErrors() bool { return len(s.queue) > max(maxReused, len(s.index)) }

// collect queues the partitions that have changed on the leader. If read is true, it also reads them.
func (s *FollowerSession) collect(read bool) {
	s.changed = s.waiter.AppendChanged(s.changed[:0])
	for _, slot := range s.changed {
		if f := s.slots[slot]; f != nil {
			s.enqueue(f)
			if read {
				s.read(f)
			}
		}
	}
}

// read reads a partition, again if it was read before.
func (s *FollowerSession) read(f *Followed) {
	if f.Err == nil {
		s.bytes -= f.Read.Records.Len()
		f.Read.Records.Release()
		o := replica.ReadOptions{
			Offset: f.at.Offset, MaxBytes: max(0, min(f.maxBytes, s.maxBytes-s.bytes)), MinOne: s.bytes == 0 && !f.held(),
			Isolation: replica.LogEnd, CurrentLeaderEpoch: f.at.LeaderEpoch, LastFetchedEpoch: f.at.LastEpoch,
		}
		behind := f.at.Offset < f.partition.HighWatermark()
		f.needsLoad = false
		if behind && s.sharing > 0 {
			s.share(f, &o)
		} else if !behind && 0 < s.part && s.part <= o.MaxBytes {
			o.MaxBytes, o.MinOne = s.part, true
		}
		throttled := f.partition.Throttles(s.from.ID)
		if throttled {
			if delay := s.shared.Throttle.Delay(); delay > 0 {
				o.MaxBytes, o.MinOne, s.maxWait = 0, false, min(s.maxWait, delay)
			}
		}
		if f.held() { // the follower has already gone beyond this position
			*f.Read, f.Err = f.partition.Read(o)
		} else {
			*f.Read, f.Err = f.partition.ReadForFollower(s.from.ID, f.at, o)
		}
		s.bytes += f.Read.Records.Len()
		if behind {
			s.backlogLeft -= f.Read.Records.Len()
		} else if f.Read.Records.Len() > 0 {
			s.sharing = sharedRequests
		}
		if throttled {
			s.shared.Throttle.Add(f.Read.Records.Len())
		}
	}
	f.counted = false
	s.urgent = s.urgent || f.ends() || f.Read.Final() || f.Read.LogStart != f.toldLogStart ||
		!s.waiter.Lazy.Load() && f.Read.HighWatermark != f.toldHighWatermark
}

// share limits the read of a partition that is catching up, while producers wait for the response. The
// read gets no more than backlogLeft, and nothing before the loader has cached its records. The first
// request of a session does not wait for the loader, because a new session does not know what was
// loaded.
func (s *FollowerSession) share(f *Followed, o *replica.ReadOptions) {
	o.MaxBytes = min(o.MaxBytes, max(0, s.backlogLeft))
	f.needsLoad = s.continued && !f.held() && !f.isLoaded()
	if f.needsLoad {
		o.MaxBytes, o.MinOne = 0, false
	}
}

// count reports the follower's position to the partition. It is called only when a request arrives,
// because only that proves where the follower is. A later read during the wait proves nothing.
func (s *FollowerSession) count(f *Followed) {
	if f.Err != nil || f.Read.Diverging != nil {
		return
	}
	f.counted = true
	if !f.held() {
		f.checked = true
		f.Err = s.countStored(f)
	}
	s.urgent = s.urgent || f.Err != nil
}

// MustWait tells whether the current request has nothing to tell yet.
func (s *FollowerSession) MustWait() bool { return !s.urgent && s.bytes < s.minBytes }

// Wait returns when there is something to tell, or when the time is over.
func (s *FollowerSession) Wait(ctx context.Context) {
	for s.MustWait() {
		select {
		case <-s.waiter.C:
		case <-s.timer.C:
			s.urgent, s.maxWait = true, min(s.maxWait*3/2, time.Hour)
		case loads := <-s.loader.done:
			s.loader.mark(loads)
			s.urgent = true // the next request reads them
		case <-s.elected:
			s.urgent, s.maxWait, s.elected = true, minWait, s.shared.Replicas.Elected()
		case <-ctx.Done():
			return
		}
		s.collect(true)
	}
}
