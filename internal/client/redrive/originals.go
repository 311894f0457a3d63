package redrive

import (
	"bytes"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/fetch"
	"ottla/internal/protocol"
)

// missingError says why the record of a letter cannot be had.
type missingError string

func (e missingError) Error() string { return string(e) }

// origin is where the record of a letter failed.
type origin struct {
	client.Partition
	offset int64
	// topicID is empty if the letter lacks it.
	topicID string
}

func (o origin) String() string {
	return fmt.Sprintf("offset %d of %s [%d]", o.offset, o.Topic, o.Number)
}

// isIn tells whether a topic has or had the record at the same offset.
func (o origin) isIn(t *client.TopicIdentity) bool {
	if o.topicID == "" {
		return o.offset < t.EndOfName(o.Topic, o.Number)
	}
	return o.offset < t.EndOf(o.topicID, o.Number)
}

var topicName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[\w.-]+$`) })

func originOf(letter *kgo.Record) (origin, error) {
	topic := client.LastHeader(letter, LetterTopic)
	partition, badPartition := strconv.ParseUint(string(client.LastHeader(letter, LetterPartition)), 10, 31)
	offset, badOffset := strconv.ParseUint(string(client.LastHeader(letter, LetterOffset)), 10, 63)
	if len(topic) > protocol.MaxTopicName || !topicName().Match(topic) || badPartition != nil || badOffset != nil {
		return origin{}, missingError("its headers name no record")
	}
	return origin{client.Partition{Topic: string(topic), Number: int32(partition)}, int64(offset), string(client.LastHeader(letter, LetterTopicID))}, nil
}

func hasCopy(letter *kgo.Record) bool { return letter.Key != nil || letter.Value != nil }

// hasCopiedHeaders tells the copy of a record with only headers from a letter without a copy.
// The record itself is preferred, because a tool that copies letters may add headers.
func hasCopiedHeaders(letter *kgo.Record) bool {
	return slices.ContainsFunc(letter.Headers, func(h kgo.RecordHeader) bool { return !strings.HasPrefix(h.Key, letterPrefix) })
}

// original reads the record that has failed, from its topic or from a restored or promoted copy of that.
// If none has it, the error is that of its own topic.
func (r *run) original(ctx context.Context, letter *kgo.Record, from origin) (*kgo.Record, error) {
	record, first := r.originalIn(ctx, from.Topic, letter, from)
	if !isAbsence(first) {
		return record, first
	}
	others := r.topics.Copies
	if renamed := r.topics.ByID[from.topicID]; renamed != nil {
		others = append([]*client.TopicIdentity{renamed}, others...)
	}
	for _, t := range others {
		if t.Name == from.Topic || !from.isIn(t) {
			continue
		}
		if record, err := r.originalIn(ctx, t.Name, letter, from); !isAbsence(err) {
			return record, err
		}
	}
	return nil, first
}

// isAbsence tells whether an error says that this user cannot get a record from a topic.
func isAbsence(err error) bool {
	return isMissing(err) || client.IsCode(err, kerr.TopicAuthorizationFailed)
}

// originalIn looks in one topic. If that was created again, another record may have the offset.
// Without the topic's id in the letter, only the content or the timestamp can tell.
func (r *run) originalIn(ctx context.Context, topic string, letter *kgo.Record, from origin) (*kgo.Record, error) {
	f, err := r.finder(ctx, client.Partition{Topic: topic, Number: from.Number}, false)
	switch {
	case err != nil:
		return nil, err
	case f == nil:
		return nil, missingError(fmt.Sprintf("%s [%d] does not exist", topic, from.Number))
	case r.topics.IsMirrored(topic) && !from.isIn(r.topics.ByName[topic]):
		return nil, missingError(topic + " is mirrored, and knows the id of its source only after its promotion. Promote it, or redrive in the source")
	case !from.isIn(r.topics.Of(topic, client.FormatID(f.Log.ID))):
		return nil, missingError(fmt.Sprintf("the topic %s was created again, or restored without %s", topic, from))
	}
	record, err := f.At(ctx, from.offset)
	switch {
	case client.IsCode(err, kerr.TopicAuthorizationFailed):
		r.denied[topic] = err
		return nil, err
	case err != nil:
		return nil, err
	case record == nil, hasCopy(letter) && (!bytes.Equal(record.Key, letter.Key) || !bytes.Equal(record.Value, letter.Value)):
		return nil, missingError(fmt.Sprintf("%s is gone", from))
	case !hasTimestampOf(letter, record):
		return nil, missingError(fmt.Sprintf("%s was truncated, and another record has its offset", from))
	case from.topicID == "" && record.Timestamp.Sub(letter.Timestamp) > r.ClockSkew && (!hasCopy(letter) || r.isCopy(record)):
		return nil, missingError(fmt.Sprintf("the record at %s is %v newer than the letter. "+
			"Either the topic was created again, or the producer's clock is ahead (--clock-skew allows that)", from, record.Timestamp.Sub(letter.Timestamp)))
	}
	return record, nil
}

// hasTimestampOf is also true for a letter that names none.
func hasTimestampOf(letter, record *kgo.Record) bool {
	named := client.LastHeader(letter, LetterTimestamp)
	return named == nil || string(named) == strconv.FormatInt(record.Timestamp.UnixMilli(), 10)
}

// isAborted waits for the end of a record's transaction.
func (r *run) isAborted(ctx context.Context, original *kgo.Record, from origin) (bool, error) {
	if !original.Attrs.IsTransactional() {
		return false, nil
	}
	f, err := r.finder(ctx, client.Partition{Topic: original.Topic, Number: original.Partition}, true)
	if err != nil {
		return false, err
	}
	if f == nil {
		return false, fmt.Errorf("the topic %s was deleted meanwhile", original.Topic)
	}
	committed, err := f.At(ctx, original.Offset)
	if err != nil {
		return false, fmt.Errorf("the transaction of %s or an earlier one in that partition is still open, or the partition cannot be read: %w", from, err)
	}
	return committed == nil, nil
}

const (
	maxFinders         = 16
	originalFetchBytes = 128 << 10
)

type finderKey struct {
	client.Partition
	committed bool
}

// finder returns nil if the partition does not exist.
func (r *run) finder(ctx context.Context, p client.Partition, committed bool) (f *fetch.Finder, _ error) {
	if f, known := r.finders[finderKey{p, committed}]; known || r.denied[p.Topic] != nil {
		return f, r.denied[p.Topic]
	}
	err := fetch.RetryWithin(ctx, r.Timeout, func(ctx context.Context) error {
		t, err := client.TopicMetadata(ctx, r.client, p.Topic)
		switch {
		case t.ErrorCode == kerr.UnknownTopicOrPartition.Code, t.ErrorCode == kerr.InvalidTopicException.Code, err == nil && int(p.Number) >= len(t.Partitions):
			return nil
		case err != nil:
			return err
		}
		log := &fetch.Log{Client: r.client, FetchBytes: originalFetchBytes, Timeout: r.Timeout}
		scans, err := client.OpenLog(ctx, log, t, []int32{p.Number})
		if err == nil {
			log.Committed, f = committed, &fetch.Finder{Log: log, Scan: scans[0]}
		}
		return err
	})
	if len(r.finders)+len(r.denied) >= maxFinders {
		clear(r.finders)
		clear(r.denied)
	}
	if err == nil {
		r.finders[finderKey{p, committed}] = f
	} else if client.IsCode(err, kerr.TopicAuthorizationFailed) {
		r.denied[p.Topic] = err
	}
	return f, err
}
