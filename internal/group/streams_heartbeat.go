package group

import (
	"bytes"
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/coordinator"
	"ottla/internal/group/streams"
	"ottla/internal/protocol"
	"ottla/internal/recordschema"
)

// StreamsReply is the response to a StreamsGroupHeartbeat, and the internal topics
// that the group lacks. The caller creates them. Missing must not be changed. It is
// empty for a member with a stale topology.
type StreamsReply struct {
	*kmsg.StreamsGroupHeartbeatResponse
	Missing []kmsg.TopicInfo
}

func newStreamsReply() *StreamsReply {
	resp := kmsg.NewPtrStreamsGroupHeartbeatResponse()
	resp.Status = []streams.Status{} // nil would mean "unchanged"
	return &StreamsReply{StreamsGroupHeartbeatResponse: resp}
}

// RefuseStreams returns a reply with an error. message may be nil.
func RefuseStreams(code protocol.Code, message *string) *StreamsReply {
	reply := newStreamsReply()
	reply.ErrorCode, reply.ErrorMessage = int16(code), message
	return reply
}

// StreamsGroupHeartbeat decides a heartbeat that passed checkStreamsHeartbeat. The
// response is a *StreamsReply.
func (m *Machine) StreamsGroupHeartbeat(at coordinator.Moment, to coordinator.Ticket, c Client, req *kmsg.StreamsGroupHeartbeatRequest) coordinator.Output {
	m.heardFrom(req.Group)
	h := &streamsBeat{Machine: m, at: at, req: req, client: c, running: streams.Reported(req), reply: newStreamsReply()}
	steps := []func() *refusal{h.findGroup, h.findMember, h.findTopology, h.update, h.bump, h.assign, h.reconcile, h.answer}
	if req.MemberEpoch < 0 {
		steps = []func() *refusal{h.leave}
	}
	for _, step := range steps {
		if fail := step(); fail != nil {
			return coordinator.Answer(to, RefuseStreams(fail.code, &fail.message))
		}
	}
	if req.MemberEpoch >= 0 {
		m.noteBeat(h.group, beat{
			memberID: h.member.id, client: c, pollIntervalMs: h.member.meta.RebalanceTimeoutMs,
			joins: req.MemberEpoch == epochJoin, changed: h.changed, bumped: h.epoch > h.group.meta.Epoch,
		})
	}
	return coordinator.Output{Records: h.records, Replies: []coordinator.Reply{{To: to, Response: h.reply}}}
}

// streamsBeat is a heartbeat while it is decided. Its steps are those of
// streamsGroup's comment.
type streamsBeat struct {
	*Machine
	at      coordinator.Moment
	req     *kmsg.StreamsGroupHeartbeatRequest
	client  Client
	running streams.Tasks

	group    *streamsGroup
	own      config.StreamsGroup
	topology *streamsTopology
	// before is the member in the group, nil for a new one. member is what it
	// becomes.
	before, member *streamsMember
	changed        bool // the member reports something new about itself
	warm           bool // the group epoch grows only because the warm-up time is over

	epoch, targetEpoch int32
	target             streams.Tasks
	records            []coordinator.Record
	reply              *StreamsReply
}

func (h *streamsBeat) write(key recordKey, value recordschema.Value) {
	h.records = append(h.records, newRecord(key, value))
}

// tell adds a status, unless it is nil.
func (h *streamsBeat) tell(status *streams.Status) {
	if status != nil {
		h.reply.Status = append(h.reply.Status, *status)
	}
}

func sameRecord(x, y recordschema.Value) bool {
	return bytes.Equal(x.AppendTo(nil, recordVersion), y.AppendTo(nil, recordVersion))
}

func (h *streamsBeat) leave() (fail *refusal) {
	if h.group, fail = groupOf[*streamsGroup](h.Machine, h.req.Group, Streams); fail != nil {
		return fail
	}
	if fail = h.checkInstance(); fail != nil {
		return fail
	}
	switch m := h.group.members[h.req.MemberID]; {
	case m == nil:
		return unknownMember(h.group, h.req.MemberID)
	case h.req.MemberEpoch == epochLeaveStatic:
		h.leaveForNow(m)
	default:
		h.records = h.group.fence(m, memberLeft)
	}
	h.noteShutdown()
	h.reply.MemberID, h.reply.MemberEpoch = strings.Clone(h.req.MemberID), h.req.MemberEpoch
	return nil
}

