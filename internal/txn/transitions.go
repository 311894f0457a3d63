package txn

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/coordinator"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/record"
)

var (
	// later waits until the transaction is complete.
	later = decision{code: protocol.ConcurrentTransactions, wait: true}
	// exhausted means no memory or no producer id. Clients ask again.
	exhausted = decision{code: protocol.CoordinatorLoadInProgress}
)

// Init is InitProducerId: it gives a transactional id to a new epoch and fences the older ones.
type Init struct {
	ID string
	// Producer is what the caller has, if it only wants a new epoch (KIP-360). Else NoProducer.
	Producer      Producer
	TimeoutMillis int32
	// TwoPhase asks for transactions without a timeout (KIP-939).
	TwoPhase bool
	// Internal is a broker's own producer, which the budget does not refuse. There is one for each
	// delay partition. The id cannot tell, because a client may choose any.
	Internal bool

	fresh int64 // an unused producer id, or record.NoProducerID
}

// decide aborts an ongoing transaction and answers when that is complete (T15).
func (r *Init) decide(m *Machine, at coordinator.Moment, t *transaction) decision {
	if t == nil {
		if !r.Internal && m.full(r.ID, idBytes+len(r.ID)) {
			return exhausted
		}
		first := state{TxnMetadataValue: kmsg.NewTxnMetadataValue()}
		first.ProducerID = r.fresh
		return r.grant(at, &first, Producer{r.fresh, 0})
	}
	// The producer missed an answer, or its transaction timed out (KIP-588).
	behind := r.Producer != NoProducer &&
		(t.ended(r.Producer) || t.State == empty && t.bumped.from == r.Producer && t.bumped.to == t.producer())
	switch {
	case t.prepared():
		return later
	case r.Producer != NoProducer && r.Producer != t.producer() && !behind:
		return decision{code: protocol.ProducerFenced}
	case t.State == ongoing:
		d := later
		d.write = t.fence(at, r.fresh)
		return d
	}
	p := t.producer()
	switch {
	case behind && p.Epoch <= lastEpoch:
	case p.Epoch >= lastEpoch:
		p = Producer{r.fresh, 0}
	default:
		p.Epoch++
	}
	t.bumped.from, t.bumped.to = r.Producer, p
	return r.grant(at, t.state, p)
}

func (r *Init) grant(at coordinator.Moment, s *state, p Producer) decision {
	if p.ID == record.NoProducerID {
		return exhausted
	}
	s = s.next(empty, at)
	s.ProducerID, s.ProducerEpoch = p.ID, p.Epoch
	s.TimeoutMillis, s.StartTimestamp, s.Topics = r.TimeoutMillis, -1, nil
	if r.Producer != NoProducer && r.Producer.ID == s.PreviousProducerID {
		s.askedIn = &r.Producer.Epoch
	}
	return decision{producer: p, write: s}
}

// Add is AddPartitionsToTxn: it begins a transaction or adds partitions to it.
type Add struct {
	ID         string
	Producer   Producer
	Partitions Partitions
	// V2 tells that a broker adds for a client of transaction.version 2.
	V2 bool
	// VerifyOnly adds nothing. It asks which of the partitions are in the transaction.
	VerifyOnly bool
	// Internal is as in Init.
	Internal bool
}

const (
	// maxPartitionsSize keeps the record of a transaction well below max.message.bytes. Otherwise
	// Ongoing could fit and Prepare not.
	maxPartitionsSize = 768 << 10
	// smallPartitionsSize is admitted without a look at the memory. So existing producers go on
	// when new ids are refused.
	smallPartitionsSize = 512
	// fewOpen limits the transactions of a machine that are admitted so. An open id needs ten times
	// the memory of an idle one.
	fewOpen = 1024
)

func (r *Add) decide(m *Machine, at coordinator.Moment, t *transaction) decision {
	if t != nil && t.prepared() {
		return later // before the check: the producer may have the next id already (KAFKA-18660)
	}
	if code := t.check(r.Producer); code != protocol.None {
		return decision{code: code}
	}
	s := t.next(ongoing, at)
	s.Topics, s.ClientTransactionVersion = Partitions(t.Topics).union(r.Partitions), clientVersion(r.V2)
	switch before, size := Partitions(t.Topics).size(), Partitions(s.Topics).size(); {
	case size > maxPartitionsSize:
		return decision{code: protocol.PolicyViolation}
	case t.State == ongoing && size == before:
		return decision{}
	case !r.Internal && (size > smallPartitionsSize || t.State != ongoing && m.gauges.open.Load() >= fewOpen) && m.full(r.ID, size-before):
		return exhausted
	case t.State != ongoing:
		s.StartTimestamp = at.Wall
		m.startTimeout(at, r.ID, s)
	}
	return decision{write: s}
}

// verify returns the partitions of a producer's ongoing transaction (T5).
func (m *Machine) verify(id string, p Producer) *result {
	if m.fencing {
		return &result{code: stillFencing}
	}
	t := m.ids.find(id)
	if code := t.check(p); code != protocol.None {
		return &result{code: code}
	}
	if t.prepared() {
		return &result{code: protocol.ConcurrentTransactions}
	}
	return &result{partitions: t.Topics}
}

