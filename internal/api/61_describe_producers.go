package api

import (
	"context"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/controller"
	"ottla/internal/meter"
	"ottla/internal/protocol"
	"ottla/internal/storage"
)

// describeProducers answers DescribeProducers, version 0 (KIP-664): the
// idempotent and transactional producers that a replica remembers. With
// protocol.ClientTag it names the clients of open transactions.
//
// Read on the topic.
func (h *Handler) describeProducers(_ context.Context, r *Request, req *kmsg.DescribeProducersRequest) (kmsg.Response, error) {
	resp := kmsg.NewPtrDescribeProducersResponse()
	_, clients := r.privateTag(req, protocol.ClientTag)
	for _, t := range req.Topics {
		topic := kmsg.NewDescribeProducersResponseTopic()
		topic.Topic = t.Topic
		for _, id := range t.Partitions {
			topic.Partitions = append(topic.Partitions, h.producersOf(r, t.Topic, id, clients))
			if err := r.Meter.Err(); err != nil {
				return nil, err
			}
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp, nil
}

// describedProducer is the memory charged per producer: it is listed twice by storage
// and once in the response.
var describedProducer = 4*meter.Size[storage.ProducerState]() + meter.Size[kmsg.DescribeProducersResponseTopicPartitionActiveProducer]()

// namedClient is the most memory of a ClientTag with its map.
const namedClient = 1 << 10

func (h *Handler) producersOf(r *Request, topic string, id int32, clients bool) kmsg.DescribeProducersResponseTopicPartition {
	out := kmsg.NewDescribeProducersResponseTopicPartition()
	out.Partition = id
	if err := controller.ValidTopicName(topic); err != nil {
		out.ErrorCode, out.ErrorMessage = int16(protocol.InvalidTopicException), message(err)
		return out
	}
	p, err := h.Replicas.Partition(topic, id)
	var producers []storage.ProducerState
	if err == nil && r.Meter.Charge(p.Log().ProducerCount()*describedProducer) != nil {
		return out
	}
	if err == nil {
		producers, err = p.Producers()
	}
	if err != nil {
		out.ErrorCode = r.errorCode(err)
		if h.Controller.Image().TopicByName(topic) == nil { // Kafka sends a message only in this case
			out.ErrorMessage = message(err)
		}
		return out
	}
	out.ActiveProducers = make([]kmsg.DescribeProducersResponseTopicPartitionActiveProducer, 0, len(producers))
	for _, state := range producers {
		active := kmsg.NewDescribeProducersResponseTopicPartitionActiveProducer()
		active.ProducerID, active.ProducerEpoch = state.ProducerID, int32(state.Epoch)
		active.LastSequence, active.LastTimestamp = state.LastSequence, state.LastTimestamp
		active.CoordinatorEpoch, active.CurrentTxnStartOffset = state.CoordinatorEpoch, state.TxnFirstOffset
		if clients && state.TxnFirstOffset >= 0 && r.Meter.Charge(namedClient) == nil {
			active.UnknownTags.Set(protocol.ClientTag, []byte(h.visibleClient(r, p.Log(), state.ProducerID)))
		}
		out.ActiveProducers = append(out.ActiveProducers, active)
	}
	return out
}

// visibleClient names the client of an open transaction. The host of another user's client needs Describe on the cluster.
func (h *Handler) visibleClient(r *Request, log *storage.Log, producerID int64) string {
	client, user := log.Client(producerID)
	if at := strings.LastIndexByte(client, '@'); at >= 0 && user != r.Principal && !h.probes(r, acl.Describe, acl.Cluster, acl.ClusterName) {
		return client[:at]
	}
	return client
}
