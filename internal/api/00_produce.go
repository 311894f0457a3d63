package api

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/activity"
	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/record"
	"ottla/internal/replica"
	"ottla/internal/service"
	"ottla/internal/storage"
)

// adminClientID is the client id of Kafka's own coordinators. Only they may produce to
// internal topics.
const adminClientID = "__admin_client"

// produce answers Produce, versions 3–13.
//
//  1. The request is parsed by hand, so the records remain slices of the frame.
//  2. All appends happen in request order, before the handler returns. This keeps the
//     records of pipelined requests in order.
//  3. acks=1 is answered after the appends, unless the leader is about to change. acks=all
//     waits in the connection's queue for the high watermarks. acks=0 gets no response. A
//     failure closes its connection, the only signal that the client can see.
//
// Transactional batches are verified before step 2 (produce_txn.go).
//
// Write on the topic, and on the transactional id if there is one.
func (h *Handler) produce(ctx context.Context, r *Request) (Reply, error) {
	call := h.newProduce()
	call.version, call.listener = r.Header.Version, r.Listener
	if err := protocol.ParseProduceRequest(call.version, r.Body, &call.request); err != nil {
		return Reply{}, err // not pooled: the call may have grown, and the connection closes
	}
	call.append(ctx, r)
	if len(call.held) > 0 {
		call.appendHeld(ctx, r)
	}
	switch {
	case call.request.Acks == replica.AcksNone:
		return Reply{None: true, Encode: call.verdict, Release: call.reply.Release}, nil
	case call.pending == nil:
		return call.reply, nil
	}
	timeout := time.Duration(call.request.TimeoutMillis) * time.Millisecond
	reply := call.reply
	reply.Done = call.pending.Start(max(timeout, minAcksTimeout))
	return reply, nil
}

// minAcksTimeout is the minimum timeout for acks=all. A client's timeout is meant for
// the other replicas, and Kafka responds immediately if there are none. Ottla also
// waits for the leader's own flush.
const minAcksTimeout = time.Second

// produceCall is a Produce request in progress. It is pooled. The receiver of the
// Reply must call release.
type produceCall struct {
	h        *Handler
	reply    Reply // binds encode and release once
	version  int16
	listener string
	writer   service.Writer
	request  protocol.ProduceRequest
	response protocol.ProduceResponse
	failed   error // the first failure
	details  int   // messages in the response
	parts    int   // topics and partitions in the request
	pending  *replica.Pending
	waits    []produceWait
	held     []txnBatch

	noRegistry error // why the schema registry could not validate a batch
}

// produceWait locates a response partition that waits for its high watermark. Its
// index in waits is also its index in the Pending.
type produceWait struct{ topic, partition int }

func (h *Handler) newProduce() *produceCall {
	if call, ok := h.produces.Get().(*produceCall); ok {
		return call
	}
	call := &produceCall{h: h}
	call.reply = Reply{Encode: call.encode, Release: call.release, throttled: call}
	return call
}

// release cancels a wait whose connection has closed, resets the call and returns it
// to the pool.
func (c *produceCall) release() {
	if c.pending != nil {
		c.pending.Cancel()
	}
	if c.parts > maxReused {
		return
	}
	c.request.Reset()
	c.response.Reset()
	c.writer, c.noRegistry = service.Writer{}, nil
	clear(c.waits)
	c.failed, c.details, c.parts, c.pending, c.waits = nil, 0, 0, nil, c.waits[:0]
	c.h.produces.Put(c)
}

// append appends to each partition and records the result.
func (c *produceCall) append(ctx context.Context, r *Request) {
	writer, unknown := c.h.writerOf(r, c.request.Writer)
	c.writer = writer
	refused := cmp.Or(c.refused(r), unknown)
	for i := range c.request.Topics {
		t := &c.request.Topics[i]
		out := c.response.AddTopic()
		out.Name, out.ID = t.Name, t.ID
		c.parts += 1 + len(t.Partitions)
		name, err := c.topicName(t, r)
		if refused != nil {
			err = refused
		}
		for j := range t.Partitions {
			p := &t.Partitions[j]
			result := out.AddPartition()
			result.Index = p.Index
			result.BaseOffset, result.LogAppendTimeMillis, result.LogStartOffset = -1, -1, -1
			outcome := err
			if outcome == nil {
				outcome = c.appendOne(ctx, r, result, name, t.ID, p, produceWait{i, j})
			}
			if outcome != nil {
				c.fail(out, result, outcome)
				c.h.refusedRecords(r, name, outcome)
			}
		}
	}
}

