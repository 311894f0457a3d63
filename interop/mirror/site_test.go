package mirror

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/interop/clients"
	"ottla/interop/migration"
)

// background runs a function until stop is called, or the test ends.
func (c *cluster) background(run func(context.Context, *kgo.Client), opts ...kgo.Opt) (stop func()) {
	ctx, cancel := context.WithCancel(c.t.Context())
	client := must(kgo.NewClient(slices.Concat(c.Connect(migration.SuperUser), opts, []kgo.Opt{kgo.WithContext(ctx)})...))
	var running sync.WaitGroup
	running.Go(func() { run(ctx, client) })
	stop = sync.OnceFunc(func() {
		cancel()
		client.Close()
		running.Wait()
	})
	c.t.Cleanup(stop)
	return stop
}

// submit writes numbered jobs, and as many delayed records.
func submit(ctx context.Context, client *kgo.Client) {
	delay := []kgo.RecordHeader{{Key: "ottla-delay-ms", Value: []byte("1500")}}
	for n, pace := 0, time.Tick(100*time.Millisecond); ctx.Err() == nil; n++ {
		<-pace
		value := []byte(strconv.Itoa(n))
		client.Produce(ctx, &kgo.Record{Topic: "jobs", Value: value}, nil)
		client.Produce(ctx, &kgo.Record{Topic: "later", Value: value, Headers: delay}, nil)
	}
}

// work writes each job to "done", and accepts it then.
func work(ctx context.Context, client *kgo.Client) {
	for ctx.Err() == nil {
		for r := range client.PollFetches(ctx).RecordsAll() {
			written := make(chan error, 1)
			client.Produce(ctx, &kgo.Record{Topic: "done", Value: r.Value}, func(_ *kgo.Record, err error) { written <- err })
			select {
			case err := <-written:
				if err != nil {
					r.Ack(kgo.AckRelease)
				}
			case <-ctx.Done():
				r.Ack(kgo.AckRelease)
			}
		}
	}
}

func (c *cluster) startWorker() (stop func()) {
	return c.background(work, kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"))
}

// numbers returns the committed values of a topic, sorted. It leaves out the checkpoints of a delay topic.
func (c *cluster) numbers(topic string) (all []int) {
	for _, r := range c.records(topic, kgo.ReadCommitted()) {
		if r.Value != nil {
			all = append(all, must(strconv.Atoi(string(r.Value))))
		}
	}
	slices.Sort(all)
	return all
}

// awaitCut waits for a consistent cut from after the call.
func (c *cluster) awaitCut() {
	now := time.Now()
	c.Eventually("a new consistent cut", func() error {
		status, err := c.status()
		if err == nil && (status.Sync.CutAt == nil || status.Sync.CutAt.Before(now)) {
			err = fmt.Errorf("%+v", status.Sync)
		}
		return err
	})
}

// awaitCommits waits until Streams has committed twice.
func (c *cluster) awaitCommits() {
	for range 2 {
		before := c.offsets("exact-count")
		c.Eventually("a commit of Streams", func() error {
			if now := c.offsets("exact-count"); now == before || !strings.Contains(now, "repartition") {
				return fmt.Errorf("its offsets are %q", now)
			}
			return nil
		})
	}
}

// checkQueues demands each job at least once, and each delayed record up to the last one exactly once.
func (c *cluster) checkQueues(atLeast int) {
	c.t.Helper()
	c.Eventually("all jobs", func() error { return sameItems(slices.Compact(c.numbers("done")), c.numbers("jobs")) })
	c.Eventually("all delayed records", func() error {
		due, waiting := c.numbers("due"), c.numbers("later")
		for i, n := range due {
			if n != i {
				c.t.Fatalf("the delivered records are %v", due)
			}
		}
		if len(due) < atLeast || len(waiting) > 0 && slices.Max(waiting) >= len(due) {
			return fmt.Errorf("%d are delivered, of at least %d", len(due), atLeast)
		}
		return nil
	})
	c.t.Logf("%d jobs were done %d times, and %d delayed records came once", len(c.numbers("jobs")), len(c.numbers("done")), len(c.numbers("due")))
}

func TestLossOfASite(t *testing.T) {
	a, b := newOttla(t, 3).up(), newOttla(t, 3).up()
	startStreams := func(c *cluster) (stop func()) {
		return spawn(t, append(clients.Java(t, "ExactCount").Argv, c.bootstrap(), t.TempDir())...).Kill
	}
	a.run("ottla topic create in out -p 3 -c retention.ms=-1 -c min.insync.replicas=2")
	a.run("ottla topic create state -p 1 -c cleanup.policy=compact -c segment.ms=1000 -c min.cleanable.dirty.ratio=0.01")
	a.run("ottla topic create jobs done due -p 1 && ottla topic create later -p 1 -c ottla.delay.target=due")
	a.run("ottla group config workers --set share.auto.offset.reset=earliest")
	b.await("ottla mirror create standby --consistent --config retention.ms=86400000 --from " + a.bootstrap())
	stops := []func(){a.startLoad(0).stop, startStreams(a), a.background(submit), a.startWorker()}
	a.awaitCommits()
	export, delivered := a.run("ottla export"), len(a.numbers("due"))
	b.awaitCut()

	// One topic falls far behind, and then the site fails.
	b.run("ottla mirror pause standby --topic out")
	a.awaitCommits()
	a.awaitCommits()
	b.awaitCopy(a, "in")
	a.Kill(a.Nodes...)
	for _, stop := range stops {
		stop()
	}

	if out := b.run("ottla mirror failover standby --consistent --execute"); !strings.Contains(out, "in.unmirrored-") {
		t.Errorf("nothing is saved of the topic that was ahead")
	}
	b.run("ottla delay start later --execute")
	load := b.startLoad(1_000_000)
	stops = []func(){startStreams(b), b.startWorker()}
	load.awaitProgress()
	load.stop()
	checkCounts(b)
	b.checkQueues(delivered)

	a.up()
	a.run("ottla mirror reverse standby --execute --wait 3m --from " + b.bootstrap())
	for _, stop := range stops {
		stop()
	}
	b.run("ottla topic config later --set ottla.delay.paused=true")
	b.run("ottla mirror reverse standby --execute --wait 3m --from " + a.bootstrap())
	a.run("ottla delay start later --execute")
	checkCounts(a)
	a.checkQueues(delivered)
	a.run("ottla topic delete " + strings.Join(regexp.MustCompile(`\S+\.unmirrored-\w+`).FindAllString(a.run("ottla topic list"), -1), " "))
	a.Eventually("the export as before", func() error {
		if now, err := a.try("ottla export"); now != export {
			return fmt.Errorf("it is\n%s\nand was\n%s\n%w", now, export, err)
		}
		return nil
	})
}
