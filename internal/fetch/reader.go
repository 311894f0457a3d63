package fetch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// IdleTime is longer than a leader delays an empty fetch.
const IdleTime = 2 * Wait

// ReaderOptions adds the options that the client of a Reader needs. A range may end with a marker.
func ReaderOptions(more ...kgo.Opt) []kgo.Opt {
	return append([]kgo.Opt{kgo.KeepControlRecords(), kgo.FetchMaxWait(Wait), kgo.WithHooks(new(throttles))}, more...)
}

// Reader reads ranges of partitions. Run does all of it. A member of a group, which
// polls by itself, calls the other methods.
type Reader struct {
	Client *kgo.Client          // with ReaderOptions
	Left   map[Partition]*Range // what is not read yet
	Count  int64                // the most records to deliver; 0: no limit
	Done   int64                // records delivered
	// Timeout is how long ranges with an end may stay unreadable, if that is above five minutes.
	Timeout time.Duration
	// NewKeysOnly leaves out each record beyond the first end of a range whose key the read has had already.
	// So a pipe that writes to the topic that it reads does not get its own output.
	NewKeysOnly bool
	// Each receives a record and the id of the broker that it came from.
	Each func(r *kgo.Record, broker int32) error

	// The functions below may be nil.
	Flush func() error           // called by Run after each fetch
	Lost  func(*kgo.ErrDataLoss) // told of a truncated log that does not fail the read
	Stop  func(Partition)        // stops fetching a partition, in place of removing it
	Note  func(string)           // told of a long wait, of keys from beyond an end, and of keys that may be missing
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
	stall      stall
	keys       keySet   // with NewKeysOnly
	noted      []string // the formats of noteOnce
}

func (r *Reader) notef(format string, args ...any) {
	if r.Note != nil {
		r.Note(fmt.Sprintf(format, args...))
	}
}

// noteOnce names only the first of the partitions that a note is true of.
func (r *Reader) noteOnce(format string, args ...any) {
	if !slices.Contains(r.noted, format) {
		r.noted = append(r.noted, format)
		r.notef(format, args...)
	}
}

var errIncomplete = errors.New("the result is incomplete: retention or a trim has deleted records before they were read")

// Run reads until nothing is left, Count is reached or ctx ends, which is no error.
// It fails if a range with an end has lost records meanwhile, or stays unreadable.
func (r *Reader) Run(ctx context.Context) error {
	r.assign()
	for full := false; !full && len(r.Left) > 0 && ctx.Err() == nil; {
		var err error
		if full, err = r.step(ctx); err != nil {
			return err
		}
	}
	return r.Incomplete()
}

// Incomplete returns an error if a range with an end has gone on after deleted records.
func (r *Reader) Incomplete() error {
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
	err := r.Check(ctx, fetches)
	if err != nil {
		return false, err
	}
	if full, err = r.Deliver(ctx, fetches); full || err != nil || r.Flush == nil {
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

// SkipRemoved moves a range on if the start of the log has passed it.
func (r *Reader) SkipRemoved(p Partition, start int64) error {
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

// Check comes before Deliver. It finds the errors of a poll, and the records that the consumer has passed without a word.
func (r *Reader) Check(ctx context.Context, fetches kgo.Fetches) error {
	var elected []Partition
	err := r.checkErrors(fetches)
	fetches.EachPartition(func(f kgo.FetchTopicPartition) {
		p, n := Partition{f.Topic, f.Partition}, len(f.Records)
		if n == 0 || r.Left[p] == nil {
			return
		}
		err = cmp.Or(err, r.SkipRemoved(p, min(f.LogStartOffset, f.Records[0].Offset)))
		if r.Left[p].isLater(f.Records[n-1]) { // a gap before that record may hide a loss
			elected = append(elected, p)
		}
	})
	return cmp.Or(r.checkEpochs(ctx, elected), err)
}

// checkErrors returns the errors that the client cannot recover from, and a loss of records in a range with an end.
func (r *Reader) checkErrors(fetches kgo.Fetches) (fatal error) {
	fetches.EachError(func(topic string, number int32, err error) {
		p := Partition{topic, number}
		lost, isLoss := errors.AsType[*kgo.ErrDataLoss](err)
		switch plan := r.Left[p]; {
		case isLoss && plan != nil && plan.Epoch != nil && plan.begun: // else a group's offset tells of an older loss
			fatal = errors.Join(fatal, plan.lostFrom(p, lost.ResetTo))
		case isLoss && r.Lost != nil:
			r.Lost(lost)
		case !isLoss && (plan != nil || number < 0):
			fatal = errors.Join(fatal, fmt.Errorf("%s: %w", p, err))
		}
	})
	return fatal
}

// Deliver passes the fetched records to Each. full means that Count is reached, or Match was canceled.
func (r *Reader) Deliver(ctx context.Context, fetches kgo.Fetches) (full bool, err error) {
	fetches.EachPartition(func(f kgo.FetchTopicPartition) {
		if p := (Partition{f.Topic, f.Partition}); r.Left[p] != nil && len(f.Records) > 0 && !full && err == nil {
			r.stall = stall{}
			full, err = r.deliverPartition(ctx, p, f.FetchPartition)
		}
	})
	return full, err
}

func (r *Reader) deliverPartition(ctx context.Context, p Partition, f kgo.FetchPartition) (full bool, _ error) {
	broker, epoch, _ := r.Client.PartitionLeader(p.Topic, p.Number) // -1 if it is unknown
	plan, end := r.Left[p], Listed{Offset: f.HighWatermark, Epoch: epoch}
	if r.committed() {
		end.Offset = f.LastStableOffset
	}
	for _, rec := range f.Records {
		if dropped, err := r.skipTo(ctx, p, rec.Offset, end); dropped || err != nil { // compaction may have removed the last offsets
			return false, err
		}
		if plan.isLater(rec) {
			return false, plan.lostFrom(p, rec.Offset)
		}
		if plan.stopsBefore(rec) {
			plan.Until, plan.gaps = rec.Offset, gaps{}
			_, err := r.skipTo(ctx, p, rec.Offset, Listed{})
			return false, err
		}
		if full, err := r.deliver(ctx, p, rec, broker); full || err != nil {
			return full, err
		}
		if dropped, err := r.DropEnded(ctx, p); dropped || err != nil {
			return false, err
		}
	}
	return false, nil
}

func (r *Reader) committed() bool { return r.Client.OptValue(kgo.FetchIsolationLevel).(int8) != 0 }

func (r *Reader) deliver(ctx context.Context, p Partition, rec *kgo.Record, broker int32) (full bool, err error) {
	plan, wanted := r.Left[p], !rec.Attrs.IsControl() && !r.repeatsKey(ctx, p, rec)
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
	if plan.Next, plan.begun = rec.Offset+1, true; !wanted {
		return false, nil
	}
	r.Done++
	return r.Count > 0 && r.Done >= r.Count, nil
}

// DropEnded stops reading a partition if nothing is left of its range.
func (r *Reader) DropEnded(ctx context.Context, p Partition) (dropped bool, _ error) {
	return r.skipTo(ctx, p, r.Left[p].Next, Listed{})
}

func (r *Reader) drop(p Partition) {
	delete(r.Left, p)
	if r.Stop != nil {
		r.Stop(p)
		return
	}
	r.Client.RemoveConsumePartitions(map[string][]int32{p.Topic: {p.Number}})
}
