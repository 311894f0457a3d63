package mirror

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
	"ottla/internal/record"
	"ottla/internal/xsync"
)

// call is one fetch from the source.
type call struct {
	req   *kmsg.FetchRequest
	parts []part
	sent  moment
	// Once done is closed, the parts have their answers or err is set. bytes is the size of the records.
	done  chan struct{}
	err   error
	bytes int64
	// throttle is the pause that the source asks for. If it has refused, the response has no records.
	throttle time.Duration
	refused  bool
	// inOrder means that the source has filled the response in the order of the parts.
	inOrder bool
}

// part is a partition in a call.
type part struct {
	route *route
	from  int64
	// got is nil if the response lacks the partition.
	got *kmsg.FetchResponseTopicPartition
}

func (c *call) run(ctx context.Context, src *source, leader int32, s *session) {
	defer close(c.done)
	f, err := s.fetch(ctx, src.Broker(int(leader)), c.req)
	if err != nil {
		c.err = src.unreachable(err)
		return
	}
	c.err, c.throttle, c.inOrder = refusal(f.resp.ErrorCode), throttleOf(f.resp), f.inOrder
	for i, a := range f.answers {
		c.parts[i].got, c.refused = a.Got, c.refused || a.Throttled()
		if a.Verdict == protocol.FetchRecords {
			c.bytes += int64(len(a.Got.RecordBatches))
		}
	}
}

func throttleOf(resp *kmsg.FetchResponse) time.Duration {
	return time.Duration(resp.ThrottleMillis) * time.Millisecond
}

// maxRefusal is how long a source may refuse all fetches for a quota. Kafka measures over 11 seconds.
const maxRefusal = 30 * time.Second

var errQuota = errors.New("the source refuses each fetch for a quota: raise the quota of the mirror's login, so that it allows the largest batch within ten seconds")

// fetchPatiently repeats a single fetch while a quota refuses it.
func (s *source) fetchPatiently(ctx context.Context, broker *kgo.Broker, req *kmsg.FetchRequest) ([]protocol.FetchAnswer, error) {
	for waited := time.Duration(0); ; {
		resp, err := req.RequestWith(ctx, broker)
		if err != nil {
			return nil, s.unreachable(err)
		}
		if answers := protocol.JudgeFetch(req, resp); !slices.ContainsFunc(answers, protocol.FetchAnswer.Throttled) {
			return answers, nil
		}
		if waited += throttleOf(resp); waited > maxRefusal || !xsync.Sleep(ctx, throttleOf(resp)) {
			return nil, errQuota
		}
	}
}

// following returns the offsets behind the whole batches of the response, and whether the source has more.
func (c *call) following() (offsets map[*route]int64, more bool) {
	offsets = map[*route]int64{}
	for _, p := range c.parts {
		if p.got == nil || p.from != p.route.from {
			continue
		}
		if next := nextOffset(p.got.RecordBatches); next > p.from {
			offsets[p.route], more = next, more || p.route.matches && next < p.got.HighWatermark
		}
	}
	return offsets, more
}

// nextOffset is that behind the whole entries of a log, or 0.
func nextOffset(log []byte) (next int64) {
	for {
		entry, rest, _ := cutEntry(log) // route.take reports the error
		if entry == nil {
			return next
		}
		if batch, _, err := record.Next(entry); err == nil {
			next = batch.NextOffset()
		} else {
			next = record.Batch(entry).BaseOffset() + 1 // a message of an old format has its last offset there
		}
		log = rest
	}
}
