package replication

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ottla/internal/config"
	"ottla/internal/iosched"
	"ottla/internal/metadata"
	"ottla/internal/metrics"
	"ottla/internal/protocol"
	"ottla/internal/replica"
	"ottla/internal/storage"
	"ottla/internal/xsync"
)

// Followers is what the sessions of all followers share.
type Followers struct {
	Replicas *replica.Manager
	// Image returns the committed metadata, Config the configuration in force.
	Image  func() *metadata.Image
	Config func() *config.Broker
	// Throttle is leader.replication.throttled.rate.
	Throttle *iosched.Throttle
	Metrics  *metrics.Replication
	// Produced counts the bytes from this node's producers. It may be nil.
	Produced *metrics.Counter
	// Elapsed is a monotonic clock. Without it no follower counts as slow.
	Elapsed func() time.Duration

	partitions  atomic.Int64 // in all sessions; at most maxFollowed
	connections atomic.Uint32
}

const (
	// maxFollowed limits the partitions of all sessions to about 200 MB.
	maxFollowed = 1 << 20
	// maxReused is the number of partitions up to which buffers are always kept.
	maxReused = 1000
)

// Partitions counts the partitions of all sessions.
func (fs *Followers) Partitions() int64 { return fs.partitions.Load() }

// FollowerSession is the fetch session (KIP-227) of a follower. It lives as long
// as its connection, and no consumer can evict it. A fetch costs time only for the
// partitions that changed:
//
//  1. One Waiter watches all partitions for the life of the session.
//  2. A fetch visits the queue: the partitions that the request names, those that the Waiter reports,
//     and those that the last response left unfinished. Once the response is full, it skips the
//     unfinished ones that have not changed.
//  3. Records, an error or a new log start end the wait. A new high watermark goes
//     with the next response, unless consumers read from followers.
//  4. A partition leaves the session with an error or a divergence. The follower
//     names it again.
//  5. A follower asks for 0 bytes of a partition while it flushes the last records. It gets
//     none, not even a first batch, and its old position does not count again.
//  6. While partitions that are in sync get records, those that catch up get only a part of a response,
//     because producers wait for all of it. That part is sharedBytes plus twice what was produced since
//     the last request, so they still catch up. They get only records that the loader has already
//     cached (follower_load.go).
//  7. If a follower takes slowResponse or longer to process a full response, the next response is
//     divided equally among the partitions that are in sync. A produce request waits for all its
//     partitions. Without that division, it would wait for its last partition while the follower
//     fetched much newer records of the others.
//  8. A follower that reads ahead gets the records after its log end, but only its flushed offset counts as stored.
//     Its reports raise both offsets, also while a fetch waits (follower_report.go).
//  9. Such a follower may get further responses without a request (push.go).
//
// A follower cannot add a partition while its fetch waits. So an election on this
// node ends the wait, and the next waits are short. Rejected: a new connection
// for each new partition. It costs a handshake and a full fetch.
type FollowerSession struct {
	shared *Followers
	// busy is held from a request until Release.
	busy xsync.Mutex

	from       replica.Member
	connection uint32
	// id is the session id, or 0 without a session.
	id int32
	// epoch is the session epoch that the next request must have.
	epoch int32
	// reporting is held while a partition leaves index or Push moves it, and while Report, which does not
	// hold busy, reads either.
	reporting sync.Mutex
	index     map[key]*Followed
	slots     []*Followed // by their index in the waiter
	free      []int       // slots that are nil
	queue     []*Followed
	// dropped has the partitions that left the session with the last response.
	dropped map[key]bool
	waiter  *replica.Waiter
	elected <-chan struct{}
	maxWait time.Duration // limits the next wait
	timer   *time.Timer
	// sharing is above 0 while partitions that are in sync get records, so that the others get only a
	// part of a response. Each request without such records lowers it by one.
	sharing  int
	produced int64 // Followers.Produced at the last request
	loader   loader
	// slowFrom is the time from which the next request shows that the follower is slow. It is 0 unless
	// the last response was full.
	slowFrom time.Duration
	// readsAhead is true once the follower has named a position that it had not flushed.
	readsAhead bool

	// maxBytes is the limit for the records of the current response. The fields up to continued
	// describe the current request.
	maxBytes int
	// minBytes is the size for which the request waits, until timer fires. It is 0 if it must not wait.
	minBytes int
	// pushLeft is what remains of pushBytes. It is 0 unless the request allows further responses.
	pushLeft int
	// bytes is the size of the records that were read for it.
	bytes int
	// backlogLeft is the number of bytes that partitions which are catching up may still get, while
	// sharing is above 0.
	backlogLeft int
	// part limits the bytes of each partition that is in sync, for a slow follower. 0 means no limit.
	part int
	// urgent is true if the response must be sent without waiting for more records.
	urgent bool
	// continued is true unless the request has begun the session.
	continued bool

	// changed, served and spare are memory that each request reuses.
	changed []int
	served  []*Followed
	spare   []*replica.Read
}

