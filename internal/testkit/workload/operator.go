package workload

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	admin "ottla/internal/client"
	"ottla/internal/health"
)

// Drain cordons a broker and moves its replicas away, to spare if that has none of the
// partition yet. Call it until it returns nil.
func (w *Workload) Drain(ctx context.Context, broker, spare int32) error {
	c := w.newClient("operator", -1)
	if err := c.connect(ctx); err != nil {
		return err
	}
	defer c.kafka.Close()
	altered, err := c.admin().AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: "cordoned.log.dirs", Value: new("*")}}, broker)
	if err != nil {
		return err
	}
	topics, err := c.admin().ListTopicsWithInternal(ctx)
	if err = errors.Join(err, altered[0].Err); err != nil {
		return err
	}
	var moves kadm.AlterPartitionAssignmentsReq
	topics.EachPartition(func(p kadm.PartitionDetail) {
		if !slices.Contains(p.Replicas, broker) {
			return
		}
		var to []int32
		for _, id := range slices.Concat(p.Replicas, []int32{spare}, w.options.Brokers) {
			if id != broker && !slices.Contains(to, id) {
				to = append(to, id)
			}
		}
		moves.Assign(p.Topic, p.Partition, to[:3])
	})
	if len(moves) == 0 {
		return nil
	}
	_, err = c.admin().AlterPartitionAssignments(ctx, moves)
	return errors.Join(err, fmt.Errorf("%d topics are left", len(moves)))
}

// ElectUnclean does what 'ottla cluster elect --unclean --execute' does for a topic.
func (w *Workload) ElectUnclean(ctx context.Context, topic string) error {
	c := w.newClient("operator", -1)
	if err := c.connect(ctx); err != nil {
		return err
	}
	defer c.kafka.Close()
	_, err := c.admin().ElectLeaders(ctx, kadm.ElectLiveReplica, kadm.TopicsSet{topic: {0: {}}})
	return err
}

// CommandBucket sends a command of 'ottla bucket'.
func (w *Workload) CommandBucket(ctx context.Context, action string, names ...string) error {
	c := w.newClient("operator", -1)
	if err := c.connect(ctx); err != nil {
		return err
	}
	defer c.kafka.Close()
	return admin.CommandBucket(ctx, c.kafka, health.BucketCommand{Action: action, Names: names})
}

// Remove takes a stopped node out of the quorum and unregisters it. Call it until it returns nil.
func (w *Workload) Remove(ctx context.Context, node int32) error {
	c := w.newClient("operator", -1)
	if err := c.connect(ctx); err != nil {
		return err
	}
	defer c.kafka.Close()
	if err := c.removeVoter(ctx, node); err != nil {
		return err
	}
	resp, err := (&kmsg.UnregisterBrokerRequest{BrokerID: node}).RequestWith(ctx, c.kafka)
	if err != nil || resp.ErrorCode == kerr.BrokerIDNotRegistered.Code {
		return err
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}

func (c *client) removeVoter(ctx context.Context, node int32) error {
	req := kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)}}}
	resp, err := req.RequestWith(ctx, c.kafka)
	if err != nil {
		return err
	}
	if resp.ErrorCode != 0 {
		return kerr.ErrorForCode(resp.ErrorCode)
	}
	quorum := resp.Topics[0].Partitions[0]
	for _, v := range quorum.CurrentVoters {
		if v.ReplicaID == node {
			_, err := (&kmsg.RemoveRaftVoterRequest{VoterID: node, VoterDirectoryID: v.ReplicaDirectoryID}).RequestWith(ctx, c.kafka)
			return errors.Join(err, errors.New("it was still a voter"))
		}
	}
	return kerr.ErrorForCode(quorum.ErrorCode)
}

// Prefer makes a broker the preferred leader of each partition with three replicas that it has, and
// asks for the elections.
func (w *Workload) Prefer(ctx context.Context, broker int32) error {
	c := w.newClient("operator", -1)
	if err := c.connect(ctx); err != nil {
		return err
	}
	defer c.kafka.Close()
	topics, err := c.admin().ListTopicsWithInternal(ctx)
	if err != nil {
		return err
	}
	var orders kadm.AlterPartitionAssignmentsReq
	topics.EachPartition(func(p kadm.PartitionDetail) {
		if i := slices.Index(p.Replicas, broker); i > 0 && len(p.Replicas) == 3 {
			p.Replicas[0], p.Replicas[i] = broker, p.Replicas[0]
			orders.Assign(p.Topic, p.Partition, p.Replicas)
		}
	})
	if _, err = c.admin().AlterPartitionAssignments(ctx, orders); err != nil {
		return err
	}
	_, err = c.admin().ElectLeaders(ctx, kadm.ElectPreferredReplica, nil)
	return err
}
