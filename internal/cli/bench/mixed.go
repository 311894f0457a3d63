package bench

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/record"
)

// Mixed is a load of idempotent producers of JSON, and of consumer groups that read and
// commit all of it. The producers are raw, so every broker gets the same batches.
type Mixed struct {
	Topic   string
	Brokers []Broker
	// Producers are from InitProducerId. Each has one connection.
	Producers []record.ProducerInfo
	// Codecs are given to the producers in turn.
	Codecs          []record.Compression
	RecordsPerBatch int
	// Rate is in batches per second over all producers; 0: as fast as responses arrive.
	Rate           float64
	CommitInterval time.Duration
	Span           Span
}

const (
	// idempotentInFlight is the most that Kafka allows.
	idempotentInFlight = 5
	// mixedBatches is the least number of different batches of a producer. With only one,
	// the broker's processor would learn the branches of its decompression.
	mixedBatches = 16
)

// Run runs the load. Each of members is the only member of a group, starts at the end
// of the topic, and does not commit by itself. The result counts what was produced.
// It is an error if a group does not read all of that.
func (l *Mixed) Run(ctx context.Context, members []*kgo.Client, report func(Progress)) (*Result, error) {
	raw := &RawProduce{
		Topic: l.Topic, Brokers: l.Brokers, Connections: len(l.Producers), InFlight: idempotentInFlight,
		BatchesPerRequest: 1, RecordsPerBatch: l.RecordsPerBatch, Acks: -1, Timeout: 30 * time.Second, Rate: l.Rate,
	}
	requests, err := l.requests(raw)
	if err != nil {
		return nil, err
	}
	left := allowance{span: &l.Span}
	producing, produced := context.WithCancel(ctx)
	defer produced()
	var finished atomic.Int64
	unread := make([]error, len(members)) // run drops the errors after the end of the span
	result, err := run(ctx, l.Span, len(requests)+len(members), report, func(ctx context.Context, m *meter, number int) error {
		if group := number - len(requests); group >= 0 {
			unread[group] = l.consume(ctx, producing, m, members[group])
			return unread[group]
		}
		err := raw.produce(ctx, m, number, &left, requests[number])
		if finished.Add(1) == int64(len(requests)) {
			produced()
		}
		return err
	})
	if err == nil && ctx.Err() == nil {
		err = errors.Join(unread...)
	}
	return result, err
}

// requests prepares the requests of each producer.
func (l *Mixed) requests(raw *RawProduce) ([][]preparedRequest, error) {
	rng, codecs := rand.New(rand.NewPCG(1, 2)), record.NewCodecs()
	all := make([][]preparedRequest, len(l.Producers))
	for number := range all {
		_, partitions := share(l.Brokers, number, len(all))
		sequences := make([]int32, len(partitions))
		for i := 0; i < mixedBatches || i%len(partitions) != 0; i++ {
			batch, err := orderBatch(rng, l.RecordsPerBatch, record.BuilderOptions{
				Producer: &l.Producers[number], Compression: l.Codecs[number%len(l.Codecs)], Level: record.DefaultLevel, Codecs: codecs, LeaderEpoch: -1,
			})
			if err != nil {
				return nil, err
			}
			at := i % len(partitions)
			r := raw.requests(batch, partitions[at:at+1])[0]
			sent := r.frame[bytes.Index(r.frame, batch):][:len(batch)]
			r.update = func() { sequences[at] = setSequence(record.Batch(sent), sequences[at]) }
			all[number] = append(all[number], r)
		}
	}
	return all, nil
}

// setSequence sets the base sequence of a batch, and returns that of the next.
func setSequence(b record.Batch, sequence int32) int32 {
	const crcAt, checkedAt, sequenceAt = 17, 21, 53
	binary.BigEndian.PutUint32(b[sequenceAt:], uint32(sequence))
	binary.BigEndian.PutUint32(b[crcAt:], crc32.Checksum(b[checkedAt:], crc32.MakeTable(crc32.Castagnoli)))
	return record.IncrementSequence(sequence, b.Count())
}

// consume reads and commits until producing is done and every acknowledged record is read.
func (l *Mixed) consume(ctx, producing context.Context, m *meter, member *kgo.Client) error {
	late, cancel := lingering(ctx)
	defer cancel()
	committed := time.Now()
	commit := func() error {
		committed = time.Now()
		defer m.observe(&m.commit, 0, committed)
		return member.CommitUncommittedOffsets(late)
	}
	read := int64(0)
	for poll := producing; poll == producing || read < m.records.Load(); {
		fetches := member.PollFetches(poll)
		read += int64(fetches.NumRecords())
		err := fetches.Err()
		switch {
		case poll == producing && producing.Err() != nil:
			poll, err = late, nil
		case late.Err() != nil:
			return fmt.Errorf("a group has read only %d of %d records %v after the end: lower the rate", read, m.records.Load(), drain)
		case err == nil && time.Since(committed) >= l.CommitInterval:
			err = commit()
		}
		if err != nil {
			return err
		}
	}
	if read > m.records.Load() && m.failed.Load() == 0 {
		return fmt.Errorf("a group has read %d records, but %d were acknowledged: nobody else may write to the topic", read, m.records.Load())
	}
	return commit()
}
