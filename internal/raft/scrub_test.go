package raft

import (
	"errors"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	etcd "go.etcd.io/raft/v3"

	"ottla/internal/metadata"
	"ottla/internal/vfs"
)

// running is a written folder on which a node runs.
type running struct {
	*written
	node     *Node
	term     int32
	faults   *vfs.Fault
	reported chan string
}

// run starts a node in a bubble. The caller closes it.
func (w *written) run(t *testing.T, change func(*Options)) *running {
	r, state := &running{written: w, faults: vfs.NewFault(w.fs), reported: make(chan string, 100)}, newOwner()
	w.options.Elapsed = testOptions(nil).Elapsed // by the clock of the bubble
	o := w.options
	o.FS, o.Tick, o.SnapshotSource, o.ScrubInterval = r.faults, 0, state.source, time.Minute
	o.Repaired = func(file, _ string) { r.reported <- file }
	if change != nil {
		change(&o)
	}
	r.node = startNode(t, o, state)
	r.term = untilLeads(r.node, state)
	synctest.Wait()
	return r
}

func (r *running) propose(t *testing.T, name string) {
	t.Helper()
	if _, done := r.node.Propose(r.term, metadata.MaxLevel, topics(name)); <-done != nil {
		t.Fatal("not committed")
	}
	r.names = append(r.names, name)
}

// finish lets several passes go by. It requires the reports, and then a folder without a fault.
func (r *running) finish(t *testing.T, want ...string) {
	t.Helper()
	<-time.After(5 * time.Minute)
	r.propose(t, "last")
	closeNode(t, r.node)
	var got []string
	for len(r.reported) > 0 {
		got = append(got, <-r.reported)
	}
	if problems, err := r.verifyAll(r.fs); err != nil || len(problems) > 0 || !slices.Equal(got, want) {
		t.Fatalf("reported %v, want %v; verify finds %v, %v", got, want, problems, err)
	}
	r.mustRecover(t, len(r.names))
}

func TestScrubberRepairsFromMemory(t *testing.T) {
	whole, tail := withTail(t)
	older, newest := whole.snapshots[0].file(testFolder), whole.snapshots[1].file(testFolder)
	for name, c := range map[string]struct {
		file   string
		damage func(*testing.T, *running)
	}{
		"below the snapshot": {firstSegment, func(t *testing.T, r *running) { r.flip(t, firstSegment, 70) }},
		"above the snapshot": {firstSegment, func(t *testing.T, r *running) { r.flip(t, firstSegment, tail+70) }},
		"the last batch":     {firstSegment, func(t *testing.T, r *running) { r.flip(t, firstSegment, r.size(t, firstSegment)-3) }},
		"a short segment":    {testFolder, func(t *testing.T, r *running) { r.truncate(t, firstSegment, tail) }},
		"no segment":         {testFolder, func(t *testing.T, r *running) { r.remove(t, firstSegment) }},
		"an older snapshot":  {older, func(t *testing.T, r *running) { r.flip(t, older, 200) }},
		"the newest one":     {newest, func(t *testing.T, r *running) { r.flip(t, newest, 200) }},
		"no newest one":      {newest, func(t *testing.T, r *running) { r.remove(t, newest) }},
		"a bad sector": {firstSegment, func(_ *testing.T, r *running) {
			r.faults.Add(vfs.Rule{Op: vfs.OpRead, Path: firstSegment, Err: syscall.EIO})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				r := whole.clone().run(t, nil)
				r.names = slices.Clone(r.names)
				c.damage(t, r)
				r.finish(t, c.file)
			})
		})
	}
}

// The second damage hits a snapshot that nothing follows, so that the same one must be written again.
func TestScrubberKeepsTheBytesAndSurvivesCrashes(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w, _ := withTail(t)
		r := w.clone().run(t, nil)
		r.flip(t, firstSegment, 70)
		damaged := r.content(t)[firstSegment]
		r.faults.Add(vfs.Rule{Op: vfs.OpChange, Hook: func(vfs.Event) { r.mustSurviveACrash(t) }})
		<-time.After(2 * time.Minute)
		r.faults.Clear()
		if r.content(t)[filepath.Join(testFolder, damagedFile)] != damaged {
			t.Error("the damaged bytes are gone")
		}
		only := r.node.store.newestSnapshot().id.file(testFolder)
		r.flip(t, only, 200)
		r.finish(t, firstSegment, only)
	})
}

func TestScrubberBlamesNoHealthyLog(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w, _ := withTail(t)
		r := w.run(t, func(o *Options) {
			o.ScrubInterval, o.SegmentBytes, o.SnapshotBytes, o.RetentionBytes = time.Second, 300, 500, 3000
		})
		for range 300 {
			r.propose(t, "more")
			<-time.After(scrubPause / 3)
		}
		r.finish(t)
	})
}

// Nobody waits for the next pass, which here never comes.
func TestReadOfDamageBeginsTheRepair(t *testing.T) {
	for _, observer := range []bool{false, true} {
		bubble(t, func(t *testing.T) {
			w, _ := withTail(t)
			r := w.run(t, func(o *Options) { o.ScrubInterval = 0 })
			r.flip(t, firstSegment, 70)
			if observer {
				_, _ = r.node.store.read(&kmsg.FetchRequestTopicPartition{}, &kmsg.FetchResponseTopicPartition{HighWatermark: 5}, 1000)
			} else if _, err := r.node.store.Entries(1, 3, 1000); !errors.Is(err, etcd.ErrCompacted) { // raft then sends the snapshot
				t.Error(err)
			}
			r.finish(t, firstSegment)
		})
	}
}
