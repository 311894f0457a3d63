package coordinator

import (
	"errors"
	"fmt"
	"iter"

	"ottla/internal/record"
	"ottla/internal/replica"
	"ottla/internal/storage"
)

// Log is the interface between a shard and its replica. It is a partition of the
// internal topic that this node leads in one leader epoch. It is not safe for
// concurrent use.
type Log interface {
	// Batches iterates over the log from its start to EndOffset. A batch is valid until
	// the next iteration. An error ends the loop.
	Batches() iter.Seq2[record.Batch, error]
	// EndOffset is the offset of the next record.
	EndOffset() int64
	// Append writes a batch at the end, if this node still leads in the epoch. If the high watermark
	// rises during the call, Changed may get no token. So the caller must read HighWatermark
	// afterwards.
	Append(batch record.Batch, check storage.TxnCheck) (baseOffset int64, err error)
	// HighWatermark is the offset below which all records are committed.
	HighWatermark() int64
	// MaxBatchBytes is the largest batch that Append takes.
	MaxBatchBytes() int
	// Changed receives a token when HighWatermark or Err changes. Call Seen to acknowledge
	// it before reading them.
	Changed() <-chan struct{}
	Seen()
	// Err returns why the log is no longer usable in this epoch. It wraps
	// ErrNotCoordinator if a new epoch started or the partition was deleted. It also
	// reports a failed log dir.
	Err() error
	// Close stops Changed.
	Close()
}

// Replicas returns an Options.Open that opens a topic's partitions on this node.
func Replicas(m *replica.Manager, topic string) func(partition, epoch int32) (Log, error) {
	return func(partition, epoch int32) (Log, error) {
		p, err := m.Partition(topic, partition)
		if err != nil {
			return nil, err
		}
		if err := p.Leads(epoch); err != nil {
			return nil, err
		}
		if p.Inherits() { // the new leader has yet to end the open transactions; Runtime.Retry opens the log afterwards
			return nil, ErrNotCoordinator
		}
		l := &replicaLog{partition: p, epoch: epoch, waiter: replica.NewWaiter()}
		l.waiter.Watch(p, 0, replica.ReadUncommitted, replica.Progress{})
		return l, nil
	}
}

type replicaLog struct {
	partition *replica.Partition
	epoch     int32
	waiter    *replica.Waiter
	committed int64
	// unreadable is the log in which Batches found an error.
	unreadable *storage.Log
}

func (l *replicaLog) Batches() iter.Seq2[record.Batch, error] {
	log := l.partition.Log()
	return func(yield func(record.Batch, error) bool) {
		for b, err := range log.Batches(log.StartOffset(), log.EndOffset()) {
			if err != nil {
				l.unreadable = log
			}
			if !yield(b, err) {
				return
			}
		}
	}
}

func (l *replicaLog) EndOffset() int64 { return l.partition.Log().EndOffset() }

func (l *replicaLog) Append(batch record.Batch, check storage.TxnCheck) (int64, error) {
	l.waiter.Lazy.Store(true)
	defer l.waiter.Lazy.Store(false)
	appended, err := l.partition.AppendInEpoch(l.epoch, batch, replica.AppendOptions{Acks: replica.AcksAll, Origin: record.Coordinator, Txn: check})
	if err != nil {
		tp := l.partition.TopicPartition()
		return 0, fmt.Errorf("append to %s-%d: %w", tp.Topic, tp.Partition, err)
	}
	return appended.BaseOffset, nil
}

// HighWatermark no longer rises once the epoch is over. The same offsets may then be committed with the
// records of another leader.
func (l *replicaLog) HighWatermark() int64 {
	if hw := l.partition.HighWatermark(); hw > l.committed && l.partition.Leads(l.epoch) == nil {
		l.committed = hw
	}
	return l.committed
}

func (l *replicaLog) MaxBatchBytes() int {
	c := l.partition.Log().Config()
	return int(min(c.MaxMessageBytes, c.SegmentBytes))
}

func (l *replicaLog) Changed() <-chan struct{} { return l.waiter.C }

func (l *replicaLog) Seen() { l.waiter.AppendChanged(make([]int, 0, 1)) }

// errReplaced means that a log which could not be read was repaired or moved.
var errReplaced = errors.New("the log was replaced")

func (l *replicaLog) Err() error {
	if l.unreadable != nil && l.unreadable != l.partition.Log() {
		return errReplaced
	}
	err := l.partition.Leads(l.epoch)
	for _, ordinary := range []error{replica.ErrFencedLeaderEpoch, replica.ErrNotLeader, replica.ErrUnknownTopicOrPartition} {
		if errors.Is(err, ordinary) {
			return fmt.Errorf("%w: %w", ErrNotCoordinator, err)
		}
	}
	return err
}

func (l *replicaLog) Close() { l.waiter.Close() }
