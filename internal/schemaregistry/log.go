package schemaregistry

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/fetch"
	"ottla/internal/protocol"
	"ottla/internal/record"
)

// topicLog is the partition of Topic as a log with a conditional append: a batch
// is written only if the log still ends at the offset that the writer has read.
//
// The idempotent producer's checks (KIP-98, KIP-360) provide the condition:
//
//  1. Producer id and epoch are a function of the expected offset. The epoch grows
//     with the offset. The sequence is always 0.
//  2. The first batch for an offset starts a new epoch, so the leader accepts it.
//  3. A second batch for that offset is a duplicate or out of sequence. One for an
//     older offset has a fenced epoch. The leader writes neither.
//  4. A duplicate is acknowledged like a success, and a response can be lost. So
//     the writer reads the offset back to learn whose batch is there.
//
// Producer state is replicated with the log, so this holds across a failover.
//
// Rejected: an elected writer, which needs a group and forwarding between HTTP
// listeners. Also rejected: writing anyway and skipping the losers when reading.
// Compaction would keep a loser in place of the winner, and other registries would
// apply it.
type topicLog struct {
	client *kgo.Client
	codecs *record.Codecs
}

// incarnation is the log under one leader. The zero value is a missing topic.
type incarnation struct {
	exists        bool
	topicID       [16]byte
	leader, epoch int32
}

// producerAt is the producer that may append at an offset. Its id is far above
// those that a cluster hands out.
func (in incarnation) producerAt(offset int64) record.ProducerInfo {
	const epochs = 1 << 14
	first := 1<<62 | int64(binary.BigEndian.Uint32(in.topicID[:]))<<29
	return record.ProducerInfo{ID: first + offset/epochs, Epoch: int16(offset % epochs)}
}

var errNoPartition = errors.New("the response lacks the partition")

// locate finds the leader. It does not create the topic.
func (l *topicLog) locate(ctx context.Context) (incarnation, error) {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: new(Topic)}}
	response, err := request.RequestWith(ctx, l.client)
	if err != nil {
		return incarnation{}, err
	}
	for _, t := range response.Topics {
		switch {
		case t.ErrorCode == kerr.UnknownTopicOrPartition.Code:
			return incarnation{}, nil
		case t.ErrorCode != 0:
			return incarnation{}, kerr.ErrorForCode(t.ErrorCode)
		case len(t.Partitions) != 1:
			return incarnation{}, storeFailed.errorf("The topic %s must have 1 partition, not %d.", Topic, len(t.Partitions))
		case t.Partitions[0].Leader >= 0:
			return incarnation{true, t.TopicID, t.Partitions[0].Leader, t.Partitions[0].LeaderEpoch}, nil
		}
	}
	return incarnation{}, kerr.LeaderNotAvailable
}

func (l *topicLog) offset(ctx context.Context, in incarnation, which int64) (int64, error) {
	partition := kmsg.NewListOffsetsRequestTopicPartition()
	partition.CurrentLeaderEpoch, partition.Timestamp = in.epoch, which
	request := kmsg.NewPtrListOffsetsRequest()
	request.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{partition}}}
	response, err := request.RequestWith(ctx, l.client.Broker(int(in.leader)))
	if err != nil {
		return 0, err
	}
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return 0, errNoPartition
	}
	p := response.Topics[0].Partitions[0]
	return p.Offset, kerr.ErrorForCode(p.ErrorCode)
}

// fetch returns committed batches from an offset and the high watermark. It returns
// no batch only at the high watermark, and does not wait there.
func (l *topicLog) fetch(ctx context.Context, in incarnation, offset int64) (batches []record.Batch, end int64, err error) {
	const maxBytes = 1 << 20
	request := fetch.Request{MaxBytes: maxBytes}
	request.Add(in.leader, protocol.FetchFrom{Topic: Topic, TopicID: in.topicID, LeaderEpoch: in.epoch, Offset: offset, MaxBytes: maxBytes})
	answers, err := request.Await(ctx, l.client)
	if err != nil {
		return nil, 0, err
	}
	a := answers[0]
	if a.Verdict != protocol.FetchRecords && a.Verdict != protocol.FetchEnd {
		return nil, 0, cmp.Or(a.Err, error(kerr.OffsetNotAvailable))
	}
	for rest := a.Got.RecordBatches; ; {
		var batch record.Batch
		if batch, rest, err = record.Next(rest); errors.Is(err, io.EOF) || errors.Is(err, record.ErrTruncated) {
			return batches, a.Limit, nil
		}
		if err == nil {
			err = batch.CheckCRC()
		}
		if err != nil {
			return nil, 0, err
		}
		batches = append(batches, batch)
	}
}

