package controller

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// AlterPartitionReassignments starts or cancels partition reassignments (KIP-455,
// KIP-860). kmsg calls it AlterPartitionAssignments.
func (c *Controller) AlterPartitionReassignments(ctx context.Context, req *kmsg.AlterPartitionAssignmentsRequest) *kmsg.AlterPartitionAssignmentsResponse {
	resp, err := submitWithin(ctx, c, req.TimeoutMillis, func(v *view) (outcome[*kmsg.AlterPartitionAssignmentsResponse], error) {
		records, resp := alterPartitionReassignments(v, req)
		return outcome[*kmsg.AlterPartitionAssignmentsResponse]{records: records, reply: resp}, bounded(records)
	})
	if err != nil {
		resp = req.ResponseKind().(*kmsg.AlterPartitionAssignmentsResponse)
		resp.ErrorCode, resp.ErrorMessage = code(err), text(err)
	}
	return resp
}

func alterPartitionReassignments(v *view, req *kmsg.AlterPartitionAssignmentsRequest) ([]metadata.Message, *kmsg.AlterPartitionAssignmentsResponse) {
	resp := req.ResponseKind().(*kmsg.AlterPartitionAssignmentsResponse)
	resp.AllowReplicationFactorChange = req.AllowReplicationFactorChange
	if len(req.Topics) == 0 {
		resp.ErrorMessage = new(string) // Kafka sends "", not null, for an empty request
	}
	anyFactor := req.Version < 1 || req.AllowReplicationFactorChange
	var records []metadata.Message
	for i := range req.Topics {
		t := &req.Topics[i]
		topic := kmsg.NewAlterPartitionAssignmentsResponseTopic()
		topic.Topic = t.Topic
		var yielded []metadata.Message
		for _, p := range t.Partitions {
			m, err := reassign(v, t.Topic, p.Partition, p.Replicas, anyFactor)
			if m != nil {
				records = append(records, m)
				if yielded == nil {
					yielded = yieldReplicas(v, t.Topic, p.Partition, p.Replicas)
				}
			}
			result := kmsg.NewAlterPartitionAssignmentsResponseTopicPartition()
			result.Partition, result.ErrorCode, result.ErrorMessage = p.Partition, code(err), text(err)
			topic.Partitions = append(topic.Partitions, result)
		}
		records = append(records, yielded...)
		resp.Topics = append(resp.Topics, topic)
	}
	return records, resp
}

// reassign decides one partition; the message is nil when nothing changes.
func reassign(v *view, name string, index int32, target []int32, anyFactor bool) (metadata.Message, error) {
	t := v.img.TopicByName(name)
	if t == nil {
		return nil, protocol.Errorf(protocol.UnknownTopicOrPartition, "Unable to find a topic named %s.", name)
	}
	p := t.Partition(index)
	if p == nil {
		return nil, protocol.Errorf(protocol.UnknownTopicOrPartition, "Unable to find partition %s:%d.", name, index)
	}
	change := v.change(t, p)
	var err error
	if target == nil {
		err = cancelReassignment(v, t, p, change)
	} else {
		err = cmp.Or(beginReassignment(v, p, target, anyFactor, change), v.checkFactor(name, p, len(target)))
	}
	if err == nil {
		err = v.admitReplicas(name, without(target, p.Replicas))
	}
	if err != nil {
		return nil, err
	}
	if m := change.build(); m != nil {
		return m, nil
	}
	return nil, nil
}

// staying returns the replicas that a partition has when its reassignment, if any, is complete.
func staying(p *metadata.Partition) []int32 { return without(union(p.Replicas, p.Adding), p.Removing) }

// beginReassignment starts a reassignment to target. Until it completes, the partition
// has both the old and the new replicas. build completes it immediately if the ISR
// allows.
func beginReassignment(v *view, p *metadata.Partition, target []int32, anyFactor bool, change *partitionChange) error {
	if err := v.checkReplicas(target, -1); err != nil {
		return err
	}
	if stay := staying(p); !anyFactor && len(stay) != len(target) {
		return protocol.Errorf(protocol.InvalidReplicationFactor, "The replication factor is changed from %d to %d", len(stay), len(target))
	}
	// Both lists are sorted, as Kafka's. They replace those of a reassignment in
	// progress, or it could wait for a replica that it removes.
	removing, adding := without(p.Replicas, target), without(target, without(p.Replicas, p.Adding))
	slices.Sort(removing)
	slices.Sort(adding)
	change.replicas = append(slices.Clone(target), removing...)
	change.removing, change.adding = removing, adding
	return nil
}

// cancelReassignment restores the original replicas. If none of them is in sync, this
// is an unclean election, which the topic must allow.
func cancelReassignment(v *view, t *metadata.Topic, p *metadata.Partition, change *partitionChange) error {
	if !p.Reassigning() {
		return protocol.NoReassignmentInProgress
	}
	unclean := v.uncleanElections(t.Name)
	change.replicas = without(p.Replicas, p.Adding)
	change.isr = without(p.ISR, p.Adding)
	change.removing, change.adding = nil, nil
	if len(change.isr) == 0 {
		if !unclean {
			return protocol.Errorf(protocol.InvalidReplicaAssignment,
				"Unable to revert partition assignment for %s:%d because it would require an unclean leader election.", t.Name, p.ID)
		}
		if !ComparesLogs(v.img, change.replicas) {
			change.isr = change.replicas[:1]
		}
	}
	if unclean {
		change.election = electUnclean
	}
	return nil
}
