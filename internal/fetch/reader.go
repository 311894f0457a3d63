package fetch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// IdleTime is longer than a leader delays an empty fetch.
const IdleTime = 2 * Wait

// ReaderOptions adds the options that the client of a Reader needs. A range may end with a marker.
func ReaderOptions(more ...kgo.Opt) []kgo.Opt {
	return append([]kgo.Opt{kgo.KeepControlRecords(), kgo.FetchMaxWait(Wait)}, more...)
}

// Range is what is left to read in one partition.
type Range struct {
	TopicID [16]byte
	Next    int64
	Until   int64 // -1: no end
	// Unresolved replaces Next in a partition that had no leader to ask for its offsets.
	Unresolved *kgo.Offset
}

// Reader reads ranges of partitions. Run does all of it. A member of a group, which
// polls by itself, calls the other methods.
type Reader struct {
	Client *kgo.Client          // with ReaderOptions
	Left   map[Partition]*Range // what is not read yet
	Count  int64                // the most records to deliver; 0: no limit
	Done   int64                // records delivered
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
	// Removed is told of offsets that were deleted before they were read, and reading goes on.
	// Without it the read ends there.
	Removed func(error)

	incomplete bool // Removed was told of a range with an end
	nextCheck  time.Time
	checkPause time.Duration
}

var errIncomplete = errors.New("the result is incomplete: retention or a trim has deleted records before they were read")

// Run reads until nothing is left, Count is reached or ctx ends, which is no error.
// It fails if a range with an end has lost records meanwhile.
func (r *Reader) Run(ctx context.Context) error {
	r.assign()
	for full := false; !full && len(r.Left) > 0 && ctx.Err() == nil; {
		var err error
		if full, err = r.step(ctx); err != nil {
			return err
		}
	}
	if r.incomplete {
		return errIncomplete
	}
	return nil
}

func (r *Reader) assign() {
	assign := map[string]map[int32]kgo.Offset{}
	for p, plan := range r.Left {
		if plan.Until >= 0 && plan.Next >= plan.Until {
			delete(r.Left, p)
			continue
		}
		if assign[p.Topic] == nil {
			assign[p.Topic] = map[int32]kgo.Offset{}
		}
		assign[p.Topic][p.Number] = *cmp.Or(plan.Unresolved, new(kgo.NewOffset().At(plan.Next)))
	}
	r.Client.AddConsumePartitions(assign)
}

// step handles one poll.
func (r *Reader) step(ctx context.Context) (full bool, _ error) {
	fetches, idle := Poll(ctx, r.Client)
	if idle || ctx.Err() != nil {
		return false, r.CheckTails(ctx)
	}
	err := r.CheckErrors(fetches)
	fetches.EachPartition(func(f kgo.FetchTopicPartition) {
		if len(f.Records) > 0 { // the consumer goes on at the start of the log without a word
			err = cmp.Or(err, r.skipRemoved(Partition{f.Topic, f.Partition}, min(f.LogStartOffset, f.Records[0].Offset)))
		}
	})
	if err != nil {
		return false, err
	}
	if full, err = r.Deliver(fetches); full || err != nil || r.Flush == nil {
		return full, err
	}
	return false, r.Flush()
}

// Poll polls for at most IdleTime. idle means that nothing arrived.
func Poll(ctx context.Context, cl *kgo.Client) (fetches kgo.Fetches, idle bool) {
	ctx, cancel := context.WithTimeout(ctx, IdleTime)
	defer cancel()
	fetches = cl.PollFetches(ctx)
	return fetches, ctx.Err() != nil && fetches.NumRecords() == 0
}

// skipRemoved moves a range on if the start of the log has passed it.
func (r *Reader) skipRemoved(p Partition, start int64) error {
	plan := r.Left[p]
	if plan == nil || start <= plan.Next || plan.Unresolved != nil && plan.Next == 0 {
		return nil
	}
	err := fmt.Errorf("%s: the offsets %d to %d were deleted before they were read", p, plan.Next, start-1)
	if r.Removed == nil {
		return err
	}
	r.Removed(err)
	plan.Next, r.incomplete = start, r.incomplete || plan.Until >= 0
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
			fatal = errors.Join(fatal, fmt.Errorf("%s [%d]: %w", topic, number, err))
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
		broker, _, _ := r.Client.PartitionLeader(p.Topic, p.Number) // -1 if it is unknown
		for _, rec := range f.Records {
			if plan.Until >= 0 && rec.Offset >= plan.Until {
				break
			}
			if full, err = r.deliver(rec, broker, plan); full || err != nil {
				return
			}
		}
		// A record after the bound also counts, because compaction may have removed the offsets before it.
		if n := len(f.Records); n > 0 && plan.Until >= 0 && f.Records[n-1].Offset+1 >= plan.Until {
			r.Drop(p)
		}
	})
	return full, err
}

func (r *Reader) deliver(rec *kgo.Record, broker int32, plan *Range) (full bool, err error) {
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

// Drop stops reading a partition.
func (r *Reader) Drop(p Partition) {
	delete(r.Left, p)
	if r.Stop != nil {
		r.Stop(p)
		return
	}
	r.Client.RemoveConsumePartitions(map[string][]int32{p.Topic: {p.Number}})
}
