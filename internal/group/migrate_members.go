package group

import (
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/coordinator"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// A classic member of a consumer group reconciles like the others. Heartbeat tells
// it to join when there is a step to take. JoinGroup takes the step at once, with
// the member epoch as generation. SyncGroup returns the assignment. It has its
// rebalance timeout for each of the last two (joinTimeout).

// classic tells whether the member uses the classic protocol.
func (m *consumerMember) classic() bool {
	return m.sub.ClassicMemberMetadata != nil && len(m.sub.ClassicMemberMetadata.SupportedProtocols) > 0
}

// protocols are the protocols of a classic member, nil for another.
func (m *consumerMember) protocols() (all []classicProtocol) {
	if m.classic() {
		for _, p := range m.sub.ClassicMemberMetadata.SupportedProtocols {
			all = append(all, classicProtocol{p.Name, p.Metadata})
		}
	}
	return all
}

// session is the member's session timeout. A classic member sets its own.
func (m *consumerMember) session(ofGroup time.Duration) time.Duration {
	if m.classic() {
		return millis(m.sub.ClassicMemberMetadata.SessionTimeoutMs)
	}
	return ofGroup
}

func (c *classicMember) classicMetadata() *ClassicMemberMetadata {
	meta := &ClassicMemberMetadata{SessionTimeoutMs: c.sessionTimeout}
	for _, p := range c.protocols {
		meta.SupportedProtocols = append(meta.SupportedProtocols, ClassicProtocol{Name: p.name, Metadata: p.metadata})
	}
	return meta
}

// asHeartbeat returns the heartbeat that says what the member's JoinGroup said.
func (c *classicMember) asHeartbeat(image *metadata.Image, sub classicSubscription) *kmsg.ConsumerGroupHeartbeatRequest {
	req := &kmsg.ConsumerGroupHeartbeatRequest{
		MemberID: c.id, InstanceID: c.instanceID, RackID: sub.rack, RebalanceTimeoutMillis: c.rebalanceTimeout,
		SubscribedTopicNames: append([]string{}, sub.topics...), SubscribedTopicRegex: new(string), Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
	for _, tp := range sub.owned.resolve(image, 0, func(partitionID) bool { return true }) {
		req.Topics = append(req.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: tp.TopicID, Partitions: tp.Partitions})
	}
	return req
}

// joinConsumers decides a JoinGroup for a consumer group with members.
func (j *joinStep) joinConsumers(g *consumerGroup) coordinator.Output {
	if err := j.checkConsumers(g); err != nil {
		return j.refuse(err, "")
	}
	c := j.member(j.req.MemberID)
	if c.id == "" {
		if c.id = g.m.newID(); c.instanceID == nil && j.req.Version >= 4 {
			return j.refuse(protocol.MemberIDRequired, c.id)
		}
	}
	sub, ok := readSubscription(j.protocols[0].metadata)
	if !ok {
		return j.refuse(protocol.InconsistentGroupProtocol, "")
	}
	req := c.asHeartbeat(j.at.Image, sub)
	req.Group = g.groupID
	h := g.m.newHeartbeat(j.at, j.client, req)
	h.classic = c.classicMetadata()
	if fail := h.decide(); fail != nil {
		return j.refuse(fail.code, "")
	}
	if h.due != nil { // only a ConsumerGroupHeartbeat gets expressions matched
		g.matchingUntil = 0
	}
	g.m.timers.Set(timerKey{g.groupID, c.id, joinTimeout}, j.at.Mono+millis(c.rebalanceTimeout))
	g.downgradeNext(j.at)
	resp := newJoinReply(j.waiter, c.id)
	resp.Generation, resp.ProtocolType, resp.Protocol = h.member.epoch, new(consumerProtocolType), &j.protocols[0].name
	return coordinator.Output{Records: h.records, Replies: []coordinator.Reply{{To: j.waiter.to, Response: resp}}}
}

// checkConsumers tells whether the member may join. All classic members must have
// a protocol in common, or the group could not be downgraded.
func (j *joinStep) checkConsumers(g *consumerGroup) error {
	policy := &g.m.config().ConsumerGroups
	common := func(p classicProtocol) bool { return g.supporters[p.name] == g.classics }
	if !policy.Upgrade && !policy.Downgrade && g.members[j.req.MemberID] == nil ||
		j.req.ProtocolType != consumerProtocolType || !slices.ContainsFunc(j.protocols, common) {
		return protocol.InconsistentGroupProtocol
	}
	if j.req.InstanceID != nil && j.req.MemberID != "" {
		if fail := checkInstance(g.static(j.req.InstanceID), j.req.MemberID, *j.req.InstanceID); fail != nil {
			return fail.code
		}
	}
	return nil
}

// heardFrom finds the classic member of a request and renews its session.
func (g *consumerGroup) heardFrom(at coordinator.Moment, id string, instance *string, generation int32) (*consumerMember, error) {
	if instance != nil {
		if fail := checkInstance(g.static(instance), id, *instance); fail != nil {
			return nil, fail.code
		}
	}
	m := g.members[id]
	switch {
	case m == nil || !m.classic():
		return nil, protocol.UnknownMemberID
	case generation > m.epoch, generation < m.epoch && m.previousEpoch != anyEpoch:
		return nil, protocol.IllegalGeneration
	}
	g.m.timers.Set(timerKey{g.groupID, m.id, sessionTimeout}, at.Mono+m.session(0))
	return m, nil
}

func (g *consumerGroup) classicSync(at coordinator.Moment, w waiter, req *kmsg.SyncGroupRequest) coordinator.Output {
	m, err := g.heardFrom(at, req.MemberID, req.InstanceID, req.Generation)
	switch {
	case err != nil:
		return refuseSync(w, err)
	case m.epoch < g.assignmentEpoch && m.state != unrevokedPartitions:
		return refuseSync(w, protocol.RebalanceInProgress)
	case req.ProtocolType != nil && *req.ProtocolType != consumerProtocolType,
		req.Protocol != nil && !slices.ContainsFunc(m.protocols(), func(p classicProtocol) bool { return p.name == *req.Protocol }):
		return refuseSync(w, protocol.InconsistentGroupProtocol)
	}
	g.m.timers.Cancel(timerKey{g.groupID, m.id, joinTimeout})
	return coordinator.Answer(w.to, &kmsg.SyncGroupResponse{
		Version: w.version, ProtocolType: req.ProtocolType, Protocol: req.Protocol, MemberAssignment: m.classicAssignment(at.Image),
	})
}

func (g *consumerGroup) classicHeartbeat(at coordinator.Moment, req *kmsg.HeartbeatRequest) error {
	m, err := g.heardFrom(at, req.MemberID, req.InstanceID, req.Generation)
	if err != nil || !g.mustJoin(at, m) {
		return err
	}
	key := timerKey{g.groupID, m.id, joinTimeout}
	if _, runs := g.m.timers.Deadline(key); !runs {
		g.m.timers.Set(key, at.Mono+millis(m.sub.RebalanceTimeoutMs))
	}
	return protocol.RebalanceInProgress
}

// mustJoin tells whether a JoinGroup would change anything for a classic member.
func (g *consumerGroup) mustJoin(at coordinator.Moment, m *consumerMember) bool {
	switch {
	case m.epoch < g.epoch || m.state == unrevokedPartitions:
		return true
	case m.state == unreleasedPartitions:
		return !g.othersHoldTargetOf(m)
	}
	// Without a member of the consumer protocol nobody else watches the topics.
	return g.classics == g.size() && len(g.regexes) == 0 && g.m.hashes.of(at.Image, slices.Sorted(maps.Keys(g.names))) != g.metadataHash
}

func (g *consumerGroup) othersHoldTargetOf(m *consumerMember) bool {
	for _, tp := range g.target[m.id] {
		for _, p := range tp.Partitions {
			if _, has := assignedSince(m.assigned, tp.TopicID, p); !has && g.held[partitionID{tp.TopicID, p}] > 0 {
				return true
			}
		}
	}
	return false
}
