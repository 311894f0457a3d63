package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/fetch"
	"ottla/internal/record"
)

// TopicMetadata asks a broker, not the client's cache.
func TopicMetadata(ctx context.Context, cl *kgo.Client, topic string) (t kmsg.MetadataResponseTopic, _ error) {
	meta, err := MetadataOf(ctx, cl, []string{topic})
	switch {
	case err != nil:
		return t, fetch.MayPass(err)
	case len(meta.Topics) != 1:
		return t, fmt.Errorf("the cluster does not describe topic %s", topic)
	}
	t = meta.Topics[0]
	p := NewProblem(kerr.ErrorForCode(t.ErrorCode), "")
	if p == nil {
		return t, nil
	}
	err = fmt.Errorf("topic %s: %w", topic, WithSuggestion("topic "+topic, p, TopicNames(ctx, cl)).Err())
	if t.ErrorCode == kerr.UnknownTopicOrPartition.Code {
		return t, err
	}
	return t, fetch.MayPass(err)
}

// choosePartitions returns some partitions of a topic, or all for none.
func choosePartitions(t kmsg.MetadataResponseTopic, numbers []int32) ([]kmsg.MetadataResponseTopicPartition, error) {
	for _, number := range numbers {
		if number < 0 || int(number) >= len(t.Partitions) {
			return nil, fmt.Errorf("topic %s has no partition %d; it has 0 to %d", Deref(t.Topic), number, len(t.Partitions)-1)
		}
	}
	return slices.DeleteFunc(slices.Clone(t.Partitions), func(p kmsg.MetadataResponseTopicPartition) bool {
		return len(numbers) > 0 && !slices.Contains(numbers, p.Partition)
	}), nil
}

// OpenLog is Log.Open for some partitions, or all for none.
func OpenLog(ctx context.Context, log *fetch.Log, t kmsg.MetadataResponseTopic, partitions []int32) (_ []*fetch.Scan, err error) {
	if t.Partitions, err = choosePartitions(t, partitions); err != nil {
		return nil, &InputError{err}
	}
	for _, p := range t.Partitions {
		if p.Leader < 0 {
			return nil, fetch.MayPass(errors.New("gave up waiting for " + missingLeader(Deref(t.Topic), p)))
		}
	}
	return log.Open(ctx, t)
}

// OpenToEnd opens some partitions, or all for none, up to their high watermarks.
// If the caller then sets Committed, a read waits for the transactions that are open below.
func OpenToEnd(ctx context.Context, cl *kgo.Client, timeout time.Duration, topic string, partitions []int32) (_ *fetch.Log, scans []*fetch.Scan, _ error) {
	log := &fetch.Log{Client: cl, Timeout: timeout}
	err := fetch.RetryWithin(ctx, timeout, func(ctx context.Context) error {
		t, err := TopicMetadata(ctx, cl, topic)
		if err == nil {
			scans, err = OpenLog(ctx, log, t, partitions)
		}
		return err
	})
	return log, scans, err
}

// LastHeader returns nil if a record has no header of that name.
func LastHeader(r *kgo.Record, name string) []byte {
	for _, h := range slices.Backward(r.Headers) {
		if h.Key == name {
			return h.Value
		}
	}
	return nil
}

// RecordHeaders converts the headers for package record.
func RecordHeaders(r *kgo.Record) (headers []record.Header) {
	for _, h := range r.Headers {
		headers = append(headers, record.Header{Key: []byte(h.Key), Value: h.Value})
	}
	return headers
}
