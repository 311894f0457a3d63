package broker

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func (r *replicaSet) warns(id int32, code string) bool {
	return strings.Contains(fmt.Sprint(r.nodes[id].findings()), "["+code+"]")
}

// Broker 2 fails before broker 3 returns, so the old copy may be needed.
func TestOldCopyStaysUntilItsPartitionIsWhole(t *testing.T) {
	t.Parallel()
	onReplicas(t, allThree, func(t *testing.T, r *replicaSet) {
		r.write("a")
		r.kill(3)
		r.reassign(1, 2)
		r.await("the end of the move", func() bool { return !r.state().Reassigning() })
		r.stop(2)
		r.start(3)
		r.letPass(time.Minute)
		if !r.hasFile(3, "t-0") || !r.warns(3, "old_copies") {
			t.Fatalf("the copy is gone, or the findings are %v", r.nodes[3].findings())
		}
		r.start(2)
		r.await("free space", func() bool { return !r.hasFile(3, "t-0") && !r.warns(3, "old_copies") })
		r.reassign(1, 2, 3)
		r.agree(1, 2, 3)
	})
}

func TestOldCopyIsUsedAgain(t *testing.T) {
	t.Parallel()
	onReplicas(t, allThree, func(t *testing.T, r *replicaSet) {
		r.write("a")
		r.stop(3)
		r.reassign(1, 2)
		r.write("b")
		r.stop(2)
		r.start(3)
		old := r.nodes[3].storage.Log("t", 0)
		r.reassign(1, 3)
		r.agree(1, 3)
		if r.on(3).Log() != old {
			t.Error("it has copied the log again")
		}
	})
}

func TestOldCopyWithLostRecordsIsSetAside(t *testing.T) {
	t.Parallel()
	onReplicas(t, []int32{3, 1}, func(t *testing.T, r *replicaSet) {
		r.write("a")
		r.stop(1)
		r.write("lost")
		r.stop(3)
		r.configure(kmsg.ConfigResourceTypeTopic, "t", "unclean.leader.election.enable", "true")
		r.start(1)
		r.awaitISR(1)
		r.reassign(1, 2)
		r.awaitISR(1, 2)
		r.start(3)
		r.await("the stray", func() bool { return r.warns(3, "stray_folders") })
		r.stop(3)
		r.start(3)
		if !r.warns(3, "stray_folders") {
			t.Fatal("a restart ends the warning")
		}
		r.world(3).must(r.world(3).mem.RemoveAll(r.nodes[3].storage.Strays()[0]))
		if r.warns(3, "stray_folders") {
			t.Error("the warning outlasts the folder")
		}
	}, "min.insync.replicas=1")
}
