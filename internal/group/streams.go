package group

import (
	"maps"
	"slices"
	"strconv"

	"ottla/internal/config"
	"ottla/internal/coordinator"
	"ottla/internal/group/streams"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// Streams is the kind of the groups of Kafka Streams (KIP-1071).
const Streams Kind = "streams"

// streamsGroup is a group of KIP-1071. It has the three epochs of a
// consumerGroup, but it assigns tasks, and its members share one topology.
//
// A heartbeat of a member:
//
//  1. Find the group and the member, or make them when the epoch is 0. The first
//     member sets the topology.
//  2. Apply the topology to the topics (streams.Layout). A misfit is a status, not
//     an error: the members stay and have no tasks.
//  3. The group epoch grows when the member, the topics or the number of standbys
//     changed, or when the member's warm-up tasks are due (streams.WarmUp).
//  4. Compute the target (streams.Assign) if it is behind the group epoch and
//     neither the initial delay nor the assignment interval runs.
//  5. Move the member towards its target (streams.Current.Next).
//
// A task is active on one member at most, and a process has a task at most once.
type streamsGroup struct {
	m       *Machine
	groupID string

	meta       streams.MetadataValue
	metaMs     int64 // the timestamp of the record with meta
	assignment streams.TargetAssignmentMetadataValue
	topology   *streamsTopology // noTopology until its record is applied
	members    map[string]*streamsMember
	target     map[string]streams.Tasks

	// holders and endpoints follow from the members. endpoints is the sum of their
	// digests.
	holders   map[streams.Task][]*streamsMember
	endpoints int32

	// shutdown is the status of a request to stop the application. It is soft and
	// ends when the group is empty.
	shutdown *streams.Status
}

// streamsMember is one stream thread. It is immutable once it is in a group.
type streamsMember struct {
	id   string
	meta streams.MemberMetadataValue
	streams.Current
	// replaces is the id of a static member's predecessor, only while its first heartbeat is decided.
	replaces string
}

func newStreamsGroup(m *Machine, id string) *streamsGroup {
	return &streamsGroup{
		m: m, groupID: id, topology: noTopology(),
		meta:       streams.MetadataValue{Epoch: firstEpoch, ValidatedTopologyEpoch: -1},
		assignment: streams.TargetAssignmentMetadataValue{AssignmentEpoch: firstEpoch},
		members:    map[string]*streamsMember{}, target: map[string]streams.Tasks{}, holders: map[streams.Task][]*streamsMember{},
	}
}

// streamsTopology is a topology with a cache of its layout.
type streamsTopology struct {
	*streams.TopologyValue
	topics []string
	reader map[string]string // input topic → subtopology
	size   int               // for the ledger

	offset int64 // of the image that hash and layout were last checked against
	hash   int64
	layout *streams.Layout
}

func newStreamsTopology(v *streams.TopologyValue) *streamsTopology {
	t := &streamsTopology{TopologyValue: v, topics: v.Topics(), reader: map[string]string{}, size: decodedSize(v)}
	for _, s := range v.Subtopologies {
		for _, name := range s.Inputs() {
			t.reader[name] = s.SubtopologyID
		}
	}
	return t
}

// noTopology has epoch -1 and no tasks.
func noTopology() *streamsTopology {
	return &streamsTopology{TopologyValue: &streams.TopologyValue{Epoch: -1}}
}

// layOut brings hash and layout up to date.
func (t *streamsTopology) layOut(m *Machine, image *metadata.Image) *streams.Layout {
	if t.layout != nil && t.offset == image.Offset {
		return t.layout
	}
	t.offset = image.Offset
	if hash := m.hashes.of(image, t.topics); t.layout == nil || hash != t.hash {
		t.hash = hash
		t.layout = streams.NewLayout(t.TopologyValue, func(name string) int32 {
			if topic := image.TopicByName(name); topic != nil {
				return int32(topic.NumPartitions())
			}
			return 0
		})
	}
	return t.layout
}

func (g *streamsGroup) id() string         { return g.groupID }
func (*streamsGroup) kind() Kind           { return Streams }
func (*streamsGroup) protocolType() string { return string(Streams) }
func (g *streamsGroup) empty() bool        { return len(g.members) == 0 }
func (g *streamsGroup) size() int          { return len(g.members) }

func (g *streamsGroup) state() string {
	switch {
	case g.empty():
		return "Empty"
	case g.meta.ValidatedTopologyEpoch != g.topology.Epoch:
		return "NotReady"
	case g.meta.Epoch > g.assignment.AssignmentEpoch:
		return "Assigning"
	}
	for _, m := range g.members {
		if !m.Reached(g.assignment.AssignmentEpoch) {
			return "Reconciling"
		}
	}
	return "Stable"
}

func (g *streamsGroup) subscribed(topic string) bool {
	_, reads := g.topology.reader[topic]
	return reads && !g.empty()
}

func (g *streamsGroup) checkCommit(c commitBy) (partitionCheck, error) {
	m := g.members[c.memberID]
	switch {
	case c.outsider(g):
		return nil, nil
	case m == nil:
		return nil, protocol.UnknownMemberID
	}
	return c.checkEpoch(m.Epoch, false, func(topic string, _ metadata.UUID, partition int32) (int32, bool) {
		subtopology, reads := g.topology.reader[topic]
		hold := m.Hold(streams.Task{Subtopology: subtopology, Partition: partition})
		return hold.Since, reads && hold.Role == streams.Active
	})
}

func (g *streamsGroup) checkFetch(memberID *string, epoch int32) error {
	return checkFetchEpoch(g.members, memberID, epoch, func(m *streamsMember) int32 { return m.Epoch })
}

func (g *streamsGroup) checkDelete() error {
	if !g.empty() {
		return protocol.NonEmptyGroup
	}
	return nil
}

func (*streamsGroup) checkDeleteOffsets() error        { return nil }
func (*streamsGroup) touch(coordinator.Moment, string) {}
func (*streamsGroup) expires() bool                    { return true }
func (g *streamsGroup) changedMs() int64               { return g.metaMs }

func (*streamsGroup) topicsChanged(coordinator.Moment, []metadata.TopicDelta) coordinator.Output {
	return coordinator.Output{}
}

// tombstones is only called for an empty group.
func (g *streamsGroup) tombstones() []coordinator.Record {
	return []coordinator.Record{
		newRecord(&streams.TargetAssignmentMetadataKey{GroupID: g.groupID}, nil),
		newRecord(&streams.TopologyKey{GroupID: g.groupID}, nil),
		newRecord(&streams.MetadataKey{GroupID: g.groupID}, nil),
	}
}

func (g *streamsGroup) config(at coordinator.Moment) config.StreamsGroup {
	return g.m.config().StreamsGroup(at.Image.Configs(metadata.ResourceGroup, g.groupID))
}

func (g *streamsGroup) loaded(at coordinator.Moment) coordinator.Output {
	session := g.config(at).SessionTimeout
	for _, id := range slices.Sorted(maps.Keys(g.members)) {
		g.m.timers.Set(timerKey{g.groupID, id, sessionTimeout}, at.Mono+session)
		g.awaitRevocation(at, g.members[id])
	}
	return coordinator.Output{}
}

func (g *streamsGroup) awaitRevocation(at coordinator.Moment, m *streamsMember) {
	if m.State == streams.Unrevoked {
		g.m.timers.Set(timerKey{g.groupID, m.id, revokeTimeout}, at.Mono+millis(m.meta.RebalanceTimeoutMs))
	}
}

// due computes the first assignment, or fences a member as consumerGroup.due does.
func (g *streamsGroup) due(at coordinator.Moment, key timerKey) (out coordinator.Output) {
	switch member := g.members[key.member]; {
	case key.kind == firstAssignment && !g.empty() && g.meta.Epoch > g.assignment.AssignmentEpoch:
		out.Records, _, _ = g.assign(at, g.meta.Epoch, g.topology, g.members, false) // after a refusal the next heartbeat tries again
	case member == nil:
	case key.kind == sessionTimeout, key.kind == revokeTimeout && member.State == streams.Unrevoked:
		g.m.timers.Set(key, at.Mono+fenceAgain)
		out.Records = g.fence(member, timeouts[key.kind])
	}
	return out
}

// fence removes a member and frees its tasks.
func (g *streamsGroup) fence(m *streamsMember, why cause) []coordinator.Record {
	g.m.note(g, why.of(m.id, Client{ID: m.meta.ClientID, Host: m.meta.ClientHost}, m.meta.RebalanceTimeoutMs, true))
	meta := g.meta
	meta.Epoch++
	return append(g.memberTombstones(m.id), newRecord(&streams.MetadataKey{GroupID: g.groupID}, &meta))
}

func (g *streamsGroup) memberTombstones(id string) []coordinator.Record {
	return []coordinator.Record{
		newRecord(&streams.CurrentMemberAssignmentKey{GroupID: g.groupID, MemberID: id}, nil),
		newRecord(&streams.TargetAssignmentMemberKey{GroupID: g.groupID, MemberID: id}, nil),
		newRecord(&streams.MemberMetadataKey{GroupID: g.groupID, MemberID: id}, nil),
	}
}

// assign computes the targets of members for a group epoch. It refuses if there
// is no memory for the tasks. warm says that the warm-up time is over.
func (g *streamsGroup) assign(at coordinator.Moment, epoch int32, t *streamsTopology, members map[string]*streamsMember, warm bool) ([]coordinator.Record, map[string]streams.Tasks, *refusal) {
	ids := slices.Sorted(maps.Keys(members))
	input := make([]streams.Member, len(ids))
	for i, id := range ids {
		input[i] = streams.Member{Process: members[id].meta.ProcessID, Previous: g.target[members[id].storedID()]}
	}
	layout, own := t.layOut(g.m, at.Image), g.config(at)
	assigned := streams.Assign(layout, input, own.Standbys)
	if own.Warmup > 0 && !warm {
		streams.WarmUp(layout, input, assigned)
	}
	var records []coordinator.Record
	targets, more := map[string]streams.Tasks{}, 0
	for i, tasks := range assigned {
		old, had := g.target[ids[i]]
		if !had || !maps.Equal(old, tasks) {
			records = append(records, newRecord(&streams.TargetAssignmentMemberKey{GroupID: g.groupID, MemberID: ids[i]}, tasks.Record()))
		}
		targets[ids[i]], more = tasks, more+len(tasks)-len(old)
	}
	if g.m.admit(g.groupID, more*keptTask) != nil {
		return nil, nil, noMemory
	}
	return append(records, newRecord(&streams.TargetAssignmentMetadataKey{GroupID: g.groupID},
		&streams.TargetAssignmentMetadataValue{AssignmentEpoch: epoch, AssignmentTimestamp: at.Wall})), targets, nil
}

// assignmentConfigs are the configs that an assignment depends on.
func assignmentConfigs(c config.StreamsGroup) []streams.KeyValue {
	return []streams.KeyValue{{Key: "num.standby.replicas", Value: strconv.Itoa(c.Standbys)}}
}
