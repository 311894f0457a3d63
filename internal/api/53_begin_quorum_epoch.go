package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
	"ottla/internal/raft"
)

// beginQuorumEpoch answers BeginQuorumEpoch, versions 0–1 (KIP-595).
// The sender is not accepted as leader, see raft.Transport.RefuseKafkaVoter.
//
// ClusterAction on the cluster.
func (h *Handler) beginQuorumEpoch(_ context.Context, _ *Request, req *kmsg.BeginQuorumEpochRequest) (kmsg.Response, error) {
	resp := kmsg.NewPtrBeginQuorumEpochResponse()
	if len(req.Topics) != 1 || req.Topics[0].Topic != raft.Topic || len(req.Topics[0].Partitions) != 1 {
		resp.ErrorCode = int16(protocol.InvalidRequest)
		return resp, nil
	}
	p := &req.Topics[0].Partitions[0]
	v := h.Transport.RefuseKafkaVoter(raft.KafkaVoter{ClusterID: req.ClusterID, NodeID: p.LeaderID, Epoch: p.LeaderEpoch})
	if resp.ErrorCode = int16(v.Request); v.Request == protocol.None {
		resp.Topics = []kmsg.BeginQuorumEpochResponseTopic{{Topic: raft.Topic, Partitions: []kmsg.BeginQuorumEpochResponseTopicPartition{
			{Partition: p.Partition, ErrorCode: int16(v.Partition), LeaderID: v.LeaderID, LeaderEpoch: v.LeaderEpoch},
		}}}
	}
	return resp, nil
}