// check tells why p is not the producer of t, which may be nil.
func (t *transaction) check(p Producer) protocol.Code {
	switch {
	case t == nil || t.ProducerID != p.ID:
		return protocol.InvalidProducerIDMapping
	case t.ProducerEpoch != p.Epoch || p.Epoch > lastEpoch:
		return protocol.ProducerFenced
	}
	return protocol.None
}

func clientVersion(v2 bool) int16 {
	if v2 {
		return version2
	}
	return 0
}

// End is EndTxn: it decides a transaction.
type End struct {
	ID       string
	Producer Producer
	Commit   bool
	// V2 raises the epoch, so that no late request can reach the next transaction (T6). The
	// version of the request sets it, not the cluster's transaction.version.
	V2 bool
	// MayEndBeforeProduce marks a client that may send EndTxn before the records of its transaction, and then
	// writes them in the next one. A race in Kafka's Java producer 4.3.1 does that. It notices
	// the records when it retries. So its EndTxn without records is refused once.
	MayEndBeforeProduce bool

	fresh int64 // as in Init
}

func (r *End) decide(_ *Machine, at coordinator.Moment, t *transaction) decision {
	if r.V2 && t != nil {
		switch {
		case t.ended(r.Producer):
			return r.repeat(at, t)
		case t.prepared():
			return later
		}
	}
	switch code := t.check(r.Producer); {
	case code != protocol.None:
		return decision{code: code}
	case t.State == ongoing && r.Commit && t.mayBeTorn(at.Image, r.V2 || t.neverAborted):
		return decision{code: protocol.ConcurrentTransactions}
	case t.State == ongoing:
	case !r.V2 && t.State != empty:
		return r.repeat(at, t)
	case r.V2 && r.MayEndBeforeProduce && t.doubted != r.Producer:
		t.doubted = r.Producer
		return decision{code: protocol.ConcurrentTransactions}
	case !r.V2 || r.Commit:
		return decision{code: protocol.InvalidTxnState}
	}
	s := t.prepare(at, r.Commit, clientVersion(r.V2))
	if r.V2 {
		s.bump(r.fresh)
	}
	if s.successor().Epoch > lastEpoch {
		return exhausted
	}
	return decision{producer: s.successor(), write: s}
}

// mayBeTorn tells whether a partition may have lost records of the transaction, or may yet have to abort
// them. The commit waits until the partition's leader has asked (Coordinator.Decide). proven tells
// that a later leader would learn of the commit.
func (s *state) mayBeTorn(img *metadata.Image, proven bool) bool {
	for topic, partition := range Partitions(s.Topics).all {
		if p := find(img, topic, partition); p != nil && (img.MayLackMarkers(p) || !proven && p.Leader == metadata.NoLeader) {
			return true
		}
	}
	return false
}

// repeat answers an EndTxn for a transaction that is decided.
func (r *End) repeat(at coordinator.Moment, t *transaction) decision {
	switch {
	case r.V2 && r.Commit && !t.commits(): // a timeout has aborted it, and clients take the other code for their own bug
		return decision{code: protocol.ProducerFenced}
	case r.Commit != t.commits():
		return decision{code: protocol.InvalidTxnState}
	case t.successor().Epoch <= lastEpoch:
		return decision{producer: t.successor()}
	// A timeout took the last epoch, and had no new producer id at hand.
	case t.prepared():
		return later
	case r.fresh == record.NoProducerID:
		return exhausted
	}
	p := Producer{r.fresh, 0}
	return decision{producer: p, write: t.completed(at, p)}
}

// prepare returns the state that decides the transaction.
func (s *state) prepare(at coordinator.Moment, commit bool, version int16) *state {
	next := s.next(prepareAbort, at)
	if commit {
		next.State = prepareCommit
	}
	if s.State != ongoing {
		next.StartTimestamp = at.Wall
	}
	if len(s.Topics) == 0 {
		next.Topics = Partitions{} // only Empty has null
	}
	next.ClientTransactionVersion = version
	return next
}

// bump raises the epoch of a new Prepare state. After the last epoch the markers keep the old
// producer id, and the next transaction gets fresh.
func (s *state) bump(fresh int64) {
	s.ProducerEpoch = min(s.ProducerEpoch, lastEpoch) + 1
	if s.ProducerEpoch > lastEpoch && s.ClientTransactionVersion >= version2 {
		s.NextProducerID = fresh
	}
}

// fence returns the state that aborts the transaction without its producer.
func (s *state) fence(at coordinator.Moment, fresh int64) *state {
	next := s.prepare(at, false, at.Image.Feature(metadata.FeatureTransactionVersion))
	next.bump(fresh)
	return next
}

// completed returns the state after the markers. p is the producer of the next transaction.
func (s *state) completed(at coordinator.Moment, p Producer) *state {
	next := s.next(completeAbort, at)
	if s.commits() {
		next.State = completeCommit
	}
	next.ProducerID, next.ProducerEpoch, next.Topics = p.ID, p.Epoch, Partitions{}
	return next
}
