package group

import (
	"maps"
	"slices"

	"ottla/internal/coordinator"
	"ottla/internal/group/assignor"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// A group changes between the classic and the consumer protocol while its members
// keep reading (KIP-848, group.consumer.migration.policy):
//
//  1. The first member of the consumer protocol upgrades the group. One batch
//     holds the classic group's tombstone and the records of the consumer group.
//     The generation becomes the epoch. The members keep their partitions.
//  2. Classic members continue with JoinGroup, SyncGroup and Heartbeat
//     (migrate_members.go). The broker assigns, and none of them leads.
//  3. When only classic members are left, one batch downgrades the group. Its
//     record names no leader. Such a group rebalances, also after it is loaded.
//
// Offsets belong to the group id, so no step touches them.
//
// Rejected for step 3: to keep the need for a rebalance in memory. After a crash
// nobody would read the partitions of the member that left.

// anyEpoch is the previous epoch of a member that may be in any older generation:
// its group was upgraded again before the rebalance of step 3 had ended.
const anyEpoch = -1

// upgrade is step 1. The rest of the heartbeat is decided on a scratch copy of the
// new group, so a refusal or a failed append leaves the classic group as it is.
func (h *heartbeat) upgrade(g *classicGroup) *refusal {
	if h.Machine.admit(h.req.Group, g.upgradedSize()) != nil {
		return noMemory
	}
	records, why := g.asConsumerGroup(h.at.Image)
	if why != "" {
		return refuse(protocol.GroupIDNotFound, "Cannot upgrade classic group %s to consumer group because %s.", g.groupID, why)
	}
	scratch := NewMachine(h.config, nil)
	for _, r := range records {
		if err := scratch.Apply(r, coordinator.Origin{}); err != nil {
			return refuse(protocol.UnknownServerError, "Cannot upgrade classic group %s: %v.", g.groupID, err)
		}
	}
	h.records, h.upgraded, h.epoch, h.grows = append(g.tombstones(), records...), g, g.generation, true
	var fail *refusal
	h.group, fail = scratch.consumerGroup(g.groupID)
	return fail
}

// upgradedSize returns the memory that an upgrade takes: a copy of the members, and
// their parsed subscriptions. A name of three bytes grows to more than keptTopic.
func (g *classicGroup) upgradedSize() (n int) {
	for _, c := range g.inOrder {
		n += c.size() + subscriptionSize(c.protocols[0].metadata)
	}
	return n
}

// asConsumerGroup returns the records of the upgraded group, or why there are none.
func (g *classicGroup) asConsumerGroup(image *metadata.Image) (records []coordinator.Record, why string) {
	switch limits := &g.m.config().ConsumerGroups; {
	case !limits.Upgrade:
		return nil, "online upgrade is disabled"
	case g.protoType != consumerProtocolType:
		return nil, "the group does not use the consumer embedded protocol"
	case g.size() > int(limits.MaxSize):
		return nil, "the group size exceeds the consumer group maximum size"
	}
	records = append(records, newRecord(&ConsumerGroupMetadataKey{g.groupID}, &ConsumerGroupMetadataValue{Epoch: g.generation}))
	assigned, since := map[partitionID]bool{}, g.generation
	if g.downgraded {
		since = anyEpoch
	}
	for _, c := range g.inOrder {
		m, why := g.asConsumerMember(c, image, since, assigned)
		if m == nil {
			return nil, why
		}
		var target []assignor.TopicPartitions
		for _, tp := range m.assigned {
			target = append(target, assignor.TopicPartitions{TopicID: tp.TopicID, Partitions: tp.Partitions})
		}
		records = append(records, m.subscriptionRecord(g.groupID), targetRecord(g.groupID, m.id, target), m.assignmentRecord(g.groupID))
	}
	return append(records, newRecord(&ConsumerGroupTargetAssignmentMetadataKey{g.groupID}, &ConsumerGroupTargetAssignmentMetadataValue{AssignmentEpoch: g.generation})), ""
}

// asConsumerMember converts a member, and adds its partitions to assigned. A
// cooperative member may still read partitions that its last JoinGroup listed and
// its assignment does not. It must revoke them before another member gets them.
func (g *classicGroup) asConsumerMember(c *classicMember, image *metadata.Image, since int32, assigned map[partitionID]bool) (m *consumerMember, why string) {
	// Only the subscription of the selected protocol is sure to list the partitions that the member owns.
	selected := slices.IndexFunc(c.protocols, func(p classicProtocol) bool { return g.protocol != nil && p.name == *g.protocol })
	sub, subscribed := readSubscription(c.protocols[max(0, selected)].metadata)
	partitions, userData, ok := readAssignment(c.assignment)
	switch {
	case !subscribed || !ok:
		return nil, "the embedded consumer protocol is malformed"
	case len(userData) > 0 && !g.sticky():
		return nil, "an unsupported custom assignor is in use. Please refer to the documentation or switch to a default assignor before re-attempting the upgrade"
	}
	m = newConsumerMember(c.id).says(c.client, c.asHeartbeat(image, sub), c.classicMetadata())
	m.epoch, m.previousEpoch = g.generation, since
	m.assigned = partitions.resolve(image, since, func(p partitionID) bool {
		free := !assigned[p]
		assigned[p] = true
		return free
	})
	m.revoking = sub.owned.resolve(image, since, func(p partitionID) bool {
		_, has := assignedSince(m.assigned, p.topic, p.partition)
		return !has
	})
	if len(m.revoking) > 0 {
		m.state = unrevokedPartitions
	}
	return m, ""
}

// sticky tells whether the group uses a standard sticky assignor. In librdkafka and
// sarama those put user data into assignments. It only helps to keep partitions in
// place, which the broker does after an upgrade.
func (g *classicGroup) sticky() bool {
	return g.protocol != nil && (*g.protocol == "cooperative-sticky" || *g.protocol == "sticky")
}

// handOver tells the waiting members of an upgraded group to join again.
func (g *classicGroup) handOver(at coordinator.Moment) (replies []coordinator.Reply) {
	for _, c := range g.inOrder {
		if c.join.waits() {
			replies = append(replies, joinError(c.join, protocol.RebalanceInProgress, c.id))
			g.setJoin(c, waiter{})
		}
		if c.sync.waits() {
			replies = append(replies, syncError(c.sync, protocol.RebalanceInProgress))
			c.sync = waiter{}
		}
		g.renew(at, c) // for the case that the append fails
	}
	g.m.timers.Set(timerKey{g.groupID, string(Consumer), converted}, at.Mono)
	return replies
}

// converted starts the sessions of a group that has become the kind in k.member.
// It runs right after the append, which may have failed.
func (m *Machine) converted(at coordinator.Moment, k timerKey) coordinator.Output {
	if g := m.groups[k.group]; g != nil && g.kind() == Kind(k.member) {
		return g.loaded(at)
	}
	return coordinator.Output{}
}

// downgradeNext has downgrade run once the records of this step are applied.
func (g *consumerGroup) downgradeNext(at coordinator.Moment) {
	g.m.timers.Set(timerKey{group: g.groupID, kind: mayDowngrade}, at.Mono)
}

// downgrade is step 3. If the append fails, the group works on as a consumer group,
// and the next JoinGroup tries again.
func (m *Machine) downgrade(at coordinator.Moment, k timerKey) coordinator.Output {
	g, fail := m.consumerGroup(k.group)
	if fail != nil || g.empty() || g.classics < g.size() || !m.config().ConsumerGroups.Downgrade || g.size() > int(m.config().Groups.MaxSize) {
		return coordinator.Output{}
	}
	classic := newClassicGroup(NewMachine(m.config, nil), g.groupID, at.Wall)
	for _, id := range slices.Sorted(maps.Keys(g.members)) {
		member := g.members[id]
		classic.insert(&classicMember{
			id: id, instanceID: member.sub.InstanceID, client: Client{ID: member.sub.ClientID, Host: member.sub.ClientHost},
			rebalanceTimeout: member.sub.RebalanceTimeoutMs, sessionTimeout: member.sub.ClassicMemberMetadata.SessionTimeoutMs,
			protocols: member.protocols(), assignment: member.classicAssignment(at.Image),
		})
		classic.generation = max(classic.generation, member.epoch)
	}
	classic.protoType, classic.protocol = consumerProtocolType, new(classic.vote())
	m.timers.Set(timerKey{g.groupID, string(Classic), converted}, at.Mono)
	return coordinator.Output{Records: append(g.tombstones(), classic.record(nil))}
}

// inGeneration tells whether a member's generation is current. The members of a
// downgraded group have different epochs until its first rebalance ends. They
// must be able to commit before they join.
func (g *classicGroup) inGeneration(generation int32) bool {
	return generation == g.generation || g.downgraded && generation >= 0 && generation < g.generation
}
