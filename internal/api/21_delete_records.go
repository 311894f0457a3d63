package api

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/activity"
	"ottla/internal/controller"
	"ottla/internal/facts"
	"ottla/internal/protocol"
	"ottla/internal/replica"
	"ottla/internal/topicrule"
	"ottla/internal/xsync"
)

// deleteRecords answers DeleteRecords, versions 0–2 (KIP-107). It advances the log
// start offset to the given offset; -1 means the high watermark. The records become
// unreadable immediately. Retention deletes their segments later. The response waits
// until the new log start is durable on the leader and on the followers that are live or may be elected.
//
// Delete on the topic.
func (h *Handler) deleteRecords(ctx context.Context, r *Request, req *kmsg.DeleteRecordsRequest) (kmsg.Response, error) {
	resp := kmsg.NewPtrDeleteRecordsResponse()
	var waiting []deletion
	size := waitingRequest
	for _, t := range req.Topics {
		topic := kmsg.NewDeleteRecordsResponseTopic()
		topic.Topic, topic.Partitions = t.Topic, make([]kmsg.DeleteRecordsResponseTopicPartition, len(t.Partitions))
		for i, p := range t.Partitions {
			d, err := h.deleteBelow(r, t.Topic, p.Partition, p.Offset)
			d.out = &topic.Partitions[i]
			d.out.Partition, d.out.LowWatermark, d.out.ErrorCode = p.Partition, -1, r.errorCode(err)
			if err == nil {
				waiting = append(waiting, d)
			}
		}
		resp.Topics = append(resp.Topics, topic)
		size += len(t.Topic) + (1+len(t.Partitions))*(parsedPartition+watchedPartition)
	}
	waiting = slices.DeleteFunc(waiting, deletion.done) // after all have moved, so that one write saves them
	if len(waiting) > 0 && r.park(size) {
		awaitDeletions(ctx, waiting, time.Duration(req.TimeoutMillis)*time.Millisecond)
	}
	return resp, nil
}

// deletion is a log start that the followers must reach.
type deletion struct {
	partition *replica.Partition
	start     int64
	out       *kmsg.DeleteRecordsResponseTopicPartition
}

// deleteBelow moves the log start of the leader.
func (h *Handler) deleteBelow(r *Request, topic string, id int32, offset int64) (d deletion, err error) {
	if isInternalTopic(topic) && h.Controller.Image().TopicByName(topic) != nil {
		return d, protocol.InvalidTopicException
	}
	if err := controller.CheckUnprotected(h.Controller.Image(), topic, topicrule.NotTrimmed); err != nil {
		return d, err
	}
	if d.partition, err = h.Replicas.Partition(topic, id); err != nil {
		return d, err
	}
	before, _ := d.partition.Bounds()
	if d.start, err = d.partition.DeleteRecords(offset); err == nil && d.start > before {
		moved := facts.Offsets{Topic: topic, Partition: id, From: before, To: d.start}
		h.record(r, activity.Topic(topic), facts.Event{Kind: facts.RecordsDeleted, Offsets: moved})
	}
	return d, err
}

// done updates the answer and tells whether it is final.
func (d deletion) done() bool {
	low, err := d.partition.LowWatermark()
	behind := err == nil && low < d.start
	if behind {
		err = replica.ErrTimedOut
	}
	d.out.LowWatermark, d.out.ErrorCode = low, int16(code(err))
	return !behind
}

// awaitDeletions looks again after growing pauses. Rejected: a replica.Waiter. Each
// append would wake it, and the death of a follower would not.
func awaitDeletions(ctx context.Context, waiting []deletion, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	pauses := xsync.Backoff{First: time.Millisecond, Max: time.Second / 4}
	for n := 0; len(waiting) > 0 && ctx.Err() == nil; n++ {
		xsync.Sleep(ctx, pauses.Pause(n))
		waiting = slices.DeleteFunc(waiting, deletion.done)
	}
}
