package fetch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/protocol"
)

// Log reads a topic by asking the leaders itself. A consumer would fetch ahead, and lose its
// connection at each step back.
type Log struct {
	Client *kgo.Client
	Topic  string
	// ID and Leaders are looked up if they are not set.
	ID      [16]byte
	Leaders map[int32]int32
	// Pinned makes a read fail instead of going on with a new leader.
	Pinned bool
	// Committed leaves out the records of aborted transactions, and waits for open transactions.
	Committed bool
	// FetchBytes limits a fetch, apart from its first batch; 0: 2 MiB.
	FetchBytes int
	// Timeout is how long a read may stand still. A pause that a quota demands does not count.
	Timeout time.Duration

	fetches int
}

const (
	// defaultFetchBytes is small because the reader may share the memory of a node.
	defaultFetchBytes = 2 << 20
	maxDecompressed   = 2 * defaultFetchBytes // and one more batch
	minPartitionBytes = 32 << 10
	// smallFetchBytes is for reads that use little of what they get.
	smallFetchBytes = 256 << 10
)

// Read returns a chunk for at least one of the scans. The caller moves the scans on.
func (l *Log) Read(ctx context.Context, scans ...*Scan) (chunks []Chunk, err error) {
	outdated := l.Leaders == nil
	failure := Retry(ctx, l.Timeout, func() error {
		if outdated {
			if err := l.locate(ctx); err != nil {
				return err
			}
		}
		outdated = !l.Pinned
		if chunks, err = l.fetch(ctx, scans); len(chunks) > 0 || l.Pinned && !errors.Is(err, errNoRecords) {
			return nil
		}
		return err
	})
	if failure != nil {
		return nil, cmp.Or(ctx.Err(), failure)
	}
	return chunks, err
}

var errNoRecords = errors.New("the bucket does not answer, a transaction is open, or the log has lost its end")

// fetch asks the leader of the partition that has waited longest. It returns chunks or an error.
func (l *Log) fetch(ctx context.Context, scans []*Scan) (chunks []Chunk, failure error) {
	scans = slices.SortedStableFunc(slices.Values(scans), func(a, b *Scan) int { return cmp.Compare(a.served, b.served) })
	first, leader := scans[0], l.leader(scans[0].Partition)
	scans = slices.DeleteFunc(scans, func(s *Scan) bool { return l.leader(s.Partition) != leader })
	l.fetches++
	first.served = l.fetches
	req := Request{Committed: l.Committed, MaxBytes: cmp.Or(l.FetchBytes, defaultFetchBytes)}
	share := int32(max(req.MaxBytes/len(scans), minPartitionBytes))
	for _, s := range scans {
		req.Add(leader, protocol.FetchFrom{Topic: l.Topic, TopicID: l.ID, Partition: s.Partition, LeaderEpoch: -1, Offset: s.Next, MaxBytes: share})
	}
	answers, err := req.Await(ctx, l.Client)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", l.name(first), err)
	}
	d := &decompressor{inner: l.Client.OptValue(kgo.WithDecompressor).(kgo.Decompressor)}
	for i, s := range scans {
		if c, err := l.chunkOf(ctx, s, answers[i], d); err != nil {
			failure = cmp.Or(failure, fmt.Errorf("%s: %w", l.name(s), err))
		} else if c.After > s.Next {
			chunks, s.served = append(chunks, c), l.fetches
		}
	}
	if len(chunks) > 0 {
		return chunks, nil // a failure comes again when the other partitions are read
	}
	return nil, MayPass(cmp.Or(failure, fmt.Errorf("%s gave no records at offset %d within %v: %w", l.name(first), first.Next, l.Timeout, errNoRecords)))
}

func (l *Log) name(s *Scan) Partition { return Partition{l.Topic, s.Partition} }

func (l *Log) chunkOf(ctx context.Context, s *Scan, a Answer, d *decompressor) (c Chunk, err error) {
	c, err = Chunk{Scan: s, After: s.Next}, a.Err
	if a.Got != nil {
		c.HighWatermark, c.aborted = a.Got.HighWatermark, a.Got.AbortedTransactions
	}
	switch a.Verdict {
	case protocol.FetchRecords:
		if c.Records, c.After, err = a.Records(d); errors.Is(err, errFetchFull) {
			err = nil
		}
	case protocol.FetchGap:
		if s.gapAt == nil || *s.gapAt != s.Next { // ask twice: a quota can pass between the leader's read and its answer
			s.gapAt = new(s.Next)
		} else if local, err := l.offset(ctx, s.Partition, earliestLocal); err == nil && local <= s.Next {
			c.After = a.Limit
		}
	case protocol.FetchOutOfRange:
		start, listed := l.offset(ctx, s.Partition, Earliest)
		if listed != nil || start > s.Next {
			c.After, c.Removed, err = start, true, listed
		}
	}
	return c, err
}

var errFetchFull = errors.New("the rest is left to the next fetch")

// decompressor bounds a fetch of well compressed batches.
type decompressor struct {
	inner kgo.Decompressor
	bytes int
}

func (d *decompressor) Decompress(src []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	if d.bytes >= maxDecompressed {
		return nil, errFetchFull
	}
	data, err := d.inner.Decompress(src, codec)
	d.bytes += len(data)
	return data, err
}
