package storage

import (
	"errors"
	"strings"
	"testing"
	"time"

	"ottla/internal/config"
	"ottla/internal/health"
	"ottla/internal/record"
)

func TestPauseWarnings(t *testing.T) {
	const size = 100_000
	c := newCleanTest(t, func(o *Options) { o.Default.Delete, o.Default.RetentionMs = true, 1000 })
	c.put(record.BuilderOptions{}, kv("k", strings.Repeat("v", size)))
	usage := must(c.mem.Usage("/"))(t)
	used, usual := int64(usage.Total-usage.Free), c.Config()
	outage, wrongConfig := health.Finding{Code: health.ControllerUnreachable}, health.Finding{Code: health.ConfigPausesDeletion}
	for name, row := range map[string]struct {
		finding health.Finding
		set     func(*config.Topic)
		free    int64
		fails   bool
	}{
		"no pause":           {finding: health.Finding{Code: health.DiskSlow}, free: used / 5},
		"enough space":       {finding: outage, free: used / 3},
		"little space":       {finding: outage, free: used / 5, fails: true},
		"another rule":       {finding: outage, free: used / 5, set: func(c *config.Topic) { c.RetentionMs = -1 }},
		"another node":       {finding: health.Finding{Code: health.ClockSkewed, Node: new(int32(2))}, free: used / 5},
		"another topic":      {finding: health.Finding{Code: health.CompactionFailed, Topics: []string{"u"}}, free: used / 5},
		"this topic":         {finding: health.Finding{Code: health.CompactionFailed, Topics: []string{"u", "t"}}, free: used / 5, fails: true},
		"a value of its own": {finding: wrongConfig, free: used / 5},
		"paused by a config": {finding: wrongConfig, free: used / 5, set: (*config.Topic).KeepAll, fails: true},
		"failing uploads":    {finding: health.Finding{Code: health.UploadsFailing}, free: used / 5, set: func(c *config.Topic) { c.Remote.Enable = true }, fails: true},
	} {
		topic := usual
		if row.set != nil {
			row.set(&topic)
		}
		c.UpdateConfig(topic)
		c.mem.SetCapacity(used + row.free)
		if got := c.m.PauseWarnings(1, []health.Finding{row.finding}); (len(got) == 1 && got[0].RefusesWrites) != row.fails {
			t.Errorf("%s: %v", name, got)
		}
	}

	c.UpdateConfig(usual)
	c.mem.SetCapacity(used + 22*size)
	c.check(writeFile(c.mem, "/other", make([]byte, 20*size)))
	if got := c.m.PauseWarnings(1, []health.Finding{outage}); len(got) > 0 {
		t.Errorf("a small topic on a disk that others have filled: %v", got)
	}
	c.close()
}

func TestLagWithoutACleanerIsNamed(t *testing.T) {
	for enable, want := range map[bool]int{false: 1, true: 0} {
		c := newCleanTest(t, func(o *Options) {
			o.manual, o.Default.MaxCompactionLagMs = false, 1000
			o.Logs.CleanerEnable, o.Logs.CleanerThreads, o.Logs.CleanerBackoff = enable, 1, time.Hour
		})
		if got := c.made().m.Warnings(1, nil); len(got) != want {
			t.Errorf("with log.cleaner.enable=%v the findings are %v", enable, got)
		}
		c.close()
	}
}

func TestFailedCompactionIsNamed(t *testing.T) {
	c := newCleanTest(t, nil)
	c.settled()
	c.cannotClean(errors.New("a wrong CRC"))
	if got := c.m.Warnings(1, nil); len(got) != 1 || got[0].Code != health.CompactionFailed || !strings.Contains(got[0].String(), "(t): t-0: a wrong CRC") {
		t.Errorf("the findings are %v", got)
	}
	c.close()
}
