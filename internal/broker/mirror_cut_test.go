package broker

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client/sites"
	"ottla/internal/config"
	mirrors "ottla/internal/mirror/link"
	"ottla/internal/replica"
	"ottla/internal/xsync"
)

func (s *site) followCuts(source *site, rate int64) {
	s.Helper()
	s.command(mirrors.Command{Action: mirrors.Create, Settings: &mirrors.Settings{From: source.addrs(), Consistent: true, Rate: rate}})
}

// awaitCut waits for one that was made after the call.
func (s *site) awaitCut() {
	s.Helper()
	now := time.Now()
	defer func() {
		if s.Failed() {
			s.Logf("%+v", s.status().Sync)
		}
	}()
	s.await("a new cut", func() bool {
		sync := s.status().Sync
		return sync != nil && sync.CutAt != nil && sync.CutAt.After(now)
	})
}

func (s *site) openCut() *sites.Promotion {
	s.Helper()
	f := &sites.ConsistentFailover{Name: "m", Client: s.admin, Connect: s.newClient, Wait: time.Minute, Timeout: 10 * time.Second}
	p, err := f.Run(s.Context())
	if err != nil || !p.Done {
		s.Fatalf("failover: %v, %+v", err, p)
	}
	s.settle()
	return p
}

func (s *site) offsetIn(topic string) int64 {
	s.Helper()
	offsets, err := kadm.NewClient(s.admin).FetchOffsets(s.Context(), "g")
	if err != nil {
		s.Fatal(err)
	}
	return offsets[topic][0].At
}

func (s *site) values(topic string) []string {
	s.Helper()
	n, p := s.lead(topic)
	got, err := s.serviceReads(n.static.NodeID, topic, p.Log().StartOffset(), -1, replica.ReadCommitted)
	if err != nil {
		s.Fatal(err)
	}
	return got
}

func TestConsistentFailoverOpensTheLastWholeCut(t *testing.T) {
	withSites(t, 3, func(t *testing.T, a, b *site) {
		a.place("a", a.ids...)
		a.place("b", a.ids...)
		b.followCuts(a, 0)
		x := a.producer()
		x.timeout = 10 * time.Minute
		x.initialize()
		x.work(1)
		x.ok(x.end(true))
		x.work(2) // open in the cut, and committed later
		b.awaitCut()
		b.command(mirrors.Command{Action: mirrors.Pause, Topics: []string{"b"}})
		for n, commit := range []bool{true, false, true} {
			x.ok(x.end(commit))
			x.work(int64(n) + 3)
		}
		a.write("a", "behind an open one")
		a.place("later", a.ids...)
		a.write("later", "after the cut")
		b.awaitCopy(a, "a")
		b.awaitCopy(a, "later")
		b.awaitProblem("the next consistent cut waits for topic b, partition 0")
		a.kill(a.ids...)
		b.restartAll()
		saved := b.openCut().Saved
		if len(saved) != 2 || b.offsetIn("a") != 1 {
			t.Fatalf("the group is at %d; saved: %+v", b.offsetIn("a"), saved)
		}
		b.awaitValues(saved[0].As, "2", "4", "behind an open one")
		b.awaitValues(saved[1].As, "after the cut")
		b.write("a", "new")
		b.awaitValues("a", "1", "new")
		b.awaitValues("b", "1")
		b.awaitValues("later")
		if again := b.openCut(); len(again.Saved) > 0 || !slices.Equal(b.values("a"), []string{"1", "new"}) {
			t.Errorf("a repetition saves %+v, and leaves %q", again.Saved, b.values("a"))
		}
	})
}

