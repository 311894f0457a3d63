package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// FetchWait is the kgo.FetchMaxWait of a client that reads up to a bound.
const FetchWait = 500 * time.Millisecond

// IdleTime is longer than a leader delays an empty fetch.
const IdleTime = 2 * FetchWait

// Reader reads ranges of partitions. Run does all of it. A member of a group, which
// polls by itself, calls the other methods.
type Reader struct {
	// Client must use kgo.KeepControlRecords: a range may end with a marker.
	Client *kgo.Client
	Left   map[Partition]*OffsetRange // what is not read yet
	Count  int64                      // the most records to deliver; 0: no limit
	Done   int64                      // records delivered
	// Each receives a record and the id of the broker that it came from.
	Each func(r *kgo.Record, broker int32) error

	// The functions below may be nil.
	Flush func() error           // called by Run after each fetch
	Lost  func(*kgo.ErrDataLoss) // told of a truncated log; reading goes on
	Stop  func(Partition)        // stops fetching a partition, in place of removing it
	// Match selects the records for Each and Count. context.Canceled ends the read before that record, without an error.
	Match func(*kgo.Record) (bool, error)
	// Control receives the markers.
	Control func(*kgo.Record) error
}

// Run reads until nothing is left, Count is reached or ctx ends, which is no error.
func (r *Reader) Run(ctx context.Context) error {
	assign := map[string]map[int32]kgo.Offset{}
	for p, plan := range r.Left {
		if plan.Until >= 0 && plan.Next >= plan.Until {
			delete(r.Left, p)
			continue
		}
		if assign[p.Topic] == nil {
			assign[p.Topic] = map[int32]kgo.Offset{}
		}
		assign[p.Topic][p.Number] = kgo.NewOffset().At(plan.Next)
	}
	r.Client.AddConsumePartitions(assign)
	for len(r.Left) > 0 {
		fetches, idle := r.poll(ctx)
		if ctx.Err() != nil {
			return nil //nolint:nilerr // the normal end of an unbounded read
		}
		if idle {
			if err := r.CheckTails(ctx); err != nil {
				return err
			}
			continue
		}
		if err := r.CheckErrors(fetches); err != nil {
			return err
		}
		if full, err := r.Deliver(fetches); full || err != nil {
			return err
		}
		if r.Flush == nil {
			continue
		}
		if err := r.Flush(); err != nil {
			return err
		}
	}
	return nil
}

// CheckErrors reports data loss and continues. Errors that the client cannot recover from
// end the read.
func (r *Reader) CheckErrors(fetches kgo.Fetches) error {
	var fatal error
	fetches.EachError(func(topic string, number int32, err error) {
		var lost *kgo.ErrDataLoss
		if errors.As(err, &lost) {
			if r.Lost != nil {
				r.Lost(lost)
			}
			return
		}
		if r.Left[Partition{topic, number}] != nil || number < 0 {
			fatal = errors.Join(fatal, fmt.Errorf("%s [%d]: %s", topic, number, NewProblem(err, "")))
		}
	})
	return fatal
}

// Deliver passes the fetched records to Each. full means that Count is reached, or Match was canceled.
func (r *Reader) Deliver(fetches kgo.Fetches) (full bool, err error) {
	fetches.EachPartition(func(f kgo.FetchTopicPartition) {
		p := Partition{f.Topic, f.Partition}
		plan := r.Left[p]
		if plan == nil || full || err != nil {
			return
		}
		broker, _ := r.leader(p)
		for _, rec := range f.Records {
			if plan.Until >= 0 && rec.Offset >= plan.Until {
				break
			}
			if full, err = r.deliver(rec, broker, plan); full || err != nil {
				return
			}
		}
		r.finish(p, plan, f.Records)
	})
	return full, err
}

func (r *Reader) deliver(rec *kgo.Record, broker int32, plan *OffsetRange) (full bool, err error) {
	wanted := !rec.Attrs.IsControl()
	if wanted && r.Match != nil {
		if wanted, err = r.Match(rec); errors.Is(err, context.Canceled) {
			return true, nil
		} else if err != nil {
			return false, err
		}
	}
	if wanted {
		err = r.Each(rec, broker)
	} else if rec.Attrs.IsControl() && r.Control != nil {
		err = r.Control(rec)
	}
	if err != nil {
		return false, err
	}
	if plan.Next = rec.Offset + 1; !wanted {
		return false, nil
	}
	r.Done++
	return r.Count > 0 && r.Done >= r.Count, nil
}

// leader is the node id and the epoch of a partition's leader as the client
// knows it, -1 when it does not.
func (r *Reader) leader(p Partition) (id, epoch int32) {
	id, epoch, err := r.Client.PartitionLeader(p.Topic, p.Number)
	if err != nil {
		return -1, -1
	}
	return id, epoch
}

// finish stops reading a partition that has reached its bound. A record at or after
// the bound also counts, because compaction may have removed the offsets before it.
func (r *Reader) finish(p Partition, plan *OffsetRange, records []*kgo.Record) {
	if plan.Until < 0 || len(records) == 0 {
		return
	}
	if records[len(records)-1].Offset+1 < plan.Until {
		return
	}
	r.Drop(p)
}
