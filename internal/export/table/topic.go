package table

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client"
)

// Cluster is the way to Kafka.
type Cluster struct {
	Client *kgo.Client
	// Timeout limits each lookup.
	Timeout time.Duration
}

// topic is what the brokers say of a topic. It must be newer than the positions that it is compared with.
type topic struct {
	name      string
	id        [16]byte
	clusterID string
	leaders   map[int32]int32
	// bounds end before the first open transaction.
	bounds map[int32]*client.Bounds
}

func (t topic) origin() origin {
	return origin{t.clusterID, base64.RawURLEncoding.EncodeToString(t.id[:])}
}

func (t topic) partitions() []int32 { return slices.Sorted(maps.Keys(t.bounds)) }

// retainsBefore reports whether a partition's log starts before a position.
func (t topic) retainsBefore(number int32, p position) bool { return t.bounds[number].Start < p.Offset }

func (c Cluster) lookUp(ctx context.Context, name string) (topic, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	t := topic{name: name, leaders: map[int32]int32{}, bounds: map[int32]*client.Bounds{}}
	req := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}} // kadm would answer from a cache
	meta, err := req.RequestWith(ctx, c.Client)
	if err == nil && len(meta.Topics) == 1 {
		t.id, err = meta.Topics[0].TopicID, kerr.ErrorForCode(meta.Topics[0].ErrorCode)
		for _, p := range meta.Topics[0].Partitions {
			t.leaders[p.Partition] = p.Leader
		}
	}
	if err != nil {
		return t, fmt.Errorf("topic %s: %w", name, err)
	}
	t.clusterID = *cmp.Or(meta.ClusterID, new(""))
	bounds, err := client.ListBounds(ctx, c.Client, client.Selection{Topics: []string{name}, Committed: true})
	if err != nil {
		return t, fmt.Errorf("the offsets of topic %s: %w", name, err)
	}
	for p, b := range bounds {
		t.bounds[p.Number] = b
	}
	return t, nil
}

// verify checks that the offsets below some positions still stand for the records that were read.
func (d Destination) verify(ctx context.Context, t topic, s state, at positions, groups []string) error {
	if err := d.verifyOffsets(ctx, t, s, at); err != nil {
		return err
	}
	return d.verifyRecords(ctx, t, at, groups)
}

// verifyOffsets is the part of verify that reads no record.
func (c Cluster) verifyOffsets(ctx context.Context, t topic, s state, at positions) error {
	switch {
	case s.Topic != t.name:
		return stopf("the table has the records of topic %s: write %s to a table of its own", s.Topic, t.name)
	case s.origin != t.origin():
		return stopf("topic %s was created again or is in another cluster: the table was written from topic id %s in cluster %s. "+
			"If the topic is a mirror or a restored copy, give --accept-copy. Otherwise, write to a new table", t.name, s.TopicID, s.ClusterID)
	}
	var epochs kadm.OffsetForLeaderEpochRequest
	for number, p := range at {
		switch b := t.bounds[number]; {
		case b == nil:
			return fmt.Errorf("the cluster does not list partition %d of topic %s", number, t.name)
		case t.retainsBefore(number, p) && p.Epoch >= 0:
			epochs.Add(t.name, number, p.Epoch)
		case p.Offset > b.End:
			return truncated(number, p)
		}
	}
	return c.verifyEpochs(ctx, t.name, epochs, at)
}

func (c Cluster) verifyEpochs(ctx context.Context, topic string, epochs kadm.OffsetForLeaderEpochRequest, at positions) error {
	if len(epochs) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	ends, err := kadm.NewClient(c.Client).OffsetForLeaderEpoch(ctx, epochs)
	for number, end := range ends[topic] {
		if p := at[number]; end.Err == nil && (end.EndOffset < p.Offset || end.LeaderEpoch < p.Epoch) {
			return truncated(number, p)
		}
		err = cmp.Or(err, end.Err)
	}
	if err != nil {
		return fmt.Errorf("the leader epochs of topic %s: %w", topic, err)
	}
	return nil
}

func truncated(partition int32, p position) error {
	return stopf("partition %d no longer has the record that was read at offset %d. "+
		"After a restore or an unclean election, its offsets refer to other records. Write to a new table", partition, p.Offset-1)
}

// gaps returns what is gone between some verified positions and the starts of their logs.
func (t topic) gaps(at positions) (all []Gap) {
	for _, number := range slices.Sorted(maps.Keys(at)) {
		if next, start := at[number].Offset, t.bounds[number].Start; next < start {
			all = append(all, Gap{number, next, start - 1})
		}
	}
	return all
}

func gapError(gaps []Gap) error {
	var texts []string
	for _, g := range gaps {
		texts = append(texts, g.String())
	}
	return stopf("%.1000s were deleted before the table had them. To record the gap and continue, give --accept-gap", strings.Join(texts, ", "))
}
