package rest

import (
	"context"
	"errors"
	"math/rand/v2"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// topicShape is what a producer remembers of a topic.
type topicShape struct {
	id         [16]byte
	partitions int
}

// maxWrittenTopics bounds the state of a producer.
const maxWrittenTopics = 100

// partitioner chooses the partitions for the records of one request.
type partitioner struct {
	topic   topicMetadata
	byKey   kgo.TopicPartitioner // murmur2, as in Java
	keyless int32                // one partition, so that they keep their order
}

func (c *call) partitioner() (partitioner, error) {
	k := c.kafka
	if offset := c.options.MetadataOffset(); k.last.Topic == nil || *k.last.Topic != c.r.PathValue("topic") || k.lastOffset != offset {
		t, err := c.topic(true)
		if err != nil {
			return partitioner{}, err
		}
		k.last, k.lastOffset = t, offset
	}
	if k.byKey == nil { // it seeds a random source, which is slow
		k.byKey = kgo.StickyKeyPartitioner(nil).ForTopic("")
	}
	t := k.last
	i := rand.IntN(len(t.Partitions))
	for tries := len(t.Partitions); tries > 0 && t.Partitions[i].Leader < 0; tries-- {
		i = (i + 1) % len(t.Partitions)
	}
	return partitioner{t, k.byKey, int32(i)}, nil
}

// place sets the topic and partition of a record, and checks its size.
func (p *partitioner) place(r *kgo.Record, wanted *int32) error {
	size := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += len(h.Key) + len(h.Value) + 6
	}
	switch r.Topic = *p.topic.Topic; {
	case size > maxRecordBytes:
		return tooLarge.errorf("the record has %d bytes: for more than %d use a Kafka client", size, maxRecordBytes)
	case wanted != nil:
		r.Partition = *wanted
		return checkPartition(p.topic, *wanted)
	case r.Key != nil:
		r.Partition = int32(p.byKey.Partition(r, len(p.topic.Partitions)))
	default:
		r.Partition = p.keyless
	}
	return nil
}

// produce writes records that were placed, and sets their offsets. It returns the errors
// of those that failed, and the one that best shows why.
func (c *call) produce(t topicMetadata, records []*kgo.Record) (failed map[*kgo.Record]error, cause *kgo.Record, _ error) {
	if err := c.writers.await(c); err != nil {
		return nil, nil, err
	}
	k, shape := c.kafka, topicShape{t.TopicID, len(t.Partitions)}
	if known, ok := k.written[*t.Topic]; k.spent || ok && known != shape || len(k.written) > maxWrittenTopics {
		fresh, err := c.clients.open(c.ctx, k.caller)
		if err != nil {
			return nil, nil, err
		}
		k.close()
		k, c.kafka = fresh, fresh
	}
	k.written[*t.Topic] = shape
	stop := context.AfterFunc(c.ctx, k.close) // nothing else makes an idempotent producer give up
	results := k.ProduceSync(context.WithoutCancel(c.ctx), records...)
	if k.spent = !stop(); k.spent {
		k.close()
	}
	c.writers.note(k)
	for _, result := range results {
		if result.Err == nil {
			continue
		}
		atFault, err := k.refusals.Explain(result.Record, result.Err)
		if _, refused := errors.AsType[*kerr.Error](err); !refused {
			err = retriable.errorf("the record was not acknowledged in time and may have been written; check the topic's replicas and your quota (%v)", err)
		}
		if failed == nil {
			failed, k.spent = map[*kgo.Record]error{}, true
		}
		if failed[result.Record] = err; cause == nil || atFault {
			cause = result.Record
		}
	}
	return failed, cause, nil
}
