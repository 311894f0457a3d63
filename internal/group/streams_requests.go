package group

import (
	"context"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/coordinator"
	"ottla/internal/group/streams"
	"ottla/internal/metadata"
	"ottla/internal/meter"
	"ottla/internal/protocol"
)

// servesStreams tells whether streams.version and
// group.coordinator.rebalance.protocols enable streams groups.
func (c *Coordinator) servesStreams() bool {
	return c.runtime.Image().Feature(metadata.FeatureStreamsVersion) >= 1 && c.options.Config().StreamsGroups.Enabled
}

// StreamsGroupHeartbeat answers StreamsGroupHeartbeat, versions 0–1. The caller has
// checked the names of the topics.
func (c *Coordinator) StreamsGroupHeartbeat(ctx context.Context, client Client, req *kmsg.StreamsGroupHeartbeatRequest) *StreamsReply {
	if !c.servesStreams() {
		return RefuseStreams(protocol.UnsupportedVersion, nil)
	}
	if fail := checkStreamsHeartbeat(req); fail != nil {
		return RefuseStreams(fail.code, &fail.message)
	}
	reply, err := ask[*StreamsReply](ctx, c, req.Group, func(m *Machine, at coordinator.Moment, to coordinator.Ticket) coordinator.Output {
		return m.StreamsGroupHeartbeat(at, to, client, req)
	})
	if err != nil {
		return RefuseStreams(c.options.Code(err), nil)
	}
	return reply
}

// checkStreamsHeartbeat refuses what no member may send, in Kafka's order.
func checkStreamsHeartbeat(req *kmsg.StreamsGroupHeartbeatRequest) *refusal {
	topology := &streams.TopologyValue{}
	if req.Topology != nil {
		topology = streams.TopologyOf(req.Topology)
	}
	some := func(f func(streams.Subtopology) bool) bool { return slices.ContainsFunc(topology.Subtopologies, f) }
	join, silent := req.MemberEpoch == epochJoin, req.ActiveTasks == nil
	for _, rule := range []struct {
		broken  bool
		message string
	}{
		{some(func(s streams.Subtopology) bool { return len(s.SourceTopicRegex) > 0 }), "Regular expressions for source topics are not supported yet."},
		{blank(&req.MemberID), "MemberId can't be empty."},
		{blank(&req.Group), "GroupId can't be empty."},
		{blank(req.InstanceID), "InstanceId can't be empty."},
		{blank(req.RackID), "RackId can't be empty."},
		{join && req.RebalanceTimeoutMillis == -1, "RebalanceTimeoutMs must be provided in first request."},
		{join && (silent || len(req.ActiveTasks) > 0), "ActiveTasks must be empty when (re-)joining."},
		{join && (req.StandbyTasks == nil || len(req.StandbyTasks) > 0), "StandbyTasks must be empty when (re-)joining."},
		{join && (req.WarmupTasks == nil || len(req.WarmupTasks) > 0), "WarmupTasks must be empty when (re-)joining."},
		{join && req.Topology == nil, "Topology must be non-null when (re-)joining."},
		{req.MemberEpoch == epochLeaveStatic && req.InstanceID == nil, "InstanceId can't be null."},
		{req.MemberEpoch < epochLeaveStatic, "MemberEpoch is " + strconv.Itoa(int(req.MemberEpoch)) + ", but must be greater than or equal to -2."},
		{silent != (req.StandbyTasks == nil) || silent != (req.WarmupTasks == nil), "If one task-type is non-null, all must be non-null."},
		{!join && req.Topology != nil, "Topology can only be provided when (re-)joining."},
		{tooLong(&req.MemberID) || tooLong(req.RackID) || tooLong(req.ProcessID), "MemberId, RackId or ProcessId is too long."},
		{tooLong(req.InstanceID), "InstanceId is too long."},
		{req.UserEndpoint != nil && tooLong(&req.UserEndpoint.Host), "UserEndpoint is too long."},
		{some(func(s streams.Subtopology) bool { return tooLong(&s.SubtopologyID) }), "SubtopologyId is too long."},
		{oversized(req.ActiveTasks) || oversized(req.StandbyTasks) || oversized(req.WarmupTasks), "The list of tasks is too large."},
	} {
		if rule.broken {
			return &refusal{protocol.InvalidRequest, rule.message}
		}
	}
	if flaw := topology.Flaw(); flaw != "" {
		return &refusal{protocol.StreamsInvalidTopology, flaw}
	}
	return nil
}

