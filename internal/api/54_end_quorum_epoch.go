package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
	"ottla/internal/raft"
)

// endQuorumEpoch answers EndQuorumEpoch, versions 0–1 (KIP-595).
// No election begins, see raft.Transport.RefuseKafkaVoter.
//
// ClusterAction on the cluster.
func (h *Handler) endQuorumEpoch(_ context.Context, _ *Request, req *kmsg.EndQuorumEpochRequest) (kmsg.Response, error) {
	resp := kmsg.NewPtrEndQuorumEpochResponse()
	if len(req.Topics) != 1 || req.Topics[0].Topic != raft.Topic || len(req.Topics[0].Partitions) != 1 {
		resp.ErrorCode = int16(protocol.InvalidRequest)
		return resp, nil
	}
	p := &req.Topics[0].Partitions[0]
	v := h.Transport.RefuseKafkaVoter(raft.KafkaVoter{ClusterID: req.ClusterID, NodeID: p.LeaderID, Epoch: p.LeaderEpoch})
	if resp.ErrorCode = int16(v.Request); v.Request == protocol.None {
		resp.Topics = []kmsg.EndQuorumEpochResponseTopic{{Topic: raft.Topic, Partitions: []kmsg.EndQuorumEpochResponseTopicPartition{
			{Partition: p.Partition, ErrorCode: int16(v.Partition), LeaderID: v.LeaderID, LeaderEpoch: v.LeaderEpoch},
		}}}
	}
	return resp, nil
}
