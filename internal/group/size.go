package group

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
)

// Fixed memory overhead of the parts of a response, in bytes.
const (
	memberBytes    = 256
	partitionBytes = 64
	groupBytes     = 128
)

// sizeOf estimates the size in bytes of a response that can be large. It returns 0 for
// other responses.
func sizeOf(response any) (n int64) {
	switch r := response.(type) {
	case *kmsg.JoinGroupResponse:
		for _, m := range r.Members {
			n += memberBytes + int64(len(m.ProtocolMetadata))
		}
	case *StreamsReply:
		n = int64(len(r.ActiveTasks)+len(r.StandbyTasks)+len(r.WarmupTasks)) * partitionBytes
		for _, e := range r.PartitionsByUserEndpoint {
			n += groupBytes + int64(len(e.ActivePartitions)+len(e.StandbyPartitions))*partitionBytes
		}
	case *kmsg.SyncGroupResponse:
		n = int64(len(r.MemberAssignment))
	case *kmsg.OffsetCommitResponse:
		for _, t := range r.Topics {
			n += int64(len(t.Partitions)) * partitionBytes
		}
	case *kmsg.OffsetFetchResponse:
		for _, g := range r.Groups {
			for _, t := range g.Topics {
				n += fetchedBytes(t.Partitions)
			}
		}
	case *kmsg.ListGroupsResponse:
		n = int64(len(r.Groups)) * groupBytes
	case *kmsg.DescribeGroupsResponse:
		for _, g := range r.Groups {
			for _, m := range g.Members {
				n += memberBytes + int64(len(m.ProtocolMetadata)+len(m.MemberAssignment))
			}
		}
	case *kmsg.ConsumerGroupDescribeResponse:
		for _, g := range r.Groups {
			for _, m := range g.Members {
				n += memberBytes + assignedBytes(m.Assignment.TopicPartitions) + assignedBytes(m.TargetAssignment.TopicPartitions)
			}
		}
	case *kmsg.ShareGroupDescribeResponse:
		n = shareGroupsBytes(r.Groups)
	case *kmsg.StreamsGroupDescribeResponse:
		n = streamsGroupsBytes(r.Groups)
	}
	return n
}

// shareGroupsBytes returns the memory used by described share groups.
func shareGroupsBytes(groups []kmsg.ShareGroupDescribeResponseGroup) (n int64) {
	for _, g := range groups {
		for _, m := range g.Members {
			n += memberBytes
			for _, t := range m.Assignment.TopicPartitions {
				n += partitionBytes + 4*int64(len(t.Partitions))
			}
		}
	}
	return n
}

// streamsGroupsBytes returns the memory used by described streams groups.
func streamsGroupsBytes(groups []kmsg.StreamsGroupDescribeResponseGroup) (n int64) {
	for _, g := range groups {
		if g.Topology != nil {
			for _, s := range g.Topology.Subtopologies {
				n += groupBytes * int64(1+len(s.StateChangelogTopics)+len(s.RepartitionSourceTopics))
			}
		}
		for _, m := range g.Members {
			n += memberBytes + partitionBytes*int64(len(m.ClientTags))
			n += tasksBytes(m.Assignment.ActiveTasks, m.Assignment.StandbyTasks, m.Assignment.WarmupTasks)
			n += tasksBytes(m.TargetAssignment.ActiveTasks, m.TargetAssignment.StandbyTasks, m.TargetAssignment.WarmupTasks)
		}
	}
	return n
}

func tasksBytes(lists ...[]kmsg.TaskIDs) (n int64) {
	for _, tasks := range lists {
		for _, t := range tasks {
			n += partitionBytes + 4*int64(len(t.Partitions))
		}
	}
	return n
}

// fetchedBytes returns the size of a topic's offsets.
func fetchedBytes(partitions []kmsg.OffsetFetchResponseGroupTopicPartition) (n int64) {
	for _, p := range partitions {
		n += partitionBytes
		if p.Metadata != nil {
			n += int64(len(*p.Metadata))
		}
	}
	return n
}

// assignedBytes returns the size of an assignment.
func assignedBytes(topics []kmsg.AssignmentTopicPartition) (n int64) {
	for _, t := range topics {
		n += partitionBytes + 4*int64(len(t.Partitions))
	}
	return n
}

// parkedLeast is the minimum of a shard for replies that wait for a commit.
const parkedLeast = 64 << 10

// maxParked is coordinator.Options.MaxParked.
func (c *Coordinator) maxParked() int64 {
	o := c.options.Config()
	all := config.MemoryGroupResponses.Of(o.Ottla.MemoryMax)
	return max(parkedLeast, all/int64(max(1, o.Offsets.Partitions)))
}
