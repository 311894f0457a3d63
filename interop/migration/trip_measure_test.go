package migration

import (
	"context"
	"errors"
	"runtime"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/interop/target"
)

const (
	probeTopic    = "probe"
	probeInterval = 50 * time.Millisecond
	usageWindow   = 20 * time.Second
)

// probe measures write gaps: the times between two acknowledgements of a partition. Each
// broker is the preferred leader of one. The producers retry after probeInterval, so a
// gap is the cluster's and not a client's backoff.
type probe struct {
	mu      sync.Mutex
	acked   []time.Time
	longest time.Duration
}

func (c *Cluster) startProbe(ctx context.Context) *probe {
	p := &probe{acked: make([]time.Time, len(c.Brokers))}
	_, err := c.Admin().CreateTopic(ctx, int32(len(p.acked)), -1, nil, probeTopic)
	c.check(err)
	for i := range p.acked {
		p.acked[i] = time.Now()
		client := c.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
			kgo.MetadataMinAge(probeInterval), kgo.RetryBackoffFn(func(int) time.Duration { return probeInterval }))
		go func() {
			for tick := time.Tick(probeInterval); ctx.Err() == nil; <-tick {
				if client.ProduceSync(ctx, &kgo.Record{Topic: probeTopic, Partition: int32(i), Value: make([]byte, 100)}).FirstErr() == nil {
					p.mu.Lock()
					p.longest, p.acked[i] = max(p.longest, time.Since(p.acked[i])), time.Now()
					p.mu.Unlock()
				}
			}
		}()
	}
	return p
}

// take returns the longest gap since the last call, also one that has not ended.
func (p *probe) take() (gap time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	gap, p.longest = p.longest, 0
	for _, last := range p.acked {
		gap = max(gap, time.Since(last))
	}
	return gap.Round(time.Millisecond)
}

// compilerSeconds is the part of a JVM's CPU time that an older one would not need.
func compilerSeconds(n *Node) float64 { return target.ThreadSeconds(n.PID(), "CompilerThre") }

// reportUsage logs CPU and memory of all brokers over the same usageWindow.
func (tr *trip) reportUsage() {
	if runtime.GOOS != "linux" {
		return
	}
	topics, err := tr.admin.ListTopicsWithInternal(tr.t.Context())
	tr.check(err)
	leads, before, compiled := map[int32]int{}, map[int32]float64{}, map[int32]float64{}
	topics.EachPartition(func(p kadm.PartitionDetail) { leads[p.Leader]++ })
	for _, n := range tr.Brokers {
		compiled[n.ID] = compilerSeconds(n)
		before[n.ID], err = target.CPUSeconds(n.PID())
		tr.check(err)
	}
	<-time.After(usageWindow)
	for _, n := range tr.Brokers {
		cpu, err1 := target.CPUSeconds(n.PID())
		resident, err2 := target.ResidentMB(n.PID(), "VmRSS")
		tr.check(errors.Join(err1, err2))
		tr.logf("  %v leads %d partitions: %.1f %% of a core (JIT compilers: %.1f %%), %.0f MB resident", n, leads[n.ID],
			100*(cpu-before[n.ID])/usageWindow.Seconds(), 100*(compilerSeconds(n)-compiled[n.ID])/usageWindow.Seconds(), resident)
	}
	tr.logf("  write gap without a restart: %v", tr.probe.take())
}
