package api

import (
	"slices"
	"sync/atomic"
	"time"

	"ottla/internal/metadata"
	"ottla/internal/metrics"
	"ottla/internal/protocol"
	"ottla/internal/replica"
	"ottla/internal/storage"
	"ottla/internal/xsync"
)

// Followers is what the sessions of all followers share.
type Followers struct {
	// Throttle is leader.replication.throttled.rate.
	Throttle *replica.Throttle
	Metrics  *metrics.Replication

	partitions atomic.Int64 // in all sessions; at most mostSessionPartitions
}

// followerSession is the fetch session (KIP-227) of a follower. It lives as long
// as its connection, and no consumer can evict it. A fetch costs time only for the
// partitions that changed:
//
//  1. One Waiter watches all partitions for the life of the session.
//  2. A fetch visits the queue: the partitions that the request names, those that
//     the Waiter reports, and those that the last response left unfinished. Once the
//     response is full, it passes over the unfinished ones that have not changed.
//  3. Records, an error or a new log start end the wait. A new high watermark goes
//     with the next response, unless consumers read from followers.
//  4. A partition leaves the session with an error or a divergence. The follower
//     names it again.
//  5. A follower asks for 0 bytes of a partition while it flushes the last records. It gets
//     none, not even a first batch, and its old position does not count again.
//
// A follower cannot add a partition while its fetch waits. So an election on this
// node ends the wait, and the next waits are short. Rejected: a new connection
// for each new partition. It costs a handshake and a full fetch.
type followerSession struct {
	h     *Handler
	reply Reply
	// busy is held from a request until its reply is released.
	busy xsync.Mutex

	from      replica.Member
	id, epoch int32 // id 0: no session
	index     map[followedKey]*followed
	slots     []*followed // by their index in the waiter
	free      []int       // slots that are nil
	queue     []*followed
	waiter    *replica.Waiter
	elected   <-chan struct{}
	patience  time.Duration // limits the next wait
	timer     *time.Timer

	// The current request.
	version     int16
	room, bytes int
	urgent      bool
	response    protocol.FetchResponse
	regions     []Region

	changed, places []int // reused
	served          []*followed
}

// leastPatience limits the first wait after an election. Each wait that ends
// without news allows half as much again.
const leastPatience = time.Millisecond

type followedKey struct {
	topic     metadata.UUID
	partition int32
}

// followed is a partition of a follower's session.
type followed struct {
	key       followedKey
	partition *replica.Partition
	slot      int
	unwatch   func() // nil if it is not in the session
	at        replica.Position
	maxBytes  int
	sent      int // bytes of records in the last response

	toldHighWatermark, toldLogStart int64
	queued                          bool
	counted                         bool // since its last change and its last read
	read                            replica.Read
	err                             error
}

// ends tells whether the partition leaves the session with this response.
func (f *followed) ends() bool { return f.err != nil || f.read.Diverging != nil }

// held tells whether step 5 applies.
func (f *followed) held() bool { return f.maxBytes == 0 }

func newFollowerSession(h *Handler) *followerSession {
	s := &followerSession{
		h: h, index: map[followedKey]*followed{}, waiter: replica.NewWaiter(),
		elected: h.Replicas.Elected(), patience: leastPatience, timer: time.NewTimer(0),
	}
	s.waiter.Lazy.Store(!h.Static.Replication.RackAware)
	s.reply = Reply{Encode: s.encode, Release: s.release}
	return s
}

// open begins or continues the session.
func (s *followerSession) open(req *protocol.FetchRequest) error {
	from := replica.Member{ID: req.ReplicaID, Epoch: req.ReplicaEpoch}
	switch {
	case req.SessionEpoch == sessionFinal:
		s.clear()
	case req.SessionEpoch == sessionInitial:
		s.clear()
		s.id = 1 // a connection has one session
	case s.id == 0 || req.SessionID != s.id || from != s.from:
		return protocol.FetchSessionIDNotFound
	case req.SessionEpoch != s.epoch:
		return protocol.InvalidFetchSessionEpoch
	}
	s.from, s.epoch = from, nextSessionEpoch(req.SessionEpoch)
	return nil
}

