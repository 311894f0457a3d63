package workload

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/testkit/history"
)

// ParseValue returns the value of a record, 0 if the workload has not written it.
func ParseValue(text []byte) history.Value {
	v, _ := strconv.Atoi(string(bytes.TrimSpace(text)))
	return history.Value(v)
}

func recordOf(r *kgo.Record) history.Record {
	return history.Record{Partition: history.Partition{Topic: r.Topic, ID: r.Partition}, Offset: r.Offset, Value: ParseValue(r.Value)}
}

// poll waits for records or an error.
func (c *client) poll(ctx context.Context) []history.Record {
	fetches := c.kafka.PollFetches(ctx)
	c.note(fetches.Err())
	var records []history.Record
	for r := range fetches.RecordsAll() {
		records = append(records, recordOf(r))
	}
	return records
}

// read reads all partitions of Topic from their start. It names a rack, so it
// reads from followers if the cluster offers that.
func (c *client) read(ctx context.Context) error {
	// franz-go stays with a dead follower until this interval ends or the leader
	// epoch changes. As in Kafka, a smaller ISR does not change the epoch.
	recheck := kgo.RecheckPreferredReplicaInterval(5 * time.Second)
	if err := c.connect(ctx, kgo.ConsumeTopics(Topic), kgo.Rack("rack1"), recheck); err != nil {
		return err
	}
	for c.pause(ctx) {
		for _, r := range c.poll(ctx) {
			c.History.Read(history.Reader{Name: c.instance()}, r)
			c.successes.Add(1)
		}
	}
	return ctx.Err()
}

// inGroup returns the options of a member. The seed chooses the protocol.
func (c *client) inGroup(group string) []kgo.Opt {
	opts := []kgo.Opt{
		kgo.ConsumerGroup(group), kgo.ConsumeTopics(Topic), kgo.DisableAutoCommit(),
		kgo.SessionTimeout(6 * time.Second), kgo.RebalanceTimeout(4 * time.Second), kgo.HeartbeatInterval(time.Second),
	}
	if c.options.Seed%2 == 0 {
		opts = append(opts, kgo.ServerSideBalancer())
	}
	return opts
}

// readInGroup reads Topic in a group and commits after each poll.
func (c *client) readInGroup(ctx context.Context) error {
	if err := c.connect(ctx, c.inGroup("members")...); err != nil {
		return err
	}
	for sleep(ctx, c.drawPause(3)) {
		records := c.poll(ctx)
		for _, r := range records {
			c.History.Read(history.Reader{Name: "members", Group: true}, r)
		}
		if len(records) > 0 && c.note(c.kafka.CommitUncommittedOffsets(ctx)) {
			c.successes.Add(1)
		}
	}
	return ctx.Err()
}

// readShared reads Topic in a share group, and releases some records.
func (c *client) readShared(ctx context.Context) error {
	var acked everyPartition
	err := c.connect(ctx, kgo.ShareGroup(shareGroup), kgo.ConsumeTopics(Topic), kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
		for _, r := range results {
			if c.note(r.Err) && acked.add(r.Partition) {
				c.successes.Add(1)
			}
		}
	}))
	for err == nil && sleep(ctx, c.drawPause(3)) {
		for _, r := range c.poll(ctx) {
			c.History.Read(history.Reader{Name: shareGroup, Shared: true}, r)
		}
		if c.rand.IntN(10) == 0 {
			c.kafka.MarkAcks(kgo.AckRelease)
		}
	}
	return err
}

// atOnce is too short for a retry or a failover.
const atOnce = 100 * time.Millisecond

// commitOffsets uses a committed offset as a register (G5). It fetches the
// offset and then commits a new one, each with a single request.
//
// The fetch must return the last acknowledged offset, or one whose commit had no
// clear answer. A coordinator that does not know yet that it was replaced may
// return an older one. So a fetch counts only if the same broker acknowledges the
// next commit at once.
func (c *client) commitOffsets(ctx context.Context) error {
	acked, next, unclear := int64(-1), int64(0), map[int64]bool{}
	return c.repeat(ctx, 1, func(ctx context.Context) error {
		coordinator := c.admin().FindGroupCoordinators(ctx, c.name)[c.name]
		if coordinator.Err != nil {
			return coordinator.Err
		}
		broker, start := c.kafka.Broker(int(coordinator.NodeID)), time.Now()
		got, err := fetchOffset(ctx, broker, c.name, c.topicID)
		if err != nil {
			return err
		}
		next++
		if err := commitOffset(ctx, broker, c.name, c.topicID, next); err != nil {
			unclear[next] = true
			return err
		}
		if got != acked && !unclear[got] && time.Since(start) < atOnce {
			c.History.Report("offset-regress", "broker %d returned the committed offset %d after %d was acknowledged", coordinator.NodeID, got, acked)
		}
		acked = next
		return nil
	})
}

