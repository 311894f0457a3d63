package facts

// KeyOrder says what waits in one partition of a share group with ottla.share.order=key.
type KeyOrder struct {
	// A leader leaves Topic and Partition empty, because its response names them.
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	// Waiting counts the records that wait for an earlier record of their key, among those that the leader has read.
	Waiting int64 `json:"waiting_records"`
	// Limit is how many unfinished records the leader reads at most.
	Limit int64 `json:"limit"`
	// LimitReached means that the log has more records, while those within the limit wait for a few keys or for busy ones.
	LimitReached bool `json:"limit_reached"`
	// ShortOfMemory means that the leader has lowered the limit, to save memory.
	ShortOfMemory bool `json:"short_of_memory,omitempty"`
	// Blockers has the record that holds back the most. A second one follows if it was first delivered longer ago.
	Blockers []Blocker `json:"blockers"`
}

// Blocker is an unfinished record that holds back later records of its key.
type Blocker struct {
	Offset int64 `json:"offset"`
	// Behind counts the records that it holds back.
	Behind int64 `json:"held_back_records"`
	// State is available, acquired or archiving. Member holds the record if it is acquired.
	State      string `json:"state"`
	Member     string `json:"member,omitempty"`
	Deliveries int16  `json:"deliveries"`
	// RetriedBy is the member to which this leader has first delivered the record again. SeveralMembers is true if others have followed.
	RetriedBy      string `json:"retried_by,omitempty"`
	SeveralMembers bool   `json:"several_members,omitempty"`
	// AgeMs is the time since this leader first delivered the record, 0 if it has not.
	AgeMs int64 `json:"age_ms"`
	// Key is never sent by a leader. A client reads it from the topic, with its own rights.
	// It is escaped as in a string of Go, and ends with "…" if it was shortened.
	Key *string `json:"key,omitempty"`
}
