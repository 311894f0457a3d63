package group

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/group/assignor"
	"ottla/internal/recordschema"
)

// reconciliation moves a member one step toward its target:
//
//  1. A member that was asked to revoke (UNREVOKED_PARTITIONS) does not change until a
//     heartbeat lists its owned partitions without the revoked ones.
//  2. The member must revoke the partitions that are not in its target. It keeps its
//     epoch, so that it can still commit their offsets.
//  3. Otherwise it advances to the target epoch and gets the target partitions that no
//     member holds (G10). It waits for the rest (UNRELEASED_PARTITIONS), which every
//     heartbeat checks again.
//  4. It is STABLE when there is nothing left to wait for.
//
// A member never keeps partitions of a topic that it no longer subscribes to, even if
// an older target includes them.
type reconciliation struct {
	member      *consumerMember
	targetEpoch int32
	target      []assignor.TopicPartitions
	// owned holds the partitions that the member reports, or nil if it omits the field.
	owned []kmsg.ConsumerGroupHeartbeatRequestTopic
	// held reports whether any member owns or must still revoke a partition.
	held func(topic recordschema.UUID, partition int32) bool
	// subscribes reports whether the member subscribes to a topic.
	subscribes func(topic recordschema.UUID) bool
	// changed is set if this heartbeat changed the subscription.
	changed bool
}

// next returns the member after this step, or the same member if nothing changes. It
// returns nil if a newer version wrote the member's state and the member still owns
// partitions. That member must rejoin without them.
func (r *reconciliation) next() *consumerMember {
	m := r.member
	switch m.state {
	case stable:
		switch {
		case m.epoch != r.targetEpoch:
			return r.advance(m.epoch)
		case r.changed:
			return r.drop()
		}
		return m
	case unrevokedPartitions:
		switch {
		case !r.owns(m.revoking):
			return r.advance(m.epoch)
		case r.changed:
			return r.drop()
		}
		return m
	case unreleasedPartitions:
		return r.advance(m.epoch)
	}
	if r.owned == nil || len(r.owned) > 0 {
		return nil
	}
	return r.advance(r.targetEpoch)
}

// owns reports whether the member may still own a partition in lists.
func (r *reconciliation) owns(lists []CurrentTopicPartitions) bool {
	if r.owned == nil {
		return true
	}
	for _, t := range r.owned {
		for _, p := range t.Partitions {
			if _, ok := assignedSince(lists, t.TopicID, p); ok {
				return true
			}
		}
	}
	return false
}

// drop runs only step 2, for topics that the member no longer subscribes to.
func (r *reconciliation) drop() *consumerMember {
	m := r.member
	var kept, gone []CurrentTopicPartitions
	for _, tp := range m.assigned {
		if r.subscribes(tp.TopicID) {
			kept = append(kept, tp)
		} else {
			gone = append(gone, tp)
		}
	}
	if len(gone) == 0 {
		return m
	}
	next := *m
	next.previousEpoch = m.epoch
	next.assigned = kept
	if gone = union(m.revoking, gone); r.owns(gone) {
		next.state, next.revoking = unrevokedPartitions, gone
	}
	return &next
}

// advance runs steps 2 to 4, starting at the given member epoch.
func (r *reconciliation) advance(epoch int32) *consumerMember {
	keep, revoke, take, waits := r.compare()
	next := *r.member
	next.previousEpoch = r.member.epoch
	if r.owns(revoke) && len(revoke) > 0 {
		next.state, next.epoch, next.assigned, next.revoking = unrevokedPartitions, epoch, keep, revoke
		return &next
	}
	next.state, next.epoch, next.assigned, next.revoking = stable, r.targetEpoch, union(keep, take), nil
	if waits {
		next.state = unreleasedPartitions
	}
	return &next
}

// compare compares the member's assignment with its target. It returns the partitions
// to keep, to revoke and to take now. waits reports whether other members hold part of
// the target.
func (r *reconciliation) compare() (keep, revoke, take []CurrentTopicPartitions, waits bool) {
	has, target := r.member.assigned, r.target
	for len(has) > 0 || len(target) > 0 {
		var have CurrentTopicPartitions
		var shall assignor.TopicPartitions
		var order int
		switch {
		case len(has) == 0:
			order = 1
		case len(target) == 0:
			order = -1
		default:
			order = compareIDs(has[0].TopicID, target[0].TopicID)
		}
		if order <= 0 {
			have, has = has[0], has[1:]
			shall.TopicID = have.TopicID
		}
		if order >= 0 {
			shall, target = target[0], target[1:]
		}
		if !r.subscribes(shall.TopicID) {
			shall.Partitions = nil
		}
		k, v := split(have, shall.Partitions)
		keep, revoke = appendList(keep, k), appendList(revoke, v)
		t, w := r.available(shall, k.Partitions)
		take, waits = appendList(take, t), waits || w
	}
	return keep, revoke, take, waits
}

// available returns the partitions of a topic that the member can take now.
func (r *reconciliation) available(shall assignor.TopicPartitions, has []int32) (take CurrentTopicPartitions, waits bool) {
	take.TopicID = shall.TopicID
	for _, p := range shall.Partitions {
		if _, ok := slices.BinarySearch(has, p); ok {
			continue
		}
		// At this point the member has released the partitions it had to revoke.
		if _, own := assignedSince(r.member.revoking, shall.TopicID, p); !own && r.held(shall.TopicID, p) {
			waits = true
			continue
		}
		take.Partitions = append(take.Partitions, p)
		take.AssignmentEpochs = append(take.AssignmentEpochs, r.targetEpoch)
	}
	return take, waits
}

// split divides partitions into those in wanted and the rest.
func split(have CurrentTopicPartitions, wanted []int32) (in, out CurrentTopicPartitions) {
	in.TopicID, out.TopicID = have.TopicID, have.TopicID
	for i, p := range have.Partitions {
		to := &out
		if _, ok := slices.BinarySearch(wanted, p); ok {
			to = &in
		}
		to.Partitions = append(to.Partitions, p)
		to.AssignmentEpochs = append(to.AssignmentEpochs, have.AssignmentEpochs[i])
	}
	return in, out
}

func appendList(lists []CurrentTopicPartitions, one CurrentTopicPartitions) []CurrentTopicPartitions {
	if len(one.Partitions) == 0 {
		return lists
	}
	return append(lists, one)
}

// union merges disjoint lists of partitions.
func union(x, y []CurrentTopicPartitions) []CurrentTopicPartitions {
	if len(y) == 0 {
		return x
	}
	byTopic := map[recordschema.UUID]CurrentTopicPartitions{}
	for _, lists := range [][]CurrentTopicPartitions{x, y} {
		for _, tp := range lists {
			merged := byTopic[tp.TopicID]
			merged.TopicID = tp.TopicID
			merged.Partitions = append(merged.Partitions[:len(merged.Partitions):len(merged.Partitions)], tp.Partitions...)
			merged.AssignmentEpochs = append(merged.AssignmentEpochs[:len(merged.AssignmentEpochs):len(merged.AssignmentEpochs)], tp.AssignmentEpochs...)
			byTopic[tp.TopicID] = merged
		}
	}
	all := make([]CurrentTopicPartitions, 0, len(byTopic))
	for _, tp := range byTopic {
		all = append(all, tp)
	}
	return normalize(all, 0)
}
