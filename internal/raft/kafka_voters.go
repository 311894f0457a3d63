package raft

import (
	"fmt"

	"ottla/internal/protocol"
)

// KafkaVoter is the sender of a Vote, BeginQuorumEpoch or EndQuorumEpoch (KIP-595),
// as the request names it. Only Apache Kafka's controllers send these.
type KafkaVoter struct {
	ClusterID     *string
	NodeID, Epoch int32
}

// Verdict is the answer to a KafkaVoter.
type Verdict struct {
	// Request and Partition are the error codes of these two levels of the response.
	Request, Partition protocol.Code
	// LeaderID is the quorum's leader, -1 for none, and LeaderEpoch its epoch.
	LeaderID, LeaderEpoch int32
}

// RefuseKafkaVoter answers a controller that takes this node for a voter of Kafka's
// election. It changes nothing: that controller could not replicate as a raft leader.
// It is told the leader, which it may follow as an observer. The refusal is logged.
// It may be called after Start.
func (t *Transport) RefuseKafkaVoter(from KafkaVoter) Verdict {
	if code := t.checkRequest(from.NodeID, from.ClusterID, true); code != protocol.None {
		return Verdict{Request: code}
	}
	t.logRefusal(fmt.Sprintf("node %d uses the elections of Apache Kafka; all voters must run Ottla", from.NodeID))
	v := t.node.Load().view.Load()
	verdict := Verdict{Partition: protocol.InconsistentVoterSet, LeaderID: v.leader, LeaderEpoch: v.epoch}
	if from.Epoch < v.epoch {
		verdict.Partition = protocol.FencedLeaderEpoch
	}
	return verdict
}