// refused returns the error that rejects the whole request, if any.
func (c *produceCall) refused(r *Request) error {
	switch c.request.Acks {
	case replica.AcksNone, replica.AcksLeader, replica.AcksAll:
	default:
		return protocol.InvalidRequiredAcks
	}
	if id := c.request.TransactionalID; id != nil && !c.h.allows(r, acl.Write, acl.TransactionalID, *id) {
		return protocol.TransactionalIDAuthorizationFailed
	}
	return nil
}

// topicName returns the name of a requested topic. From version 13 the request
// identifies topics by id.
func (c *produceCall) topicName(t *protocol.ProduceTopic, r *Request) (string, error) {
	name := t.Name
	if c.version >= 13 {
		topic := c.topic("", t.ID)
		if topic == nil {
			return "", protocol.UnknownTopicID
		}
		name = topic.Name
	}
	// What another broker forwards needs the rights of its writer, which c.check decides.
	if forwarded := !c.writer.Authorized; !forwarded && !c.h.allowsRecords(r, acl.Write, name) {
		return name, protocol.TopicAuthorizationFailed
	}
	if isInternalTopic(name) && (r.Header.ClientID != adminClientID || config.Internal(name).Protected) && c.topic(t.Name, t.ID) != nil {
		return name, protocol.Errorf(protocol.InvalidTopicException, "Cannot append to internal topic %s", name)
	}
	return name, nil
}

// topic looks up a topic by name or by id, depending on the request version.
func (c *produceCall) topic(name string, id metadata.UUID) *metadata.Topic {
	img := c.h.Controller.Image()
	if c.version >= 13 {
		return img.TopicByID(id)
	}
	return img.TopicByName(name)
}

func (c *produceCall) appendOne(ctx context.Context, r *Request, result *protocol.ProduceResponsePartition, topic string, id metadata.UUID, p *protocol.ProducePartition, at produceWait) error {
	batch, err := record.Single(p.Records)
	if err != nil {
		return err
	}
	if batch.Compression() == record.Zstd && c.version < 7 {
		return protocol.Errorf(protocol.UnsupportedCompressionType, "Produce requests with version %d are not allowed to use ZStandard compression", c.version)
	}
	if batch.IsTransactional() && c.request.TransactionalID == nil {
		return protocol.TransactionalIDAuthorizationFailed
	}
	if err = r.Session.refused.take(topic, p.Index, batch); err == nil {
		err = c.appendBatch(ctx, r, result, topic, id, batch, at)
	}
	if err != nil {
		r.Session.refused.note(topic, p.Index, batch, err)
	}
	return err
}

func (c *produceCall) appendBatch(ctx context.Context, r *Request, result *protocol.ProduceResponsePartition, topic string, id metadata.UUID, batch record.Batch, at produceWait) error {
	partition, err := c.h.served(topic, result.Index, c.request.Acks == replica.AcksAll)
	if err != nil {
		return err
	}
	// The topic may have been deleted and recreated since the name lookup.
	if c.version >= 13 && partition.TopicPartition().TopicID != id {
		return protocol.UnknownTopicID
	}
	if err := c.check(ctx, partition, batch); err != nil {
		return err
	}
	if batch.IsTransactional() {
		return c.hold(partition, batch, at)
	}
	return c.write(r, result, partition, batch, storage.TxnCheck{}, at)
}

