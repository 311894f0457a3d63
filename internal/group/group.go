// Package group is the group coordinator. It manages consumer groups in both of
// Kafka's protocols, and their committed offsets.
//
// A group acts as one reader of its topics. Each partition is assigned to one member,
// and progress is stored in __consumer_offsets. Machine holds the groups of one
// partition of that topic and handles all their requests (see package coordinator).
// Coordinator wraps it for package api.
//
// Start reading at Machine, then classic.go (JoinGroup, SyncGroup, client-side
// assignment), consumer.go (ConsumerGroupHeartbeat, KIP-848, server-side assignment),
// migrate.go (conversion between the two), streams.go (KIP-1071), share.go (KIP-932)
// and offsets.go.
package group

import (
	"ottla/internal/coordinator"
	"ottla/internal/metadata"
)

//go:generate go run ../recordschema/gen

// Kind is the protocol of a group, as ListGroups names it.
type Kind string

// The kinds of groups.
const (
	Classic  Kind = "classic"
	Consumer Kind = "consumer"
)

// group is the interface of all kinds of groups in Machine.groups.
//
// The check methods return protocol.Code errors.
type group interface {
	id() string
	kind() Kind
	// state is the name that ListGroups and DescribeGroups show.
	state() string
	// protocolType is "consumer" for groups of consumers, "" while unknown.
	protocolType() string
	// empty reports whether the group has no members. size returns their number.
	empty() bool
	size() int
	// subscribed reports whether a member may be reading the topic. If so, its offsets do
	// not expire and cannot be deleted.
	subscribed(topic string) bool
	// checkCommit checks that a member may commit. c.generation is its generation or
	// member epoch (G4). The returned check, if any, runs for each partition. Its error
	// fails the whole request.
	checkCommit(c commitBy) (partitionCheck, error)
	// checkFetch checks that a member may fetch offsets. For non-members, memberID is nil
	// and epoch is negative.
	checkFetch(memberID *string, epoch int32) error
	// checkDelete checks that the group may be deleted. checkDeleteOffsets does the same
	// for individual offsets.
	checkDelete() error
	checkDeleteOffsets() error
	// tombstones returns the records that delete the group, but not its offsets.
	tombstones() []coordinator.Record
	// touch renews the session of the member that committed.
	touch(at coordinator.Moment, memberID string)
	// expires reports whether offsets may expire in the current state (KIP-211).
	expires() bool
	// changedMs returns a time (Moment.Wall) since which no member has left or changed its
	// subscription, or at most 0 if the log has none. The log keeps it for the next coordinator.
	changedMs() int64
	// loaded starts the sessions of a loaded group.
	loaded(at coordinator.Moment) coordinator.Output
	// topicsChanged notifies the group of topic changes. See Machine.TopicsChanged.
	topicsChanged(at coordinator.Moment, topics []metadata.TopicDelta) coordinator.Output
}

// partitionCheck validates the commit of one partition.
type partitionCheck func(topic string, id metadata.UUID, partition int32) error

// commitBy identifies the sender of an offset commit.
type commitBy struct {
	memberID   string
	instanceID *string
	generation int32
	// transactional is set for TxnOffsetCommit.
	transactional bool
	// version is the request version. OffsetCommit 9 and later use member epochs.
	version int16
}

// Client identifies the sender of a request.
type Client struct {
	// ID is the client.id.
	ID string
	// Host is the peer's address as Kafka shows it, "/127.0.0.1".
	Host string
	// Port, User and Software are only for events. The log does not store them.
	Port           uint16
	User, Software string
	// Hidden reports the topics that the client may not describe. Regular expressions
	// do not match them. It may be nil, and may be called after the request.
	Hidden func(topic string) bool
}
