package broker

import (
	"fmt"
	"io/fs"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/placement"
	"ottla/internal/vfs"
)

// smallDisk gives the log dir /small a disk of its own, on which other files take some bytes.
type smallDisk struct {
	vfs.FS
	other atomic.Int64
}

const smallDiskBytes = 64 << 20

func (d *smallDisk) Usage(name string) (vfs.Usage, error) {
	u := vfs.Usage{Total: 2 * smallDiskBytes, Free: 2 * smallDiskBytes}
	if name != "/small" {
		return u, nil
	}
	used := d.other.Load()
	_ = vfs.Walk(d.FS, name, func(name string, info fs.FileInfo) error { // a folder may just be renamed
		if strings.HasSuffix(name, ".log") {
			used += info.Size()
		}
		return nil
	})
	return vfs.Usage{Total: smallDiskBytes, Free: uint64(smallDiskBytes - used)}, nil
}

func (w *world) addSmallDisk() *smallDisk {
	d := &smallDisk{FS: w.mem}
	w.faults = vfs.NewFault(d)
	return d
}

func logsIn(n *Node, dir string) (count int) {
	for log := range n.storage.All() {
		if strings.HasPrefix(log.Path(), dir) {
			count++
		}
	}
	return count
}

// onUnequalDirs runs a test on a single broker with six partitions, whose small log dir is then 90 % full.
func onUnequalDirs(t *testing.T, mode string, test func(t *testing.T, w *world, n *Node)) {
	bubble(t, func(t *testing.T, w *world) {
		disk := w.addSmallDisk()
		n := w.start("log.dirs=/data,/small", "ottla.balance.mode="+mode, "ottla.balance.interval.ms=100")
		c := w.connect(n)
		c.mustCreate("t", 6)
		for p := range int32(6) {
			c.mustProduce("t", p, fmt.Sprint(p))
		}
		<-time.After(5 * time.Second)
		if logsIn(n, "/small") != 2 {
			t.Fatalf("a third of the space has %d of 6 partitions", logsIn(n, "/small"))
		}
		disk.other.Store(smallDiskBytes / 10 * 9)
		test(t, w, n)
		for p := range int32(6) {
			c.mustProduce("t", p, "more")
			if got, code := c.fetch("t", p); len(got) != 2 {
				t.Errorf("partition %d has %q, %v", p, got, code)
			}
		}
	})
}

func TestBalancerRelievesALogDir(t *testing.T) {
	t.Parallel()
	for mode, want := range map[string]int{"full": 0, "heal": 2} {
		onUnequalDirs(t, mode, func(t *testing.T, _ *world, n *Node) {
			<-time.After(5 * time.Second)
			if logsIn(n, "/small") != want {
				t.Errorf("%s: the full dir has %d partitions", mode, logsIn(n, "/small"))
			}
		})
	}
}

func TestBalancerTriesAFailedMoveOfALogDirAgainLater(t *testing.T) {
	t.Parallel()
	onUnequalDirs(t, "full", func(t *testing.T, w *world, n *Node) {
		w.faults.Add(vfs.Rule{Op: vfs.OpWrite, Path: "-future", Err: syscall.EIO})
		time.Sleep(3 * time.Second)
		synctest.Wait()
		if failed := strings.Count(w.log.String(), "cannot move a partition"); failed != 2 || logsIn(n, "/small") != 2 {
			t.Fatalf("%d moves of 2 partitions have failed\n%s", failed, w.log)
		}
		w.faults.Clear()
		<-time.After(5 * time.Second)
		if logsIn(n, "/small") > 0 {
			t.Error("the dir stays full")
		}
	})
}

func TestDirBalancerWaitsOutAPeak(t *testing.T) {
	var b dirBalancer
	moves := func(room int64, rounds int) (n int) {
		for range rounds {
			n += len(b.next(placement.Cluster{
				Brokers:    []placement.Broker{{ID: 0, Room: room}, {ID: 1, Room: 1 << 40}},
				Partitions: []placement.Partition{{Replicas: []int32{0}, Load: placement.Load{Bytes: 1 << 30}}},
			}))
		}
		return n
	}
	if peak, calm, again, lasting := moves(-1, unevenDirRounds-1), moves(1<<40, 1), moves(-1, unevenDirRounds-1), moves(-1, restRounds); peak+calm+again > 0 || lasting != 1 {
		t.Errorf("it makes %d, %d, %d and %d moves", peak, calm, again, lasting)
	}
}

func TestBalancerMovesIntoTheLogDirWithRoom(t *testing.T) {
	inBalanced(t, "heal", func(t *testing.T, c balanced) {
		c.own[4] = append(c.own[4], "log.dirs=/data,/small")
		c.world(4).addSmallDisk().other.Store(smallDiskBytes / 10 * 9)
		c.start(4)
		gone := c.active()%3 + 1
		c.kill(gone)
		c.await("the replacement", func() bool { return c.replicasOn(gone) == 0 })
		if logsIn(c.nodes[4], "/small") > 0 {
			t.Errorf("the full dir got %d replicas", logsIn(c.nodes[4], "/small"))
		}
	})
}
