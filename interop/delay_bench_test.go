package interop

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/interop/target"
)

// delayBench sends records of 100 bytes to three nodes. A value begins with its due time.
type delayBench struct {
	*testing.T
	nodes target.Cluster
	kafka *kgo.Client
}

func (b *delayBench) send(due time.Time) {
	ms := strconv.FormatInt(due.UnixMilli(), 10)
	r := &kgo.Record{Topic: "later", Value: fmt.Appendf(nil, "%-100s", ms), Headers: []kgo.RecordHeader{{Key: "ottla-deliver-at", Value: []byte(ms)}}}
	b.kafka.Produce(b.Context(), r, func(_ *kgo.Record, err error) {
		if err != nil {
			b.Error(err)
		}
	})
}

// lateness returns, sorted, how late the next n records reach a consumer. It calls load when that has begun.
func (b *delayBench) lateness(skip, n int, load func()) (late []time.Duration) {
	ctx, cancel := context.WithTimeout(b.Context(), 2*time.Minute)
	defer cancel()
	done := make(chan error, 1)
	go func() {
		done <- watchJobs(ctx, b.nodes.Addrs(), func(value string) bool {
			skip--
			if skip < 0 {
				due, _ := strconv.ParseInt(strings.TrimSpace(value), 10, 64)
				late = append(late, time.Since(time.UnixMilli(due)).Round(time.Millisecond))
			}
			return len(late) < n
		})
	}()
	load()
	if err := <-done; err != nil {
		b.Fatalf("%d of %d records have arrived: %v", len(late), n, err)
	}
	slices.Sort(late)
	return late
}

// TestBenchDelays prints the figures of docs/messaging.md.
func TestBenchDelays(t *testing.T) {
	if os.Getenv("OTTLA_BENCH") != "delays" {
		t.Skip("only with OTTLA_BENCH=delays")
	}
	b := &delayBench{T: t, nodes: target.StartCluster(t, 3, target.Options{Set: []string{"min.insync.replicas=2"}})}
	createDelayTopic(t, b.nodes[0].Addr)
	var err error
	if b.kafka, err = kgo.NewClient(kgo.SeedBrokers(b.nodes.Addrs()...)); err != nil {
		t.Fatal(err)
	}
	defer b.kafka.Close()
	b.lateness(0, 1, func() { b.send(time.Now()) }) // creates the log of transactions

	const rate, seconds = 10_000, 20
	late := b.lateness(1, rate*seconds, func() {
		ticks := time.Tick(10 * time.Millisecond)
		for began, sent := time.Now(), 0; sent < rate*seconds; <-ticks {
			for ; sent < min(rate*seconds, int(time.Since(began).Seconds()*rate)); sent++ {
				b.send(time.Now().Add(time.Second + rand.N(time.Second)))
			}
		}
	})
	t.Logf("lateness at %d records/s: least %v, median %v, p99 %v, most %v", rate, late[0], late[len(late)/2], late[len(late)*99/100], late[len(late)-1])

	for range 1_000_000 {
		b.send(time.Now().Add(time.Hour + rand.N(time.Hour)))
	}
	topics, err := kadm.NewClient(b.kafka).ListTopics(t.Context(), "later")
	if err != nil || b.kafka.Flush(t.Context()) != nil {
		t.Fatal("the pending records are not written", err)
	}
	const probes = 1500
	late = b.lateness(1+rate*seconds, probes, func() {
		first := time.Now().Add(5 * time.Second)
		for i := range probes {
			b.send(first.Add(time.Duration(i) * 10 * time.Millisecond))
		}
		<-time.Tick(time.Until(first.Add(time.Second)))
		b.nodes[topics["later"].Partitions[0].Leader-1].Kill()
	})
	t.Logf("kill -9 of the leader with a million pending: the latest record is %v late", late[len(late)-1])
}
