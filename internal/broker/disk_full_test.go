package broker

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/health"
	"ottla/internal/raft"
	"ottla/internal/testkit/race"
	"ottla/internal/vfs"
)

const dataIsFull = "log dirs are full, records are refused: /data: " + fullDiskRemedy

// leaveFree shrinks the disk, as another program's file does.
func (w *world) leaveFree(bytes int64) {
	u, err := w.mem.Usage("/")
	w.must(err)
	w.mem.SetCapacity(int64(u.Total-u.Free) + bytes)
}

// problems returns what makes `ottla cluster health` fail.
func problems(n *Node) string {
	c := health.Cluster{Answers: health.Answers{1: {Status: n.describeHealth(nil)}}}
	return fmt.Sprint(c.Check(health.AnyNode).Problems)
}

func TestHealthNamesAFullDiskWithoutAWrite(t *testing.T) {
	t.Parallel()
	for _, reserve := range []string{"0", "65536"} {
		for _, free := range []int64{0, vfs.BlockSize} {
			bubble(t, func(t *testing.T, w *world) {
				n := w.start("ottla.disk.reserve.bytes=" + reserve)
				w.must(vfs.WriteFileAtomic(w.mem, "/other", make([]byte, 1<<20), 0o644))
				w.leaveFree(free)
				notReady(t, n, dataIsFull)
				if got := problems(n); got != "[node 1 cannot write to /data, because the disk is full. Free space on that disk or enlarge it. The node then continues by itself [disk_full]]" {
					t.Errorf("reserve %s, %d free: %s", reserve, free, got)
				}
				w.must(w.mem.Remove("/other"))
				notReady(t, n, "")
				if got := n.warnings(); got != nil {
					t.Errorf("with space again: %v", got)
				}
			})
		}
	}
}

func TestHealthNamesADiskWithoutSpaceForTheReserve(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, w *world) {
		w.must(vfs.WriteFileAtomic(w.mem, "/other", make([]byte, 8<<20), 0o644))
		w.leaveFree(600_000)
		n := w.start("ottla.journal.bytes=0")
		if got := problems(n); n.staysFull("/data") || !strings.Contains(got, "cannot write to /data") {
			t.Errorf("problems: %s", got)
		}
		w.must(w.mem.Remove("/other"))
		<-time.After(2 * time.Second) // virtual; the reserve is tried once a second
		if got := n.warnings(); got != nil {
			t.Errorf("with space again: %v", got)
		}
	})
}

// fullDir is a file system on which one dir has no free space once reached is set.
type fullDir struct {
	vfs.FS
	path    string
	reached atomic.Bool
}

func (f *fullDir) Usage(name string) (vfs.Usage, error) {
	u, err := f.FS.Usage(name)
	if name == f.path && f.reached.Load() {
		u.Free = 0
	}
	return u, err
}

func TestHealthNamesAFullMetadataDir(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, w *world) {
		env, disk := w.env(), &fullDir{FS: w.faults, path: "/quorum"}
		env.FS = disk
		n, err := Start(t.Context(), load(t, "metadata.log.dir=/quorum", "ottla.disk.reserve.bytes=0"), env)
		w.must(err)
		defer w.close(n)
		disk.reached.Store(true)
		wantErrorWith(t, n.Ready(), ": /quorum: "+fullDiskRemedy)
		if got := problems(n); !strings.Contains(got, "cannot write to /quorum,") {
			t.Errorf("problems: %s", got)
		}
	})
}

// The disk is full from each write of a start on: of the first, and of one after a crash.
func TestStartWithoutSpaceNamesDirAndRemedy(t *testing.T) {
	t.Parallel()
	race.Skip(t)
	set := []string{"metadata.log.dir=/quorum", "ottla.disk.reserve.bytes=65536", "ottla.journal.bytes=0"}
	crashed := vfs.NewMem()
	bubble(t, func(_ *testing.T, w *world) {
		c := w.connect(w.start(set...))
		c.mustCreate("a", 1)
		c.mustProduce("a", 0, "v")
		crashed = w.mem.CrashClone(vfs.CrashOptions{KeepProbability: 1})
	})
	for _, disk := range []*vfs.Mem{vfs.NewMem(), crashed} {
		for _, dir := range []string{"/data", "/quorum"} {
			for skip, reached := 0, true; reached; skip++ {
				bubble(t, func(t *testing.T, _ *world) {
					reached = newWorld(t, disk.CrashClone(vfs.CrashOptions{KeepProbability: 1})).startUntilFull(dir, skip, set)
				})
			}
		}
	}
}

// startUntilFull starts a node whose dir is full after some writes. It tells whether there were so many.
func (w *world) startUntilFull(dir string, writes int, set []string) bool {
	full := &fullDir{FS: w.faults, path: dir}
	w.faults.Add(vfs.Rule{Op: vfs.OpCreate | vfs.OpWrite | vfs.OpMkdir, Path: dir, Skip: writes, Err: syscall.ENOSPC, Hook: func(vfs.Event) { full.reached.Store(true) }})
	env := w.env()
	env.FS = full
	ctx, cancel := context.WithTimeout(w.Context(), 15*time.Second)
	defer cancel()
	n, err := Start(ctx, load(w, set...), env)
	reached := full.reached.Load()
	if err == nil {
		_ = n.Close() // it may lack space too
	} else if !strings.HasSuffix(err.Error(), "the disk of "+dir+" is full: "+freeSpace+", then start again") {
		w.Errorf("%s, after %d writes: %v", dir, writes, err)
	}
	if log := w.log.String(); errors.Is(err, context.DeadlineExceeded) && (!strings.Contains(log, "remedy=free space") || strings.Contains(log, raft.RecoveryHint)) {
		w.Errorf("%s, after %d writes, a start waits with the wrong advice:\n%s", dir, writes, log)
	}
	return reached
}

func TestLogDirThatWasFullAtTheStartComesBack(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, w *world) {
		set := []string{"log.dirs=/data,/more", "ottla.disk.reserve.bytes=0"}
		w.faults.Add(vfs.Rule{Op: vfs.OpWrite, Path: "/more", Err: syscall.ENOSPC})
		n := w.start(set...)
		synctest.Wait()
		w.faults.Clear()
		if got := problems(n); !strings.Contains(got, "/more of node 1 is offline, because its disk was full. Free space on that disk or enlarge it, then restart") {
			t.Errorf("problems: %s", got)
		}
		w.close(n)
		notReady(t, w.start(set...), "")
	})
}

func TestHealthNamesADiskThatHangs(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, w *world) {
		n := w.start(delayableFlushes, "ottla.journal.bytes=0")
		c := w.connect(n)
		c.mustCreate("t", 1)
		c.mustProduce("t", 0, "a")
		w.faults.Add(vfs.Rule{Op: vfs.OpSyncFS, Count: 1, Delay: 14 * time.Second})
		var got string
		var ready error
		time.AfterFunc(12*time.Second, func() { got, ready = problems(n), n.ready()[2].Err })
		c.produce("t", 0, "b")
		time.Sleep(20 * time.Second)
		synctest.Wait()
		if !strings.Contains(got, "the disk of node 1 does not respond") || ready == nil {
			t.Errorf("problems: %s; not ready: %v", got, ready)
		}
		notReady(t, n, "")
	})
}
