package replica

import (
	"cmp"
	"fmt"
	"sync"
	"sync/atomic"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/metrics"
	"ottla/internal/storage"
)

// Partition is this node's replica of one partition: the log and the
// leadership.
//
// How a record becomes visible to readers, on the leader:
//
//  1. Append writes at the log end. A replica's counting offset is the offset up to which it counts as
//     having the records. With page-cache durability, that is the log end. With fsync durability, it
//     advances in the flusher's next round. The marker of a transaction waits for that round in both
//     modes.
//  2. advance sets the high watermark to the offset that all of the ISR (isr.go) have received, and that
//     counts on enough of them (majority.go), unless the ISR is below min.insync.replicas (P16). It never
//     moves it back (P10).
//  3. Produce requests that wait for an offset that it has reached are
//     answered, and fetches that wait for more are woken.
//
// mu guards memory only and is held briefly. Appends run outside it. A change
// of leadership stops new appends and waits until those in flight have ended,
// so that no record is written in an epoch that is over. Rejected: a read-write
// lock around append, as in Kafka. It would be held during I/O, which hangs a
// simulation, and a waiting writer blocks the readers.
type Partition struct {
	tp      storage.TopicPartition
	node    int32
	options *Options
	// durable is true if records count only once they are flushed. It is written under mu.
	durable atomic.Bool
	// log is replaced only by Manager.Promote.
	log  atomic.Pointer[storage.Log]
	move atomic.Pointer[Move]
	// topic has the counters of this topic.
	topic *metrics.Topic
	// all has the counters of all topics together.
	all *metrics.Topic
	// samples is nil until a client has written.
	samples atomic.Pointer[writeSamples]

	// hw is the high watermark. It is written under mu and read without it.
	hw atomic.Int64
	// downloads counts the calls of Downloaded.
	downloads atomic.Uint32

	mu    sync.Mutex
	state *state
	role  role
	// leaderships has an element for each hook that selects the partition, while this node leads.
	leaderships []*Leadership
	// loss is nil unless this node leads, and may lack records.
	loss *Loss
	// emptied is true if the log began empty at this start, because its folder was missing. It never changes.
	emptied bool
	// lacksEnd is true if the replica was elected while in doubt. Manager.applying guards it.
	lacksEnd bool
	// active is true while a call of Check is due; see activeList.
	active bool
	// yielding is the number of calls of Check for which this leader still yields; see yield.go.
	yielding int8
	// held is true while the proposal waits for followers or flushes, and has not been sent.
	held bool
	// promised is the end of the records that this node may have acknowledged with acks=1.
	promised int64
	// closed is the reason why the partition is no longer served: it was
	// deleted, or its log dir is offline.
	closed error
	// counting is the offset up to which this replica lets the high watermark
	// advance.
	counting int64
	// followers are the other replicas, while this node leads.
	followers []followerState
	// proposal is the change of the ISR in this partition epoch, nil for none.
	proposal *Proposal
	// follower may write the log; nil unless another node leads.
	follower *Follower
	// appended counts the appends that have ended. Check compares it between calls to find a stalled
	// disk.
	appended int64
	stalls   *stalls // nil while the partition is idle
	// handedOver is true after this leader has proposed to leave the ISR because its disk is full.
	handedOver bool
	// handedOverAt is the log end at that time.
	handedOverAt int64
	// appending counts the changes of the log that are in flight.
	appending int
	// idle is closed when appending falls to 0. It is nil unless somebody waits for that.
	idle chan struct{}
	// promoting is closed when Promote has replaced the log. Appends wait for it. It is nil at other times.
	promoting chan struct{}

	acks    ackQueue
	watches []*watch
}

// state is the partition's metadata and configuration. It is immutable: a new
// state replaces it.
type state struct {
	leader                      int32
	leaderEpoch, partitionEpoch int32
	// ledSince is the leader epoch since which this node has led without another leader in between.
	ledSince int32
	// epochStart is the log end when this node began to lead in leaderEpoch.
	epochStart    int64
	replicas, isr []int32
	config        *config.Topic
	// source is the partition in the metadata, nil in noState.
	source *metadata.Partition
}

// noState is the state before the first one from the metadata.
var noState = &state{leader: metadata.NoLeader, leaderEpoch: NoEpoch, partitionEpoch: -1, config: new(config.Topic)}

// minISR returns min.insync.replicas, but at most the number of replicas.
func (s *state) minISR() int { return min(int(s.config.MinInsyncReplicas), len(s.replicas)) }

// underMinISR tells whether the ISR is too small: acks=all cannot be served and
// the high watermark must not move (P16).
func (s *state) underMinISR() bool { return len(s.isr) < s.minISR() }

func newPartition(tp storage.TopicPartition, o *Options, log *storage.Log) *Partition {
	p := &Partition{
		tp: tp, node: o.NodeID, options: o,
		topic: o.Metrics.Topic(tp.Topic), all: &o.Metrics.Topics,
	}
	p.log.Store(log)
	p.state = noState
	p.setDurability(new(log.Config()))
	// After a power loss a checkpoint may be ahead of the log (P1).
	p.hw.Store(min(max(log.HighWatermark(), log.StartOffset()), log.EndOffset()))
	if o.StoppedCleanly != nil && !o.StoppedCleanly() {
		p.promised = log.EndOffset()
	}
	log.NotifyFlushed(p.flushed)
	return p
}

