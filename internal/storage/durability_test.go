package storage

import (
	"strings"
	"syscall"
	"testing"

	"ottla/internal/config"
	"ottla/internal/record"
	"ottla/internal/vfs"
)

// TestRestartAfterFailedSync, for a log whose durability recovery does not know.
func TestMakeDurableAfterFailedSync(t *testing.T) {
	cfg := must(config.Load(config.Sources{Set: []string{"node.id=1"}}))(t)
	fsync := must(cfg.Topic(map[string]string{config.TopicDurability: "fsync"}))(t)
	o := newLogTest(t, func(o *Options) { o.Durability = config.PageCache })
	must(o.AppendAsLeader(batch(t, 1, record.BuilderOptions{}, strings.Repeat("x", 3*vfs.BlockSize)), AppendOptions{}))(t)
	o.fs.Add(vfs.Rule{Op: vfs.OpSync, Path: "*.log", Err: syscall.EIO})
	if o.Flush() == nil {
		t.Fatal("the flush did not fail")
	}
	o.down(false)

	o.o.FS, o.o.manual = o.mem, false
	m := openManager(t, o.o)
	defer m.Close(-1)
	m.Log("t", 0).UpdateConfig(fsync)
	MakeDurable([]*Log{m.Log("t", 0)})

	o.o.FS = o.mem.CrashClone(vfs.CrashOptions{})
	rebooted := openManager(t, o.o)
	defer rebooted.Close(-1)
	if l := rebooted.Log("t", 0); l.EndOffset() != 1 || len(l.Damaged()) > 0 {
		t.Errorf("the log ends at %d and has the damage %v", l.EndOffset(), l.Damaged())
	}
}