func fetchOffset(ctx context.Context, broker kmsg.Requestor, group string, topicID [16]byte) (int64, error) {
	req := kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{{
		Group: group, MemberEpoch: -1, Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: Topic, TopicID: topicID, Partitions: []int32{0}}},
	}}}
	resp, err := req.RequestWith(ctx, broker)
	if err == nil {
		err = kerr.ErrorForCode(resp.Groups[0].ErrorCode)
	}
	if err != nil {
		return 0, err
	}
	p := resp.Groups[0].Topics[0].Partitions[0]
	// The register may be beyond the log end, so an unclean election may lower it (G11). Its metadata stays.
	if p.Metadata != nil {
		if committed, err := strconv.ParseInt(*p.Metadata, 10, 64); err == nil && p.Offset >= 0 {
			p.Offset = max(p.Offset, committed)
		}
	}
	return p.Offset, kerr.ErrorForCode(p.ErrorCode)
}

func commitOffset(ctx context.Context, broker kmsg.Requestor, group string, topicID [16]byte, offset int64) error {
	req := kmsg.OffsetCommitRequest{Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{
		Topic: Topic, TopicID: topicID, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{
			Offset: offset, LeaderEpoch: -1, Metadata: new(strconv.FormatInt(offset, 10)),
		}},
	}}}
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

// watchEnd lists the high watermarks and the last stable offsets of Topic.
func (c *client) watchEnd(ctx context.Context) error {
	return c.repeat(ctx, 1, func(ctx context.Context) error {
		_, err := c.listEnd(ctx, c.anyPartition(), c.rand.IntN(2) == 0)
		return err
	})
}

func (c *client) listEnd(ctx context.Context, p history.Partition, stable bool) (int64, error) {
	asked := time.Now()
	is, err := c.listOffset(ctx, p, -1, stable)
	if err == nil {
		c.History.Listed(c.name, history.End{Partition: p, Stable: stable, Epoch: is.LeaderEpoch, Offset: is.Offset, At: asked})
	}
	return is.Offset, err
}

func (c *client) listOffset(ctx context.Context, p history.Partition, timestamp int64, stable bool) (is kmsg.ListOffsetsResponseTopicPartition, _ error) {
	req := kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{
		Topic: p.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: p.ID, CurrentLeaderEpoch: -1, Timestamp: timestamp}},
	}}}
	if stable {
		req.IsolationLevel = 1
	}
	resp, err := req.RequestWith(ctx, c.kafka)
	if err != nil {
		return is, err
	}
	is = resp.Topics[0].Partitions[0]
	return is, kerr.ErrorForCode(is.ErrorCode)
}

// checkedPartitions are those that the history covers.
func checkedPartitions() []history.Partition {
	partitions := []history.Partition{{Topic: copiesTopic}}
	for id := range int32(Partitions) {
		partitions = append(partitions, history.Partition{Topic: Topic, ID: id})
	}
	return partitions
}

// awaitStable waits until the transactions that the clients have left open have ended.
func (c *client) awaitStable(ctx context.Context) error {
	if err := c.connect(ctx); err != nil {
		return err
	}
	for open := checkedPartitions(); len(open) > 0; {
		open = slices.DeleteFunc(open, func(p history.Partition) bool {
			end, err1 := c.listEnd(ctx, p, false)
			stable, err2 := c.listEnd(ctx, p, true)
			return c.note(errors.Join(err1, err2)) && stable >= end
		})
		if !c.pause(ctx) {
			return fmt.Errorf("transactions stay open in %v", open)
		}
	}
	return nil
}

// checkLogs writes a last record to each partition, reads up to these records,
// and checks the history.
func (c *client) checkLogs(ctx context.Context) error {
	if err := c.connect(ctx, kgo.ConsumeTopics(Topic, copiesTopic)); err != nil {
		return err
	}
	unread := map[history.Value]history.Partition{}
	for _, p := range checkedPartitions() {
		unread[c.send(ctx, history.Send{To: p, Producer: c.instance()}, func(_ *kgo.Record, err error) { c.note(err) })] = p
	}
	var final []history.Record
	for len(unread) > 0 {
		if ctx.Err() != nil {
			return fmt.Errorf("the last values were not written or cannot be read: %v", unread)
		}
		for _, r := range c.poll(ctx) {
			final = append(final, r)
			delete(unread, r.Value)
		}
	}
	c.History.Check(final)
	return nil
}