func (h *streamsBeat) noteShutdown() {
	if h.req.ShutdownApplication && h.group.shutdown == nil {
		h.group.shutdown = streams.NewStatus(streams.ShutdownApplication,
			"Streams group member %s encountered a fatal error and requested a shutdown for the entire application.", h.req.MemberID)
	}
}

// findGroup makes the group for a member that joins. It replaces an empty classic
// group and keeps the offsets.
func (h *streamsBeat) findGroup() (fail *refusal) {
	switch former, join := h.groups[h.req.Group], h.req.MemberEpoch == epochJoin; {
	case former == nil && !join:
		return refuse(protocol.GroupIDNotFound, "Streams group %s not found.", h.req.Group)
	case former == nil:
	case join && former.kind() == Classic && former.empty():
		h.records = former.tombstones()
	default:
		h.group, fail = groupOf[*streamsGroup](h.Machine, h.req.Group, Streams)
		return fail
	}
	h.group = newStreamsGroup(h.Machine, strings.Clone(h.req.Group))
	return nil
}

func (h *streamsBeat) findMember() *refusal {
	g, id := h.group, strings.Clone(h.req.MemberID)
	h.own, h.before, h.member = g.config(h.at), g.members[id], g.copyOf(id)
	findInstance := h.checkInstance
	if h.req.InstanceID != nil && h.req.MemberEpoch == epochJoin {
		findInstance = h.takeInstance
	}
	if fail := findInstance(); fail != nil {
		return fail
	}
	switch limit := h.config().StreamsGroups.MaxSize; {
	case h.before != nil:
	case h.req.MemberEpoch != epochJoin:
		return unknownMember(g, id)
	case len(g.members) >= int(limit):
		return refuse(protocol.GroupMaxSizeReached, "The streams group has reached its maximum capacity of %d members.", limit)
	}
	return checkMemberEpoch(Streams, h.req.MemberEpoch, h.member.Epoch, func() bool {
		return h.req.MemberEpoch == h.member.PreviousEpoch && h.running != nil && h.member.Assigned.Covers(h.running)
	})
}

// findTopology lets the first member set the topology. Kafka 4.3.1 never accepts
// another one. Here a group without members does, so a new version of an
// application keeps its offsets.
func (h *streamsBeat) findTopology() *refusal {
	g := h.group
	h.topology = g.topology
	if h.req.Topology == nil {
		return nil
	}
	sent := streams.TopologyOf(h.req.Topology)
	switch {
	case sent.Epoch < g.topology.Epoch || sameRecord(sent.Sorted(), g.topology.Sorted()):
		return nil
	case !g.empty() && sent.Epoch == g.topology.Epoch:
		return refuse(protocol.StreamsInvalidTopologyEpoch, "The topology differs from that of the group's members, but has the same epoch %d.", sent.Epoch)
	case !g.empty() && g.topology.Epoch >= 0:
		return refuse(protocol.InvalidRequest, "Topology updates are not supported yet.")
	}
	h.topology = newStreamsTopology(sent)
	h.write(&streams.TopologyKey{GroupID: g.groupID}, sent)
	return nil
}

// update notes what the member reports about itself. A nil field is unchanged.
func (h *streamsBeat) update() *refusal {
	req, meta := h.req, &h.member.meta
	meta.ClientID, meta.ClientHost = h.client.ID, h.client.Host
	meta.InstanceID = cmp.Or(req.InstanceID, meta.InstanceID)
	meta.RackID, meta.ProcessID = cmp.Or(req.RackID, meta.RackID), *cmp.Or(req.ProcessID, &meta.ProcessID)
	if req.RebalanceTimeoutMillis != -1 {
		meta.RebalanceTimeoutMs = req.RebalanceTimeoutMillis
	}
	if req.MemberEpoch == epochJoin {
		meta.TopologyEpoch, meta.RackID, meta.UserEndpoint = req.Topology.Epoch, req.RackID, nil
	}
	if e := req.UserEndpoint; e != nil {
		meta.UserEndpoint = &streams.Endpoint{Host: e.Host, Port: e.Port}
	}
	if req.ClientTags != nil {
		meta.ClientTags = nil
		for _, tag := range req.ClientTags {
			meta.ClientTags = append(meta.ClientTags, streams.KeyValue{Key: tag.Key, Value: tag.Value})
		}
	}
	if meta.TopologyEpoch < h.topology.Epoch {
		h.tell(streams.NewStatus(streams.StaleTopology, "The member's topology epoch %d is behind the group's topology epoch %d.", meta.TopologyEpoch, h.topology.Epoch))
	}
	if h.before != nil && h.before.id == h.member.id && sameRecord(meta, &h.before.meta) {
		return nil
	}
	h.changed = h.before == nil || needsRebalance(h.before.meta, *meta)
	if h.admit(h.group.groupID, h.member.size()+h.topology.size-h.group.topology.size) != nil {
		return noMemory
	}
	h.write(&streams.MemberMetadataKey{GroupID: h.group.groupID, MemberID: h.member.id}, meta)
	return nil
}