func oversized(tasks []kmsg.TaskIDs) bool {
	n := 0
	for _, t := range tasks {
		if n += len(t.Partitions); n > streams.MaxTasks || len(t.SubtopologyID) > maxID {
			return true
		}
	}
	return false
}

// StreamsGroupDescribe answers StreamsGroupDescribe, versions 0–1, in the order of
// the request. See OffsetFetch for reqMeter.
func (c *Coordinator) StreamsGroupDescribe(ctx context.Context, reqMeter *meter.Meter, req *kmsg.StreamsGroupDescribeRequest) *kmsg.StreamsGroupDescribeResponse {
	resp := kmsg.NewPtrStreamsGroupDescribeResponse()
	describeEach(ctx, c, reqMeter, c.servesStreams(), req.Groups, (*Machine).StreamsGroupDescribe, func(id string, answer *kmsg.StreamsGroupDescribeResponse, code protocol.Code) {
		if code != protocol.None {
			resp.Groups = append(resp.Groups, kmsg.StreamsGroupDescribeResponseGroup{Group: id, ErrorCode: int16(code)})
			return
		}
		resp.Groups = append(resp.Groups, answer.Groups...)
	})
	return resp
}

// StreamsGroupDescribe describes one group, version 0.
func (m *Machine) StreamsGroupDescribe(at coordinator.Moment, to coordinator.Ticket, reqMeter *meter.Meter, id string) coordinator.Output {
	resp := kmsg.NewPtrStreamsGroupDescribeResponse()
	if g, fail := groupOf[*streamsGroup](m, id, Streams); fail != nil {
		resp.Groups = append(resp.Groups, kmsg.StreamsGroupDescribeResponseGroup{Group: id, ErrorCode: int16(fail.code), ErrorMessage: &fail.message})
	} else if reqMeter.Add(g.describedSize()) == nil {
		resp.Groups = append(resp.Groups, g.described(at.Image))
	}
	return coordinator.Answer(to, resp)
}

func (g *streamsGroup) describedSize() int {
	size := keptGroup + g.topology.size
	for id, m := range g.members {
		size += m.size() + partitionBytes*(len(m.Assigned)+len(g.target[id]))
	}
	return size
}

func (g *streamsGroup) described(image *metadata.Image) kmsg.StreamsGroupDescribeResponseGroup {
	d := kmsg.StreamsGroupDescribeResponseGroup{
		Group: g.groupID, State: g.state(), Epoch: g.meta.Epoch, AssignmentEpoch: g.assignment.AssignmentEpoch,
		Topology: g.topology.layOut(g.m, image).Describe(), AssignorName: new(config.StreamsAssignor),
	}
	for _, id := range slices.Sorted(maps.Keys(g.members)) {
		m := g.members[id]
		held := streams.Tasks{} // a task is the member's until it has confirmed the revocation (KAFKA-21182)
		maps.Copy(held, m.Revoking)
		maps.Copy(held, m.Assigned)
		member := kmsg.StreamsGroupDescribeResponseGroupMember{
			MemberID: id, MemberEpoch: m.Epoch, InstanceID: m.meta.InstanceID, RackID: m.meta.RackID,
			ClientID: m.meta.ClientID, ClientHost: m.meta.ClientHost, TopologyEpoch: m.meta.TopologyEpoch, ProcessID: m.meta.ProcessID,
			Assignment: held.Wire(), TargetAssignment: g.target[id].Wire(),
		}
		if e := m.meta.UserEndpoint; e != nil {
			member.UserEndpoint = &kmsg.StreamsGroupDescribeResponseGroupMemberUserEndpoint{Host: e.Host, Port: e.Port}
		}
		for _, tag := range m.meta.ClientTags {
			member.ClientTags = append(member.ClientTags, kmsg.StreamsGroupDescribeResponseGroupMemberClientTag{Key: tag.Key, Value: tag.Value})
		}
		d.Members = append(d.Members, member)
	}
	return d
}
