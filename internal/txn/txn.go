// Package txn is the transaction coordinator (KIP-98, KIP-890).
//
// A transaction is a two-phase commit. Its log is __transaction_state:
//
//  1. Ongoing names a partition before the producer may write there.
//  2. PrepareCommit or PrepareAbort is the decision. The producer gets its answer when this
//     record is committed.
//  3. Then each named partition gets a marker.
//  4. CompleteCommit or CompleteAbort says that all markers are committed.
//
// Start reading at Machine and transitions.go, which are pure. Coordinator is their shell.
// ids.go keeps finished ids small.
// markers.go is step 3. enlist.go is how the leader of a partition asks for step 1.
// hanging.go and inquiry.go end a transaction that has missed step 1 or 3.
// unclean.go decides the transactions of a partition after an unclean election.
package txn

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/coordinator"
	"ottla/internal/record"
)

// Topic is the internal topic of transactions.
const Topic = config.TransactionsTopic

// Producer is a producer id with an epoch.
type Producer struct {
	ID    int64
	Epoch int16
}

// NoProducer stands for a missing Producer.
var NoProducer = Producer{record.NoProducerID, record.NoProducerEpoch}

// lastEpoch is the highest epoch that a producer gets. The one above it is for fencing.
const lastEpoch = math.MaxInt16 - 1

// noTimeout is the timeout of a transaction that an external coordinator decides (KIP-939).
const noTimeout = math.MaxInt32

// version2 is the transaction.version in which each transaction has an epoch of its own.
const version2 = 2

// The states that are written.
const (
	empty          = kmsg.TransactionStateEmpty
	ongoing        = kmsg.TransactionStateOngoing
	prepareCommit  = kmsg.TransactionStatePrepareCommit
	prepareAbort   = kmsg.TransactionStatePrepareAbort
	completeCommit = kmsg.TransactionStateCompleteCommit
	completeAbort  = kmsg.TransactionStateCompleteAbort
)

// state is the last record of a transactional id. Its Topics are sorted and never changed.
type state struct {
	kmsg.TxnMetadataValue
	// neverAborted tells that no transaction of this producer epoch was aborted; see neverAbortedTag.
	neverAborted bool
	// askedIn is the value of lastEpochTag, or nil.
	askedIn *int16
}

func (s *state) producer() Producer { return Producer{s.ProducerID, s.ProducerEpoch} }
func (s *state) prepared() bool     { return s.State == prepareCommit || s.State == prepareAbort }
func (s *state) complete() bool     { return s.State == completeCommit || s.State == completeAbort }
func (s *state) commits() bool      { return s.State == prepareCommit || s.State == completeCommit }
func (s *state) open() bool         { return s.State == ongoing || s.prepared() }

// successor is the producer of the next transaction.
func (s *state) successor() Producer {
	if s.NextProducerID != record.NoProducerID {
		return Producer{s.NextProducerID, 0}
	}
	return s.producer()
}

// ended tells whether the state is the end of p's transaction, and that end raised the epoch.
func (s *state) ended(p Producer) bool {
	if s.ClientTransactionVersion < version2 || !s.prepared() && !s.complete() {
		return false
	}
	if s.ProducerEpoch == 0 {
		return p == Producer{s.PreviousProducerID, lastEpoch}
	}
	return p == Producer{s.ProducerID, s.ProducerEpoch - 1}
}

// next returns a copy of s for a transition.
func (s *state) next(to kmsg.TransactionState, at coordinator.Moment) *state {
	next := *s
	next.State, next.LastUpdateTimestamp, next.askedIn = to, at.Wall, nil
	next.PreviousProducerID, next.NextProducerID = s.ProducerID, record.NoProducerID
	next.neverAborted = s.neverAborted || s.State == empty
	return &next
}

func encodeKey(id string) []byte {
	return (&kmsg.TxnMetadataKey{TransactionalID: id}).AppendTo(make([]byte, 0, 4+len(id)))
}

var errUnknownLayout = errors.New("its type, version or state is unknown")

// parseRecord reads a record of Topic. The state of a tombstone is nil.
func parseRecord(r coordinator.Record) (id string, s *state, err error) {
	var key kmsg.TxnMetadataKey
	if err := key.ReadFrom(r.Key); err != nil || key.Version != 0 {
		return "", nil, fmt.Errorf("key of a transaction's record: %w", cmp.Or(err, errUnknownLayout))
	}
	if r.Value == nil {
		return key.TransactionalID, nil, nil
	}
	s = &state{}
	if err := s.ReadFrom(r.Value); err != nil || s.Version < 0 || s.Version > 1 || s.State < empty || s.State > completeAbort {
		return "", nil, fmt.Errorf("record of transactional id %q: %w", key.TransactionalID, cmp.Or(err, errUnknownLayout))
	}
	s.Topics = Partitions(s.Topics).sort() // Kafka writes them in the order of a hash table
	s.takeOwnTags()
	return key.TransactionalID, s, nil
}

// Partitions lists partitions by topic.
type Partitions []kmsg.TxnMetadataValueTopic

// Append adds partitions of a topic at the end. It copies them.
func (ps Partitions) Append(topic string, partitions ...int32) Partitions {
	if len(partitions) == 0 {
		return ps
	}
	if len(ps) == 0 || ps[len(ps)-1].Topic != topic {
		ps = append(ps, kmsg.TxnMetadataValueTopic{Topic: topic})
	}
	last := &ps[len(ps)-1]
	last.Partitions = append(last.Partitions, partitions...)
	return ps
}

// all iterates the partitions.
func (ps Partitions) all(yield func(topic string, partition int32) bool) {
	for _, t := range ps {
		for _, p := range t.Partitions {
			if !yield(t.Topic, p) {
				return
			}
		}
	}
}

func byTopic(a, b kmsg.TxnMetadataValueTopic) int { return cmp.Compare(a.Topic, b.Topic) }

// sort sorts in place and removes repeated partitions. Each topic must be listed once.
func (ps Partitions) sort() Partitions {
	slices.SortFunc(ps, byTopic)
	for i := range ps {
		slices.Sort(ps[i].Partitions)
		ps[i].Partitions = slices.Compact(ps[i].Partitions)
	}
	return ps
}

// union returns a new sorted list, which is not nil.
func (ps Partitions) union(other Partitions) Partitions {
	both := slices.Concat(ps, other)
	slices.SortFunc(both, byTopic)
	merged := Partitions{}
	for _, t := range both {
		merged = merged.Append(t.Topic, t.Partitions...)
	}
	return merged.sort()
}

// has searches a sorted list.
func (ps Partitions) has(topic string, partition int32) bool {
	i, found := slices.BinarySearchFunc(ps, kmsg.TxnMetadataValueTopic{Topic: topic}, byTopic)
	if found {
		_, found = slices.BinarySearch(ps[i].Partitions, partition)
	}
	return found
}

// size is about the memory of the list in bytes. Its encoding is smaller.
func (ps Partitions) size() (n int) {
	for _, t := range ps {
		n += 48 + len(t.Topic) + 4*len(t.Partitions)
	}
	return n
}