// minWait limits the first wait after an election. After each wait that ends without news, the next one
// may be half as long again.
const minWait = time.Millisecond

// sharedBytes is the least that partitions which are catching up get of a response while producers
// wait. A small cloud volume writes that much in 4 ms. The limit applies for sharedRequests requests
// after the last records of a partition that is in sync.
const sharedBytes, sharedRequests = 512 << 10, 256

// A follower is slow if it takes slowResponse for a full response. It then gets at least minPart of
// each partition, because less is not worth a sync. A quick follower does not get such parts, because
// each ends with an incomplete batch that must be sent again.
const minPart, slowResponse = 64 << 10, 250 * time.Millisecond

// Followed is a partition of a follower's session.
type Followed struct {
	key       key
	partition *replica.Partition
	slot      int
	unwatch   func()           // nil if it is not in the session
	at        replica.Position // the follower's log end, from which it reads
	maxBytes  int
	sent      int   // bytes of records in the last response
	loadedAt  int64 // the offset of the loader's last read
	needsLoad bool  // the last read was left empty, to wait for the loader

	toldHighWatermark, toldLogStart int64
	// counted is true if the partition has got the position since it last changed and was last read.
	counted bool
	// stored is the offset that counts for the high watermark. It is at most at.Offset.
	stored int64
	// received is the log end that the follower has named. A push raises at.Offset, but not this.
	received int64
	// checked is true once a read has found no divergence at the position. Wait touches none of
	// these three fields, so Report may run beside it.
	checked bool

	// Read and Err are the result for the current request. Read is nil outside the queue.
	Read *replica.Read
	Err  error
}

// ends tells whether the partition leaves the session with this response.
func (f *Followed) ends() bool { return f.Err != nil || f.Read.Diverging != nil }

// held tells whether the follower has asked for 0 bytes, because it is still flushing the partition's
// last records.
func (f *Followed) held() bool { return f.maxBytes == 0 }

// TopicID is the id of the partition's topic.
func (f *Followed) TopicID() metadata.UUID { return f.key.topic }

// Index is the number of the partition.
func (f *Followed) Index() int32 { return f.key.partition }

// TakeNews tells whether the response must include the partition. It assumes that the caller then sends
// the high watermark and the log start.
func (f *Followed) TakeNews() bool {
	news := f.ends() || f.Read.Records.Len() > 0 || f.Read.HighWatermark != f.toldHighWatermark || f.Read.LogStart != f.toldLogStart
	f.toldHighWatermark, f.toldLogStart = f.Read.HighWatermark, f.Read.LogStart
	return news
}

// NewSession returns the session for one connection.
func (fs *Followers) NewSession() *FollowerSession {
	s := &FollowerSession{
		shared: fs, index: map[key]*Followed{}, waiter: replica.NewWaiter(), connection: fs.connections.Add(1),
		elected: fs.Replicas.Elected(), maxWait: minWait, timer: time.NewTimer(0),
	}
	s.waiter.Lazy.Store(!fs.Config().Replication.RackAware)
	return s
}

// open begins or continues the session.
func (s *FollowerSession) open(req *protocol.FetchRequest) error {
	from := replica.Member{ID: req.ReplicaID, Epoch: req.ReplicaEpoch}
	switch {
	case req.SessionEpoch == protocol.SessionFinal:
		s.clear()
	case req.SessionEpoch == protocol.SessionInitial:
		s.clear()
		s.id = 1 // a connection has one session
	case s.id == 0 || req.SessionID != s.id || from != s.from:
		return protocol.FetchSessionIDNotFound
	case req.SessionEpoch != s.epoch:
		return protocol.InvalidFetchSessionEpoch
	}
	if !s.knowsDropped(req) {
		return protocol.FetchSessionIDNotFound
	}
	s.from, s.epoch = from, protocol.NextSessionEpoch(req.SessionEpoch)
	return nil
}

// knowsDropped tells whether a request names or forgets each partition that left the session with the
// last response. Kafka's leaders keep such a partition in the session, so Kafka's followers may do
// neither. They then need a new session.
func (s *FollowerSession) knowsDropped(req *protocol.FetchRequest) bool {
	dropped := s.dropped
	s.dropped = nil
	if dropped == nil {
		return true
	}
	for _, t := range req.Forgotten {
		for _, partition := range t.Partitions {
			delete(dropped, key{t.ID, partition})
		}
	}
	for _, t := range req.Topics {
		for i := range t.Partitions {
			delete(dropped, key{t.ID, t.Partitions[i].Index})
		}
	}
	return len(dropped) == 0
}

// drop removes a partition from the session, because the current response has an error or a divergence
// for it.
func (s *FollowerSession) drop(f *Followed) {
	s.remove(f)
	if s.dropped == nil {
		s.dropped = map[key]bool{}
	}
	if len(s.dropped) < maxReused {
		s.dropped[f.key] = true
	}
}

