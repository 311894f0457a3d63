package client

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/protocol"
)

// readFrom returns the next records of a partition, at most up to its end.
func (l *topicLog) readFrom(ctx context.Context, timeout time.Duration, p *scan, offset int64) (chunk, error) {
	p.next, p.until, l.failures = offset, p.end, 0
	chunks, err := l.fetchSome(ctx, timeout, []*scan{p}, l.fetch)
	if err != nil {
		return chunk{}, err
	}
	c := chunks[0]
	c.after = min(c.after, p.end)
	c.records = slices.DeleteFunc(c.records, func(r *kgo.Record) bool { return r.Offset >= p.end || r.Attrs.IsControl() })
	return c, nil
}

// recordFinder reads single records of a partition. It keeps its last fetch.
type recordFinder struct {
	log  *topicLog
	scan *scan
	from int64
	last chunk
}

// at returns nil if the partition has no record at an offset.
func (f *recordFinder) at(ctx context.Context, timeout time.Duration, offset int64) (*kgo.Record, error) {
	if offset < f.scan.start || offset >= f.scan.end {
		return nil, nil
	}
	if offset < f.from || offset >= f.last.after {
		c, err := f.log.readFrom(ctx, timeout, f.scan, offset)
		if err != nil {
			return nil, err
		}
		f.from, f.last = offset, c
	}
	if i, found := slices.BinarySearchFunc(f.last.records, offset, func(r *kgo.Record, offset int64) int { return cmp.Compare(r.Offset, offset) }); found {
		return cloneRecord(f.last.records[i]), nil
	}
	return nil, nil
}

// missingError says why the record of a letter cannot be had.
type missingError string

func (e missingError) Error() string { return string(e) }

// origin is where the record of a letter failed.
type origin struct {
	Partition
	offset int64
}

func (o origin) String() string {
	return fmt.Sprintf("offset %d of %s [%d]", o.offset, o.Topic, o.Number)
}

var topicName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[\w.-]+$`) })

func originOf(letter *kgo.Record) (origin, error) {
	topic := lastHeader(letter, LetterTopic)
	partition, badPartition := strconv.ParseUint(string(lastHeader(letter, LetterPartition)), 10, 31)
	offset, badOffset := strconv.ParseUint(string(lastHeader(letter, LetterOffset)), 10, 63)
	if len(topic) > protocol.MaxTopicName || !topicName().Match(topic) || badPartition != nil || badOffset != nil {
		return origin{}, missingError("its headers name no record")
	}
	return origin{Partition{string(topic), int32(partition)}, int64(offset)}, nil
}

const (
	maxFinders         = 16
	originalFetchBytes = 128 << 10
)

// original returns the record that a letter stands for.
//
// If the topic was created again, another record may have the offset. Without the topic's id in
// the letter, only its timestamp can tell.
func (r *redrive) original(ctx context.Context, letter *kgo.Record, from origin) (*kgo.Record, error) {
	if letter.Key != nil || letter.Value != nil {
		return letter, nil
	}
	f, err := r.finder(ctx, from.Partition)
	if err != nil {
		return nil, err
	}
	if f == nil {
		return nil, missingError(fmt.Sprintf("it has no key and value, and %s [%d] does not exist", from.Topic, from.Number))
	}
	id := string(lastHeader(letter, LetterTopicID))
	if id != "" && id != formatID(f.log.id) {
		return nil, missingError(fmt.Sprintf("it has no key and value, and the topic %s was created again", from.Topic))
	}
	record, err := f.at(ctx, r.Timeout, from.offset)
	switch {
	case err != nil:
		return nil, err
	case record == nil:
		return nil, missingError(fmt.Sprintf("it has no key and value, and %s is gone", from))
	case id == "" && record.Timestamp.Sub(letter.Timestamp) > r.ClockSkew:
		return nil, missingError(fmt.Sprintf("it has no key and value, and the record at %s is %v newer than the letter: "+
			"the topic was created again, or the producer's clock is ahead (--clock-skew allows that)", from, record.Timestamp.Sub(letter.Timestamp)))
	}
	return record, nil
}

// finder returns nil if the partition does not exist.
func (r *redrive) finder(ctx context.Context, p Partition) (f *recordFinder, _ error) {
	if f, known := r.finders[p]; known {
		return f, nil
	}
	err := retryWithin(ctx, r.Timeout, func(ctx context.Context) error {
		t, err := topicMetadata(ctx, r.client, p.Topic)
		switch {
		case t.ErrorCode == kerr.UnknownTopicOrPartition.Code, t.ErrorCode == kerr.InvalidTopicException.Code, err == nil && int(p.Number) >= len(t.Partitions):
			return nil
		case err != nil:
			return err
		}
		log, scans, err := openConfirmed(ctx, r.client, t, []int32{p.Number}, false) // a group can fail an aborted record too
		if err == nil {
			log.fetchBytes, f = originalFetchBytes, &recordFinder{log: log, scan: scans[0]}
		}
		return err
	})
	if len(r.finders) == maxFinders {
		clear(r.finders)
	}
	r.finders[p] = f
	return f, err
}
