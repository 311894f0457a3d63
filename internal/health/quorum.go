package health

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

type replicaState = kmsg.DescribeQuorumResponseTopicPartitionReplicaState

// Quorum compares answers to DescribeQuorum. A node runs if its last fetch differs
// between the first and the latest one.
//
// Rejected: a limit on the age of the last fetch. A node that has just lost power would
// pass, and so would the followers of a leader that has just been cut off.
type Quorum struct {
	first, latest *kmsg.DescribeQuorumResponseTopicPartition
}

// Observe adds an answer of the leader. Another epoch begins the comparison again.
func (q *Quorum) Observe(answer *kmsg.DescribeQuorumResponseTopicPartition) {
	if q.first == nil || q.first.LeaderEpoch != answer.LeaderEpoch {
		q.first = answer
	}
	q.latest = answer
}

// Complete tells whether all voters have caught up and all these brokers run. Further
// answers would add nothing.
func (q *Quorum) Complete(brokers []int32) bool {
	return len(q.lagging()) == 0 && !slices.ContainsFunc(brokers, func(id int32) bool { return !q.runs(id) })
}

// HighWatermark is the offset after the last committed metadata record.
func (q *Quorum) HighWatermark() int64 { return q.latest.HighWatermark }

// Newest returns a broker that has all that was committed at the first answer, the leader
// if it can.
func (q *Quorum) Newest(brokers []int32) (id int32, found bool) {
	if slices.Contains(brokers, q.latest.LeaderID) {
		return q.latest.LeaderID, true
	}
	for _, s := range slices.Concat(q.latest.CurrentVoters, q.latest.Observers) {
		if slices.Contains(brokers, s.ReplicaID) && q.fetched(s) && s.LogEndOffset >= q.first.HighWatermark {
			return s.ReplicaID, true
		}
	}
	return -1, false
}

func hasReplica(states []replicaState, id int32) bool {
	return slices.ContainsFunc(states, func(s replicaState) bool { return s.ReplicaID == id })
}

func (q *Quorum) fetched(s replicaState) bool {
	same := func(old replicaState) bool {
		return old.ReplicaID == s.ReplicaID && old.ReplicaDirectoryID == s.ReplicaDirectoryID && old.LastFetchTimestamp == s.LastFetchTimestamp
	}
	return s.ReplicaID == q.latest.LeaderID ||
		s.LastFetchTimestamp >= 0 && !slices.ContainsFunc(q.first.CurrentVoters, same) && !slices.ContainsFunc(q.first.Observers, same)
}

func (q *Quorum) runs(id int32) bool {
	fetched := func(s replicaState) bool { return s.ReplicaID == id && q.fetched(s) }
	return slices.ContainsFunc(q.latest.CurrentVoters, fetched) || slices.ContainsFunc(q.latest.Observers, fetched)
}

// lagging returns the voters that are silent, or lack what was committed at the first answer.
// After a change of the voters, none has caught up before that change survives a restart.
func (q *Quorum) lagging() (ids []int32) {
	for _, v := range q.latest.CurrentVoters {
		if !q.fetched(v) || v.LogEndOffset < q.first.HighWatermark || v.LastCaughtUpTimestamp < 0 {
			ids = append(ids, v.ReplicaID)
		}
	}
	return ids
}

func (c *Cluster) checkQuorum(r *Report, node int32) {
	voters, lagging := len(c.Quorum.latest.CurrentVoters), c.Quorum.lagging()
	votes := hasReplica(c.Quorum.latest.CurrentVoters, node)
	remaining := voters - len(lagging)
	if votes && !slices.Contains(lagging, node) {
		remaining--
	}
	if len(lagging) > 0 && (node == AnyNode || remaining <= voters/2) {
		r.Problems = append(r.Problems, Finding{Code: VotersBehind, Message: "the quorum waits for " + Nodes("voter", lagging) + " to run and catch up"})
	}
	switch {
	case voters >= safeReplicas:
	case voters < c.Controllers:
		r.Problems = append(r.Problems, Finding{
			Code:    VotersMissing,
			Message: fmt.Sprintf("the quorum has only %d of the %d configured controllers as voters", voters, c.Controllers),
			Remedy:  "start the other controllers, add them with 'ottla quorum add', or take them off the list of controllers",
		})
	case votes || node == AnyNode:
		r.Warnings = append(r.Warnings, Finding{
			Code:    FewVoters,
			Message: "the quorum has fewer than three voters, so it cannot afford to lose a voter or its disk", Remedy: "run three controllers",
		})
	}
}
