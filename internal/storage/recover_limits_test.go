package storage

import (
	"bytes"
	"fmt"
	"io/fs"
	"log/slog"
	"runtime"
	"strings"
	"testing"

	"ottla/internal/config"
	"ottla/internal/record"
	"ottla/internal/testkit/race"
	"ottla/internal/vfs"
)

func (r *journalRig) kill(change ...func(*Options)) *journalRig {
	return openJournalRig(r.t, r.mem.CrashClone(vfs.CrashOptions{KeepProbability: 1}), change...)
}

// beforeEachLog lets a start call f before it loads a log.
func beforeEachLog(f func()) func(*Options) {
	return func(o *Options) {
		o.TopicConfig = func(string) (config.Topic, bool) {
			f()
			return o.Default, false
		}
	}
}

// openCountingFS knows the largest number of segments that were open at once.
type openCountingFS struct {
	vfs.FS
	open, most int
}

type openCountedFile struct {
	vfs.File
	fs *openCountingFS
}

func (c *openCountingFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := c.FS.OpenFile(name, flag, perm)
	if err != nil || !strings.HasSuffix(name, ".log") {
		return f, err
	}
	c.open++
	c.most = max(c.most, c.open)
	return openCountedFile{f, c}, nil
}

func (f openCountedFile) Close() error {
	f.fs.open--
	return f.File.Close()
}

func TestStartAfterACrashKeepsTheLimitOfFiles(t *testing.T) {
	const limit = 8
	for _, durability := range []config.Durability{config.Fsync, config.PageCache} {
		for _, shape := range []struct{ logs, segments int }{{40, 1}, {1, 40}} {
			settings := func(o *Options) { o.Durability, o.OpenFilesMax = durability, limit }
			r, want, small := newJournalRig(t, shape.logs, settings), []string{"first"}, testConfig()
			small.SegmentBytes = 250
			for i := range shape.segments {
				want = append(want, fmt.Sprintf("%0100d", i))
				for p := range shape.logs {
					r.log(p).UpdateConfig(small)
					r.append(p, want[i+1])
				}
			}
			var files openCountingFS
			after := r.kill(settings, func(o *Options) { files.FS, o.FS = o.FS, &files })
			if files.most > limit+2 {
				t.Errorf("durability %v, %+v: the start had %d segments open", durability, shape, files.most)
			}
			for p := range shape.logs {
				after.want(p, want...)
			}
		}
	}
}

func TestStartAfterACrashKeepsTheLimitOfProducers(t *testing.T) {
	const logs, limit = 4, 64
	settings := func(o *Options) { o.Producers.IDsMax = limit }
	r := newJournalRig(t, logs, settings)
	for p := range logs {
		for id := range int64(limit) {
			_, err := r.log(p).AppendAsLeader(batch(t, 1, record.BuilderOptions{Producer: &record.ProducerInfo{ID: id}}, "v"), AppendOptions{})
			r.must(err)
		}
	}
	var log bytes.Buffer
	var beforeLast string
	r.kill(settings, beforeEachLog(func() { beforeLast = log.String() }), func(o *Options) { o.Log = slog.New(slog.NewTextHandler(&log, nil)) })
	if !strings.Contains(beforeLast, "too many producer ids") {
		t.Error("the start forgets no producer before it has loaded all")
	}
}

func TestReplayDoesNotHoldTheJournalInMemory(t *testing.T) {
	race.Skip(t)
	const logs, rounds, journalBytes = 16, 20, 16 << 20
	r, value := newJournalRig(t, logs, withJournalOf(journalBytes)), strings.Repeat("v", 10_000)
	for range rounds {
		r.round(value)
	}
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC() // pools keep their content for one cycle
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	lost, held := r.lost(), int64(-1)
	before := heap()
	after := openJournalRig(t, lost, beforeEachLog(func() {
		if held == -1 { // later the restored segments take memory too
			held = heap() - before
		}
	}))
	if needed := int64(logs * rounds * len(value)); held > needed/4 {
		t.Errorf("the replay of %d bytes holds %d", needed, held)
	}
	if got := len(after.values(logs - 1)); got != 1+rounds {
		t.Errorf("%d records", got)
	}
	runtime.KeepAlive(r)
}
