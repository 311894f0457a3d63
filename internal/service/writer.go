package service

import (
	"context"
	"net/netip"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/record"
	"ottla/internal/replica"
)

// Write appends a batch to a partition on any broker, with acks=all. After an error it may or
// may not be there. The leader checks it, so the writer goes with the request. Apache Kafka
// takes the broker for the producer.
func (h *Host) Write(ctx context.Context, w Writer, topic *metadata.Topic, partition int32, batch record.Batch, timeout time.Duration) error {
	leader, err := leaderOf(topic, partition)
	if err != nil {
		return err
	}
	if leader == h.NodeID {
		return h.appendByID(ctx, w, topic, partition, batch, timeout)
	}
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis = replica.AcksAll, int32(timeout.Milliseconds())
	req.Topics = []kmsg.ProduceRequestTopic{{
		Topic: topic.Name, TopicID: topic.ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch}},
	}}
	req.UnknownTags.Set(protocol.WriterTag, w.Encode())
	resp, err := req.RequestWith(ctx, broker{h, leader})
	if err != nil {
		return err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return errNoPartition
	}
	result := resp.Topics[0].Partitions[0]
	switch code := protocol.Code(result.ErrorCode); {
	case code == protocol.None:
		return nil
	case result.ErrorMessage == nil:
		return code
	default:
		return protocol.Errorf(code, "%s", *result.ErrorMessage)
	}
}

// Encode returns the value of protocol.WriterTag: the kind, then the principal, the host, the
// user and client id of the account, and the groups, as compact strings. Later releases may append fields.
func (w *Writer) Encode() []byte {
	tag := []byte{byte(w.Kind)}
	for _, field := range []string{w.User.Principal, w.User.Host.String(), w.Account.User, w.Account.ID, string(w.User.Groups)} {
		tag = kbin.AppendCompactString(tag, field)
	}
	return tag
}

// ParseWriter reads the value of protocol.WriterTag.
func ParseWriter(tag []byte) (w Writer, _ error) {
	r := kbin.Reader{Src: tag}
	w.Kind = WriterKind(r.Int8())
	w.User.Principal, w.User.Request = r.CompactString(), "Produce"
	w.User.Host, _ = netip.ParseAddr(r.CompactString()) // the zero address matches only ACLs for all hosts
	w.Account.User, w.Account.ID = r.CompactString(), r.CompactString()
	w.User.Groups = acl.Groups(r.CompactString())
	if !r.Ok() || w.Kind >= writerKinds {
		return Writer{}, protocol.Errorf(protocol.InvalidRequest, "The leader does not know this kind of writer. Give all nodes the same release.")
	}
	return w, nil
}

func (h *Host) appendByID(ctx context.Context, w Writer, topic *metadata.Topic, partition int32, batch record.Batch, timeout time.Duration) error {
	p, err := h.Replicas.Partition(topic.Name, partition)
	if err != nil {
		return err
	}
	if p.TopicPartition().TopicID != topic.ID {
		return protocol.InconsistentTopicID
	}
	return h.Append(ctx, w, p, replica.NoEpoch, batch, timeout)
}

// Append is Write for a partition that this node leads, in a leader epoch or replica.NoEpoch.
func (h *Host) Append(ctx context.Context, w Writer, p *replica.Partition, leaderEpoch int32, batch record.Batch, timeout time.Duration) error {
	if err := h.Writes.Check(ctx, &w, p, batch); err != nil {
		return err
	}
	appended, err := p.AppendInEpoch(leaderEpoch, batch, replica.AppendOptions{Acks: replica.AcksAll, Origin: record.Client})
	if err != nil {
		return err
	}
	h.Writes.Wrote(&w, p, appended.Surplus)
	pending := replica.NewPending()
	i := pending.Add(p, appended)
	select {
	case <-pending.Start(timeout):
		return pending.Err(i)
	case <-ctx.Done():
		pending.Cancel()
		return ctx.Err()
	}
}