func TestRecordsAreSavedWhileBrokersLearnOfTheirTopic(t *testing.T) {
	withSites(t, 3, func(t *testing.T, a, b *site) {
		topics := []string{"a", "b", "c", "d", "e", "f"} // a client asks any broker
		b.followCuts(a, 0)
		b.awaitCut()
		b.command(mirrors.Command{Action: mirrors.Pause, Topics: []string{"t"}})
		a.write("t", "missing")
		for _, topic := range topics {
			a.place(topic, a.ids...)
			a.write(topic, "after the cut")
		}
		for _, topic := range topics {
			b.awaitCopy(a, topic)
		}
		a.kill(a.ids...)
		b.delayMetadata(b.ids[2])
		if saved := b.openCut().Saved; len(saved) != len(topics) {
			t.Errorf("saved: %+v", saved)
		}
	})
}

// copyExactlyOnce writes each record of "t" to "a", and much larger to "b", until ctx ends.
func (s *site) copyExactlyOnce(ctx context.Context) {
	session, err := kgo.NewGroupTransactSession(kgo.SeedBrokers(s.addrs()...), kgo.Dialer(s.outside.Dial), kgo.DisableClientMetrics(), kgo.WithContext(ctx),
		kgo.TransactionalID("copy"), kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		s.Error(err)
		return
	}
	defer session.Close()
	for ctx.Err() == nil {
		fetches := session.PollRecords(ctx, 1)
		if fetches.NumRecords() == 0 || session.Begin() != nil {
			continue
		}
		value := fetches.Records()[0].Value
		var written kgo.FirstErrPromise
		session.Produce(ctx, &kgo.Record{Topic: "a", Value: value}, written.Promise())
		session.Produce(ctx, &kgo.Record{Topic: "b", Key: make([]byte, 2000), Value: value}, written.Promise())
		if session.Client().Flush(ctx) != nil { // ProduceSync outlasts ctx for a batch that a killed broker has got
			return
		}
		if _, err := session.End(ctx, written.Err() == nil); err != nil {
			return
		}
	}
}

func TestConsistentFailoverUnderLoad(t *testing.T) {
	withSites(t, 3, func(t *testing.T, a, b *site) {
		a.place("a", a.ids...)
		a.place("b", a.ids[1], a.ids[2], a.ids[0])
		inputs := make([]string, 1000)
		for i := range inputs {
			inputs[i] = fmt.Sprint(i)
		}
		a.write("t", inputs...)
		a.net.SetLatency(func(_, _ string) time.Duration { return 2 * time.Millisecond })
		b.followCuts(a, 30_000)
		ctx, stop := context.WithCancel(t.Context())
		var load sync.WaitGroup
		load.Go(func() { a.copyExactlyOnce(ctx) })
		a.await("some outputs", func() bool { return len(a.values("a")) > 20 })
		b.awaitCut()
		b.await("more in one topic than in the other", func() bool { return len(b.values("a")) > len(b.values("b"))+10 })
		a.kill(a.ids...)
		stop()
		load.Wait()
		b.openCut()
		done := b.offsetIn("t")
		if done <= 20 || !slices.Equal(b.values("a"), inputs[:done]) || !slices.Equal(b.values("b"), inputs[:done]) {
			t.Errorf("the group is at %d, with %d and %d outputs", done, len(b.values("a")), len(b.values("b")))
		}
	})
}

