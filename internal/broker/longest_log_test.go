package broker

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/testkit/race"
	"ottla/internal/vfs"
)

const pageCache = "ottla.durability=page-cache"

// loseTail writes records that no broker flushes, and calls crashAll.
func (r *replicaSet) loseTail(lossy ...int32) {
	r.Helper()
	r.write("a")
	r.agree(1, 2, 3)
	for _, id := range lossy {
		r.world(id).must(r.on(id).Log().Flush())
	}
	r.write("b", "c")
	r.agree(1, 2, 3)
	r.crashAll(lossy...)
}

// crashAll kills all nodes at once. Some also lose what they have not synced.
func (c *cluster) crashAll(lossy ...int32) {
	synctest.Wait()
	disks := map[int32]*vfs.Mem{}
	for _, id := range lossy {
		disks[id] = c.world(id).mem.CrashClone(vfs.CrashOptions{})
	}
	c.kill(c.running()...)
	for id, disk := range disks {
		c.setDisk(id, disk)
	}
}

func TestLongestLogLeadsAfterAllCrashed(t *testing.T) {
	t.Parallel()
	for _, minISR := range []string{"min.insync.replicas=1", "min.insync.replicas=2"} {
		for i, order := range [][]int32{{1, 2, 3}, {1, 3, 2}, {2, 3, 1}} {
			for _, lossy := range race.Less(allThree, order[i:i+1]) { // it returns first, second or last
				t.Run(fmt.Sprint(minISR, order, lossy), func(t *testing.T) {
					inCluster(t, func(_ *testing.T, c *cluster) {
						c.place("t", allThree...)
						r := &replicaSet{cluster: c}
						r.loseTail(lossy)
						r.start(order[:2]...)
						r.start(order[2])
						r.agree(1, 2, 3)
					}, pageCache, minISR)
				})
			}
		}
	}
}

// Broker 1 leaves the ISR first, and never is an eligible leader replica.
func TestLongestLogIsAwaited(t *testing.T) {
	t.Parallel()
	onReplicas(t, allThree, func(t *testing.T, r *replicaSet) {
		r.loseTail(2, 3)
		r.start(9, 1)
		r.stop(1)
		r.start(2)
		r.start(3)
		time.Sleep(time.Minute)
		if r.state().Leader != metadata.NoLeader {
			t.Fatalf("%+v", r.state())
		}
		r.stop(9) // the next controller must hear the log ends again
		r.start(9, 1)
		r.agree(1, 2, 3)
	}, pageCache)
}

func TestLongestLogThatRunsWinsAnUncleanElection(t *testing.T) {
	t.Parallel()
	onReplicas(t, allThree, func(_ *testing.T, r *replicaSet) {
		r.loseTail(3)
		r.start(9, 1)
		r.stop(1)
		r.start(2)
		r.start(3)
		time.Sleep(3 * time.Second)
		r.configure(kmsg.ConfigResourceTypeTopic, "t", "unclean.leader.election.enable", "true")
		r.agree(2, 3)
	}, pageCache, "unclean.leader.election.interval.ms=1000")
}

// Broker 1 lags, broker 2 has lost the last of its records, and broker 3 stays eligible but never returns.
func TestUncleanElectionTakesTheDamagedLogIfItIsLongest(t *testing.T) {
	t.Parallel()
	onReplicas(t, allThree, func(_ *testing.T, r *replicaSet) {
		r.write("early")
		r.agree(1, 2, 3)
		r.stop(1)
		r.write("late")
		r.agree(2, 3)
		older := r.folderOf(2)
		r.connect(2).mustProduce("t", 0, "damaged")
		r.stop(3)
		r.stop(2)
		endFaults["a damaged end"](r, 2, older)
		r.start(1, 2)
		r.wantLeader(metadata.NoLeader)
		r.connect(1).electUnclean("t")
		r.agree(1, 2)
		r.awaitWarning(2, "unclean_election")
	}, "min.insync.replicas=2", "ottla.journal.bytes=0")
}

func TestAllowedUncleanElectionTakesTheLongestLog(t *testing.T) {
	t.Parallel()
	onReplicas(t, allThree, func(_ *testing.T, r *replicaSet) {
		r.stop(2)
		r.write("not on 2")
		r.agree(1, 3)
		r.stop(3)
		r.stop(1)
		r.start(2, 3)
		r.configure(kmsg.ConfigResourceTypeTopic, "t", "unclean.leader.election.enable", "true")
		r.agree(2, 3)
	}, "min.insync.replicas=1", "unclean.leader.election.interval.ms=1000")
}
