package fetch

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Outcome says why read_committed does not see a record. It is empty if it does.
type Outcome string

const (
	// Aborted is a record of an aborted transaction.
	Aborted Outcome = "aborted"
	// Pending is a record of a transaction that is open, or stands behind one that is.
	Pending Outcome = "pending"
)

// Outcomes finds what became of the transactional records of a topic, by reading them again as
// committed: a leader tells only such a reader of aborts. It is fastest in the order of the log.
type Outcomes struct {
	log    Log
	stable map[int32]int64 // the last stable offsets
	finder Finder
}

// NewOutcomes sends no request yet.
func NewOutcomes(log Log) *Outcomes {
	log.Committed, log.FetchBytes = true, smallFetchBytes
	return &Outcomes{log: log, stable: map[int32]int64{}}
}

// Of returns the outcome of the transactional record that a producer has written at an offset.
func (o *Outcomes) Of(ctx context.Context, partition int32, offset, producer int64) (Outcome, error) {
	stable, err := o.stableOffset(ctx, partition)
	if err != nil || offset >= stable {
		return Pending, err
	}
	if o.finder.Scan == nil || o.finder.Scan.Partition != partition {
		o.finder = Finder{Log: &o.log, Scan: &Scan{Partition: partition, End: stable}}
	}
	if committed, err := o.finder.At(ctx, offset); committed != nil || err != nil {
		return "", err
	}
	covers := func(t kmsg.FetchResponseTopicPartitionAbortedTransaction) bool {
		return t.ProducerID == producer && t.FirstOffset <= offset
	}
	if slices.ContainsFunc(o.finder.last.aborted, covers) {
		return Aborted, nil
	}
	return Pending, nil // it was deleted meanwhile, so nothing proves a commit
}

// Forget makes the next call of Of ask again for the last stable offset of a partition.
func (o *Outcomes) Forget(partition int32) {
	delete(o.stable, partition)
	o.finder = Finder{}
}

func (o *Outcomes) stableOffset(ctx context.Context, partition int32) (_ int64, err error) {
	if _, known := o.stable[partition]; !known {
		p := Partition{o.log.Topic, partition}
		err = RetryWithin(ctx, o.log.Timeout, func(ctx context.Context) error {
			found, err := ListOffsets(ctx, o.log.Client, At(Latest, p), true)
			if err == nil {
				o.stable[partition] = found[p].Offset
			}
			return err
		})
	}
	return o.stable[partition], err
}
