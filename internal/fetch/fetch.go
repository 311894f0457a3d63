// Package fetch is the reader of logs for everything that is a Kafka client: the commands, the
// console, the schema registry, records over HTTP and tables. It works with any Kafka.
//
// A read never takes silence for the end of a log. It waits for quotas and new leaders, and
// otherwise fails with the name of the partition.
//
//   - Request is one round of Fetch requests. protocol.JudgeFetch says what each answer means.
//   - Log reads at any offset of a topic, and fetches nothing ahead.
//   - Reader reads long ranges with franz-go's consumer, and asks a Log where they end.
package fetch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
)

// Partition names a partition of a topic.
type Partition struct {
	Topic  string
	Number int32
}

func (p Partition) String() string { return fmt.Sprintf("%s [%d]", p.Topic, p.Number) }

// Wait is how long a leader may delay a fetch that has no records.
const Wait = 500 * time.Millisecond

// Request asks the leaders of some partitions at once.
type Request struct {
	Committed bool
	// MaxBytes is shared by the leaders. Each still sends one whole batch.
	MaxBytes int
	// Wait is how long a leader waits for new records.
	Wait time.Duration

	answers []Answer
}

// Answer is what a Request has got for one partition.
type Answer struct {
	protocol.FetchAnswer
	From protocol.FetchFrom
	// Err is the error of the code, or of the connection.
	Err error

	leader    int32
	committed bool
}

// Add appends a partition. The leader is negative if there is none.
func (r *Request) Add(leader int32, from protocol.FetchFrom) {
	r.answers = append(r.answers, Answer{From: from, leader: leader, committed: r.Committed})
}

// Send returns the answers in the order of Add. The client first waits for the throttle time of its last fetch.
func (r *Request) Send(ctx context.Context, cl *kgo.Client) []Answer {
	led := map[int32][]*Answer{}
	for i, a := range r.answers {
		led[a.leader] = append(led[a.leader], &r.answers[i])
	}
	var running sync.WaitGroup
	for leader, answers := range led {
		running.Go(func() {
			if err := r.ask(ctx, cl, leader, max(r.MaxBytes/len(led), 1), answers); err != nil {
				for _, a := range answers {
					a.FetchAnswer, a.Err = protocol.FetchAnswer{Verdict: protocol.FetchFailed}, err
				}
			}
		})
	}
	running.Wait()
	return r.answers
}

func (r *Request) ask(ctx context.Context, cl *kgo.Client, leader int32, maxBytes int, answers []*Answer) error {
	if leader < 0 {
		return kerr.LeaderNotAvailable
	}
	req := kmsg.NewPtrFetchRequest()
	// Without MinBytes, a leader waits only for its remote storage.
	req.IsolationLevel, req.MaxBytes, req.MaxWaitMillis = isolation(r.Committed), int32(maxBytes), int32(Wait.Milliseconds())
	if r.Wait > 0 {
		req.MinBytes, req.MaxWaitMillis = 1, int32((r.Wait + time.Millisecond - 1).Milliseconds())
	}
	for _, a := range answers {
		protocol.AddToFetch(req, a.From)
	}
	resp, err := req.RequestWith(ctx, cl.Broker(int(leader)))
	if err != nil {
		cl.ForceMetadataRefresh() // the broker may have a new address
		return fmt.Errorf("fetching from broker %d: %w", leader, err)
	}
	for i, judged := range protocol.JudgeFetch(req, resp) {
		answers[i].FetchAnswer, answers[i].Err = judged, kerr.ErrorForCode(int16(judged.Code))
	}
	return nil
}

func isolation(committed bool) int8 {
	if committed {
		return 1
	}
	return 0
}

// maxThrottle is how long Kafka may refuse each fetch for a quota. It never sends a batch that is too large
// for the quota. Ottla does, and its pauses afterwards end, however long they are.
const maxThrottle = 5 * time.Minute

var errQuota = errors.New("a quota holds the records back: raise consumer_byte_rate, so that it allows the largest batch in ten seconds")

// Await repeats Send until no quota holds the records back.
func (r *Request) Await(ctx context.Context, cl *kgo.Client) ([]Answer, error) {
	var refusedSince time.Time
	for slices.ContainsFunc(r.Send(ctx, cl), Answer.Throttled) {
		omitted := slices.ContainsFunc(r.answers, func(a Answer) bool { return a.Throttled() && a.Got == nil })
		if refusedSince = cmp.Or(refusedSince, time.Now()); omitted && time.Since(refusedSince) > maxThrottle {
			return nil, errQuota
		}
		r.MaxBytes /= 4 // Kafka refuses a response that would exceed the quota, but may send a smaller one
	}
	return r.answers, nil
}

// Records decodes the records and markers of an answer that has batches. The next fetch begins at after.
func (a Answer) Records(d kgo.Decompressor) (_ []*kgo.Record, after int64, _ error) {
	opts := kgo.ProcessFetchPartitionOpts{KeepControlRecords: true, Topic: a.From.Topic, Partition: a.From.Partition, Offset: a.From.Offset}
	if a.committed {
		opts.IsolationLevel = kgo.ReadCommitted()
	}
	got, after := kgo.ProcessFetchPartition(opts, a.Got, d, nil)
	return got.Records, after, got.Err
}
