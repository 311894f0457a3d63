package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/fetch"
)

// CopyOptions says what Copy copies.
type CopyOptions struct {
	Source, Target string // topics
	Span           Span
	Follow         bool                   // a Span without an end does not stop at the current end
	Partitions     []int32                // empty: all
	Count          int64                  // 0: no limit
	ByKey          bool                   // choose partitions by key, even if their numbers could be kept
	Partitioner    string                 // one of Partitioners, which implies ByKey; "": Java's
	Codec          *kgo.CompressionCodec  // nil: that of the source
	Timeout        time.Duration          // of the lookups and the last flush; see also fetch.Reader
	Lost           func(*kgo.ErrDataLoss) // see fetch.Reader
	Removed        func(error)            // see fetch.Reader
	Open           func(note string)      // see Selection, and Note of fetch.Reader

	// Ranges, unless it is empty, replaces Span. Nothing is copied of a partition that it lacks.
	Ranges map[int32]fetch.Range
	// Match, if set, selects the records. Only those count for Count.
	Match func(context.Context, *kgo.Record) (bool, error)
	// Writing, if set, gets each record of the source before it is written, or would be.
	Writing func(*kgo.Record)
	// Copied, if set, gets each record of the source that the result counts, one at a time.
	Copied func(*kgo.Record)
	// Uncommitted also reads the records of aborted and open transactions, for Match to judge.
	Uncommitted bool
	// DryRun reads and counts, but writes nothing.
	DryRun bool
}

// Copy copies committed records to another topic. Once it has begun to read, it
// returns a result even with an error. The end of ctx is then no error, except for a deadline during Match.
func Copy(ctx context.Context, from, to ConnectFunc, o CopyOptions) (*CopyResult, error) {
	if len(o.Ranges) > 0 {
		o.Span = Span{From: AtStart, Until: AtEnd}
	}
	if !o.Follow && o.Span.Until.Kind == Unset {
		o.Span.Until = AtEnd
	}
	isolation := kgo.ReadCommitted()
	if o.Uncommitted {
		isolation = kgo.ReadUncommitted()
	}
	reader, err := from(ctx, fetch.ReaderOptions(kgo.FetchIsolationLevel(isolation))...)
	if err != nil {
		return nil, err
	}
	defer reader.Close()
	planning, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	plan, err := PlanRead(planning, reader, Selection{Topics: []string{o.Source}, Partitions: o.Partitions, Span: o.Span, Committed: !o.Uncommitted, Open: o.Open})
	if err != nil {
		return nil, err
	}
	if len(o.Ranges) > 0 {
		for p, stored := range plan {
			wanted := o.Ranges[p.Number]
			stored.Next, stored.Until, stored.Movable = max(stored.Next, wanted.Next), min(stored.Until, wanted.Until), false
		}
	}
	c := &copying{CopyOptions: o, to: to, codec: newSourceCodec(), result: CopyResult{Source: o.Source, Target: o.Target, Next: map[int32]int64{}}}
	writer, err := c.connect(ctx, plan)
	if err != nil {
		return nil, err
	}
	defer writer.Close()
	return c.run(ctx, reader, writer, plan)
}

// CopyResult is the result of a copy.
type CopyResult struct {
	Source  string  `json:"source"`
	Target  string  `json:"target"`
	Records int64   `json:"records"`
	Bytes   int64   `json:"bytes"` // of keys, values and headers
	Seconds float64 `json:"seconds"`
	// Next holds the offset of each partition at which a later copy can resume.
	Next map[int32]int64 `json:"next_offsets"`
	// Complete is false if the copy ended before the end of its range or its count.
	Complete bool `json:"complete"`
}

// copying is a copy in progress. It reads records like consume and produces them in
// order per partition. The first failure stops the copy. Records acknowledged before
// it are counted.
type copying struct {
	CopyOptions
	to       ConnectFunc
	exact    bool // keep the partition numbers
	writer   *kgo.Client
	codec    *sourceCodec
	refusals Refusals
	stop     context.CancelFunc // stops reading
	pace     Pace

	mu     sync.Mutex
	result CopyResult
	failed error // the first produce error
}

// CopyRetries limits the attempts for a record when there is no leader or no response.
// (A delivery timeout would count from the record's own timestamp.)
const CopyRetries = 20

