package sim

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/sim/plan"
	"ottla/internal/xsync"
)

const (
	steadyTopic       = "steady"
	steadyRecordBytes = 1000
	// These are before the plan slows them. The producer sends what is due once in each linger.
	steadyRate   = 10_000_000
	steadyLinger = 5 * time.Millisecond
	// normalWait lets each operation of an acknowledgement wait behind a full queue. It is less than one for each of 1,000 partitions.
	normalWait = 150 * volumeLatency
	// steadyBuffer is the number of records that may wait. Further ones are dropped.
	steadyBuffer = 32_000

	// Latency must be normal for watchTime, from recoveryTime after the faults. Each checkpoint of a node is due in that time.
	recoveryTime, watchTime = 30 * time.Second, time.Minute
	latencyCheck            = "latency-back"
)

// steadyLoad writes to many partitions with acks=all, at a rate that does not depend on the answers.
// Its records are not in the history.
type steadyLoad struct {
	*world
	slow   int // a factor
	client *kgo.Client
	stop   context.CancelFunc
	change plan.Kind // of the rate; empty: none
	// prompt counts the records that were due while it was watched, and were acknowledged in the normal time.
	watched     bool
	due, prompt int
	// The acknowledgements since the last line in the log.
	acked   int
	longest time.Duration
}

// startSteadyLoad creates the topic, and only then gives the disks their limits.
func (w *world) startSteadyLoad() {
	replicas := make([][]int32, w.plan.Volume.Partitions)
	for i := range replicas {
		replicas[i] = probeReplicas[i%len(probeReplicas)]
	}
	l := &steadyLoad{world: w, slow: w.plan.Volume.Slow}
	w.converge("for the topic of the steady load", func(ctx context.Context) (err error) {
		l.client, err = kgo.NewClient(append(w.clientOptions().Connect, kgo.DefaultProduceTopic(steadyTopic), kgo.DisableClientMetrics(),
			kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()),
			kgo.MaxBufferedRecords(steadyBuffer), kgo.MetadataMinAge(250*time.Millisecond), kgo.UnknownTopicRetries(-1))...)
		if err = errors.Join(err, w.load.CreateAssigned(ctx, steadyTopic, replicas)); err != nil {
			return err
		}
		first := make([]*kgo.Record, len(replicas))
		for i := range first {
			first[i] = &kgo.Record{Partition: int32(i)}
		}
		return l.client.ProduceSync(ctx, first...).FirstErr()
	})
	for _, m := range w.machines {
		m.disk.volume.slow = l.slow
	}
	ctx, stop := context.WithCancel(context.Background())
	w.steady, l.stop = l, stop
	go l.produce(ctx)
	go l.logEachSecond(ctx)
}

// changeRate is the injector of plan.RateKinds.
func (m *machine) changeRate(f plan.Fault) func() {
	l := m.steady
	if l == nil {
		return nil
	}
	l.change = f.Kind
	return func() {
		if l.change == f.Kind { // the next one may have begun
			l.change = ""
		}
	}
}

func (l *steadyLoad) produce(ctx context.Context) {
	defer l.client.Close()
	rates := map[plan.Kind]int64{"": steadyRate, plan.Silence: 0, plan.Burst: 3 * steadyRate, plan.Surge: 2 * volumeBandwidth}
	for value := make([]byte, steadyRecordBytes); xsync.Sleep(ctx, time.Duration(l.slow)*steadyLinger); {
		due, watched := time.Now(), l.watched
		answered := func(_ *kgo.Record, err error) { l.answered(time.Since(due), watched, err) }
		for range rates[l.change] * int64(steadyLinger) / int64(time.Second) / steadyRecordBytes {
			if watched {
				l.due++
			}
			l.client.TryProduce(ctx, &kgo.Record{Partition: int32(l.rand.IntN(l.plan.Volume.Partitions)), Value: value}, answered)
		}
	}
}

func (l *steadyLoad) answered(wait time.Duration, watched bool, err error) {
	if err != nil {
		return
	}
	l.acked, l.longest = l.acked+1, max(l.longest, wait)
	if watched && wait <= time.Duration(l.slow)*normalWait {
		l.prompt++
	}
}

func (l *steadyLoad) logEachSecond(ctx context.Context) {
	for last := make([][2]int64, len(l.machines)); xsync.Sleep(ctx, time.Second); {
		line := fmt.Appendf(nil, "steady load: %d records acknowledged, the slowest after %v", l.acked, l.longest.Round(time.Millisecond))
		for i, m := range l.machines {
			operations, bytes := m.disk.volume.completed()
			line = fmt.Appendf(line, "; %s %d operations, %d KiB", m.name, operations-last[i][0], (bytes-last[i][1])>>10)
			last[i] = [2]int64{operations, bytes}
		}
		l.logf("%s", line)
		l.acked, l.longest = 0, 0
	}
}

// checkBack checks that latency returns to normal while the load goes on, and then ends the load.
// Call it when the faults have ended.
func (l *steadyLoad) checkBack() {
	defer l.stop()
	l.awaitHolds()
	time.Sleep(recoveryTime)
	l.watched = true
	time.Sleep(watchTime)
	l.watched = false
	time.Sleep(time.Duration(l.slow) * normalWait)
	l.check(latencyCheck, 100*l.prompt >= 99*l.due, "from %v after the faults, %d of %d records were not acknowledged within %v",
		recoveryTime, l.due-l.prompt, l.due, time.Duration(l.slow)*normalWait)
}
