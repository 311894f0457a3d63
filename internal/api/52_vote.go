package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
	"ottla/internal/raft"
)

// vote answers Vote, versions 0–2 (KIP-595).
// No vote is granted, see raft.Transport.RefuseKafkaVoter.
//
// ClusterAction on the cluster.
func (h *Handler) vote(_ context.Context, _ *Request, req *kmsg.VoteRequest) (kmsg.Response, error) {
	resp := kmsg.NewPtrVoteResponse()
	if len(req.Topics) != 1 || req.Topics[0].Topic != raft.Topic || len(req.Topics[0].Partitions) != 1 {
		resp.ErrorCode = int16(protocol.InvalidRequest)
		return resp, nil
	}
	p := &req.Topics[0].Partitions[0]
	v := h.Transport.RefuseKafkaVoter(raft.KafkaVoter{ClusterID: req.ClusterID, NodeID: p.CandidateID, Epoch: p.CandidateEpoch})
	if resp.ErrorCode = int16(v.Request); v.Request == protocol.None {
		resp.Topics = []kmsg.VoteResponseTopic{{Topic: raft.Topic, Partitions: []kmsg.VoteResponseTopicPartition{
			{Partition: p.Partition, ErrorCode: int16(v.Partition), LeaderID: v.LeaderID, LeaderEpoch: v.LeaderEpoch},
		}}}
	}
	return resp, nil
}