// TopicPartition names the partition and its topic's id.
func (p *Partition) TopicPartition() storage.TopicPartition { return p.tp }

// Log returns the partition's log for reading only: sizes, description,
// iteration below the high watermark. A move or a repair replaces the log; reads
// of the old one then return logfile.ErrClosed.
func (p *Partition) Log() *storage.Log { return p.log.Load() }

// HighWatermark is the offset below which consumers may read.
func (p *Partition) HighWatermark() int64 { return p.hw.Load() }

// LastStableOffset is the offset below which every transaction is decided.
func (p *Partition) LastStableOffset() int64 { return p.Log().LastStableOffset(p.hw.Load()) }

// current returns the latest state.
func (p *Partition) current() *state {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.state
}

// LeaderEpoch is the latest epoch from the metadata, -1 before the first.
func (p *Partition) LeaderEpoch() int32 { return p.current().leaderEpoch }

// Leader is the id of the leader, metadata.NoLeader if there is none.
func (p *Partition) Leader() int32 { return p.current().leader }

// Leads returns nil if this node leads in that epoch. Otherwise the error is
// ErrNotLeader, ErrFencedLeaderEpoch, ErrUnknownLeaderEpoch, or the reason why
// the partition is no longer served.
func (p *Partition) Leads(epoch int32) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.checkLeading(epoch)
}

// MinISR returns the min.insync.replicas that is in force, but at most the number of replicas.
func (p *Partition) MinISR() int { return p.current().minISR() }

// err returns the reason why the partition is not served, nil if it is served.
func (p *Partition) err() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.closed
}

// checkLeader checks that this node leads in the epoch of a request, and serves it.
func (p *Partition) checkLeader(epoch int32) (*state, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.state, cmp.Or(p.checkLeading(epoch), p.checkServing())
}

// checkReplica is like checkLeader, for a request that a follower may answer too.
func (p *Partition) checkReplica(epoch int32) (*state, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.state, cmp.Or(p.closed, p.checkServing(), p.checkEpoch(epoch))
}

// checkServing refuses requests while a new leader compares its log with the bucket. Called with mu held.
func (p *Partition) checkServing() error {
	if p.waitsForTier() {
		return errRecovering
	}
	return nil
}

// checkLeading is Leads with mu held.
func (p *Partition) checkLeading(epoch int32) error {
	if p.closed != nil {
		return p.closed
	}
	if err := p.checkEpoch(epoch); err != nil {
		return err
	}
	if !p.role.is(leading) {
		return p.notLeader()
	}
	return nil
}

// checkEpoch compares the epoch of a request with the partition's (R14).
// Called with mu held.
func (p *Partition) checkEpoch(epoch int32) error {
	known := p.state.leaderEpoch
	switch {
	case epoch == NoEpoch || epoch == known:
		return nil
	case epoch < known:
		return fmt.Errorf("%w: %d, but %s-%d is at %d", ErrFencedLeaderEpoch, epoch, p.tp.Topic, p.tp.Partition, known)
	}
	return fmt.Errorf("%w: %d, but %s-%d is at %d", ErrUnknownLeaderEpoch, epoch, p.tp.Topic, p.tp.Partition, known)
}

func (p *Partition) notLeader() error {
	return fmt.Errorf("%w: %s-%d", ErrNotLeader, p.tp.Topic, p.tp.Partition)
}

// advance moves the high watermark as far as the ISR allows. Any goroutine
// calls it after every change that may allow an advance. It does no I/O.
func (p *Partition) advance() {
	p.mu.Lock()
	next := p.nextHighWatermark()
	if next <= p.hw.Load() {
		p.mu.Unlock()
		return
	}
	p.Log().SetHighWatermark(next) // first, because a reader of hw may delete records up to it
	p.hw.Store(next)
	reached := p.acks.take(next)
	p.reportCommit()
	p.mu.Unlock()
	complete(reached, nil)
}

// nextHighWatermark returns -1 if the high watermark must not move. It also waits for the flushes of the replicas
// that are about to join the ISR (R6). Called with mu held.
func (p *Partition) nextHighWatermark() int64 {
	if !p.role.is(leading) || p.state.underMinISR() {
		return -1
	}
	next := p.flushedByEnough()
	for i := range p.followers {
		if r := &p.followers[i]; r.inSync {
			next = min(next, r.received)
		} else if r.counts() {
			next = min(next, r.offset)
		}
	}
	if p.state.source.Quorum > 0 && !p.lastISRWouldKeep(next) {
		return -1
	}
	return next
}

// flushed is called by the flusher when more of the log is on disk. Its
// argument may be older than a truncation, so the offset is read from the log.
func (p *Partition) flushed(int64) {
	p.mu.Lock()
	if p.durable.Load() {
		p.counting = max(p.counting, p.Log().FlushedOffset())
	}
	p.follower.signalFlush()
	if p.held {
		p.offer()
	}
	p.mu.Unlock()
	p.advance()
}
