package api

import (
	"math"
	"slices"
	"strings"

	"ottla/internal/protocol"
	"ottla/internal/record"
)

// refusedBatches are the last batches of idempotent producers that a connection has refused for a
// passing reason. The batch directly behind one was sent before the client knew, and is refused too.
// If the reason has just passed, it would get a sequence error instead. librdkafka then takes a new
// epoch, and writes again what it has in flight to other partitions.
//
// A batch that is sent again is not behind another one, so no refusal lasts.
type refusedBatches []refusedBatch

type refusedBatch struct {
	topic     string
	partition int32
	next      record.ProducerInfo
	code      protocol.Code
}

// maxRefusedBatches is more than a client has in flight that sends a request for each batch.
const maxRefusedBatches = 8

// take forgets the refused batch of a partition, and returns its error if b is directly behind it.
func (r *refusedBatches) take(topic string, partition int32, b record.Batch) error {
	i := slices.IndexFunc(*r, func(x refusedBatch) bool { return x.partition == partition && x.topic == topic })
	if i < 0 {
		return nil
	}
	refused := (*r)[i]
	if *r = slices.Delete(*r, i, i+1); refused.next != producerOf(b) {
		return nil
	}
	return refused.code
}

// note takes the error of a batch.
func (r *refusedBatches) note(topic string, partition int32, b record.Batch, err error) {
	if !b.HasProducer() || !isPassing(code(err)) || len(topic) > protocol.MaxTopicName {
		return
	}
	next := producerOf(b)
	next.BaseSequence = (next.BaseSequence + b.LastOffsetDelta() + 1) & math.MaxInt32
	if len(*r) == maxRefusedBatches {
		*r = slices.Delete(*r, 0, 1)
	}
	*r = append(*r, refusedBatch{strings.Clone(topic), partition, next, code(err)})
}

func isPassing(c protocol.Code) bool {
	switch c {
	case protocol.NotLeaderOrFollower, protocol.NotEnoughReplicas, protocol.KafkaStorageError, protocol.UnknownTopicOrPartition:
		return true
	}
	return false
}

func producerOf(b record.Batch) record.ProducerInfo {
	return record.ProducerInfo{ID: b.ProducerID(), Epoch: b.ProducerEpoch(), BaseSequence: b.BaseSequence()}
}