// update applies the changes that a request names.
func (s *FollowerSession) update(req *protocol.FetchRequest) {
	for _, t := range req.Forgotten {
		for _, partition := range t.Partitions {
			if f := s.index[key{t.ID, partition}]; f != nil {
				if f.sent > 0 { // the follower may have found them corrupt
					f.partition.Log().Recheck(f.at.Offset, f.sent)
				}
				s.remove(f)
			}
		}
	}
	s.queue = slices.DeleteFunc(s.queue, func(f *Followed) bool { return f.unwatch == nil })
	for _, t := range req.Topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			k := key{t.ID, p.Index}
			f := s.index[k]
			if f == nil {
				f = &Followed{key: k, loadedAt: -1, toldHighWatermark: -1, toldLogStart: -1}
				f.Err = s.add(f)
			}
			f.at = replica.Position{
				LeaderEpoch: p.CurrentLeaderEpoch, LastEpoch: p.LastFetchedEpoch, Offset: p.FetchOffset, LogStart: p.LogStartOffset, Connection: s.connection,
			}
			if p.ReadOffset > max(0, p.FetchOffset) {
				f.at.Offset, s.readsAhead = p.ReadOffset, true
			}
			f.stored, f.received, f.checked, f.maxBytes = p.FetchOffset, f.at.Offset, false, int(p.MaxBytes)
			s.enqueue(f)
		}
	}
}

// add finds a partition and watches it.
func (s *FollowerSession) add(f *Followed) (err error) {
	topic := s.shared.Image().TopicByID(f.key.topic)
	if topic == nil {
		return protocol.UnknownTopicID
	}
	switch f.partition, err = s.shared.Replicas.Partition(topic.Name, f.key.partition); {
	case err != nil:
		return err
	case f.partition.TopicPartition().TopicID != topic.ID:
		return storage.ErrTopicID
	case s.shared.Partitions() >= maxFollowed:
		return protocol.ThrottlingQuotaExceeded
	}
	s.shared.partitions.Add(1)
	if last := len(s.free) - 1; last >= 0 {
		f.slot, s.free = s.free[last], s.free[:last]
	} else {
		f.slot, s.slots = len(s.slots), append(s.slots, nil)
	}
	s.slots[f.slot], s.index[f.key] = f, f
	f.unwatch = s.waiter.Subscribe(f.partition, f.slot, replica.LogEnd)
	return nil
}

func (s *FollowerSession) remove(f *Followed) {
	if f == nil || f.unwatch == nil {
		return
	}
	f.unwatch()
	f.unwatch, s.slots[f.slot], s.free = nil, nil, append(s.free, f.slot)
	s.shared.partitions.Add(-1)
	s.reporting.Lock()
	defer s.reporting.Unlock()
	delete(s.index, f.key)
}

// enqueue makes the session read a partition that has changed.
func (s *FollowerSession) enqueue(f *Followed) {
	f.counted = false
	if f.Read != nil {
		return
	}
	if last := len(s.spare) - 1; last >= 0 {
		f.Read, s.spare = s.spare[last], s.spare[:last]
	} else {
		f.Read = new(replica.Read)
	}
	s.queue = append(s.queue, f)
}

// dequeued takes the Read from a partition that has left the queue, and keeps it for reuse. It would
// otherwise be most of the memory of an idle partition.
func (s *FollowerSession) dequeued(f *Followed) {
	if len(s.spare) < maxReused {
		*f.Read = replica.Read{}
		s.spare = append(s.spare, f.Read)
	}
	f.Read = nil
}

// Release ends a request. The queue keeps the unfinished partitions. Those that
// gave records go last, so that a full response starves none.
func (s *FollowerSession) Release() {
	all, served, shrink := s.queue, s.served[:0], s.MostlyErrors()
	s.queue = all[:0]
	for _, f := range all {
		f.sent = f.Read.Records.Len()
		f.Read.Records.Release()
		switch {
		case f.ends():
			s.drop(f)
		case f.sent > 0:
			served = append(served, f)
		case !f.counted || f.at.Offset < f.Read.LogEnd:
			s.queue = append(s.queue, f)
		default:
			s.dequeued(f)
		}
	}
	s.queue = append(s.queue, served...)
	clear(all[len(s.queue):])
	clear(served)
	s.slowFrom = 0
	if s.bytes >= s.fullBytes() && s.shared.Elapsed != nil {
		s.slowFrom = s.shared.Elapsed() + slowResponse
	}
	s.served, s.bytes, s.urgent = served, 0, false
	s.sharing = max(0, s.sharing-1)
	if shrink {
		s.queue = slices.Clone(s.queue)
	}
	s.busy.Unlock()
}

// clear ends the session.
func (s *FollowerSession) clear() {
	for _, f := range s.slots {
		s.remove(f)
	}
	s.id, s.queue, s.dropped = 0, nil, nil
}

// Close ends the session with its connection.
func (s *FollowerSession) Close() {
	s.busy.Lock()
	defer s.busy.Unlock()
	s.clear()
}
