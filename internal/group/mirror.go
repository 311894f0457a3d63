package group

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/coordinator"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/share/state"
)

// MirroredOffsets are the offsets that a group has in the source of a mirror.
type MirroredOffsets struct {
	Group, Mirror string
	// Version is that of the mirror before the offsets were read. So a late request does not undo a promotion's.
	Version int64
	Topics  []MirroredTopic
}

// MirroredTopic is a part of MirroredOffsets.
type MirroredTopic struct {
	ID metadata.UUID
	// SinceMs is when the mirror took the topic. What clients have committed here before is replaced.
	SinceMs    int64
	Partitions []MirroredOffset
	// Bounds limit those offsets, and those that the other partitions have.
	Bounds map[int32]coordinator.Bounds `json:",omitempty"`
}

// MirroredOffset has no leader epoch, because those of the source mean nothing here.
type MirroredOffset struct {
	Partition int32
	Offset    int64
	Metadata  string `json:",omitempty"`
}

// topic returns nil unless the mirror writes it.
func (o *MirroredOffsets) topic(img *metadata.Image, i int) *metadata.Topic {
	if t := img.TopicByID(o.Topics[i].ID); t != nil && img.Configs(metadata.ResourceTopic, t.Name)[config.MirrorName] == o.Mirror {
		return t
	}
	return nil
}

// bounded returns the offsets that a group is to have. Metadata belongs to its offset, and does not move.
func (t *MirroredTopic) bounded(known partitions) (all []MirroredOffset) {
	wanted := map[int32]MirroredOffset{}
	for partition := range t.Bounds {
		if old, has := known[partition]; has && (old.topic == t.ID || old.topic == metadata.UUID{}) {
			wanted[partition] = MirroredOffset{partition, old.offset, old.metadata}
		} else {
			wanted[partition] = MirroredOffset{Partition: partition}
		}
	}
	for _, p := range t.Partitions {
		wanted[p.Partition] = p
	}
	for _, partition := range slices.Sorted(maps.Keys(wanted)) {
		p := wanted[partition]
		if b, has := t.Bounds[partition]; has && b.Clamp(p.Offset) != p.Offset {
			p = MirroredOffset{Partition: partition, Offset: b.Clamp(p.Offset)}
		}
		all = append(all, p)
	}
	return all
}

// MirrorOffsets commits the offsets that have changed. It returns the topics that the group has
// read in this cluster, whose offsets stay.
func (c *Coordinator) MirrorOffsets(ctx context.Context, o *MirroredOffsets) (own []string, _ error) {
	resp, err := ask[*kmsg.OffsetCommitResponse](ctx, c, o.Group, func(m *Machine, at coordinator.Moment, to coordinator.Ticket) coordinator.Output {
		records, resp, err := m.mirrorOffsets(at, o)
		if err != nil {
			records, resp = nil, &kmsg.OffsetCommitResponse{Topics: []kmsg.OffsetCommitResponseTopic{refusedTopic("", protocol.CodeOf(err))}}
		}
		return coordinator.Output{Records: records, Replies: []coordinator.Reply{{To: to, Response: resp}}}
	})
	if err != nil {
		return nil, c.options.Code(err)
	}
	for _, t := range resp.Topics {
		if code := protocol.Code(t.Partitions[0].ErrorCode); code != protocol.GroupSubscribedToTopic {
			return nil, code
		}
		own = append(own, t.Topic)
	}
	return own, nil
}

func refusedTopic(name string, code protocol.Code) kmsg.OffsetCommitResponseTopic {
	return kmsg.OffsetCommitResponseTopic{Topic: name, Partitions: []kmsg.OffsetCommitResponseTopicPartition{{ErrorCode: int16(code)}}}
}

