package group

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/coordinator"
	"ottla/internal/facts"
	"ottla/internal/metadata"
)

// State is what the diagnosis of a group needs besides its offsets.
type State struct {
	Facts           facts.Group
	Stable, Streams bool
	// Members is nil unless this is a classic or a consumer group of consumers.
	Members []Member
}

// Member is a member of a State.
type Member struct {
	ID     string
	Client facts.Client
	// A classic member has encoded, and any other one has assigned.
	encoded  []byte
	assigned []kmsg.AssignmentTopicPartition
}

// Assignment returns the member's partitions. It decodes them only now, so that the shard does not have to.
func (m Member) Assignment() []kmsg.AssignmentTopicPartition {
	var decoded kmsg.ConsumerMemberAssignment
	if m.encoded == nil || decoded.ReadFrom(m.encoded) != nil {
		return m.assigned
	}
	var all []kmsg.AssignmentTopicPartition
	for _, t := range decoded.Topics {
		all = append(all, kmsg.AssignmentTopicPartition{Topic: t.Topic, Partitions: t.Partitions})
	}
	return all
}

func (m *Machine) stateOf(at coordinator.Moment, g group) State {
	s := State{Facts: m.facts(at, g.id()), Stable: g.state() == string(classicStable), Streams: g.kind() == Streams}
	switch g := g.(type) {
	case *classicGroup:
		s.Streams = g.protocol != nil && *g.protocol == "stream"
		for _, c := range g.inOrder {
			if g.protoType == consumerProtocolType {
				s.Members = append(s.Members, Member{ID: c.id, Client: c.client.describe(), encoded: c.assignment})
			}
		}
	case *consumerGroup:
		for id, c := range g.members {
			member := Member{ID: id, Client: Client{ID: c.sub.ClientID, Host: c.sub.ClientHost}.describe()}
			for _, tp := range union(c.assigned, c.revoking) {
				member.assigned = appendNamed(member.assigned, at.Image, tp.TopicID, tp.Partitions)
			}
			s.Members = append(s.Members, member)
		}
	}
	return s
}

// awaited returns the most silent of the members for which a rebalance waits, or nil.
func (m *Machine) awaited(at coordinator.Moment, g group) (worst *facts.AwaitedMember) {
	consider := func(id string, c Client, session, waited time.Duration) {
		deadline, running := m.timers.Deadline(timerKey{g.id(), id, sessionTimeout})
		if silent := session - (deadline - at.Mono); running && (worst == nil || silent > worst.Silent) {
			worst = &facts.AwaitedMember{Client: c.describe(), Silent: silent, Session: session, Waited: waited}
		}
	}
	switch g := g.(type) {
	case *classicGroup:
		for _, c := range g.inOrder {
			if g.current == classicPreparingRebalance && !c.join.waits() {
				consider(c.id, c.client, millis(c.sessionTimeout), time.Duration(at.Wall-g.since)*time.Millisecond)
			}
		}
	case *consumerGroup:
		for id, c := range g.members {
			if !c.reconciled(g.assignmentEpoch) && g.assignmentTime > 0 {
				own := m.config().ConsumerGroup(at.Image.Configs(metadata.ResourceGroup, g.groupID))
				waited := time.Duration(at.Wall-g.assignmentTime) * time.Millisecond
				consider(id, Client{ID: c.sub.ClientID, Host: c.sub.ClientHost}, c.session(own.SessionTimeout), waited)
			}
		}
	}
	return worst
}