// write appends a batch and notes its offset.
func (c *produceCall) write(r *Request, result *protocol.ProduceResponsePartition, partition *replica.Partition, batch record.Batch, check storage.TxnCheck, at produceWait) error {
	appended, err := partition.Append(batch, replica.AppendOptions{Acks: c.request.Acks, Origin: record.Client, Txn: check})
	if err != nil {
		if errors.Is(err, storage.ErrOutOfOrderSequence) {
			err = c.h.unlessReplaced(err)
		}
		if tellsLogStart(code(err)) {
			result.LogStartOffset = partition.Log().StartOffset()
		}
		return err
	}
	result.BaseOffset, result.LogAppendTimeMillis, result.LogStartOffset = appended.BaseOffset, appended.LogAppendTime, appended.LogStart
	c.h.Writes.Wrote(&c.writer, partition, appended.Surplus)
	partition.SampleWrite(r.Received, appended.BaseOffset)
	r.Session.activity.Wrote(activity.Write{
		Topic: partition.TopicPartition().Topic, Version: c.version, Bytes: len(batch),
		TimestampMs: batch.MaxTimestamp(), ProducerID: batch.ProducerID(), Sequence: batch.BaseSequence(),
	})
	if c.request.Acks == replica.AcksAll || c.request.Acks == replica.AcksLeader && !partition.Promise(appended) {
		if c.pending == nil {
			c.pending = replica.NewPending()
		}
		c.pending.Add(partition, appended)
		c.waits = append(c.waits, at)
	}
	return nil
}

// tellsLogStart reports whether a rejected append still returns the log start offset.
// Kafka returns it for errors inside an intact batch, and for producer state and ISR
// errors.
func tellsLogStart(refusal protocol.Code) bool {
	switch refusal {
	case protocol.CorruptMessage, protocol.MessageTooLarge, protocol.RecordListTooLarge,
		protocol.KafkaStorageError, protocol.NotLeaderOrFollower, protocol.UnknownTopicOrPartition:
		return false
	}
	return true
}

// maxDetails limits the error messages in one response. A batch of a hundred bytes
// can hold a hundred bad records, and a request a million batches. Past the limit,
// partitions get only an error code.
const maxDetails = 1000

// fail records why an append or its replication failed, including the invalid records
// (KIP-467).
func (c *produceCall) fail(topic *protocol.ProduceResponseTopic, result *protocol.ProduceResponsePartition, err error) {
	if c.failed == nil {
		c.failed = err
	}
	result.Error = code(err)
	c.h.countError(kmsg.Produce, result.Error)
	if result.Error == protocol.NotLeaderOrFollower && !errors.Is(err, errMaybeReplaced) {
		result.CurrentLeader = currentLeader(c.topic(topic.Name, topic.ID), result.Index)
		c.response.NodeEndpoints = c.h.withEndpoint(c.response.NodeEndpoints, result.CurrentLeader, c.listener)
	}
	if c.details >= maxDetails {
		return
	}
	c.details++
	var invalid *record.InvalidError
	if !errors.As(err, &invalid) {
		var worded *protocol.Error
		if errors.As(err, &worded) {
			result.ErrorMessage = &worded.Message
		}
		return
	}
	result.ErrorMessage = &invalid.Message
	c.details += len(invalid.Records)
	for i := range invalid.Records {
		result.RecordErrors = append(result.RecordErrors, protocol.RecordError{Index: invalid.Records[i].Index, Message: &invalid.Records[i].Message})
	}
}

// encode builds the response, including the results of the acks=all waits.
func (c *produceCall) encode(dst []byte) (Payload, error) {
	for i, at := range c.waits {
		if err := c.pending.Err(i); err != nil {
			topic := &c.response.Topics[at.topic]
			c.fail(topic, &topic.Partitions[at.partition], err)
		}
	}
	return Payload{Bytes: protocol.AppendProduceResponse(dst, c.version, &c.response)}, nil
}

// verdict closes the connection of an acks=0 producer when anything failed.
func (c *produceCall) verdict(dst []byte) (Payload, error) { return Payload{Bytes: dst}, c.failed }

// currentLeader returns the leader hint for a client that asked the wrong broker
// (KIP-951), or nil if there is no leader.
func currentLeader(t *metadata.Topic, partition int32) *protocol.LeaderIDAndEpoch {
	if t == nil {
		return nil
	}
	p := t.Partition(partition)
	if p == nil || p.Leader == metadata.NoLeader {
		return nil
	}
	return &protocol.LeaderIDAndEpoch{LeaderID: p.Leader, LeaderEpoch: p.LeaderEpoch}
}