func TestCutWaitsForTheMarkersOfACommit(t *testing.T) {
	withSites(t, 3, func(t *testing.T, a, _ *site) {
		a.place("a", a.ids[0])
		a.place("b", a.ids[2])
		x := a.producer()
		x.initialize()
		x.work(1)
		coordinator, _ := a.lead(config.TransactionsTopic)
		everything := mirrors.Rights{Topic: func(string) bool { return true }, Group: func(string) bool { return true }}
		held, release := context.WithCancel(t.Context())
		defer release()
		check, err := coordinator.transactions.HoldCommits(held, []int32{0})
		if err != nil {
			t.Fatal(err)
		}
		var committing sync.WaitGroup
		committing.Go(func() { x.ok(x.end(true)) })
		xsync.Sleep(t.Context(), time.Second)
		if check() != nil || len(a.values("a")) > 0 {
			t.Error("a commit has passed the hold")
		}
		release()
		committing.Wait()
		cut, err := coordinator.mirrors.Offer(t.Context(), new(mirrors.CutRequest), everything)
		if err != nil || check() == nil {
			t.Fatalf("the offer: %v; the check after a commit: %v", err, check())
		}
		if got := fmt.Sprint(cut.Topics["a"].Cuts, cut.Topics["b"].Cuts, cut.Groups["g"].Topics["a"][0].Offset); got != "[{2 0 [] 0}] [{2 0 [] 0}] 1" {
			t.Errorf("the cut just after the commit is %s", got)
		}
		onlyA := mirrors.Rights{Topic: func(name string) bool { return name == "a" }, Group: func(string) bool { return false }}
		if cut, err = coordinator.mirrors.Offer(t.Context(), new(mirrors.CutRequest), onlyA); err != nil || len(cut.Topics) != 1 || len(cut.Groups) > 0 {
			t.Errorf("with few rights: %+v, %v", cut, err)
		}
	})
}

func TestStandbyCompactsNothingBeyondItsCut(t *testing.T) {
	withSites(t, 1, func(t *testing.T, a, b *site) {
		a.set("t", compactsSoon...)
		a.place("slow", a.ids...)
		b.followCuts(a, 0)
		a.put("ann", "in the cut")
		b.awaitCut()
		b.command(mirrors.Command{Action: mirrors.Pause, Topics: []string{"slow"}})
		a.write("slow", "missing")
		for range 20 {
			a.put("ann", "later")
			xsync.Sleep(t.Context(), time.Second) // the cleaner has this long to do wrong
		}
		b.openCut()
		b.awaitTable(map[string]string{"ann": "in the cut"})
	}, "log.cleaner.backoff.ms=500", "log.initial.task.delay.ms=0")
}

func TestCutIsNotWholeIfTheSourceHasCompactedIt(t *testing.T) {
	withSites(t, 1, func(t *testing.T, a, b *site) {
		a.set("t", append(slices.Clone(compactsSoon[:6]), "delete.retention.ms", "86400000")...)
		a.place("slow", a.ids...)
		b.followCuts(a, 0)
		a.put("bob", "first")
		b.awaitCut()
		b.command(mirrors.Command{Action: mirrors.Pause, Topics: []string{"t"}})
		a.put("ann", "replaced before it is copied")
		xsync.Sleep(t.Context(), 3*time.Second) // some cuts have it
		b.command(mirrors.Command{Action: mirrors.Pause, Topics: []string{"slow"}})
		a.write("slow", "missing")
		a.await("its removal", func() bool {
			a.put("ann", "later")
			return !strings.Contains(string(a.bytesOf("t")), "replaced")
		})
		b.command(mirrors.Command{Action: mirrors.Resume, Topics: []string{"t"}})
		b.awaitTable(map[string]string{"ann": "later", "bob": "first"})
		b.awaitProblem("waits for topic slow")
		b.openCut()
		if _, p := b.lead("t"); p.HighWatermark() != 1 {
			t.Errorf("the topic ends at %d, in a state that lacks a key", p.HighWatermark())
		}
	}, "log.cleaner.backoff.ms=500", "log.initial.task.delay.ms=0")
}

func TestFailoverWithoutACutSaysSo(t *testing.T) {
	withOldKafka(t, 1, func(t *testing.T, _ *oldKafka, b *site) {
		r, err := b.try(mirrors.Command{Action: mirrors.Create, Settings: &mirrors.Settings{From: []string{oldAddr}, Consistent: true}})
		if got := fmt.Sprint(r.Obstacles, err); !strings.Contains(got, "offers no consistent cut") {
			t.Errorf("with Kafka as the source: %s", got)
		}
		b.follow(oldAddr)
		if _, err := b.try(mirrors.Command{Action: mirrors.ChooseCut}); err == nil || b.status().Paused {
			t.Errorf("without cuts: %v", err)
		}
	})
}