// update applies the changes that a request names.
func (s *followerSession) update(req *protocol.FetchRequest) {
	for _, t := range req.Forgotten {
		for _, partition := range t.Partitions {
			if f := s.index[followedKey{t.ID, partition}]; f != nil {
				if f.sent > 0 { // the follower may have found them corrupt
					f.partition.Log().Recheck(f.at.Offset, f.sent)
				}
				s.remove(f)
			}
		}
	}
	s.queue = slices.DeleteFunc(s.queue, func(f *followed) bool { return f.unwatch == nil })
	for _, t := range req.Topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			key := followedKey{t.ID, p.Index}
			f := s.index[key]
			if f == nil {
				f = &followed{key: key, toldHighWatermark: -1, toldLogStart: -1}
				f.err = s.add(f)
			}
			f.at = replica.Position{LeaderEpoch: p.CurrentLeaderEpoch, LastEpoch: p.LastFetchedEpoch, Offset: p.FetchOffset, LogStart: p.LogStartOffset}
			f.maxBytes = int(p.MaxBytes)
			s.enqueue(f)
		}
	}
}

// add finds a partition and watches it.
func (s *followerSession) add(f *followed) (err error) {
	topic := s.h.Controller.Image().TopicByID(f.key.topic)
	if topic == nil {
		return protocol.UnknownTopicID
	}
	switch f.partition, err = s.h.Replicas.Partition(topic.Name, f.key.partition); {
	case err != nil:
		return err
	case f.partition.TopicPartition().TopicID != topic.ID:
		return storage.ErrTopicID
	case s.h.Followers.partitions.Load() >= mostSessionPartitions:
		return protocol.ThrottlingQuotaExceeded
	}
	s.h.Followers.partitions.Add(1)
	if last := len(s.free) - 1; last >= 0 {
		f.slot, s.free = s.free[last], s.free[:last]
	} else {
		f.slot, s.slots = len(s.slots), append(s.slots, nil)
	}
	s.slots[f.slot], s.index[f.key] = f, f
	f.unwatch = s.waiter.Subscribe(f.partition, f.slot, replica.LogEnd)
	return nil
}

func (s *followerSession) remove(f *followed) {
	if f == nil || f.unwatch == nil {
		return
	}
	f.unwatch()
	f.unwatch, s.slots[f.slot], s.free = nil, nil, append(s.free, f.slot)
	delete(s.index, f.key)
	s.h.Followers.partitions.Add(-1)
}

// enqueue makes the session read a partition that has changed.
func (s *followerSession) enqueue(f *followed) {
	f.counted = false
	if !f.queued {
		f.queued, s.queue = true, append(s.queue, f)
	}
}

// release ends a request. The queue keeps the unfinished partitions. Those that
// gave records go last, so that a full response starves none.
func (s *followerSession) release() {
	all, served := s.queue, s.served[:0]
	s.queue = all[:0]
	for _, f := range all {
		switch f.sent = f.read.Records.Len(); {
		case f.ends():
			s.remove(f)
		case f.sent > 0:
			served = append(served, f)
		case !f.counted || f.at.Offset < f.read.LogEnd:
			s.queue = append(s.queue, f)
		default:
			f.queued = false
		}
		f.read.Records.Release()
	}
	s.queue = append(s.queue, served...)
	clear(all[len(s.queue):])
	clear(served)
	clear(s.regions)
	s.served, s.regions, s.bytes, s.urgent = served, s.regions[:0], 0, false
	if s.response.Reset(); len(all) > max(mostReused, len(s.index)) {
		s.response, s.queue = protocol.FetchResponse{}, slices.Clone(s.queue) // it was mostly errors
	}
	s.busy.Unlock()
}

// clear ends the session.
func (s *followerSession) clear() {
	for _, f := range s.slots {
		s.remove(f)
	}
	s.id, s.queue = 0, nil
}

// close ends the session with its connection.
func (s *followerSession) close() {
	s.busy.Lock()
	defer s.busy.Unlock()
	s.clear()
}