func (h *streamsBeat) bump() *refusal {
	g, layout := h.group, h.topology.layOut(h.Machine, h.at.Image)
	meta := streams.MetadataValue{Epoch: g.meta.Epoch, MetadataHash: h.topology.hash, ValidatedTopologyEpoch: -1, LastAssignmentConfigs: assignmentConfigs(h.own)}
	if layout.Ready() {
		meta.ValidatedTopologyEpoch = h.topology.Epoch
		if fail := h.checkTasks(layout); fail != nil {
			return fail
		}
	}
	news := h.changed || !sameRecord(&meta, &g.meta)
	if h.warm = !news && h.warmedUp(); news || h.warm {
		meta.Epoch++
		h.write(&streams.MetadataKey{GroupID: g.groupID}, &meta)
	}
	h.epoch = meta.Epoch
	return nil
}

// warmedUp tells whether the member has warm-up tasks, and the group has not changed
// for the warm-up time. The start is in the log, so it survives a failover.
func (h *streamsBeat) warmedUp() bool {
	g := h.group
	return g.meta.Epoch == g.assignment.AssignmentEpoch && g.target[h.member.id].Has(streams.Warmup) &&
		assignmentDue(h.at, g.assignment.AssignmentTimestamp, max(h.own.Warmup, h.own.AssignmentInterval))
}

// checkTasks refuses a report of tasks that do not exist. A task that the member
// holds passes: its topic may have been created again with fewer partitions.
func (h *streamsBeat) checkTasks(layout *streams.Layout) *refusal {
	for _, task := range h.running.Sorted() {
		switch n, ok := layout.Tasks[task.Subtopology]; {
		case h.member.Hold(task).Role != 0:
		case !ok:
			return refuse(protocol.InvalidRequest, "Subtopology %s does not exist in the topology.", task.Subtopology)
		case task.Partition < 0 || task.Partition >= n:
			return refuse(protocol.InvalidRequest, "Task %d for subtopology %s is invalid. Number of tasks for this subtopology: %d", task.Partition, task.Subtopology, n)
		}
	}
	return nil
}

func (h *streamsBeat) assign() *refusal {
	g := h.group
	h.targetEpoch, h.target = max(firstEpoch, g.assignment.AssignmentEpoch), g.target[h.member.storedID()]
	delay := timerKey{group: g.groupID, kind: firstAssignment}
	if g.empty() && h.own.InitialDelay > 0 {
		h.timers.Set(delay, h.at.Mono+h.own.InitialDelay)
	}
	switch _, delayed := h.timers.Deadline(delay); {
	case h.epoch <= g.assignment.AssignmentEpoch:
	case delayed:
		h.tell(streams.NewStatus(streams.AssignmentDelayed, "Assignment delayed due to the configured initial rebalance delay."))
	case !assignmentDue(h.at, g.assignment.AssignmentTimestamp, h.own.AssignmentInterval):
		h.tell(streams.NewStatus(streams.AssignmentDelayed, "Assignment delayed due to the configured assignment interval."))
	default:
		records, targets, fail := g.assign(h.at, h.epoch, h.topology, h.membersAfter(), h.warm)
		h.records, h.targetEpoch, h.target = append(h.records, records...), h.epoch, targets[h.member.id]
		return fail
	}
	return nil
}

func (h *streamsBeat) membersAfter() map[string]*streamsMember {
	members := maps.Clone(h.group.members)
	delete(members, h.member.storedID())
	members[h.member.id] = h.member
	return members
}

