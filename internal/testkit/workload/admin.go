package workload

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func (c *client) admin() *kadm.Client {
	admin := kadm.NewClient(c.kafka)
	admin.SetTimeoutMillis(int32(requestTimeout.Milliseconds()))
	return admin
}

const shareGroup = "sharers"

func (c *client) configureShareGroup(ctx context.Context) error {
	if c.options.NoShareGroups {
		return nil
	}
	if ms := c.options.Backoff.Milliseconds(); ms > 0 {
		if err := alter(ctx, c.kafka, kmsg.ConfigResourceTypeGroupConfig, shareGroup, "ottla.share.retry.backoff.ms", new(strconv.FormatInt(ms, 10))); err != nil {
			return err
		}
	}
	return alter(ctx, c.kafka, kmsg.ConfigResourceTypeGroupConfig, shareGroup, "share.isolation.level", new("read_committed"))
}

func (c *client) createTopics(ctx context.Context) error {
	if err := c.connect(ctx); err != nil {
		return err
	}
	// First, so that each broker that knows the topic knows this, too.
	if err := c.configureShareGroup(ctx); err != nil {
		return err
	}
	if err := c.prepareConfigurer(ctx); err != nil {
		return err
	}
	if err := c.createDelayTopics(ctx); err != nil {
		return err
	}
	if err := c.prepareKeyWorkers(ctx); err != nil {
		return err
	}
	if err := c.createKeptTopics(ctx); err != nil {
		return err
	}
	for _, t := range []struct {
		name       string
		partitions int32
		configs    map[string]*string
	}{
		{Topic, Partitions, nil},
		{copiesTopic, 1, nil},
		{churnTopic, 1, map[string]*string{"segment.ms": new("1000"), "retention.ms": new("3000")}},
		{CompactedTopic, 1, map[string]*string{"cleanup.policy": new("compact"), "segment.ms": new("2000"), "min.cleanable.dirty.ratio": new("0.1")}},
	} {
		if _, err := c.admin().CreateTopic(ctx, t.partitions, -1, c.tiered(t.name, t.configs), t.name); err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
			return err
		}
	}
	listed, err := c.admin().ListTopics(ctx, Topic)
	c.topicID = listed[Topic].ID
	return errors.Join(err, listed.Error())
}

// topic is a topic whose creation was acknowledged.
type topic struct {
	name              string
	id                kadm.TopicID
	deleting, deleted bool // a deletion was requested, and acknowledged
}

// createAndDelete creates topics with new names, and deletes the oldest ones.
func (c *client) createAndDelete(ctx context.Context) error {
	const kept = 3
	names, oldest := 0, 0
	return c.repeat(ctx, 4, func(ctx context.Context) error {
		if len(c.topics)-oldest <= kept {
			names++
			created, err := c.admin().CreateTopic(ctx, 1, int16(min(2, len(c.options.Brokers))), nil, fmt.Sprint(c.instance(), "-", names))
			if err != nil {
				return err
			}
			if c.options.Created != nil {
				c.options.Created(created.ID)
			}
			c.topics = append(c.topics, topic{name: created.Topic, id: created.ID})
			return nil
		}
		t := &c.topics[oldest]
		oldest++
		_, err := c.admin().DeleteTopic(ctx, t.name)
		t.deleting, t.deleted = true, err == nil
		return err
	})
}

// recreate creates a topic, writes to it and deletes it, always under one name. A broker
// that was down meanwhile must not take the old records for the new topic's (P14).
func (c *client) recreate(ctx context.Context) error {
	if err := c.connect(ctx, kgo.DefaultProduceTopic(c.name), kgo.DisableIdempotentWrite()); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 3*requestTimeout)
	defer cancel()
	if _, err := c.admin().CreateTopic(ctx, 1, -1, c.tiered(c.kind, nil), c.name); err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
		return err
	}
	// A topic that was created with one broker alive may never get a leader again.
	writing, stop := context.WithTimeout(ctx, requestTimeout)
	defer stop()
	c.note(c.write(writing, kgo.StringRecord(c.instance())))
	sleep(ctx, min(c.drawPause(4), time.Second))
	_, err := c.admin().DeleteTopic(ctx, c.name)
	if err == nil {
		c.successes.Add(1)
	}
	return err
}

