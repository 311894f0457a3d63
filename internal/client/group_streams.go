package client

import (
	"context"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// StreamsTasks are the tasks of a member of a streams group (KIP-1071), named as
// Kafka Streams does: SUBTOPOLOGY_PARTITION.
type StreamsTasks struct {
	Process string   `json:"process"`
	Active  []string `json:"active"`
	Standby []string `json:"standby"`
	Warmup  []string `json:"warmup"`
}

// describeStreams is describeShare for a streams group. The assignment of a
// member has the input partitions of its active tasks.
func describeStreams(ctx context.Context, coordinator *kgo.Broker, name string) (Group, bool) {
	resp, err := (&kmsg.StreamsGroupDescribeRequest{Groups: []string{name}}).RequestWith(ctx, coordinator)
	if err != nil || len(resp.Groups) != 1 || notOfType(resp.Groups[0].ErrorCode) {
		return Group{}, false
	}
	g := resp.Groups[0]
	d := Group{
		Name: name, Type: StreamsGroup, State: g.State, ProtocolType: StreamsGroup, Epoch: &g.Epoch,
		AssignmentEpoch: &g.AssignmentEpoch, Members: []GroupMember{}, Error: NewProblem(kerr.ErrorForCode(g.ErrorCode), Deref(g.ErrorMessage)),
	}
	inputs := inputTopics(g.Topology)
	for _, m := range g.Members {
		set := kadm.TopicsSet{}
		for _, tasks := range m.Assignment.ActiveTasks {
			for _, topic := range inputs[tasks.SubtopologyID] {
				set.Add(topic, tasks.Partitions...)
			}
		}
		d.Members = append(d.Members, GroupMember{
			ID: m.MemberID, InstanceID: m.InstanceID, ClientID: m.ClientID, Host: m.ClientHost, Epoch: &m.MemberEpoch, Assignment: SortedPartitions(set),
			Tasks: &StreamsTasks{m.ProcessID, taskNames(m.Assignment.ActiveTasks), taskNames(m.Assignment.StandbyTasks), taskNames(m.Assignment.WarmupTasks)},
		})
	}
	return d, true
}

// inputTopics returns the topics that each subtopology reads.
func inputTopics(topology *kmsg.StreamsGroupDescribeResponseGroupTopology) map[string][]string {
	if topology == nil {
		return nil
	}
	inputs := map[string][]string{}
	for _, s := range topology.Subtopologies {
		inputs[s.SubtopologyID] = s.SourceTopics
		for _, t := range s.RepartitionSourceTopics {
			inputs[s.SubtopologyID] = append(inputs[s.SubtopologyID], t.Topic)
		}
	}
	return inputs
}

func taskNames(tasks []kmsg.TaskIDs) []string {
	names := []string{}
	for _, t := range tasks {
		for _, p := range slices.Sorted(slices.Values(t.Partitions)) {
			names = append(names, t.SubtopologyID+"_"+strconv.Itoa(int(p)))
		}
	}
	return names
}