// connect connects to the target cluster, and decides how partitions are
// chosen.
func (c *copying) connect(ctx context.Context, plan map[Partition]*fetch.Range) (*kgo.Client, error) {
	probe, err := c.to(ctx)
	if err != nil {
		return nil, err
	}
	defer probe.Close()
	asking, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	topics, err := FindTopics(asking, probe, []string{c.Target}, false)
	if err != nil {
		return nil, err
	}
	for _, r := range plan { // a copy into its source must not read its own records
		r.Movable = r.Movable && (c.Source != c.Target || r.TopicID != topics[c.Target].ID)
	}
	there := len(topics[c.Target].Partitions)
	c.exact = !c.ByKey && c.Partitioner == "" && (len(c.Partitions) == 0 && there == len(plan) || len(c.Partitions) > 0 && there > int(slices.Max(c.Partitions)))
	compression := kgo.WithCompressor(c.codec)
	if c.Codec != nil {
		compression = kgo.ProducerBatchCompression(*c.Codec)
	}
	opts := []kgo.Opt{kgo.ProducerBatchMaxBytes(MaxBatchBytes), compression, kgo.RecordRetries(CopyRetries), kgo.WithHooks(&c.pace)}
	if c.exact {
		opts = append(opts, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	}
	if c.Partitioner != "" {
		byKey, err := partitionerOption(c.Partitioner)
		if err != nil {
			return nil, &InputError{err}
		}
		opts = append(opts, byKey)
	}
	return c.refusals.Connect(ctx, c.to, opts...)
}

func (c *copying) run(ctx context.Context, reader, writer *kgo.Client, plan map[Partition]*fetch.Range) (*CopyResult, error) {
	began := time.Now()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	c.stop, c.writer = stop, writer
	for p, left := range plan {
		c.result.Next[p.Number] = left.Next
	}
	r := &fetch.Reader{Client: reader, Left: maps.Clone(plan), Count: c.Count, Timeout: c.Timeout, Lost: c.Lost, Removed: c.Removed, Note: c.Open}
	limit := LimitBatches(ctx, writer, c.Target)
	r.Each = func(from *kgo.Record, _ int32) error {
		if err := limit(from); err != nil {
			return err
		}
		c.one(from)
		return nil
	}
	if c.Match != nil {
		r.Match = func(from *kgo.Record) (bool, error) {
			matches, err := c.Match(ctx, from)
			return matches, cmp.Or(ctx.Err(), err) // after the end of ctx, the answer means nothing
		}
	}
	err := r.Run(ctx)
	if errors.Is(err, context.Canceled) { // while it waited for the target
		err = nil
	}
	err = errors.Join(err, c.flush(ctx))
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.failed != nil {
		err = errors.Join(err, fmt.Errorf("writing to %s: %w", c.Target, c.failed))
	}
	if err == nil && c.Match != nil { // a later copy need not search the same records again
		for p, left := range plan {
			c.result.Next[p.Number] = left.Next
		}
	}
	c.result.Seconds = time.Since(began).Seconds()
	c.result.Complete = err == nil && (len(r.Left) == 0 || c.Count > 0 && r.Done >= c.Count)
	result := c.result
	result.Next = maps.Clone(result.Next) // after a timeout, acknowledgements may still arrive
	return &result, err
}

// flush waits for the last acknowledgements. Unless ctx has ended, the pauses of a quota do not count against the timeout.
func (c *copying) flush(ctx context.Context) error {
	for {
		began := time.Now()
		flushing, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.Timeout)
		err := c.writer.Flush(flushing)
		cancel()
		if err == nil || ctx.Err() != nil || c.pace.throttledUntil().Before(began) {
			return err
		}
	}
}

// one produces one record. It is called in order for each partition.
func (c *copying) one(from *kgo.Record) {
	if c.Writing != nil {
		c.Writing(from)
	}
	if c.DryRun {
		c.count(from)
		return
	}
	c.codec.note(from)
	r := &kgo.Record{Topic: c.Target, Partition: from.Partition, Key: from.Key, Value: from.Value, Headers: from.Headers, Timestamp: from.Timestamp}
	c.writer.Produce(context.Background(), r, func(r *kgo.Record, err error) {
		c.mu.Lock()
		defer c.mu.Unlock()
		if err != nil && c.failed == nil {
			_, c.failed = c.refusals.Explain(r, err)
			c.stop()
		}
		if c.failed != nil {
			return // records after a gap do not count
		}
		c.count(from)
	})
}

func (c *copying) count(from *kgo.Record) {
	c.result.Records++
	c.result.Bytes += PayloadBytes(from)
	c.result.Next[from.Partition] = max(c.result.Next[from.Partition], from.Offset+1)
	if c.Copied != nil {
		c.Copied(from)
	}
}

// String has a line with the totals, and one for each partition.
func (r *CopyResult) String() string {
	w := &strings.Builder{}
	fmt.Fprintf(w, "copied %s (%s) of %s to %s in %.1f s", CountOf(r.Records, "record"), CountOf(r.Bytes, "byte"), r.Source, r.Target, r.Seconds)
	if r.Seconds > 0 {
		fmt.Fprintf(w, ", %.0f a second", float64(r.Records)/r.Seconds)
	}
	fmt.Fprintln(w)
	for _, p := range slices.Sorted(maps.Keys(r.Next)) {
		fmt.Fprintf(w, "  partition %d: next offset %d\n", p, r.Next[p])
	}
	return w.String()
}
