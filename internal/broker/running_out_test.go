package broker

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
	"ottla/internal/vfs"
)

// withInodes is a file system with 3200 inodes, of which 100 are the last ones.
type withInodes struct {
	vfs.FS
	free atomic.Uint64
}

func (f *withInodes) Usage(name string) (vfs.Usage, error) {
	u, err := f.FS.Usage(name)
	u.Inodes, u.FreeInodes = 3200, f.free.Load()
	return u, err
}

func TestHealthNamesInodesAndDoesNotFlap(t *testing.T) {
	t.Parallel()
	for reserve, lines := range map[string]int{"0": 0, "65536": 1} {
		bubble(t, func(t *testing.T, w *world) {
			env, disk := w.env(), &withInodes{FS: w.faults}
			env.FS = disk
			disk.free.Store(400)
			n, err := Start(t.Context(), load(t, "ottla.disk.reserve.bytes="+reserve), env)
			w.must(err)
			defer w.close(n)
			c := w.connect(n)
			c.mustCreate("t", 1)
			c.mustProduce("t", 0, "a")
			for _, free := range []uint64{99, 150, 0, 399} {
				disk.free.Store(free)
				elapse(2 * time.Second)
				wantErrorWith(t, n.Ready(), freeInodes)
				if got := problems(n); !strings.Contains(got, "node 1 cannot write to /data, because the disk is out of inodes. Delete files") {
					t.Errorf("reserve %s, %d free: %s", reserve, free, got)
				}
			}
			if log := w.log.String(); strings.Count(log, "out of inodes, records") != lines || strings.Contains(log, "space again") {
				t.Errorf("reserve %s:\n%s", reserve, log)
			}
			disk.free.Store(400)
			elapse(2 * time.Second)
			notReady(t, n, "")
			c.mustProduce("t", 0, "b")
		})
	}
}

func TestHealthNamesUsedUpConnections(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, w *world) {
		n := w.start("max.connections=2")
		c := w.connect(n)
		w.connect(n)
		synctest.Wait()
		if got := problems(n); !strings.Contains(got, "node 1 is out of connections for clients: all 2 allowed by max.connections") || n.connectionsUsed() != 1 {
			t.Errorf("problems: %s", got)
		}
		raise := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeBroker,
			Configs:      []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "max.connections", Value: new("4")}},
		}}}
		wantCode(t, "the remedy", ask[*kmsg.IncrementalAlterConfigsResponse](c, 1, raise).Resources[0].ErrorCode, protocol.None)
		w.connect(n).mustCreate("t", 1)
		if got := n.warnings(); got != nil {
			t.Errorf("after the remedy: %v", got)
		}
	})
}

func TestHealthNamesARefusedAddress(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, w *world) {
		n := w.start("max.connections.per.ip=1")
		w.connect(n)
		synctest.Wait()
		if got := n.warnings(); got != nil {
			t.Errorf("before a refusal: %v", got)
		}
		w.connect(n)
		synctest.Wait()
		if got := n.warnings(); len(got) != 1 || got[0].RefusesWrites || !strings.HasSuffix(got[0].Message, "all 1 connections allowed by max.connections.per.ip") {
			t.Errorf("after a refusal: %v", got)
		}
		elapse(2 * time.Minute)
		if got := n.warnings(); got != nil {
			t.Errorf("later: %v", got)
		}
	})
}

func TestHealthNamesPartitionsBeyondTheirMemory(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, w *world) {
		n := w.start("ottla.memory.max=1048576")
		w.connect(n).mustCreate("t", 40)
		if got := n.warnings(); len(got) != 1 || !strings.Contains(got[0].Remedy, "raise ottla.memory.max") {
			t.Errorf("warnings: %v", got)
		}
		w.close(n)
		if got := w.start("ottla.memory.max=2097152").warnings(); got != nil {
			t.Errorf("after the remedy: %v", got)
		}
	})
}