// checkTopics fails unless the acknowledged creations and deletions are in
// force. It compares ids, because a late copy of a request may create a deleted
// name again.
func (c *client) checkTopics(ctx context.Context) error {
	if err := c.connect(ctx); err != nil {
		return err
	}
	listed, err := c.admin().ListTopics(ctx)
	if err != nil {
		return err
	}
	for _, admin := range c.clients {
		for _, t := range admin.topics {
			if exists := listed[t.name].ID == t.id; exists && t.deleted || !exists && !t.deleting {
				return fmt.Errorf("an acknowledged change of topic %s is undone", t.name)
			}
		}
	}
	return nil
}

// move reassigns partitions, cancels reassignments, elects preferred leaders, and
// moves replicas between log dirs.
func (c *client) move(ctx context.Context) error {
	topics := []string{Topic, Topic, Topic, churnTopic, CompactedTopic, "__consumer_offsets", "__transaction_state"}
	if slices.Contains(c.options.Clients, Delayer) {
		topics = append(topics, DelayTopic, DelayTopic, dueTopic)
	}
	if len(c.options.Tiered) > 0 {
		topics = append(topics, "__ottla_tier", ErasedTopic)
	}
	return c.repeat(ctx, 6, func(ctx context.Context) error {
		replicas := slices.Clone(c.options.Brokers)
		c.rand.Shuffle(len(replicas), func(i, j int) { replicas[i], replicas[j] = replicas[j], replicas[i] })
		topic, partition := topics[c.rand.IntN(len(topics))], c.rand.Int32N(2)
		var req kadm.AlterPartitionAssignmentsReq
		switch c.rand.IntN(8) {
		case 0, 1:
			_, err := c.admin().ElectLeaders(ctx, kadm.ElectPreferredReplica, nil)
			return err
		case 2:
			req.CancelAssign(topic, partition)
		case 3, 4:
			return c.changeLogDir(ctx, replicas[0], kadm.TopicsSet{topic: {partition: {}}})
		default:
			req.Assign(topic, partition, replicas[:min(3, len(replicas))])
		}
		_, err := c.admin().AlterPartitionAssignments(ctx, req)
		return err
	})
}

func (c *client) changeLogDir(ctx context.Context, broker int32, replica kadm.TopicsSet) error {
	dirs, err := c.admin().DescribeBrokerLogDirs(ctx, broker, replica)
	if err != nil || len(dirs) < 2 {
		return err
	}
	_, err = c.admin().AlterBrokerReplicaLogDirs(ctx, broker, kadm.AlterReplicaLogDirsReq{dirs.Sorted()[c.rand.IntN(len(dirs))].Dir: replica})
	return err
}

// Alternate assigns partition 0 of Topic to replicas. After each pause it elects the
// other one of the first two, until ctx ends.
func (w *Workload) Alternate(ctx context.Context, replicas []int32, pause time.Duration) {
	c := w.newClient("alternator", -1)
	if !c.note(c.connect(ctx)) {
		return
	}
	defer c.kafka.Close()
	for replicas = slices.Clone(replicas); sleep(ctx, pause); {
		replicas[0], replicas[1] = replicas[1], replicas[0]
		_, err := c.admin().AlterPartitionAssignments(ctx, kadm.AlterPartitionAssignmentsReq{Topic: {0: replicas}})
		if c.note(err) {
			_, err = c.admin().ElectLeaders(ctx, kadm.ElectPreferredReplica, kadm.TopicsSet{Topic: {0: {}}})
			c.note(err)
		}
	}
}

// Assign tries once to reassign partition 0 of Topic.
func (w *Workload) Assign(ctx context.Context, replicas []int32) {
	c := w.newClient("assigner", -1)
	if !c.note(c.connect(ctx)) {
		return
	}
	defer c.kafka.Close()
	var req kadm.AlterPartitionAssignmentsReq
	req.Assign(Topic, 0, replicas)
	_, err := c.admin().AlterPartitionAssignments(ctx, req)
	c.note(err)
}
