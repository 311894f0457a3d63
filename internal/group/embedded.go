package group

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
)

// Classic consumers embed a ConsumerProtocolSubscription in JoinGroup and a
// ConsumerProtocolAssignment in SyncGroup. Both are read by hand: they come from
// clients, and kmsg would allocate by their length fields.

// embeddedVersion is the newest version of both. A newer one begins like it.
const embeddedVersion = 3

// maxSubscriptionBytes bounds a subscription that is read. Its names take many times
// as much memory, and a larger one does not fit a default batch of Topic.
const maxSubscriptionBytes = 1 << 20

type classicSubscription struct {
	version int16
	topics  []string
	owned   namedPartitions
	rack    *string
}

// namedPartitions are partitions by the names of their topics.
type namedPartitions map[string][]int32

// readSubscription fails unless the fields of version 0 are there. Some clients
// state a higher version than they write, so the later fields are optional.
func readSubscription(data []byte) (s classicSubscription, ok bool) {
	if len(data) > maxSubscriptionBytes {
		return s, false
	}
	b := kbin.Reader{Src: data}
	s.version = b.Int16()
	n := b.Int32()
	for ; n > 0 && b.Ok(); n-- {
		s.topics = append(s.topics, b.String())
	}
	b.NullableBytes()
	if s.version < 0 || n < 0 || !b.Ok() {
		return classicSubscription{}, false
	}
	if s.version >= 1 {
		s.owned = readPartitions(&b)
	}
	if s.version >= 3 {
		b.Int32() // the generation
		if rack := b.NullableString(); !blank(rack) && !tooLong(rack) {
			s.rack = rack
		}
	}
	return s, true
}

// subscriptionSize estimates the memory of a subscription that is read, from its
// number of topics. A number that the data cannot hold counts as none.
func subscriptionSize(data []byte) int {
	b := kbin.Reader{Src: data}
	b.Int16()
	return 2*len(data) + keptTopic*int(max(0, b.ArrayLen()))
}

// readAssignment takes empty data as an empty assignment.
func readAssignment(data []byte) (partitions namedPartitions, userData []byte, ok bool) {
	b := kbin.Reader{Src: data}
	version := b.Int16()
	partitions, userData = readPartitions(&b), b.NullableBytes()
	return partitions, userData, len(data) == 0 || version >= 0 && b.Ok()
}

func readPartitions(b *kbin.Reader) namedPartitions {
	all := namedPartitions{}
	for topics := b.Int32(); topics > 0 && b.Ok(); topics-- {
		name := b.String()
		list := all[name]
		for n := b.Int32(); n > 0 && b.Ok(); n-- {
			list = append(list, b.Int32())
		}
		all[name] = list
	}
	return all
}

// resolve returns the partitions that exist and that keep accepts, as assigned in
// an epoch.
func (n namedPartitions) resolve(image *metadata.Image, epoch int32, keep func(partitionID) bool) (lists []CurrentTopicPartitions) {
	for name, partitions := range n {
		if t := image.TopicByName(name); t != nil {
			drop := func(p int32) bool { return t.Partition(p) == nil || !keep(partitionID{t.ID, p}) }
			lists = append(lists, CurrentTopicPartitions{TopicID: t.ID, Partitions: slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(partitions))), drop)})
		}
	}
	return normalize(lists, epoch)
}

// classicAssignment encodes the partitions of a classic member in the version of
// its subscription.
func (m *consumerMember) classicAssignment(image *metadata.Image) []byte {
	sub, _ := readSubscription(m.protocols()[0].metadata)
	a := kmsg.ConsumerMemberAssignment{Version: min(sub.version, embeddedVersion)}
	for _, tp := range m.assigned {
		if t := image.TopicByID(tp.TopicID); t != nil {
			a.Topics = append(a.Topics, kmsg.ConsumerMemberAssignmentTopic{Topic: t.Name, Partitions: tp.Partitions})
		}
	}
	return a.AppendTo(nil)
}
