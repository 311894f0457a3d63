package client

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client/display"
	"ottla/internal/fetch"
	"ottla/internal/xsync"
)

// KeyQuery asks for the newest committed record of a key.
type KeyQuery struct {
	Topic      string
	Key        Key
	Partitions []int32 // empty: all
	// Partitioner, if set, is one of Partitioners. Only the partition that it chooses is searched.
	Partitioner string
	// Match, if set, replaces the comparison with Key. It sees no record without a key.
	Match func(context.Context, *kgo.Record) (bool, error)
	// MaxBytes limits the keys, values and headers that are searched; 0: no limit.
	MaxBytes int64
	// Timeout is how long the search may stand still.
	Timeout time.Duration
}

// KeyResult is the result of a complete search.
type KeyResult struct {
	// Record is nil if there is none. It is a tombstone only if no searched partition has a value.
	Record *kgo.Record
	Broker int32 // from which it was read
	// Others has the newest record of the key in each other partition, newest first.
	Others []KeyPlace
	// Open means that an open transaction has written the key.
	Open bool

	searched string
	partial  bool // some partitions were not searched
}

// KeyPlace is where a record of a key is.
type KeyPlace struct {
	Partition int32 `json:"partition"`
	Offset    int64 `json:"offset"`
	Timestamp int64 `json:"timestamp"` // ms since 1970
	Tombstone bool  `json:"tombstone"`
}

var (
	// ErrNoValue means that a key has no committed record, or that its newest in each partition is a tombstone.
	ErrNoValue = errors.New("not found")
	// ErrSearchLimit means that KeyQuery.MaxBytes did not suffice.
	ErrSearchLimit = errors.New("the search has reached its limit")
)

// Absence returns why the key has no value, as an ErrNoValue; nil if it has one.
func (r *KeyResult) Absence() error {
	switch {
	case r.Record == nil:
		return fmt.Errorf("%w: no committed record in %s has this key", ErrNoValue, r.searched)
	case r.Record.Value == nil && r.partial:
		return fmt.Errorf("%w: the newest record of the key is the tombstone at offset %d of partition %d, but only %s was searched",
			ErrNoValue, r.Record.Offset, r.Record.Partition, r.searched)
	case r.Record.Value == nil:
		return fmt.Errorf("%w: the key was deleted by the tombstone at offset %d of partition %d", ErrNoValue, r.Record.Offset, r.Record.Partition)
	}
	return nil
}

// Notes says what else a user should know.
func (r *KeyResult) Notes() (notes []string) {
	const maxNoted = 10
	for _, o := range r.Others[:min(len(r.Others), maxNoted)] {
		if o.Tombstone && r.Record.Value != nil {
			notes = append(notes, fmt.Sprintf("partition %d has a tombstone for this key, at offset %d (%s), which does not delete the value in partition %d. "+
				"To delete a key in all partitions, run 'ottla topic erase-key'", o.Partition, o.Offset, display.UnixMilli(o.Timestamp), r.Record.Partition))
			continue
		}
		notes = append(notes, fmt.Sprintf("partition %d has this key too, at offset %d (%s). The record of partition %d is shown, because of its timestamp",
			o.Partition, o.Offset, display.UnixMilli(o.Timestamp), r.Record.Partition))
	}
	if more := len(r.Others) - maxNoted; more > 0 {
		notes = append(notes, "this key is also in "+CountOf(more, "more partition"))
	}
	if r.Open {
		notes = append(notes, "an open transaction has written this key. Its record is ignored until the transaction commits")
	}
	return notes
}

// Newest finds the newest committed record of a key. It needs only Read on the topic.
//
//  1. It searches each partition backward from its last stable offset, in windows that grow.
//  2. It reads on from that offset to the high watermark, and follows the transactions there.
//     So it sees what an open transaction hides from consumers, and a record for which
//     compaction has removed an older one during step 1.
//  3. In a partition the highest offset wins, between partitions the timestamp. A tombstone
//     deletes only within its partition, so it never wins against a value in another.
//
// If a leader fails it begins again, because another replica may be compacted differently.
//
// Rejected: an index. It would have to follow truncation, compaction, transactions and tiering.
func Newest(ctx context.Context, cl *kgo.Client, q KeyQuery) (*KeyResult, error) {
	if q.Partitioner != "" && len(q.Partitions) > 0 {
		return nil, &InputError{errors.New("give partitions or a partitioner, not both")}
	}
	if q.Match == nil {
		q.Match = q.Key.matcher(q.Partitioner != "")
	}
	found, err := q.search(ctx, cl)
	if err != nil || found.Record == nil || !q.Key.lacksQuotesOf(found.Record.Key) {
		return found, err
	}
	return q.preferExact(ctx, cl, found)
}

