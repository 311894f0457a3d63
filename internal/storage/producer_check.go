package storage

import (
	"fmt"
	"math"

	"ottla/internal/record"
	"ottla/internal/storage/logfile"
)

// checkProducer tells whether b may be appended in the state p of its producer; p is nil for an
// unknown one. marker is the marker of a control batch.
func checkProducer(p *logfile.Producer, b record.Batch, origin record.Origin, marker *record.EndTxnMarker, logEnd int64) error {
	if p == nil && logEnd == 0 && origin == record.Client && b.BaseSequence() > 0 { // any other log may have forgotten the producer
		return fmt.Errorf("%w: producer %d begins an empty partition with sequence %d, not 0", ErrOutOfOrderSequence, b.ProducerID(), b.BaseSequence())
	}
	if p == nil {
		return nil
	}
	if b.ProducerEpoch() < p.Epoch {
		return fmt.Errorf("%w: producer %d wrote with epoch %d, but its epoch is %d", ErrInvalidProducerEpoch, p.ID, b.ProducerEpoch(), p.Epoch)
	}
	if marker != nil {
		if marker.CoordinatorEpoch < p.CoordinatorEpoch {
			return fmt.Errorf("%w: the marker for producer %d has coordinator epoch %d, but the last one had %d", ErrCoordinatorFenced, p.ID, marker.CoordinatorEpoch, p.CoordinatorEpoch)
		}
		return nil
	}
	if origin == record.Client {
		if err := checkSequence(p, b); err != nil {
			return err
		}
	}
	if p.TxnFirst != logfile.NoOffset && !b.IsTransactional() {
		return fmt.Errorf("%w: producer %d has a transaction open since offset %d and wrote outside of it", ErrInvalidTxnState, p.ID, p.TxnFirst)
	}
	return nil
}

func checkSequence(p *logfile.Producer, b record.Batch) error {
	first := b.BaseSequence()
	switch {
	case p.Epoch == record.NoProducerEpoch:
		return nil
	case b.ProducerEpoch() != p.Epoch && first != 0:
		return fmt.Errorf("%w: producer %d begins epoch %d with sequence %d, not 0; its epoch was %d", ErrOutOfOrderSequence, p.ID, b.ProducerEpoch(), first, p.Epoch)
	case b.ProducerEpoch() != p.Epoch || inSequence(p.LastSeq(), first):
		return nil
	}
	return fmt.Errorf("%w: producer %d sent sequence %d after %d", ErrOutOfOrderSequence, p.ID, first, p.LastSeq())
}

func inSequence(last, next int32) bool {
	return int64(next) == int64(last)+1 || next == 0 && last == math.MaxInt32
}