// mirrorOffsets answers with the topics that it leaves to the group.
func (m *Machine) mirrorOffsets(at coordinator.Moment, o *MirroredOffsets) ([]coordinator.Record, *kmsg.OffsetCommitResponse, error) {
	g, resp := m.groups[o.Group], kmsg.NewPtrOffsetCommitResponse()
	switch {
	case !m.mirrorVersions.Admit(o.Mirror, o.Version):
		return nil, nil, protocol.InvalidUpdateVersion
	case g != nil && g.kind() == Share:
		return nil, nil, protocol.InconsistentGroupProtocol
	}
	req := &kmsg.OffsetCommitRequest{Version: 10, Group: o.Group}
	for i := range o.Topics {
		t := o.topic(at.Image, i)
		if t == nil {
			return nil, nil, protocol.UnknownTopicID
		}
		changed, own := m.changedOffsets(at, o.Group, t.Name, &o.Topics[i])
		if own {
			resp.Topics = append(resp.Topics, refusedTopic(t.Name, protocol.GroupSubscribedToTopic))
		}
		req.Topics = append(req.Topics, kmsg.OffsetCommitRequestTopic{Topic: t.Name, TopicID: t.ID, Partitions: changed})
	}
	if err := m.admit(req.Group, m.commitSize(req, nil)); err != nil {
		return nil, nil, err
	}
	c := newCommit(m, at, req, nil)
	c.mirrored = true
	for i := range req.Topics {
		for j := range req.Topics[i].Partitions {
			c.add(&req.Topics[i], &req.Topics[i].Partitions[j])
		}
	}
	return c.records, resp, nil
}

// changedOffsets includes those that would expire otherwise. own tells whether any is the group's own.
func (m *Machine) changedOffsets(at coordinator.Moment, name, topic string, t *MirroredTopic) (changed []kmsg.OffsetCommitRequestTopicPartition, own bool) {
	if g := m.groups[name]; g != nil && !g.empty() && g.subscribed(topic) {
		return nil, true
	}
	var known partitions
	offsets, renewMs := m.offsets[name], m.config().Groups.OffsetsRetention.Milliseconds()/8
	if offsets != nil {
		known = offsets.committed[topic]
	}
	for _, p := range t.bounded(known) {
		switch old, has := known[p.Partition]; {
		case has && !old.mirrored && old.timestamp >= t.SinceMs, offsets.unstable(topic, p.Partition):
			own = true
		case !has || !old.mirrored || old.topic != t.ID || old.offset != p.Offset || old.metadata != p.Metadata || at.Wall-old.timestamp > renewMs:
			changed = append(changed, kmsg.OffsetCommitRequestTopicPartition{Partition: p.Partition, Offset: p.Offset, LeaderEpoch: -1, Metadata: &p.Metadata})
		}
	}
	return changed, own
}

// MirrorShareGroup creates a share group and its states in some topics, as the heartbeat of a member would.
// The share coordinators take the offsets. It returns the topics to which members here subscribe.
func (c *Coordinator) MirrorShareGroup(ctx context.Context, o *MirroredOffsets) (own []string, _ error) {
	if !c.ServesShares() {
		return nil, protocol.Errorf(protocol.UnsupportedVersion, "this cluster has no share groups: raise its feature %s", metadata.FeatureShareVersion)
	}
	job := &stateJob{verb: state.Initialize}
	fail := c.run(ctx, o.Group, job, func(m *Machine, at coordinator.Moment) ([]coordinator.Record, *refusal) {
		g, fail := m.obtainShare(o.Group)
		if fail != nil {
			return nil, fail
		}
		var names []string
		subscribed := g.namesWith("", nil)
		for i := range o.Topics {
			switch t := o.topic(at.Image, i); {
			case t == nil:
				return nil, &refusal{code: protocol.UnknownTopicID}
			case contains(subscribed, t.Name):
				own = append(own, t.Name)
			default:
				names = append(names, t.Name)
			}
		}
		switch job.ops = g.uninitialized(at.Image, names); {
		case g.job(at) != nil:
			return nil, shareBusy
		case len(job.ops) == 0:
			return nil, nil
		case m.admit(o.Group, keptGroup+len(job.ops)*keptSharePartition) != nil:
			return nil, noMemory
		}
		return g.begin(at, job), nil
	})
	if fail != nil {
		return nil, fail
	}
	return own, nil
}
