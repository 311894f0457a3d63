package bench

import (
	"cmp"
	"context"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Share is a load of members of a share group who accept every record. They send
// ShareFetch by hand: each request accepts what the one before acquired. They do
// not parse records, and do not join the group, whose offsets must be set.
type Share struct {
	Group   string
	TopicID [16]byte
	// Partitions lists the partitions by the node id of their leader.
	Partitions map[int32][]int32
	// Total is the number of records. The load ends after them.
	Total int64
	// MaxRecords is the exact limit of a request.
	MaxRecords int32
	// MaxBytes limits what the broker reads for a request.
	MaxBytes int32
	// Hold acknowledges nothing, and counts the acquired records instead.
	Hold bool
	Span Span

	counted atomic.Int64
}

// Run runs a member on each client. The latencies are those of requests.
func (l *Share) Run(ctx context.Context, clients []*kgo.Client, report func(Progress)) (*Result, error) {
	var sessions []shareSession
	for i, client := range clients {
		for leader, partitions := range l.Partitions {
			s := shareSession{broker: client.Broker(int(leader)), member: "member-" + strconv.Itoa(i)}
			for at := i % len(partitions); at < len(partitions); at += len(clients) {
				s.next = append(s.next, kmsg.ShareFetchRequestTopicPartition{Partition: partitions[at]})
			}
			sessions = append(sessions, s)
		}
	}
	span := l.Span
	if span.Records <= 0 || span.Records > l.Total {
		span.Records = l.Total
	}
	return run(ctx, span, len(sessions), report, func(ctx context.Context, m *meter, number int) error {
		for s := &sessions[number]; l.counted.Load() < span.Records && (span.Bytes <= 0 || m.bytes.Load() < span.Bytes); {
			asked, records := time.Now(), s.held
			bytes, err := s.fetch(ctx, l)
			if err != nil {
				return err
			}
			if l.Hold {
				records, s.next = s.held, nil
			}
			l.counted.Add(records)
			m.done(number, asked, records, bytes)
		}
		return nil
	})
}

// shareSession is the session of one member on one broker.
type shareSession struct {
	broker *kgo.Broker
	member string
	epoch  int32
	next   []kmsg.ShareFetchRequestTopicPartition // of the next request
	held   int64                                  // records of the last response
}

// shareWait is short, because the last request of each member waits that long.
const shareWait = 20 // ms

func (s *shareSession) fetch(ctx context.Context, l *Share) (bytes int64, err error) {
	req := &kmsg.ShareFetchRequest{
		GroupID: &l.Group, MemberID: &s.member, ShareSessionEpoch: s.epoch, MaxWaitMillis: shareWait, MinBytes: 1, MaxBytes: l.MaxBytes,
		MaxRecords: l.MaxRecords, BatchSize: l.MaxRecords, ShareAcquireMode: 1, Topics: []kmsg.ShareFetchRequestTopic{{TopicID: l.TopicID, Partitions: s.next}},
	}
	resp, err := req.RequestWith(ctx, s.broker)
	if err != nil {
		return 0, err
	}
	if resp.ErrorCode != 0 {
		return 0, refused("ShareFetch", resp.ErrorCode)
	}
	s.epoch, s.next, s.held = s.epoch+1, nil, 0
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if code := cmp.Or(p.ErrorCode, p.AcknowledgeErrorCode); code != 0 {
				return 0, refused("ShareFetch", code)
			}
			s.accept(&p)
			bytes += int64(len(p.Records))
		}
	}
	return bytes, nil
}

func (s *shareSession) accept(p *kmsg.ShareFetchResponseTopicPartition) {
	acks := kmsg.ShareFetchRequestTopicPartition{Partition: p.Partition}
	for _, a := range p.AcquiredRecords {
		s.held += a.LastOffset - a.FirstOffset + 1
		acks.AcknowledgementBatches = append(acks.AcknowledgementBatches, kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{
			FirstOffset: a.FirstOffset, LastOffset: a.LastOffset, AcknowledgeTypes: []int8{int8(kgo.AckAccept)},
		})
	}
	if len(p.AcquiredRecords) > 0 {
		s.next = append(s.next, acks)
	}
}
