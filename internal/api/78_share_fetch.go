package api

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/activity"
	"ottla/internal/protocol"
	"ottla/internal/share"
	"ottla/internal/share/inflight"
	"ottla/internal/share/state"
)

// recordLimitMode is the ShareAcquireMode in which MaxRecords is exact (KIP-1206).
const recordLimitMode = 1

// shareFetch answers ShareFetch, versions 1–2: it acknowledges records and
// acquires more (share.Fetch). The records are sent from their files, as in Fetch.
//
// Read on the group, and on each topic of the session.
func (h *Handler) shareFetch(ctx context.Context, r *Request) (Reply, error) {
	decoded, err := protocol.Decode(r.Header.Key, r.Header.Version, r.Body)
	if err != nil {
		return Reply{}, err
	}
	req, _ := decoded.(*kmsg.ShareFetchRequest)
	resp := kmsg.NewPtrShareFetchResponse()
	call, err := h.shareRequest(r, req.GroupID, req.MemberID, req.ShareSessionEpoch, req.IsRenewAck)
	onlyAcks := req.MaxBytes == 0 || req.MaxRecords == 0
	var fetch *share.Fetch
	if err == nil {
		fetch, err = h.fetchShares(ctx, r, req, call)
	}
	if err != nil {
		resp.ErrorCode = r.errorCode(err)
		return respond(r, resp), r.Meter.Err()
	}
	resp.AcquisitionLockTimeoutMillis = int32(call.Config.LockDuration.Milliseconds())
	if onlyAcks {
		call.Results = slices.DeleteFunc(call.Results, func(r share.Result) bool { return !r.Acked })
	}
	h.fillShareFetch(r, resp, call.Results)
	r.response = resp
	h.observeShares(r, call.Results, req.ShareSessionEpoch == protocol.DetachedEpoch)
	return Reply{Repeatable: true, throttled: resp, Release: fetch.Release, Encode: func(dst []byte) (Payload, error) {
		return encodeShareFetch(dst, resp, call.Results), nil
	}}, nil
}

// observeShares reports the fetched bytes to the quotas and the list of clients.
func (h *Handler) observeShares(r *Request, results []share.Result, detached bool) {
	img := h.Controller.Image()
	for i := range results {
		result := &results[i]
		r.usage.fetched += result.Bytes()
		if detached && errors.Is(result.Err, share.ErrNotStarted) {
			r.expected = true // a queue over HTTP then starts its group
		} else {
			r.noteCause(result.Err)
		}
		r.noteCause(result.AckErr)
		if t := img.TopicByID(result.TopicID); t != nil && result.Bytes() > 0 {
			r.Session.activity.Read(activity.Read{Topic: t.Name, Offset: activity.NoOffset, Bytes: result.Bytes(), Version: -1})
		}
	}
}

func (h *Handler) fetchShares(ctx context.Context, r *Request, req *kmsg.ShareFetchRequest, call *share.Request) (*share.Fetch, error) {
	fetches := req.MaxBytes != 0 || req.MinBytes != 0 || req.MaxRecords != 0 || req.MaxWaitMillis != 0
	if req.IsRenewAck && fetches || req.MaxRecords < 0 || req.ShareAcquireMode < 0 || req.ShareAcquireMode > recordLimitMode {
		return nil, protocol.InvalidRequest
	}
	for _, t := range req.Topics {
		if err := r.Meter.Charge(len(t.Partitions) * sharePartitionBytes); err != nil {
			return nil, err
		}
		for _, p := range t.Partitions {
			call.Add(state.TopicPartition{TopicID: t.TopicID, Partition: p.Partition}, shareAcks(p.AcknowledgementBatches)...)
		}
	}
	var forget []state.TopicPartition
	for _, t := range req.ForgottenTopicsData {
		if err := r.Meter.Charge(len(t.Partitions) * sharePartitionBytes); err != nil {
			return nil, err
		}
		for _, p := range t.Partitions {
			forget = append(forget, state.TopicPartition{TopicID: t.TopicID, Partition: p})
		}
	}
	maxBytes, withheld := r.fetchLimit(int(min(req.MaxBytes, h.Config().Network.FetchMaxBytes)))
	if withheld {
		req.MaxRecords, req.MaxWaitMillis = 0, 0
	}
	exact := req.ShareAcquireMode == recordLimitMode
	return h.Shares.Fetch(ctx, call, forget, share.Limits{
		MaxWait: time.Duration(req.MaxWaitMillis) * time.Millisecond, MinBytes: min(int(req.MinBytes), maxBytes), MaxBytes: maxBytes,
		MaxRecords: int64(req.MaxRecords), BatchSize: int64(req.BatchSize), Exact: exact, Asking: share.AskingOf(r.Session.ClientSoftwareName, exact),
		Park: func(bytes int) bool { return r.park(waitingRequest + bytes) },
	})
}

// fillShareFetch sorts the results and adds them to resp, without their records.
func (h *Handler) fillShareFetch(r *Request, resp *kmsg.ShareFetchResponse, results []share.Result) {
	leaders := shareLeaders{view: clusterView{img: h.Controller.Image(), listener: r.Listener}}
	sortShareResults(results)
	for i := range results {
		result := &results[i]
		if i == 0 || results[i-1].TopicID != result.TopicID {
			resp.Topics = append(resp.Topics, kmsg.ShareFetchResponseTopic{TopicID: result.TopicID})
		}
		p := kmsg.ShareFetchResponseTopicPartition{Partition: result.Partition, CurrentLeader: leaders.of(result), AcquiredRecords: acquiredRecords(result.Acquired)}
		p.ErrorCode, p.ErrorMessage = shareError(result.Err)
		p.AcknowledgeErrorCode, p.AcknowledgeErrorMessage = shareError(result.AckErr)
		t := &resp.Topics[len(resp.Topics)-1]
		t.Partitions = append(t.Partitions, p)
	}
	resp.NodeEndpoints = leaders.endpoints
}

func acquiredRecords(ranges []inflight.Batch) []kmsg.ShareFetchResponseTopicPartitionAcquiredRecord {
	list := make([]kmsg.ShareFetchResponseTopicPartitionAcquiredRecord, len(ranges))
	for i, b := range ranges {
		list[i].FirstOffset, list[i].LastOffset, list[i].DeliveryCount = b.First, b.Last, b.Deliveries
	}
	return list
}

func encodeShareFetch(dst []byte, resp *kmsg.ShareFetchResponse, results []share.Result) Payload {
	body, slots := protocol.AppendShareFetchResponse(dst, resp, func(i int) int { return results[i].Bytes() })
	payload := Payload{Bytes: body}
	for i := range results {
		for j := range results[i].Records {
			payload.Regions = append(payload.Regions, Region{At: slots[i], Source: &results[i].Records[j]})
		}
	}
	return payload
}
