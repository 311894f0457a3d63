package broker

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/vfs"
)

// pause is shorter than a demotion takes. The times in these tests are the bubble's.
const pause = time.Second

func (r *replicaSet) pauseDisk(id int32) {
	r.world(id).faults.Add(vfs.Rule{Op: vfs.OpSyncFS, Delay: pause})
}

func TestOneDiskThatPausesDelaysNobody(t *testing.T) {
	t.Parallel()
	for _, paused := range allThree {
		onReplicas(t, allThree, func(t *testing.T, r *replicaSet) {
			r.configure(kmsg.ConfigResourceTypeTopic, "t", "internal.segment.bytes", "2000")
			r.write("first")
			r.agree(allThree...)
			r.pauseDisk(paused)
			for i := range 10 { // with one roll
				if took := r.write(fmt.Sprint(i, strings.Repeat("x", 200))); took > pause/10 {
					t.Errorf("write %d has waited %v for the disk of broker %d", i, took, paused)
				}
			}
			if log := r.on(paused).Log(); log.FlushedOffset() != 1 || log.SegmentBase(10) == 0 {
				t.Errorf("broker %d has flushed %d, and its last segment begins at %d", paused, log.FlushedOffset(), log.SegmentBase(10))
			}
		}, delayableFlushes)
	}
}

func TestTwoDisksThatPauseDelayTheAnswer(t *testing.T) {
	t.Parallel()
	for _, healthy := range allThree {
		onReplicas(t, allThree, func(t *testing.T, r *replicaSet) {
			for _, id := range allThree {
				if id != healthy {
					r.pauseDisk(id)
				}
			}
			if took := r.write("a"); took < pause {
				t.Errorf("the disk of broker %d alone has committed a record after %v", healthy, took)
			}
		}, delayableFlushes)
	}
}

func TestRecordSurvivesAPowerLossAndTheLossOfANode(t *testing.T) {
	t.Parallel()
	for _, c := range [][2]int32{{1, 2}, {1, 3}, {2, 1}, {3, 2}, {3, 3}} {
		paused, gone := c[0], c[1]
		onReplicas(t, allThree, func(t *testing.T, r *replicaSet) {
			r.write("a")
			r.agree(allThree...)
			r.pauseDisk(paused)
			r.write("b")
			r.powerOff(1, 2, 3, 9)
			left := slices.DeleteFunc(slices.Clone(allThree), func(id int32) bool { return id == gone })
			r.start(append(left, 9)...)
			r.write("c")
			r.agree(left...)
			for _, id := range append(left, 9) {
				if found := r.findingsOf(id); strings.Contains(found, "unclean_election") || strings.Contains(found, "records_truncated") {
					t.Errorf("broker %d has paused, and %d is gone. Node %d finds %s", paused, gone, id, found)
				}
			}
		}, delayableFlushes)
	}
}

func (r *replicaSet) awaitMajorityFiles(exist bool) {
	r.Helper()
	for _, id := range allThree {
		r.await(fmt.Sprint(majorityFile, " of broker ", id), func() bool { return r.nodes[id].hasMajorityFile() == exist })
	}
}

func TestRecordSurvivesAPowerLossJustAfterTheRuleHasEnded(t *testing.T) {
	t.Parallel()
	for _, order := range [][]int32{{1, 2, 3}, {3, 2, 1}, {1, 3, 2}, {3, 1, 2}} {
		for _, paused := range order[1:] {
			onReplicas(t, allThree, func(_ *testing.T, r *replicaSet) {
				r.write("a")
				r.agree(allThree...)
				r.awaitMajorityFiles(true)
				r.pauseDisk(paused)
				r.write("b")
				r.registerOtherRelease(7)
				r.settle(allThree...)
				r.powerOff(1, 2, 3, 9)
				r.start(9)
				for _, id := range order {
					r.start(id)
				}
				r.write("c")
				r.agree(allThree...)
			}, delayableFlushes)
		}
	}
}

// Beside another release all replicas flush, so no election needs all of them after a power loss.
func TestCrashedReplicaIsTrustedSoonAfterTheRuleHasEnded(t *testing.T) {
	t.Parallel()
	onReplicas(t, allThree, func(_ *testing.T, r *replicaSet) {
		r.write("a")
		r.awaitMajorityFiles(true)
		r.registerOtherRelease(7)
		ended := time.Now()
		r.awaitMajorityFiles(false)
		if stayed := time.Since(ended); stayed < 10*pause {
			r.Errorf("the files are gone after %v, when a write may still hang", stayed)
		}
		r.powerOff(1, 2, 3, 9)
		r.start(9, 1, 2)
		r.write("b")
		r.agree(1, 2)
	})
}
