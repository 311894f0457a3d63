package facts

import "time"

// Event is something that has happened to a group, a topic or a transactional id. Lists begin with the oldest event.
type Event struct {
	Time time.Time `json:"time"`
	Kind Kind      `json:"kind"`
	// Count is at least 1. Repeated refusals, denials, expired locks and dropped records are one event, whose other
	// fields describe the last repetition. First is the time of the first.
	Count int64     `json:"count"`
	First time.Time `json:"first"`
	// Client has caused the event, or is the member that it concerns. It is zero for the node's own work.
	Client Client `json:"client,omitzero"`
	// Detail says what the node saw, as a phrase such as "no heartbeat for 45s (session.timeout.ms)".
	Detail string `json:"detail,omitempty"`
	// Reason is the client's own reason for joining or leaving (KIP-800).
	Reason string `json:"reason,omitempty"`
	// Request and Error are Kafka's names of a refused request and its error code, such as Produce and MESSAGE_TOO_LARGE.
	Request string `json:"request,omitempty"`
	Error   string `json:"error,omitempty"`
	// Remedy says what to do about a refusal, if the error has a usual cause.
	Remedy string `json:"remedy,omitempty"`

	// Member is a member id.
	Member string `json:"member,omitempty"`
	// Port is the client's port of the connection on which the member has joined. A client that joins twice from the
	// same port has not restarted in between.
	Port uint16 `json:"port,omitempty"`
	// Rebalance is true if the event has started a rebalance.
	Rebalance bool `json:"rebalance,omitempty"`
	// PollIntervalMs is the member's rebalance timeout, which consumers set to max.poll.interval.ms.
	PollIntervalMs int64 `json:"poll_interval_ms,omitempty"`
	// Offsets is set for the kinds that say so.
	Offsets Offsets `json:"offsets,omitzero"`
	// Records counts the records of all repetitions, for the kinds that say so.
	Records int64 `json:"records,omitempty"`
	// NotAMember marks a commit that was refused because its sender has not joined the group.
	NotAMember bool `json:"not_a_member,omitempty"`
	// Newest is the largest timestamp in the last segment that retention has deleted.
	Newest time.Time `json:"newest,omitzero"`
	// Right is what a denied user lacks.
	Right Right `json:"right,omitzero"`
}

// Offsets is a change of a position in a partition. An offset of -1 is none.
type Offsets struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	From      int64  `json:"from"`
	To        int64  `json:"to"`
	// Partitions counts the partitions of the topic that changed together. The other fields describe one of them.
	Partitions int `json:"partitions,omitempty"`
}

// Right is an operation on a resource, with the names of package acl. Resource is empty if the user may not know the name.
type Right struct {
	Operation    string `json:"operation"`
	ResourceType string `json:"resource_type"`
	Resource     string `json:"resource"`
}

// Kind says what has happened. Scripts rely on the values, so they never change.
type Kind string

// The events of a group.
const (
	MemberJoined Kind = "member_joined"
	// MemberRejoined is a known member that starts a rebalance, for example with another subscription.
	MemberRejoined Kind = "member_rejoined"
	// MemberLeft is a member that has asked to leave.
	MemberLeft Kind = "member_left"
	// MemberTimedOut is a member whose heartbeats have stopped.
	MemberTimedOut Kind = "member_timed_out"
	// MemberRemoved is a member that has not done its part of a rebalance in time, or that somebody else has removed.
	MemberRemoved Kind = "member_removed"
	// GroupChanged is a rebalance that no member has caused, for example because a topic has got more partitions.
	GroupChanged Kind = "group_changed"
	// OffsetsReset is a commit from outside the group that has moved Offsets.
	OffsetsReset Kind = "offsets_reset"
	// OffsetsExpired and OffsetsDeleted have the last committed offset in Offsets.From.
	OffsetsExpired Kind = "offsets_expired"
	OffsetsDeleted Kind = "offsets_deleted"
	GroupDeleted   Kind = "group_deleted"
	// LocksExpired counts Records of a share group that were not acknowledged in time. Offsets.From is the group's start offset.
	LocksExpired Kind = "locks_expired"
	// RecordsDropped counts Records that a share group has given up without a dead letter. Offsets.From is one of them.
	RecordsDropped Kind = "records_dropped"
)

// The events of a topic.
const (
	TopicCreated Kind = "topic_created"
	// TopicAutoCreated is a topic that a client has only asked about (auto.create.topics.enable).
	TopicAutoCreated Kind = "topic_auto_created"
	TopicDeleted     Kind = "topic_deleted"
	PartitionsAdded  Kind = "partitions_added"
	// ProtectionRemoved is a request that has set ottla.protected to false.
	ProtectionRemoved Kind = "protection_removed"
	// RecordsDeleted is a DeleteRecords request. Offsets has the old and the new log start offset.
	RecordsDeleted Kind = "records_deleted"
	// RetentionByTime and RetentionBySize are deletions by retention, with Offsets as for RecordsDeleted.
	RetentionByTime Kind = "retention_by_time"
	RetentionBySize Kind = "retention_by_size"
	// RecordsTruncated counts Records that a replica has removed after a failover, and that a producer with acks=1
	// may take for stored. Offsets has the end of those records, and the new end of the log.
	RecordsTruncated Kind = "records_truncated"
	// OffsetsSkipped is a reader that got OFFSET_OUT_OF_RANGE at Offsets.From, and continued at Offsets.To.
	OffsetsSkipped Kind = "offsets_skipped"
)

// The events of a transactional id.
const (
	// ProducerStarted is a producer that has taken the id, and so has fenced the one before it.
	ProducerStarted     Kind = "producer_started"
	TransactionTimedOut Kind = "transaction_timed_out"
)

// The events of all resources.
const (
	// Refused is a request that has failed, such as a write, a join, a commit, or a request of a fenced producer.
	// Errors that clients routinely recover from are no events.
	Refused Kind = "refused"
	// Denied is a request for which the user lacks a Right.
	Denied Kind = "denied"
)