// preferExact looks for the key as it was given, after the same text in quotes was found. They are different keys.
func (q KeyQuery) preferExact(ctx context.Context, cl *kgo.Client, quoted *KeyResult) (*KeyResult, error) {
	matches := q.Match
	q.Match = func(ctx context.Context, r *kgo.Record) (bool, error) {
		if !bytes.Equal(r.Key, q.Key.Bytes) {
			return false, nil
		}
		return matches(ctx, r)
	}
	exact, err := q.search(ctx, cl)
	// A read shows ann and "ann" alike, so a large topic need not fail for the difference. It shows 7 and "7" apart.
	if err == nil && exact.Record == nil || errors.Is(err, ErrSearchLimit) && !json.Valid(q.Key.Bytes) {
		return quoted, nil
	}
	return exact, err
}

func (q KeyQuery) search(ctx context.Context, cl *kgo.Client) (result *KeyResult, err error) {
	err = fetch.Retry(ctx, q.Timeout, func() (err error) {
		result, err = (&keySearch{KeyQuery: q}).run(ctx, cl)
		return err
	})
	return result, err
}

// keySearch is one attempt of Newest.
type keySearch struct {
	KeyQuery
	log   topicLog
	scans []*scan
	found map[int32]*keyRecords // by partition
	bytes int64
	// partial means that the topic has more partitions than are searched.
	partial bool
}

// keyRecords are the records of the key in one partition.
type keyRecords struct {
	newest *kgo.Record
	open   map[int64]*kgo.Record // the newest of each open transaction, by producer id
	rounds int                   // how often the high watermark has moved away
}

const (
	firstWindow = 16
	maxRounds   = 100
	// markerWait is the time for the marker of a transaction whose commit was already acknowledged.
	markerWait, markerPause = time.Second, 50 * time.Millisecond
	// leastRecordBytes makes empty records count towards MaxBytes.
	leastRecordBytes = 8
)

func (s *keySearch) run(ctx context.Context, cl *kgo.Client) (*KeyResult, error) {
	if err := s.open(ctx, cl); err != nil {
		return nil, err
	}
	if err := s.searchBackward(ctx); err != nil {
		return nil, err
	}
	s.log.Committed = false
	for _, p := range s.scans {
		p.Next = p.End
	}
	for waited := time.Duration(0); ; waited += markerPause {
		if err := s.searchForward(ctx); err != nil {
			return nil, err
		}
		if result := s.result(); !result.Open || waited >= markerWait {
			return result, nil
		}
		xsync.Sleep(ctx, markerPause)
	}
}

func (s *keySearch) open(ctx context.Context, cl *kgo.Client) error {
	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	t, err := TopicMetadata(ctx, cl, s.Topic)
	if err != nil {
		return err
	}
	if s.Partitioner != "" {
		number, err := partitionOf(s.Partitioner, s.Key.Bytes, len(t.Partitions))
		if err != nil {
			return &InputError{err}
		}
		s.Partitions = []int32{number}
	}
	s.log.Log = &fetch.Log{Client: cl, Committed: true, Pinned: true, Timeout: s.Timeout}
	scans, err := OpenLog(ctx, s.log.Log, t, s.Partitions)
	s.found, s.partial = map[int32]*keyRecords{}, len(scans) < len(t.Partitions)
	for _, p := range scans {
		s.scans = append(s.scans, &scan{Scan: *p})
		s.found[p.Partition] = &keyRecords{open: map[int64]*kgo.Record{}}
	}
	return err
}

func (s *keySearch) searchBackward(ctx context.Context) error {
	for _, p := range s.scans {
		p.reached, p.size = p.End, firstWindow
		p.stepBack()
	}
	return s.read(ctx, func(c chunk, found *keyRecords) error {
		for _, r := range c.records {
			if r.Offset >= c.until {
				break
			}
			if matches, err := s.matches(ctx, r); err != nil {
				return err
			} else if matches {
				found.offer(r)
			}
		}
		if c.Next = c.after; c.Next >= c.until && found.newest == nil {
			c.reached, c.size = c.from, min(2*c.size, 1<<60)
			c.stepBack()
		}
		return nil
	})
}

