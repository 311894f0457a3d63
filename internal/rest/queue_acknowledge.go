package rest

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
	"ottla/internal/textfile"
)

var actions = map[string]kgo.AckStatus{"accept": kgo.AckAccept, "release": kgo.AckRelease, "reject": kgo.AckReject, "renew": kgo.AckRenew}

type ackBatch = kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch

func ackOf(offset int64, kind int8) ackBatch {
	return ackBatch{FirstOffset: offset, LastOffset: offset, AcknowledgeTypes: []int8{kind}}
}

// acknowledge applies one action to receipts. Each has its own result.
func acknowledge(c *call) (any, error) {
	c.mediaType = mediaJSON
	kind, receipts, err := c.readReceipts()
	if err != nil {
		return nil, err
	}
	if err := c.acknowledgers.await(c); err != nil {
		return nil, err
	}
	acks := map[holding][]ackBatch{}
	for _, r := range slices.SortedFunc(slices.Values(receipts), func(x, y receipt) int { return cmp.Compare(x.Offset, y.Offset) }) {
		if before := acks[r.Holding]; len(before) == 0 || before[len(before)-1].FirstOffset != r.Offset {
			acks[r.Holding] = append(before, ackOf(r.Offset, kind))
		}
	}
	a := acknowledger{c, map[[16]byte]topicMetadata{}, map[receipt]error{}}
	for h, batches := range acks {
		a.apply(h, batches)
	}
	return a.response(receipts), nil
}

func (c *call) readReceipts() (kind int8, receipts []receipt, _ error) {
	var body struct {
		Receipts list[string] `json:"receipts"`
		Action   string       `json:"action"`
	}
	switch err := c.decode(&body); {
	case err != nil:
		return 0, nil, err
	case body.Action == "":
		return 0, nil, invalid.errorf("action is missing: accept, release, reject or renew")
	case actions[body.Action] == 0:
		return 0, nil, invalid.errorf("%.300v", textfile.Unknown("action", body.Action, slices.Sorted(maps.Keys(actions))))
	case len(body.Receipts) == 0 || len(body.Receipts) > maxReceipts:
		return 0, nil, invalid.errorf("receipts must have 1 to %d items, not %d", maxReceipts, len(body.Receipts))
	}
	for i, text := range body.Receipts {
		r, ok := parseReceipt(text)
		if !ok {
			return 0, nil, invalid.errorf("receipts[%d]: %.80q is not a receipt. Send the receipt exactly as you received it", i, text)
		}
		receipts = append(receipts, r)
	}
	return int8(actions[body.Action]), receipts, nil
}

// acknowledger is one request with receipts.
type acknowledger struct {
	*call
	topics  map[[16]byte]topicMetadata
	results map[receipt]error
}

// apply sends acks. A leader applies all or none, so a lost lock is found by halving them.
func (a *acknowledger) apply(h holding, acks []ackBatch) {
	var err error
	_ = a.retry(func() error { // the result is in err
		if err = a.toLeader(h, acks); !errors.Is(err, kerr.NotLeaderForPartition) {
			return nil
		}
		delete(a.topics, h.TopicID)
		return err
	})
	if half := len(acks) / 2; half > 0 && codeOf(err) == lockLost {
		a.apply(h, acks[:half])
		a.apply(h, acks[half:])
		return
	}
	for _, ack := range acks {
		a.results[receipt{h, ack.FirstOffset}] = err
	}
}

func (a *acknowledger) toLeader(h holding, acks []ackBatch) error {
	t, err := a.topicOf(h.TopicID)
	if err == nil {
		err = checkPartition(t, h.Partition)
	}
	if err != nil {
		return err
	}
	i := slices.IndexFunc(t.Partitions, func(p partitionMetadata) bool { return p.Partition == h.Partition })
	if i < 0 || t.Partitions[i].Leader < 0 {
		return kerr.LeaderNotAvailable
	}
	return a.shareAcknowledge(a.ctx, t.Partitions[i].Leader, h, acks)
}

func (a *acknowledger) topicOf(id [16]byte) (topicMetadata, error) {
	t, known := a.topics[id]
	if !known {
		req := kmsg.NewPtrMetadataRequest()
		req.Topics = []kmsg.MetadataRequestTopic{{TopicID: id}}
		reply, err := a.kafka.SeedBrokers()[0].RetriableRequest(a.ctx, req)
		if err != nil {
			return t, err
		}
		t = topicMetadata{ErrorCode: kerr.UnknownTopicID.Code}
		if found := reply.(*kmsg.MetadataResponse).Topics; len(found) == 1 && (found[0].Topic != nil || found[0].ErrorCode != 0) {
			t = found[0]
		}
		a.topics[id] = t
	}
	return t, kerr.ErrorForCode(t.ErrorCode)
}

// response has the status of the first receipt if all have failed.
func (a *acknowledger) response(receipts []receipt) object {
	results, succeeded := make([]object, len(receipts)), false
	for i, r := range receipts {
		results[i] = object{"receipt": r.String(), "error_code": http.StatusOK}
		if err := a.results[r]; err != nil {
			results[i]["error_code"], results[i]["message"] = codeOf(err), err.Error()
		} else {
			succeeded = true
		}
	}
	if succeeded {
		return object{"results": results}
	}
	first := describeError(a.results[receipts[0]])
	a.status = first.Code.status()
	return object{"results": results, "error_code": first.Code, "message": first.Message}
}

// shareAcknowledge sends ascending acks to the leader of their partition.
func (c *call) shareAcknowledge(ctx context.Context, leader int32, h holding, acks []ackBatch) error {
	if err := c.unmute(ctx); err != nil {
		return err
	}
	req := kmsg.NewPtrShareAcknowledgeRequest()
	req.GroupID, req.MemberID, req.ShareSessionEpoch = new(c.r.PathValue("group")), h.Secret.memberID(), protocol.DetachedEpoch
	req.IsRenewAck = acks[0].AcknowledgeTypes[0] == int8(kgo.AckRenew)
	req.Topics = []kmsg.ShareAcknowledgeRequestTopic{{
		TopicID: h.TopicID, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{Partition: h.Partition, AcknowledgementBatches: acks}},
	}}
	resp, err := req.RequestWith(ctx, c.kafka.Broker(int(leader)))
	c.acknowledgers.note(c.kafka)
	switch {
	case err != nil:
		c.kafka.ForceMetadataRefresh() // it may have a new address
		return retriable.errorf("acknowledging at broker %d: %v", leader, err)
	case resp.ErrorCode != 0:
		return leaderError(leader, resp.ErrorCode)
	case len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1:
		return kafkaError.errorf("broker %d did not answer for the partition", leader)
	}
	return ackError(resp.Topics[0].Partitions[0])
}

func ackError(got kmsg.ShareAcknowledgeResponseTopicPartition) error {
	switch got.ErrorCode {
	case kerr.InvalidRecordState.Code, kerr.InvalidRequest.Code, kerr.UnknownTopicOrPartition.Code:
		reason := cmp.Or(got.ErrorMessage, &kerr.TypedErrorForCode(got.ErrorCode).Message)
		return lockLost.errorf("the receipt was already used or its lock has expired, so an unfinished record will be delivered again. The leader says: %.300s", *reason)
	}
	return shareError(got.ErrorCode, got.ErrorMessage)
}
