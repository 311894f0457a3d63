package workload

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
)

// KeyWorker is the kind of client that writes keyed records, and works them off in a share group with
// ottla.share.order=key. It sends its own requests, because its checks need to know when a fetch was sent.
const KeyWorker = "key-worker"

const keyedTopic, orderedGroup = "keyed", "ordered"

// keyOrder is what all key workers know of their one partition.
type keyOrder struct {
	mu sync.Mutex
	// keys has the records that were written or delivered, by offset. finished has those
	// for which a worker has begun to send an acceptance or a rejection.
	keys     map[int64]string
	finished map[int64]bool
	// newest is the highest delivered offset of each key.
	newest map[string]int64
}

func (c *client) prepareKeyWorkers(ctx context.Context) error {
	if !slices.ContainsFunc(c.clients, func(other *client) bool { return other.kind == KeyWorker }) {
		return nil
	}
	c.order.keys, c.order.finished, c.order.newest = map[int64]string{}, map[int64]bool{}, map[string]int64{}
	for _, set := range [][2]string{
		{config.ShareOrder, "key"}, {"share.auto.offset.reset", "earliest"}, {"share.delivery.count.limit", "25"},
		{"ottla.share.retry.backoff.ms", strconv.FormatInt(c.options.Backoff.Milliseconds(), 10)}, {"ottla.share.retry.backoff.max.ms", "1000"},
	} {
		if err := alter(ctx, c.kafka, kmsg.ConfigResourceTypeGroupConfig, orderedGroup, set[0], &set[1]); err != nil {
			return err
		}
	}
	_, err := c.admin().CreateTopic(ctx, 1, -1, map[string]*string{"retention.ms": new("-1")}, keyedTopic)
	if errors.Is(err, kerr.TopicAlreadyExists) {
		return nil
	}
	return err
}

func (c *client) workOnKeys(ctx context.Context) error {
	return c.repeat(ctx, 1, func(limited context.Context) error {
		for range 1 + c.rand.IntN(2) {
			c.kafka.TryProduce(ctx, &kgo.Record{Topic: keyedTopic, Key: []byte{'a' + byte(c.rand.IntN(6))}}, func(r *kgo.Record, err error) {
				if err == nil {
					c.order.written(r)
				}
			})
		}
		listed, err := c.admin().ListTopics(limited, keyedTopic)
		if err = cmp.Or(err, listed.Error()); err != nil {
			return err
		}
		topic := listed[keyedTopic]
		return c.workOnce(limited, c.kafka.Broker(int(topic.Partitions[0].Leader)), topic.ID)
	})
}

var errNoRecord = errors.New("no record of the ordered group was free")

// workOnce fetches in a new session, and acknowledges.
//
// A record may arrive after a later one of its key: from a leader that has been replaced, or after
// its lock has expired. But if it was fetched after the later one had arrived, no leader may confirm it.
func (c *client) workOnce(ctx context.Context, leader *kgo.Broker, topicID [16]byte) error {
	c.order.mu.Lock()
	newest := maps.Clone(c.order.newest)
	c.order.mu.Unlock()
	member := c.name + "-" + strconv.FormatUint(c.rand.Uint64(), 36)
	records, err := c.fetchKeyed(ctx, leader, member, topicID)
	if err != nil || len(records) == 0 {
		return cmp.Or(err, errNoRecord)
	}
	for _, r := range records {
		if earlier, overtaken := c.order.delivered(r); overtaken {
			c.History.Report("key-overtaken", "offset %d was delivered although no worker has finished offset %d of its key", r.Offset, earlier)
		}
	}
	c.pause(ctx)
	if err := c.acknowledgeKeyed(ctx, leader, member, topicID, records); err != nil {
		return err
	}
	for _, r := range records {
		if later := newest[string(r.Key)]; later > r.Offset {
			c.History.Report("key-regress", "offset %d was delivered and acknowledged after offset %d of its key had been delivered", r.Offset, later)
		}
	}
	return nil
}

// fetchKeyed returns the acquired records.
func (c *client) fetchKeyed(ctx context.Context, leader *kgo.Broker, member string, topicID [16]byte) ([]*kgo.Record, error) {
	req := &kmsg.ShareFetchRequest{
		GroupID: new(orderedGroup), MemberID: &member, MaxWaitMillis: 500, MinBytes: 1, MaxBytes: 1 << 20, MaxRecords: 10, BatchSize: 10,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: topicID, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}},
	}
	resp, err := req.RequestWith(ctx, leader)
	if err != nil || len(resp.Topics) == 0 {
		return nil, err
	}
	p := resp.Topics[0].Partitions[0]
	if p.ErrorCode == kerr.UnknownServerError.Code { // the group begins on the partition when a member joins
		join := &kmsg.ShareGroupHeartbeatRequest{GroupID: orderedGroup, MemberID: c.name, SubscribedTopicNames: []string{keyedTopic}}
		_, err = join.RequestWith(ctx, c.kafka)
	}
	o := kgo.ProcessFetchPartitionOpts{Topic: keyedTopic}
	parsed, _ := kgo.ProcessFetchPartition(o, &kmsg.FetchResponseTopicPartition{RecordBatches: p.Records}, nil, nil)
	return slices.DeleteFunc(parsed.Records, func(r *kgo.Record) bool {
		return !slices.ContainsFunc(p.AcquiredRecords, func(a kmsg.ShareFetchResponseTopicPartitionAcquiredRecord) bool {
			return a.FirstOffset <= r.Offset && r.Offset <= a.LastOffset
		})
	}), cmp.Or(err, kerr.ErrorForCode(p.ErrorCode), parsed.Err)
}

// acknowledgeKeyed accepts most records, releases or rejects some, and closes the session.
func (c *client) acknowledgeKeyed(ctx context.Context, leader *kgo.Broker, member string, topicID [16]byte, records []*kgo.Record) error {
	const accept, release, reject = 1, 2, 3
	var p kmsg.ShareAcknowledgeRequestTopicPartition
	c.order.mu.Lock()
	for _, r := range records {
		kind := []int8{release, reject, accept, accept, accept, accept, accept, accept}[c.rand.IntN(8)]
		c.order.finished[r.Offset] = c.order.finished[r.Offset] || kind != release
		p.AcknowledgementBatches = append(p.AcknowledgementBatches, kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{
			FirstOffset: r.Offset, LastOffset: r.Offset, AcknowledgeTypes: []int8{kind},
		})
	}
	c.order.mu.Unlock()
	req := &kmsg.ShareAcknowledgeRequest{
		GroupID: new(orderedGroup), MemberID: &member, ShareSessionEpoch: -1,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{{TopicID: topicID, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{p}}},
	}
	resp, err := req.RequestWith(ctx, leader)
	if err != nil {
		return err
	}
	if resp.ErrorCode != 0 {
		return kerr.ErrorForCode(resp.ErrorCode)
	}
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

func (o *keyOrder) written(r *kgo.Record) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.keys[r.Offset] = string(r.Key)
}

// delivered notes a delivery, and finds an earlier record of the key that no worker has finished.
func (o *keyOrder) delivered(r *kgo.Record) (earlier int64, found bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	key := string(r.Key)
	o.keys[r.Offset], o.newest[key] = key, max(o.newest[key], r.Offset)
	for offset := range r.Offset {
		if o.keys[offset] == key && !o.finished[offset] {
			return offset, true
		}
	}
	return 0, false
}
