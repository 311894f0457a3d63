package storage

import (
	"fmt"

	"ottla/internal/record"
	"ottla/internal/storage/logfile"
)

// TxnCheck is what a leader checks about a transactional batch or a marker besides epoch and
// sequence (KIP-890). The zero value checks nothing.
//
// A batch may open a transaction in a partition only if the coordinator will end it there:
//
//  1. Guard notes the end of the log.
//  2. If no transaction is open, the caller asks the coordinator.
//  3. The append is refused if a marker for the producer was written since step 1. The
//     coordinator's answer was then about a transaction that is over (KAFKA-14884). Markers of
//     transaction.version 2 do not count: they fence by their epoch, and one with the batch's
//     epoch ends the transaction before it (KAFKA-18575).
//
// Rejected: Kafka's guard object per producer, which needs memory and an expiry.
type TxnCheck struct {
	// V2 selects transaction.version 2, where each transaction has an epoch of its own.
	V2 bool
	// Ending marks a write that ends an open transaction. A full disk accepts it from its reserve,
	// so that consumers can go on. No transaction begins there, which limits these writes.
	Ending bool

	guarded     bool
	end         int64
	truncations int64
}

// Guard notes the end of the log, so that the append of a batch of producer p can detect a marker that
// came in between. open is true if the producer has a transaction open in that epoch, so that the
// coordinator need not be asked.
func (l *Log) Guard(p record.ProducerInfo, v2 bool) (check TxnCheck, open bool) {
	l.write.Lock()
	defer l.write.Unlock()
	state := l.producers.ByID[p.ID]
	if state == nil && !v2 && p.BaseSequence >= 0 {
		l.producers.NoteFirst(logfile.FirstBatch{ProducerID: p.ID, Sequence: p.BaseSequence, Epoch: p.Epoch})
	}
	check = TxnCheck{V2: v2, guarded: true, end: l.end, truncations: l.truncations}
	t := l.producers.OpenOf(state)
	return check, t != nil && !t.Doubted && state.Epoch == p.Epoch
}

// Doubt returns the check for a marker that aborts a transaction which seems to hang. The check refuses
// the marker with ErrInvalidTxnState if the producer writes first. From now on the coordinator must
// verify each batch of the transaction. open is false if the transaction has ended or changed its
// epoch.
func (l *Log) Doubt(seen ProducerState) (check TxnCheck, open bool) {
	l.changeOpen(seen.ProducerID, func(p *logfile.Producer, t *logfile.OpenTxn) {
		if open = t.First == seen.TxnFirstOffset && p.Epoch == seen.Epoch; open {
			t.Doubted = true
			check = TxnCheck{Ending: true, guarded: true, end: l.end, truncations: l.truncations}
		}
	})
	return check, open
}

// NoteClient records who writes the open transaction of a producer, if there is one. The note is
// only in the memory of this replica.
func (l *Log) NoteClient(producerID int64, client, user string) {
	l.changeOpen(producerID, func(_ *logfile.Producer, t *logfile.OpenTxn) { t.Client, t.User = client, user })
}

// Client returns the note of NoteClient, which may be empty.
func (l *Log) Client(producerID int64) (client, user string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if t := l.producers.OpenOf(l.producers.ByID[producerID]); t != nil {
		return t.Client, t.User
	}
	return "", ""
}

// changeOpen calls change under write and mu if the producer has an open transaction.
func (l *Log) changeOpen(producerID int64, change func(*logfile.Producer, *logfile.OpenTxn)) {
	l.write.Lock()
	defer l.write.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	p := l.producers.ByID[producerID]
	if t := l.producers.OpenOf(p); t != nil {
		change(p, t)
	}
}

// checkTxn refuses a batch or a marker if the producer's transaction has changed since Guard or Doubt.
// It also refuses a late copy of a marker. p is nil for an unknown producer. The caller holds write.
func (l *Log) checkTxn(p *logfile.Producer, b record.Batch, c TxnCheck) error {
	switch {
	case b.IsControl() && c.guarded:
		if p == nil || p.Seen >= c.end || c.truncations != l.truncations {
			return fmt.Errorf("%w: the transaction of producer %d has changed", ErrInvalidTxnState, b.ProducerID())
		}
	case b.IsControl():
		// The marker of the open transaction has a higher epoch. This one is a late copy of the
		// marker before it (KAFKA-19446).
		if c.V2 && p != nil && p.TxnFirst != logfile.NoOffset && b.ProducerEpoch() == p.Epoch {
			return fmt.Errorf("%w: the marker for producer %d has epoch %d, but must have a higher epoch than the open transaction", ErrInvalidProducerEpoch, p.ID, p.Epoch)
		}
	case !c.guarded:
	case c.truncations != l.truncations:
		return fmt.Errorf("%w: the log was truncated while producer %d was verified", ErrFencedEpoch, b.ProducerID())
	case p == nil:
		first := l.producers.First(b.ProducerID(), b.ProducerEpoch())
		if c.V2 && b.BaseSequence() > 0 || first != nil && b.BaseSequence() > first.Sequence {
			return fmt.Errorf("%w: producer %d begins with sequence %d", ErrOutOfOrderSequence, b.ProducerID(), b.BaseSequence())
		}
	case p.Ended > c.end && b.ProducerEpoch() >= p.Epoch:
		return fmt.Errorf("%w: the transaction of producer %d ended at offset %d", ErrInvalidTxnState, p.ID, p.Ended-1)
	}
	return nil
}

// OpenTransactions lists the producers that have a transaction open, the oldest one first.
func (l *Log) OpenTransactions() []ProducerState {
	l.mu.Lock()
	defer l.mu.Unlock()
	var states []ProducerState
	for _, t := range l.producers.Open {
		if p := l.producers.ByID[t.ProducerID]; p != nil {
			states = append(states, describeProducer(p))
		}
	}
	return states
}
