package storage

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"ottla/internal/config"
	"ottla/internal/record"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

func (c *cleanTest) configure(change func(*config.Topic)) {
	topic := c.Config()
	change(&topic)
	c.UpdateConfig(topic)
}

func TestDueWork(t *testing.T) {
	expiring := func(c *config.Topic) { c.Compact, c.Delete, c.RetentionMs = false, true, 1000 }
	for name, x := range map[string]struct {
		config func(*config.Topic)
		then   func(*cleanTest)
		want   string
	}{
		"compaction":              {want: "compaction 0 to 2"},
		"compaction that is done": {then: func(c *cleanTest) { c.clean(1) }},
		"paused compaction":       {config: func(c *config.Topic) { c.CompactionPaused = true }},
		"young records":           {config: func(c *config.Topic) { c.MinCompactionLagMs = 1 << 40 }},
		"the active segment":      {config: func(c *config.Topic) { c.MaxCompactionLagMs = 1000 }, want: "compaction 0 to 3"},
		"an open transaction": {want: "compaction 2 to 4: a transaction is open at offset 3", then: func(c *cleanTest) {
			c.configure(func(c *config.Topic) { c.MinCleanableRatio = 0 })
			c.put(txn(1, 0), kv("k", "open"))
			c.roll()
			c.clean(1)
		}},
		"retention":              {config: expiring, want: "retention 0 to 3"},
		"retention that is done": {config: expiring, then: func(c *cleanTest) { must(c.m.CheckRetention())(c.t) }},
		"a mirror keeps it":      {config: func(c *config.Topic) { expiring(c); c.Mirror = "site" }},
		"the clock is in doubt":  {config: expiring, then: func(c *cleanTest) { c.Log.env.expiry = func() (int64, bool) { return 0, true } }},
		"an uncommitted end": {config: expiring, want: "retention 0 to 4: the high watermark is at offset 3", then: func(c *cleanTest) {
			c.put(record.BuilderOptions{}, kv("k", "v"))
			c.clock.ms += 5000
		}},
		"files below the start": {config: func(c *config.Topic) { c.Compact = false }, want: "retention 0 to 2", then: func(c *cleanTest) {
			c.check(c.IncrementStartOffset(2))
		}},
		"eviction": {want: "eviction 0 to 3", config: func(c *config.Topic) {
			c.Compact, c.Remote.Enable, c.Remote.LocalRetentionMs, c.Remote.LocalRetentionBytes = false, true, 1000, -1
		}},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCleanTest(t, nil)
			c.m.cleaner.threads = []chan struct{}{make(chan struct{})}
			c.put(record.BuilderOptions{}, kv("k", "1"), kv("k", "2"))
			c.roll()
			c.settled()
			if c.clock.ms += 5000; x.config != nil {
				c.configure(x.config)
			}
			if x.then != nil {
				x.then(c)
			}
			got := ""
			for _, task := range c.m.Due() {
				got += fmt.Sprintf("%s %d to %d: %s", task.Work, task.At, task.Goal, task.Reason)
			}
			if !strings.HasPrefix(got, x.want) || x.want == "" && got != "" {
				t.Errorf("due is %q, want %q", got, x.want)
			}
			c.close()
		})
	}
}

func TestFailedRemovalIsDueUntilARetrySucceeds(t *testing.T) {
	o := newLogTest(t, func(o *Options) { perSegment(o); o.Default.FileDeleteDelay = time.Minute })
	o.fill(2)
	o.SetHighWatermark(2)
	if err := o.IncrementStartOffset(1); err != nil {
		t.Fatal(err)
	}
	must(o.m.CheckRetention())(t)
	o.fs.Add(vfs.Rule{Op: vfs.OpRemove, Path: logfile.LogSuffix, Err: syscall.EPERM})
	o.time.ms += 60_000
	o.m.EmptyTrash()
	if due := o.m.Due(); len(due) != 1 || due[0].Topic != "t" || !strings.Contains(due[0].Reason, syscall.EPERM.Error()) {
		t.Errorf("due is %+v", due)
	}
	o.fs.Clear()
	o.time.ms += 60_000
	o.m.EmptyTrash()
	isDeleted := func(name string) bool { return strings.HasSuffix(name, logfile.DeletedSuffix) }
	if left := names(t, o.mem, folderPath); len(o.m.Due()) > 0 || slices.ContainsFunc(left, isDeleted) {
		t.Errorf("after the retry, due is %+v, and the files are %v", o.m.Due(), left)
	}
	o.close()
}
