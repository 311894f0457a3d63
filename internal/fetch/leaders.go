package fetch

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// leader returns -1 if there is none.
func (l *Log) leader(partition int32) int32 {
	if id, known := l.Leaders[partition]; known {
		return id
	}
	return -1
}

// describe asks a broker, not the client's cache.
func (l *Log) describe(ctx context.Context, from kmsg.Requestor) (t kmsg.MetadataResponseTopic, _ error) {
	req := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &l.Topic}}}
	resp, err := req.RequestWith(ctx, from)
	if err == nil && len(resp.Topics) == 1 {
		t = resp.Topics[0]
	}
	return t, err
}

// locate finds the leaders of the partitions in Leaders, or of all if that is nil.
func (l *Log) locate(ctx context.Context) error {
	t, err := l.describe(ctx, l.Client)
	if err = cmp.Or(err, kerr.ErrorForCode(t.ErrorCode)); err != nil {
		return MayPass(fmt.Errorf("topic %s: %w", l.Topic, err))
	}
	all := l.Leaders == nil
	if all {
		l.ID, l.Leaders = cmp.Or(l.ID, t.TopicID), map[int32]int32{}
	}
	for _, p := range t.Partitions {
		if _, read := l.Leaders[p.Partition]; read || all {
			l.Leaders[p.Partition] = p.Leader
		}
	}
	return nil
}

// Open is for callers that draw conclusions from the absence of a record. It returns a scan for each
// partition of t, in order. Each ends no earlier than what was acknowledged before the call, or with
// Committed before its first open transaction.
func (l *Log) Open(ctx context.Context, t kmsg.MetadataResponseTopic) (scans []*Scan, _ error) {
	l.Topic, l.ID, l.Leaders = *t.Topic, t.TopicID, map[int32]int32{}
	for _, p := range t.Partitions {
		l.Leaders[p.Partition] = p.Leader
	}
	starts, err := l.Offsets(ctx, Earliest)
	if err != nil {
		return nil, err
	}
	ends, err := l.Offsets(ctx, Latest)
	if err != nil {
		return nil, err
	}
	for _, number := range slices.Sorted(maps.Keys(l.Leaders)) {
		scans = append(scans, &Scan{Partition: number, Start: starts[number], End: ends[number]})
	}
	return scans, l.confirmLeaders(ctx, t.Partitions)
}

// confirmLeaders asks the followers in each ISR for a higher leader epoch. A leader can be replaced
// before it knows, and then lacks the newest records. Its successor is one of those followers.
func (l *Log) confirmLeaders(ctx context.Context, partitions []kmsg.MetadataResponseTopicPartition) error {
	followers, epochs := map[int32]bool{}, map[int32]int32{}
	for _, p := range partitions {
		epochs[p.Partition] = p.LeaderEpoch
		for _, id := range p.ISR {
			if id != p.Leader {
				followers[id] = true
			}
		}
	}
	for id := range followers {
		t, err := l.describe(ctx, l.Client.Broker(int(id)))
		if err != nil {
			return MayPass(fmt.Errorf("broker %d does not confirm the leaders of topic %s: %w", id, l.Topic, err))
		}
		for _, p := range t.Partitions {
			if epoch, read := epochs[p.Partition]; read && (p.LeaderEpoch > epoch || t.TopicID != l.ID) {
				return &UnavailableError{fmt.Errorf("the brokers disagree on the leader of %s [%d]", l.Topic, p.Partition)}
			}
		}
	}
	return nil
}
