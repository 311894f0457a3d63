package client

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/xsync"
)

// This file opens and reads a topicLog for callers that draw conclusions from the absence of a record.

// UnavailableError is a failure that may pass, such as a partition without a leader.
type UnavailableError struct{ Err error }

func (e *UnavailableError) Error() string { return e.Err.Error() }

func (e *UnavailableError) Unwrap() error { return e.Err }

// mayPass marks the error of a request as an UnavailableError, unless it is final.
func mayPass(err error) error {
	refusal, refused := errors.AsType[*kerr.Error](err)
	if err == nil || refused && !refusal.Retriable && !isCode(err, kerr.ConcurrentTransactions) || errors.As(err, new(*kgo.ErrDecompressTooLarge)) {
		return err
	}
	return &UnavailableError{err}
}

func isCode(err error, codes ...*kerr.Error) bool {
	refusal, ok := errors.AsType[*kerr.Error](err)
	return ok && slices.ContainsFunc(codes, func(c *kerr.Error) bool { return c.Code == refusal.Code })
}

// retry repeats an attempt that fails with an UnavailableError, for timeout after the first failure.
func retry(ctx context.Context, timeout time.Duration, attempt func() error) error {
	err := attempt()
	deadline := time.Now().Add(timeout)
	for pause := 20 * time.Millisecond; errors.As(err, new(*UnavailableError)); pause = min(2*pause, FetchWait) {
		if !time.Now().Before(deadline) || !xsync.Sleep(ctx, pause) {
			break
		}
		err = attempt()
	}
	return err
}

// retryWithin is retry that also gives each attempt the timeout.
func retryWithin(ctx context.Context, timeout time.Duration, attempt func(context.Context) error) error {
	return retry(ctx, timeout, func() error {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return attempt(ctx)
	})
}

// topicMetadata asks a broker, not the client's cache.
func topicMetadata(ctx context.Context, cl *kgo.Client, topic string) (t kmsg.MetadataResponseTopic, _ error) {
	meta, err := metadataOf(ctx, cl, []string{topic})
	switch {
	case err != nil:
		return t, mayPass(err)
	case len(meta.Topics) != 1:
		return t, fmt.Errorf("the cluster does not describe topic %s", topic)
	}
	t = meta.Topics[0]
	p := NewProblem(kerr.ErrorForCode(t.ErrorCode), "")
	if p == nil {
		return t, nil
	}
	err = fmt.Errorf("topic %s: %w%s", topic, p.Err(), Suggestion("topic "+topic, p, TopicNames(ctx, cl)))
	if t.ErrorCode == kerr.UnknownTopicOrPartition.Code {
		return t, err
	}
	return t, mayPass(err)
}

// openConfirmed returns a scan of each partition, or of all for none, in order. Each ends no earlier than what
// was acknowledged before the call; with committed, before its first open transaction.
func openConfirmed(ctx context.Context, cl *kgo.Client, t kmsg.MetadataResponseTopic, partitions []int32, committed bool) (*topicLog, []*scan, error) {
	log, states := newTopicLog(cl, *t.Topic, t.TopicID), map[int32]kmsg.MetadataResponseTopicPartition{}
	for _, p := range t.Partitions {
		if len(partitions) == 0 || slices.Contains(partitions, p.Partition) {
			states[p.Partition], log.leaders[p.Partition] = p, p.Leader
		}
	}
	for _, number := range partitions {
		if _, exists := states[number]; !exists {
			return nil, nil, &InputError{fmt.Errorf("topic %s has no partition %d; it has 0 to %d", log.topic, number, len(t.Partitions)-1)}
		}
	}
	for _, p := range states {
		if p.Leader < 0 {
			return nil, nil, &UnavailableError{errors.New("waited in vain for " + missingLeader(log.topic, p))}
		}
	}
	log.committed = committed
	starts, err := log.listOffsets(ctx, earliestOffset)
	if err != nil {
		return nil, nil, err
	}
	ends, err := log.listOffsets(ctx, latestOffset)
	if err != nil {
		return nil, nil, err
	}
	var scans []*scan
	for _, number := range slices.Sorted(maps.Keys(states)) {
		scans = append(scans, &scan{partition: number, start: starts[number], end: ends[number]})
	}
	return log, scans, log.confirmLeaders(ctx, states)
}