// appendAt writes entries as one batch if the log ends at offset. It returns false
// if another writer was first. After an error the outcome is unknown, and the same
// call may be repeated.
func (l *topicLog) appendAt(ctx context.Context, in incarnation, offset int64, entries []entry, now time.Time) (bool, error) {
	producer := in.producerAt(offset)
	builder := record.NewBuilder(record.BuilderOptions{Producer: &producer, LeaderEpoch: -1})
	for _, e := range entries {
		builder.Append(now.UnixMilli(), e.key, e.value)
	}
	batch, err := builder.Build()
	if err != nil {
		return false, err
	}
	err = l.produce(ctx, in, batch)
	if err != nil && !errors.Is(err, kerr.OutOfOrderSequenceNumber) && !errors.Is(err, kerr.InvalidProducerEpoch) {
		return false, err
	}
	batches, _, err := l.fetch(ctx, in, offset)
	if err != nil {
		return false, err
	}
	if len(batches) == 0 { // the other writer's batch is not committed yet
		return false, kerr.OffsetNotAvailable
	}
	return slices.ContainsFunc(batches, func(b record.Batch) bool {
		return b.ProducerID() == producer.ID && b.ProducerEpoch() == producer.Epoch && l.holds(b, entries)
	}), nil
}

// holds reports whether a batch has exactly these entries.
func (l *topicLog) holds(batch record.Batch, entries []entry) bool {
	for r, err := range batch.Records(l.codecs) {
		if err != nil || len(entries) == 0 || !bytes.Equal(r.Key, entries[0].key) || !bytes.Equal(r.Value, entries[0].value) {
			return false
		}
		entries = entries[1:]
	}
	return len(entries) == 0
}

func (l *topicLog) produce(ctx context.Context, in incarnation, batch record.Batch) error {
	request := kmsg.NewPtrProduceRequest()
	request.Acks = -1
	request.Topics = []kmsg.ProduceRequestTopic{{Topic: Topic, TopicID: in.topicID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}
	response, err := request.RequestWith(ctx, l.client.Broker(int(in.leader)))
	if err != nil {
		return err
	}
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return errNoPartition
	}
	return kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
}

func newTopic() kmsg.CreateTopicsRequestTopic {
	return kmsg.CreateTopicsRequestTopic{Topic: Topic, NumPartitions: 1, ReplicationFactor: -1, Configs: []kmsg.CreateTopicsRequestTopicConfig{
		{Name: "cleanup.policy", Value: new("compact")}, {Name: "max.message.bytes", Value: new("8388608")},
		{Name: "segment.bytes", Value: new("104857600")}, {Name: "unclean.leader.election.enable", Value: new("false")},
	}}
}

func readOnly(mirror string) error {
	return notPermitted.errorf("This registry is read-only, because the mirror %[1]s copies its topic %[2]s. "+
		"Make the change in the source's registry, or see 'ottla mirror status %[1]s'.", mirror, Topic)
}

// checkPolicy refuses a topic whose retention would delete schemas. A producer
// that creates the topic automatically leaves such a one.
func (l *topicLog) checkPolicy(ctx context.Context) error {
	described, err := kadm.NewClient(l.client).DescribeTopicConfigs(ctx, Topic)
	if err != nil {
		return err
	}
	for _, topic := range described {
		if topic.Err != nil {
			return topic.Err
		}
		for _, c := range topic.Configs {
			if c.Key == "cleanup.policy" && strings.Contains(c.MaybeValue(), "delete") {
				return storeFailed.errorf("The topic %s must have cleanup.policy=compact, or retention deletes schemas.", Topic)
			}
		}
	}
	return nil
}
