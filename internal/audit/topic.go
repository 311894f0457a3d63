package audit

import (
	"context"
	"encoding/json"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/xsync"
)

// Run produces the events until ctx ends, and then for one more second. connect says
// how its client reaches the cluster.
func (a *Log) Run(ctx context.Context, connect ...kgo.Opt) {
	if a.events == nil {
		return
	}
	client, err := kgo.NewClient(append(connect,
		kgo.ClientID("ottla-audit"), kgo.AlwaysRetryEOF(),
		kgo.DefaultProduceTopic(a.o.Topic), kgo.UnknownTopicRetries(-1), kgo.MaxBufferedRecords(maxEvents), kgo.DisableClientMetrics(),
	)...)
	if err != nil {
		a.o.Log.Error("ottla.audit.topic is not written", "error", err)
		return
	}
	defer client.Close()
	last, cancel := outlast(ctx, time.Second)
	defer cancel()
	minute := time.NewTicker(time.Minute)
	defer minute.Stop()
	a.awaitTopic(ctx)
	for ctx.Err() == nil {
		select {
		case e := <-a.events:
			a.produce(last, client, e)
		case <-minute.C:
			a.nextMinute()
			a.o.CreateTopic(ctx)
		case <-ctx.Done():
		}
	}
	dropped := a.dropped.Load()
	for range len(a.events) {
		a.produce(last, client, <-a.events)
	}
	_ = client.Flush(last) // what it leaves is counted next
	if left := a.dropped.Load() - dropped + client.BufferedProduceRecords(); left > 0 {
		a.o.Log.Warn("the last events did not reach ottla.audit.topic", "events", left)
	}
}

// outlast returns a context that ends some time after ctx.
func outlast(ctx context.Context, by time.Duration) (context.Context, context.CancelFunc) {
	later, cancel := context.WithCancel(context.WithoutCancel(ctx))
	context.AfterFunc(ctx, func() {
		select {
		case <-time.After(by):
			cancel()
		case <-later.Done():
		}
	})
	return later, cancel
}

// awaitProducerID reports whether the client got its id before ctx ended. Otherwise its goroutine
// for one broker would load it and hold a sync.Mutex, on which those for the others wait. That
// stops the clock of a synctest bubble.
func awaitProducerID(ctx context.Context, client *kgo.Client) bool {
	for ctx.Err() == nil {
		if _, _, err := client.ProducerID(ctx); err == nil {
			return true
		}
		xsync.Sleep(ctx, time.Second/4)
	}
	return false
}

func (a *Log) produce(ctx context.Context, client *kgo.Client, e Event) {
	if a.hasID = a.hasID || awaitProducerID(ctx, client); !a.hasID {
		a.dropped.Add(1)
		return
	}
	e.Node = a.o.NodeID
	value, _ := json.Marshal(e) // its types cannot fail
	client.TryProduce(context.Background(), &kgo.Record{Key: []byte(e.Principal), Value: value, Timestamp: e.Time}, func(_ *kgo.Record, err error) {
		if err != nil {
			a.dropped.Add(1)
		}
	})
}

// awaitTopic returns when the topic exists or ctx ends. A new cluster cannot
// create it before enough brokers are unfenced. The events wait in their queue.
func (a *Log) awaitTopic(ctx context.Context) {
	for range (xsync.Backoff{First: 100 * time.Millisecond, Max: 10 * time.Second}).Attempts(ctx) {
		if a.o.CreateTopic(ctx) {
			return
		}
	}
}