// listOffsets asks the log's own leaders, where the client would find others.
func (l *topicLog) listOffsets(ctx context.Context, timestamp int64) (map[int32]int64, error) {
	led, offsets := map[int32][]kmsg.ListOffsetsRequestTopicPartition{}, map[int32]int64{}
	for number, leader := range l.leaders {
		led[leader] = append(led[leader], kmsg.ListOffsetsRequestTopicPartition{Partition: number, CurrentLeaderEpoch: -1, Timestamp: timestamp})
	}
	for leader, partitions := range led {
		req := kmsg.NewPtrListOffsetsRequest()
		req.IsolationLevel, req.Topics = l.isolation(), []kmsg.ListOffsetsRequestTopic{{Topic: l.topic, Partitions: partitions}}
		resp, err := req.RequestWith(ctx, l.client.Broker(int(leader)))
		if err != nil {
			return nil, mayPass(fmt.Errorf("broker %d, a leader of topic %s: %w", leader, l.topic, err))
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
					return nil, mayPass(fmt.Errorf("%s [%d]: %w", l.topic, p.Partition, err))
				}
				offsets[p.Partition] = p.Offset
			}
		}
	}
	if len(offsets) != len(l.leaders) {
		return nil, fmt.Errorf("the cluster has answered for %d of %d partitions", len(offsets), len(l.leaders))
	}
	return offsets, nil
}

// confirmLeaders asks the followers in each ISR for a higher leader epoch. A leader can be replaced
// before it knows, and then lacks the newest records. Its successor is one of those followers.
func (l *topicLog) confirmLeaders(ctx context.Context, states map[int32]kmsg.MetadataResponseTopicPartition) error {
	followers := map[int32]bool{}
	for _, p := range states {
		for _, id := range except(p.ISR, []int32{p.Leader}) {
			followers[id] = true
		}
	}
	for id := range followers {
		meta, err := metadataOf(ctx, l.client.Broker(int(id)), []string{l.topic})
		if err != nil {
			return mayPass(fmt.Errorf("broker %d does not confirm the leaders of topic %s: %w", id, l.topic, err))
		}
		for _, t := range meta.Topics {
			for _, p := range t.Partitions {
				if known, read := states[p.Partition]; read && (p.LeaderEpoch > known.LeaderEpoch || t.TopicID != l.id) {
					return &UnavailableError{fmt.Errorf("the brokers disagree on the leader of %s [%d]", l.topic, p.Partition)}
				}
			}
		}
	}
	return nil
}

// fetchSome repeats a fetch until one of the scans can go on.
func (l *topicLog) fetchSome(ctx context.Context, timeout time.Duration, scans []*scan, fetch func(context.Context, []*scan) ([]chunk, error)) ([]chunk, error) {
	waiting, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for waiting.Err() == nil {
		if chunks, err := fetch(waiting, scans); len(chunks) > 0 && err == nil || err != nil && waiting.Err() == nil {
			return chunks, mayPass(err)
		}
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	return nil, &UnavailableError{fmt.Errorf("%s [%d] gave no records at offset %d within %v: its leader or the bucket does not answer, or a quota holds them back",
		l.topic, scans[0].partition, scans[0].next, timeout)}
}

// cloneRecord returns a record that does not keep its whole response in memory.
func cloneRecord(r *kgo.Record) *kgo.Record {
	own := *r
	own.Key, own.Value, own.Headers = slices.Clone(r.Key), slices.Clone(r.Value), slices.Clone(r.Headers)
	for i, h := range own.Headers {
		own.Headers[i].Value = slices.Clone(h.Value)
	}
	return &own
}

func lastHeader(r *kgo.Record, name string) []byte {
	for _, h := range slices.Backward(r.Headers) {
		if h.Key == name {
			return h.Value
		}
	}
	return nil
}