func (h *streamsBeat) reconcile() *refusal {
	g, m := h.group, h.member
	next := m.Next(h.targetEpoch, h.target, h.running, func(task streams.Task, role streams.Role) bool {
		return slices.ContainsFunc(g.holders[task], func(other *streamsMember) bool {
			return other != h.before && other.id != m.id && (other.meta.ProcessID == m.meta.ProcessID || role == streams.Active && other.Hold(task).Role == role)
		})
	})
	if !m.Reached(h.targetEpoch) && !next.Equal(m.Current) {
		m.Current = next
		h.write(&streams.CurrentMemberAssignmentKey{GroupID: g.groupID, MemberID: m.id}, next.Record())
		g.awaitRevocation(h.at, m)
	}
	return nil
}

// answer sends the tasks when the member may not know them: when it joins, when
// they changed, and when it reports others. A client reports its tasks after every
// failed request, so it recovers from a lost response.
func (h *streamsBeat) answer() *refusal {
	m, reply := h.member, h.reply
	h.timers.Set(timerKey{h.group.groupID, m.id, sessionTimeout}, h.at.Mono+h.own.SessionTimeout)
	reply.MemberID, reply.MemberEpoch, reply.HeartbeatIntervalMillis = m.id, m.Epoch, int32(h.own.HeartbeatInterval.Milliseconds())
	reply.TaskOffsetIntervalMillis, reply.AcceptableRecoveryLag = int32(h.own.TaskOffsetInterval.Milliseconds()), h.own.AcceptableRecoveryLag
	sameRole := func(x, y streams.Hold) bool { return x.Role == y.Role }
	if h.req.MemberEpoch == epochJoin || !maps.Equal(h.before.Assigned, m.Assigned) || h.running != nil && !maps.EqualFunc(h.running, m.Assigned, sameRole) {
		tasks := m.Assigned.Wire()
		reply.ActiveTasks, reply.StandbyTasks, reply.WarmupTasks = tasks.ActiveTasks, tasks.StandbyTasks, tasks.WarmupTasks
	}
	h.noteShutdown()
	h.tell(h.topology.layout.Problem)
	h.tell(h.group.shutdown)
	if m.meta.TopologyEpoch == h.topology.Epoch { // its rights are only for topics that it named
		reply.Missing = h.topology.layout.Missing
	}
	if reply.EndpointInformationEpoch = h.endpointEpoch(); reply.EndpointInformationEpoch != h.req.EndpointInformationEpoch {
		reply.PartitionsByUserEndpoint = endpoints(h.topology.layout, h.membersAfter())
	}
	return nil
}

// endpointEpoch identifies which endpoint serves which partitions. Clients only
// echo it. It is a hash, 0 without endpoints. Kafka's counter starts again when
// the coordinator moves, and a client may then keep stale endpoints.
func (h *streamsBeat) endpointEpoch() int32 {
	sum := h.group.endpoints
	if len(h.records) > 0 {
		sum += h.member.digest() - h.before.digest()
	}
	if sum == 0 {
		return 0
	}
	return (sum + int32(h.topology.hash)) & math.MaxInt32
}

// endpoints lists the partitions of each endpoint, for interactive queries.
func endpoints(layout *streams.Layout, members map[string]*streamsMember) []kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpoint {
	type address struct {
		host string
		port uint16
	}
	tasks := map[address]streams.Tasks{}
	for _, id := range slices.Sorted(maps.Keys(members)) {
		if e := members[id].meta.UserEndpoint; e != nil {
			at := address{e.Host, e.Port}
			if tasks[at] == nil {
				tasks[at] = streams.Tasks{}
			}
			maps.Copy(tasks[at], members[id].Assigned)
		}
	}
	order := slices.SortedFunc(maps.Keys(tasks), func(x, y address) int { return cmp.Or(cmp.Compare(x.host, y.host), cmp.Compare(x.port, y.port)) })
	all := make([]kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpoint, len(order))
	for i, at := range order {
		e := &all[i]
		e.UserEndpoint = kmsg.Endpoint{Host: at.host, Port: at.port}
		active, standby := layout.Partitions(tasks[at], streams.Active), layout.Partitions(tasks[at], streams.Standby)
		for _, name := range slices.Sorted(maps.Keys(active)) {
			e.ActivePartitions = append(e.ActivePartitions, kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpointActivePartition{Topic: name, Partitions: active[name]})
		}
		for _, name := range slices.Sorted(maps.Keys(standby)) {
			e.StandbyPartitions = append(e.StandbyPartitions, kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpointStandbyPartition{Topic: name, Partitions: standby[name]})
		}
	}
	return all
}
