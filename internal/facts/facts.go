// Package facts has the types in which a node reports what it has seen of applications: events, clients,
// the state of partitions, and the history of a group's lag. They travel as JSON in protocol.FactsTag.
//
// A node keeps these facts only in memory. Text that a client has chosen, such as its id or its reason
// for leaving a group, is limited in length and has only printable characters.
//
// Start reading at Query and Report.
package facts

import "time"

// Query selects facts. A node leaves out the resources that the sender may not describe.
type Query struct {
	Topics           []string `json:"topics,omitempty"`
	Groups           []string `json:"groups,omitempty"`
	TransactionalIDs []string `json:"transactional_ids,omitempty"`
	// Clients asks for all clients. A sender without Describe on the cluster gets those of its own user.
	Clients bool `json:"clients,omitempty"`
	// Denials asks for the sender's own denials. A sender with Describe on the cluster gets those of all users.
	Denials bool `json:"denials,omitempty"`
	// TotalLag asks for the lag of all groups together. It needs Describe on the cluster.
	TotalLag bool `json:"total_lag,omitempty"`
	// Troubles asks which groups have a diagnosis.
	Troubles bool `json:"troubles,omitempty"`
}

// Report is the answer of one node, or the merged answers of several.
type Report struct {
	// Now is the node's clock. Compare the other times with it, and not with the reader's clock.
	Now time.Time `json:"now"`
	// Since is when the node began to watch. Of several nodes, it is the latest such time.
	Since time.Time `json:"since"`

	Topics map[string]Topic `json:"topics,omitempty"`
	Groups map[string]Group `json:"groups,omitempty"`
	// Transactions has the events of each transactional id.
	Transactions map[string][]Event `json:"transactions,omitempty"`
	// Clients begins with the highest load.
	Clients []ClientLoad `json:"clients,omitempty"`
	Denials []Event      `json:"denials,omitempty"`
	// TotalLags has a series for each node, over the groups that it coordinates.
	TotalLags []LagSeries `json:"total_lags,omitempty"`
	// Troubles has the codes of each group with a diagnosis, as in the metric ottla_group_diagnosis.
	Troubles map[string][]string `json:"troubles,omitempty"`

	// Truncated is true if a list of clients was too long, and lacks those with the lowest load.
	Truncated bool `json:"truncated,omitempty"`
	// Missing has the brokers that gave no facts, because they are down, have failed or do not know the request.
	Missing []int32 `json:"missing,omitempty"`
}

// Topic is what the nodes know of a topic. A deleted topic still has events.
type Topic struct {
	Events []Event `json:"events,omitempty"`
	// Writers and Readers begin with the highest rate.
	Writers []TopicClient `json:"writers,omitempty"`
	Readers []TopicClient `json:"readers,omitempty"`
	// Partitions come from their leaders, and are sorted.
	Partitions []Partition `json:"partitions,omitempty"`
}

// Group is what the nodes know of a group. A deleted or expired group still has events.
type Group struct {
	Events []Event `json:"events,omitempty"`
	// Since is when the group's coordinator began to watch it. It is zero if the coordinator has not answered.
	Since time.Time `json:"since,omitzero"`
	// OffsetsExpire is when the coordinator will first remove offsets of the group, unless a member joins
	// or commits before. It is zero if no offset is due to expire.
	OffsetsExpire time.Time `json:"offsets_expire,omitzero"`
	// LastCommit is the time of the group's newest committed offset.
	LastCommit time.Time   `json:"last_commit,omitzero"`
	Lag        *LagHistory `json:"lag,omitempty"`
	// Awaited is the most silent of the members for which a rebalance waits.
	Awaited *AwaitedMember `json:"awaited,omitempty"`
}

// AwaitedMember is a member that has not done its part of a rebalance.
type AwaitedMember struct {
	Client Client `json:"client"`
	// Waited is the age of the rebalance, Silent that of the member's last heartbeat, and Session its session timeout.
	Waited  time.Duration `json:"waited_ns"`
	Silent  time.Duration `json:"silent_ns"`
	Session time.Duration `json:"session_ns"`
}

// Millis returns the time of a timestamp in ms. Clients choose timestamps, and JSON has no form for a year after 9999.
// So the result is zero for such a time, and for a timestamp that is not positive.
func Millis(ms int64) time.Time {
	const year10000 = 253_402_300_800_000
	if ms <= 0 || ms >= year10000 {
		return time.Time{}
	}
	return time.UnixMilli(ms).UTC()
}