// searchForward ends a partition without a match only at the high watermark of its last
// response. Before that, compaction may have replaced the key's record by a later one.
func (s *keySearch) searchForward(ctx context.Context) error {
	asking, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	ends, err := s.log.Offsets(asking, fetch.Latest)
	if err != nil {
		return err
	}
	for _, p := range s.scans {
		p.until = ends[p.Partition]
	}
	return s.read(ctx, func(c chunk, found *keyRecords) error {
		for _, r := range c.records {
			matches, err := s.matches(ctx, r)
			if err != nil {
				return err
			}
			found.follow(r, matches)
		}
		if c.Next = c.after; c.Next < c.until || c.Next >= c.highWatermark || found.newest != nil {
			return nil
		}
		if c.until, found.rounds = c.highWatermark, found.rounds+1; found.rounds > maxRounds {
			return &fetch.UnavailableError{Err: fmt.Errorf("%s [%d] is written faster than it can be searched", s.Topic, c.Partition)}
		}
		return nil
	})
}

// read passes chunks to take until each scan is at the end of its window.
func (s *keySearch) read(ctx context.Context, take func(chunk, *keyRecords) error) error {
	for {
		open := slices.DeleteFunc(slices.Clone(s.scans), func(p *scan) bool { return p.Next >= p.until })
		if len(open) == 0 {
			return nil
		}
		if s.MaxBytes > 0 && s.bytes >= s.MaxBytes {
			return fmt.Errorf("%w of %s before the end of %s [%d]", ErrSearchLimit, display.Size(s.MaxBytes), s.Topic, open[0].Partition)
		}
		chunks, err := s.log.fetch(ctx, open)
		if err != nil {
			return err
		}
		for _, c := range chunks {
			if err := take(c, s.found[c.Partition]); err != nil {
				return err
			}
		}
	}
}

func (s *keySearch) matches(ctx context.Context, r *kgo.Record) (bool, error) {
	s.bytes += max(PayloadBytes(r), leastRecordBytes)
	if r.Key == nil || r.Attrs.IsControl() {
		return false, nil
	}
	return s.Match(ctx, r)
}

// offer takes a committed record of the key.
func (k *keyRecords) offer(r *kgo.Record) {
	if k.newest == nil || r.Offset > k.newest.Offset {
		k.newest = fetch.Clone(r)
	}
}

// follow takes the records and markers from the last stable offset on, in order.
func (k *keyRecords) follow(r *kgo.Record, matches bool) {
	const commitMarker = "\x00\x01" // the end of its key
	switch {
	case r.Attrs.IsControl():
		if written := k.open[r.ProducerID]; written != nil && len(r.Key) >= 4 && string(r.Key[2:4]) == commitMarker {
			k.offer(written)
		}
		delete(k.open, r.ProducerID)
	case matches && r.Attrs.IsTransactional():
		k.open[r.ProducerID] = fetch.Clone(r)
	case matches:
		k.offer(r)
	}
}

func (s *keySearch) result() *KeyResult {
	result := &KeyResult{Others: []KeyPlace{}, searched: "topic " + s.Topic, partial: s.partial}
	if len(s.Partitions) > 0 {
		result.searched = fmt.Sprintf("partition %s of topic %s", display.IDs(s.Partitions), s.Topic)
	}
	var all []*kgo.Record
	for _, found := range s.found {
		if result.Open = result.Open || len(found.open) > 0; found.newest != nil {
			all = append(all, found.newest)
		}
	}
	if len(all) == 0 {
		return result
	}
	slices.SortFunc(all, func(a, b *kgo.Record) int {
		return cmp.Or(b.Timestamp.Compare(a.Timestamp), cmp.Compare(a.Partition, b.Partition))
	})
	winner := max(0, slices.IndexFunc(all, func(r *kgo.Record) bool { return r.Value != nil }))
	result.Record, result.Broker = all[winner], s.log.Leaders[all[winner].Partition]
	for _, r := range slices.Delete(all, winner, winner+1) {
		result.Others = append(result.Others, KeyPlace{r.Partition, r.Offset, r.Timestamp.UnixMilli(), r.Value == nil})
	}
	return result
}
