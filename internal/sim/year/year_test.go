//go:build unix

package year

import (
	"context"
	"errors"
	"flag"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/client"
	"ottla/internal/health"
	"ottla/internal/testkit/memnet"
	"ottla/internal/xsync"
)

var (
	days     = flag.Int("days", 0, "the `number` of days; 0 skips the test")
	shortest = flag.Duration("shortest", 6*time.Hour, "the shortest interval of upkeep, before it is divided; 0 keeps the ratios of all defaults")
	keep     = flag.String("keep", "", "keep the nodes' files, their log and a heap profile of each third in this new `folder`")
)

const (
	// patience is how long a step may take.
	patience = 3 * time.Minute
	// sampledDays end each third. A figure is the mean of these days, because segments come and go in weeks.
	sampledDays = 14
	// leastDays lets retention, compaction and the series of clients reach their steady state in the first third.
	leastDays = 3 * (35 + sampledDays)
)

// world is the two clusters and their clients.
type world struct {
	*testing.T
	dir           string
	log           *os.File
	network       *memnet.Network
	outside       *memnet.Host // of the clients
	main, standby *site

	today       int
	idle        atomic.Bool // the steady writer pauses
	steadyReads atomic.Int64
}

func TestYear(t *testing.T) {
	if *days == 0 {
		t.Skip("make year runs it")
	}
	if *days < leastDays {
		t.Fatalf("-days must be at least %d", leastDays)
	}
	dir := *keep
	if dir == "" {
		dir = t.TempDir()
	} else if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	// The heap is small and little runs at once, so collections and idle threads would take much of the CPU time.
	defer debug.SetGCPercent(debug.SetGCPercent(800))
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, dir)
		var thirds [3]figures
		for i := range thirds {
			thirds[i] = w.liveThird(*days / 3)
			t.Logf("day %d, after %.0f s of CPU", w.today, cpuTime().Seconds())
		}
		t.Logf("the figures after each third:\n%s", table(thirds))
		for _, err := range judge(thirds, *days/3, mayGrow) {
			t.Error(err)
		}
	})
}

func newWorld(t *testing.T, dir string) *world {
	w := &world{T: t, dir: dir, log: must(os.Create(filepath.Join(dir, "nodes.log"))), network: memnet.New()}
	t.Cleanup(func() { w.log.Close() })
	w.outside = w.network.Host("clients")
	w.main = w.newSite("main", 3, map[string]string{"ottla.bucket.url": "file://" + w.bucket(), "ottla.backup.enable": "true", "min.insync.replicas": "2"})
	w.standby = w.newSite("standby", 1, nil)
	w.setUp()
	w.startSteady()
	return w
}

func (w *world) bucket() string { return filepath.Join(w.dir, "bucket") }

// liveThird lets so many days pass, and returns the figures at their end. All thirds have the same course.
func (w *world) liveThird(length int) figures {
	sum := figures{}
	for left := length; left > 0; left-- {
		evening := time.Now().Add(day)
		w.liveDay()
		if left > sampledDays && left%21 == 0 {
			w.restart(w.main.machines[1+left/21%2], left/42%2 == 0)
		}
		time.Sleep(time.Until(evening))
		scraped := w.scrape()
		if left <= sampledDays {
			sum.add(w.measure(scraped), 1.0/sampledDays)
		}
	}
	w.checkWork()
	w.writeHeapProfile()
	sum.add(w.measureIdle(), 1)
	sum.add(w.measureStart(), 1)
	return sum
}

func (w *world) liveDay() {
	w.today++
	w.team(w.today).arrive()
	w.team(w.today).work()
	if number := w.today - teamDays; number > 0 {
		w.team(number).leave()
	}
	if number := w.today - teamDays - 1; number > 0 {
		w.team(number).leaveStandby()
	}
	if w.today%7 == 0 {
		w.main.ottla("group prune-configs team* --execute")
		w.standby.ottla("group prune-configs team* --execute")
	}
}

// restart stops a node, with or without handing over its work, and starts it again.
func (w *world) restart(m *machine, orderly bool) {
	if orderly {
		w.check(m.node.Close())
	} else {
		w.check(m.node.Abort())
	}
	time.Sleep(3 * hour)
	w.check(m.start(w.log))
	w.awaitHealth(w.main)
}

func (w *world) awaitHealth(s *site) (report health.Report) {
	w.Helper()
	w.eventually("the health of "+s.bootstrap(), func(ctx context.Context) (err error) {
		if report, err = client.CheckHealth(ctx, s.kafka, health.AnyNode); err != nil {
			return err
		}
		return report.Err()
	})
	return report
}

// checkWork makes sure that the figures are not level merely because some work has stopped.
func (w *world) checkWork() {
	for _, warning := range w.awaitHealth(w.main).Warnings {
		w.Errorf("day %d: health warns: %v", w.today, warning)
	}
	for _, warning := range w.awaitHealth(w.standby).Warnings {
		if !w.expectedOnStandby(warning) {
			w.Errorf("day %d: the standby's health warns: %v", w.today, warning)
		}
	}
	if reads := w.steadyReads.Swap(0); reads < int64(*days) {
		w.Errorf("day %d: the steady group has committed only %d records in this third", w.today, reads)
	}
	ends, err := w.main.admin.ListCommittedOffsets(w.Context(), events)
	w.check(err, ends.Error())
	w.eventually("the mirror", func(ctx context.Context) error {
		copied, err := w.standby.admin.ListEndOffsets(ctx, events)
		if err == nil && copied[events][0].Offset < ends[events][0].Offset {
			return errors.New("the standby lacks records")
		}
		return err
	})
}

// expectedOnStandby accepts that the standby is one node, and still has the topic of the team that left today.
func (w *world) expectedOnStandby(f health.Finding) bool {
	return f.Code == health.FewVoters || f.Code == health.SingleReplica ||
		f.Code == health.MirrorBlocked && slices.Equal(f.Topics, []string{w.team(w.today - teamDays).name})
}

// check ends the test at an error.
func (w *world) check(errs ...error) {
	w.Helper()
	if err := errors.Join(errs...); err != nil {
		w.Fatalf("day %d: %v", w.today, err)
	}
}

// eventually ends the test unless a step succeeds in time.
func (w *world) eventually(what string, step func(context.Context) error) {
	w.Helper()
	if err := retry(w.Context(), step); err != nil {
		w.Fatalf("day %d: %s: %v", w.today, what, err)
	}
}

// retry repeats a step until it succeeds, or returns its first and last error.
func retry(ctx context.Context, step func(context.Context) error) (first error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for {
		err := step(ctx)
		if err == nil {
			return nil
		}
		if first == nil {
			first = err
		}
		if !xsync.Sleep(ctx, time.Second) {
			return errors.Join(first, err)
		}
	}
}
