//go:build unix

package year

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/record"
	"ottla/internal/xsync"
)

// The topics that live all year.
const (
	events   = "events"   // with the default retention; node 1 leads its partition 0
	archive  = "archive"  // tiered
	sessions = "sessions" // compacted; each key is deleted after a day
	profiles = "profiles" // compacted and tiered
	results  = "results"  // compacted; written by the weekly job
)

func (w *world) setUp() {
	tiered := "--config remote.storage.enable=true --config local.retention.ms=" + milliseconds(day)
	const compacted = "--config cleanup.policy=compact"
	w.main.ottla("topic create %s --replica-assignment 1:2:3,2:3:1", events)
	w.main.ottla("topic create %s %s --config retention.ms=%s", archive, tiered, milliseconds(2*week))
	w.main.ottla("topic create %s %s %s", profiles, compacted, tiered)
	w.main.ottla("topic create %s %s %s", sessions, results, compacted)
	w.main.ottla("quota set --default-client-id producer_byte_rate=100000000")
	w.standby.ottla("mirror create standby --from %s --acls --quotas --consistent", w.main.bootstrap())
}

// startSteady starts the clients that run all year.
func (w *world) startSteady() {
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	w.Cleanup(func() { stop(); running.Wait() })
	for _, client := range []func(context.Context) error{w.writeSteadily, w.readSteadily, w.runJobs} {
		running.Go(func() {
			if err := client(ctx); ctx.Err() == nil {
				w.Errorf("a steady client has ended: %v", err)
			}
		})
	}
}

func (w *world) writeSteadily(ctx context.Context) error {
	const perDay = 4
	cl := w.main.connect(kgo.ClientID("steady-writer"))
	defer cl.Close()
	value := make([]byte, 1000)
	for i := 0; xsync.Sleep(ctx, day/perDay); {
		if w.idle.Load() {
			continue
		}
		i++
		key := func(n int) []byte { return fmt.Appendf(nil, "%06d", n) }
		records := []*kgo.Record{
			{Topic: events, Key: key(i), Value: value}, {Topic: archive, Value: value}, {Topic: profiles, Key: key(i % 10), Value: value},
			{Topic: sessions, Key: key(i + perDay), Value: value}, {Topic: sessions, Key: key(i)},
		}
		if err := cl.ProduceSync(ctx, records...).FirstErr(); err != nil {
			return err
		}
	}
	return nil
}

func (w *world) readSteadily(ctx context.Context) error {
	cl := w.main.connect(kgo.ClientID("steady-reader"), kgo.ConsumerGroup("steady"), kgo.ConsumeTopics(events),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.HeartbeatInterval(10*time.Second), kgo.DisableAutoCommit())
	defer cl.Close()
	for ctx.Err() == nil {
		fetches := cl.PollFetches(ctx)
		if commitFetched(ctx, cl, fetches) == nil { // a restart can make it fail
			w.steadyReads.Add(int64(fetches.NumRecords()))
		}
		xsync.Sleep(ctx, day/4)
	}
	return nil
}

// runJobs runs a weekly job. Each of its tasks has a producer id of its own and writes one record. Hours
// later the job writes two more records, and the second begins a new segment. So each roll meets many
// producer ids, and the last producer snapshot lies inside the segment, as in a topic with busy jobs.
func (w *world) runJobs(ctx context.Context) error {
	const tasks = 1000
	cl := w.main.connect(kgo.ClientID("job"))
	defer cl.Close()
	report := func(state string) error {
		return cl.ProduceSync(ctx, &kgo.Record{Topic: results, Key: []byte("state"), Value: []byte(state)}).FirstErr()
	}
	for {
		roll := time.Now().Add(week)
		if err := report("done"); err != nil {
			return err
		}
		xsync.Sleep(ctx, time.Until(roll)-12*hour)
		for task := range tasks {
			if err := retry(ctx, func(ctx context.Context) error { return runTask(ctx, cl, task) }); err != nil {
				return err
			}
		}
		xsync.Sleep(ctx, time.Until(roll)-hour)
		if err := report("closing"); err != nil {
			return err
		}
		xsync.Sleep(ctx, 2*hour)
	}
}

// runTask does without a client of its own, which would take most of the test's CPU time.
func runTask(ctx context.Context, cl *kgo.Client, task int) error {
	meta, err := cl.RequestCachedMetadata(ctx, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new(results)}}}, 0)
	if err != nil || len(meta.Topics[0].Partitions) == 0 {
		return errors.Join(err, errors.New("no metadata"))
	}
	topic := meta.Topics[0]
	producer, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(ctx, cl)
	if err != nil || producer.ErrorCode != 0 {
		return errors.Join(err, errors.New("no producer id"))
	}
	b := record.NewBuilder(record.BuilderOptions{Producer: &record.ProducerInfo{ID: producer.ProducerID}})
	b.Append(time.Now().UnixMilli(), fmt.Append(nil, task%10), make([]byte, 250))
	request := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{{
		Topic: results, TopicID: topic.TopicID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: must(b.Build())}},
	}}}
	response, err := request.RequestWith(ctx, cl.Broker(int(topic.Partitions[0].Leader)))
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
}
