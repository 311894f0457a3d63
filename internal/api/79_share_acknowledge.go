package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/share"
	"ottla/internal/share/state"
)

// shareAcknowledge answers ShareAcknowledge, versions 1–2, when the
// acknowledgements are committed in __share_group_state.
//
// Read on the group, and on each topic.
func (h *Handler) shareAcknowledge(ctx context.Context, r *Request, req *kmsg.ShareAcknowledgeRequest) (kmsg.Response, error) {
	resp := kmsg.NewPtrShareAcknowledgeResponse()
	call, err := h.acknowledgeShares(ctx, r, req)
	if resp.ErrorCode = r.errorCode(err); resp.ErrorCode != 0 {
		return resp, nil
	}
	resp.AcquisitionLockTimeoutMillis = int32(call.Config.LockDuration.Milliseconds())
	leaders := shareLeaders{view: clusterView{img: h.Controller.Image(), listener: r.Listener}}
	sortShareResults(call.Results)
	for i := range call.Results {
		result := &call.Results[i]
		if i == 0 || call.Results[i-1].TopicID != result.TopicID {
			resp.Topics = append(resp.Topics, kmsg.ShareAcknowledgeResponseTopic{TopicID: result.TopicID})
		}
		p := kmsg.ShareAcknowledgeResponseTopicPartition{Partition: result.Partition, CurrentLeader: kmsg.ShareAcknowledgeResponseTopicPartitionCurrentLeader(leaders.of(result))}
		r.noteCause(result.AckErr)
		p.ErrorCode, p.ErrorMessage = shareError(result.AckErr)
		t := &resp.Topics[len(resp.Topics)-1]
		t.Partitions = append(t.Partitions, p)
	}
	for _, e := range leaders.endpoints {
		resp.NodeEndpoints = append(resp.NodeEndpoints, kmsg.ShareAcknowledgeResponseNodeEndpoint(e))
	}
	return resp, nil
}

func (h *Handler) acknowledgeShares(ctx context.Context, r *Request, req *kmsg.ShareAcknowledgeRequest) (*share.Request, error) {
	call, err := h.shareRequest(r, req.GroupID, req.MemberID, req.ShareSessionEpoch, req.IsRenewAck)
	if err != nil {
		return nil, err
	}
	for _, t := range req.Topics {
		if err := r.Meter.Charge(len(t.Partitions) * sharePartitionBytes); err != nil {
			return nil, err
		}
		for _, p := range t.Partitions {
			call.Add(state.TopicPartition{TopicID: t.TopicID, Partition: p.Partition}, shareAcks(p.AcknowledgementBatches)...)
		}
	}
	return call, h.Shares.Acknowledge(ctx, call)
}
