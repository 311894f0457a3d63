package broker

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/group"
	"ottla/internal/record"
	"ottla/internal/txn"
	"ottla/internal/vfs"
)

const acceptLoss = "ottla.repair.accept.loss=true"

func (r *replicaSet) awaitValues(id int32, want ...string) {
	r.Helper()
	r.await(fmt.Sprint(want, " on broker ", id), func() bool {
		_, damaged := r.on(id).Log().FirstDamage()
		got, _ := r.connect(id).fetch("t", 0)
		return !damaged && slices.Equal(got, want)
	})
}

func TestOnlyReplicaGivesUpRecordsWhenItIsTold(t *testing.T) {
	t.Parallel()
	onReplicas(t, []int32{1}, func(t *testing.T, r *replicaSet) {
		for _, value := range []string{"first", "second", "third"} {
			r.write(value)
		}
		r.stop(1)
		r.rot(1, "t-0", "second")
		r.start(1)
		r.awaitISR(1)
		r.connect(1).fetchOnward("t", 0, 1)
		r.letPass(time.Minute)
		if !r.warns(1, "records_damaged") || r.warns(1, "accepting_loss") {
			t.Fatalf("without the setting: %v", r.nodes[1].findings())
		}
		r.stop(1)
		r.own[1] = append(r.own[1], acceptLoss)
		r.start(1)
		r.await("a repair that no read has asked for", func() bool { return r.nodes[1].metrics.Replication.Repairs.Load() == 1 })
		r.write("fourth")
		r.awaitValues(1, "first", "third", "fourth")
		if end := r.on(1).Log().EndOffset(); end != 4 {
			t.Errorf("the log ends at %d", end)
		}
		if found := fmt.Sprint(r.nodes[1].findings()); !strings.Contains(found, "(t): offsets given up since its start: 1,") || strings.Contains(found, "records_damaged") {
			t.Error(found)
		}
	}, "min.insync.replicas=1")
}

func TestLeaderGivesUpOnlyWhatNoReplicaHas(t *testing.T) {
	t.Parallel()
	onReplicas(t, []int32{1, 2}, func(_ *testing.T, r *replicaSet) {
		for _, value := range []string{"first", "second", "third", "fourth"} {
			r.write(value)
		}
		r.rot(1, "t-0", "second")
		r.rot(1, "t-0", "third")
		r.rot(2, "t-0", "second")
		for id := range int32(2) {
			r.on(id+1).Log().Recheck(0, 1<<20)
			r.on(id+1).Log().Recheck(1, 1<<20)
		}
		r.awaitValues(1, "first", "third", "fourth")
		r.awaitValues(2, "first", "third", "fourth")
	}, acceptLoss)
}

func TestNothingIsGivenUpWhileAReplicaIsStopped(t *testing.T) {
	t.Parallel()
	for diskIsLost, want := range map[bool][]string{false: {"first", "second", "third"}, true: {"first", "third"}} {
		onReplicas(t, []int32{1, 2}, func(_ *testing.T, r *replicaSet) {
			for _, value := range []string{"first", "second", "third"} {
				r.write(value)
			}
			r.stop(2)
			r.awaitISR(1)
			r.rot(1, "t-0", "second")
			r.on(1).Log().Recheck(1, 1<<20)
			r.await("the finding", func() bool { return r.warns(1, "repair_waits") })
			if diskIsLost {
				r.setDisk(2, vfs.NewMem())
			}
			r.start(2)
			r.awaitValues(1, want...)
			r.awaitISR(1, 2)
			r.await("the end of the finding", func() bool { return !r.warns(1, "repair_waits") })
		}, acceptLoss, "min.insync.replicas=1")
	}
}

// repairFromAWrongReplica damages the second record on broker 1, while broker 2 has another third record.
func (r *replicaSet) repairFromAWrongReplica(policy string) {
	for _, value := range []string{"first", "second", "third"} {
		r.write(value)
	}
	r.configure(kmsg.ConfigResourceTypeTopic, "t", "cleanup.policy", policy)
	r.stop(2)
	w, name := r.world(2), "/data/t-0/00000000000000000000.log"
	content, err := vfs.ReadFile(w.mem, name)
	w.must(err)
	content = bytes.Replace(content, []byte("third"), []byte("wrong"), 1)
	for b, rest, err := record.Next(content); err == nil; b, rest, err = record.Next(rest) {
		binary.BigEndian.PutUint32(b[17:], crc32.Checksum(b[21:], crc32.MakeTable(crc32.Castagnoli)))
	}
	w.must(vfs.WriteFileAtomic(w.mem, name, content, 0o644))
	r.start(2)
	r.awaitISR(1, 2)
	r.rot(1, "t-0", "second")
	r.on(1).Log().Recheck(1, 1<<20)
	r.await("the repair", func() bool { return r.warns(1, "files_repaired") })
}

func TestRepairReplacesNoIntactBatch(t *testing.T) {
	t.Parallel()
	onReplicas(t, []int32{1, 2}, func(t *testing.T, r *replicaSet) {
		r.repairFromAWrongReplica("delete")
		r.awaitValues(1, "first", "second", "third")
		if r.warns(1, "stray_folders") {
			t.Error("the old folder is kept")
		}
	})
}

func TestRepairOfACompactedLogKeepsWhatItReplaces(t *testing.T) {
	t.Parallel()
	onReplicas(t, []int32{1, 2}, func(t *testing.T, r *replicaSet) {
		r.repairFromAWrongReplica("compact")
		r.letPass(5 * time.Minute)
		strays := r.nodes[1].storage.Strays()
		if len(strays) != 1 {
			t.Fatalf("the kept folders are %v", strays)
		}
		if content, err := vfs.ReadFile(r.world(1).mem, filepath.Join(strays[0], "00000000000000000000.log")); !bytes.Contains(content, []byte("third")) {
			t.Errorf("the intact record is gone: %v", err)
		}
	}, "log.cleaner.enable=false")
}

func TestSegmentThatIsRemovedWhileOpenIsWrittenAgain(t *testing.T) {
	t.Parallel()
	onReplicas(t, []int32{1}, func(_ *testing.T, r *replicaSet) {
		r.write("first")
		r.connect(1).fetch("t", 0)
		w := r.world(1)
		w.must(w.mem.Remove(filepath.Join(r.on(1).Log().Path(), "00000000000000000000.log")))
		r.write("second")
		r.await("the repair", func() bool { return r.warns(1, "files_repaired") })
		r.stop(1)
		r.start(1)
		r.awaitISR(1)
		r.awaitValues(1, "first", "second")
	}, "min.insync.replicas=1", "ottla.scrub.interval.ms=0")
}

// Broker 2 cannot fetch past the damage that nobody can repair, and so never gets in sync.
func TestReplicaOutOfSyncLendsItsRecords(t *testing.T) {
	t.Parallel()
	onReplicas(t, []int32{1, 2}, func(_ *testing.T, r *replicaSet) {
		r.write("first")
		r.write("second")
		r.powerOff(2) // its high watermark is not saved
		r.awaitISR(1)
		r.write("third")
		r.write("fourth")
		r.stop(1)
		r.rot(1, "t-0", "second")
		r.rot(1, "t-0", "third")
		r.own[1] = append(r.own[1], acceptLoss)
		r.start(2, 1)
		r.awaitValues(1, "first", "second", "fourth")
		r.awaitValues(2, "first", "second", "fourth")
	}, "min.insync.replicas=1")
}

// Within the leader's damaged range, the other replica has damage, then a record, and then its end.
func TestRecordBetweenDamageAndTheEndOfAReplicaIsKept(t *testing.T) {
	t.Parallel()
	onReplicas(t, []int32{1, 2}, func(_ *testing.T, r *replicaSet) {
		damaged := []string{"second", "third", "fourth", "fifth", "sixth", "seventh"}
		r.write("first")
		for i, value := range damaged {
			if i == 2 {
				r.stop(2)
			}
			r.write(value)
		}
		r.write("last")
		r.stop(1)
		for _, value := range damaged {
			r.rot(1, "t-0", value)
		}
		r.rot(2, "t-0", "second")
		r.own[1] = append(r.own[1], acceptLoss)
		r.start(2, 1)
		r.awaitValues(1, "first", "third", "last")
	}, "min.insync.replicas=1")
}

// Only the first start notices that the last records are missing, and begins a new segment after them.
func TestMissingLastRecordsAreGivenUpAfterAnotherStart(t *testing.T) {
	t.Parallel()
	for policy, want := range map[string][]string{"delete": {"first", "second"}, "compact": {"second"}} {
		onReplicas(t, []int32{1}, func(t *testing.T, r *replicaSet) {
			r.write("first")
			r.write("second")
			size := r.on(1).Log().Size()
			r.write("third")
			r.configure(kmsg.ConfigResourceTypeTopic, "t", "cleanup.policy", policy)
			r.stop(1)
			w := r.world(1)
			f, err := w.mem.OpenFile("/data/t-0/00000000000000000000.log", os.O_RDWR, 0)
			w.must(err)
			w.must(errors.Join(f.Truncate(size), f.Close()))
			if policy == "compact" { // there, only other damage starts a repair
				r.rot(1, "t-0", "first")
			}
			r.start(1)
			r.awaitISR(1)
			r.stop(1)
			r.own[1] = append(r.own[1], acceptLoss)
			r.start(1)
			r.await("the repair with "+policy, func() bool { return r.nodes[1].metrics.Replication.Repairs.Load() == 1 })
			r.awaitValues(1, want...)
			if found, lost := fmt.Sprint(r.nodes[1].findings()), 3-len(want); !strings.Contains(found, fmt.Sprint("since its start: ", lost, ",")) {
				t.Errorf("%s: %s", policy, found)
			}
		}, "min.insync.replicas=1", "log.cleaner.enable=false")
	}
}

func TestRepairNamesTheTransactionsThatMayHaveLostTheirMarker(t *testing.T) {
	t.Parallel()
	onReplicas(t, []int32{1}, func(t *testing.T, r *replicaSet) {
		r.place(txn.Topic, 1)
		r.place(group.Topic, 1)
		x := r.connectedTransactor()
		x.ok(x.produce("t", "open"))
		r.write("damaged")
		x.ok(x.end(true))
		r.write("last")
		r.stop(1)
		r.rot(1, "t-0", "damaged")
		r.own[1] = append(r.own[1], acceptLoss)
		r.start(1)
		r.await("the repair", func() bool { return r.nodes[1].metrics.Replication.Repairs.Load() == 1 })
		if found := fmt.Sprint(r.nodes[1].findings()); !strings.Contains(found, "transactions that may now have the wrong outcome: 1") {
			t.Error(found)
		}
		if got := r.connectedTransactor().read("t", 0); !slices.Equal(got, []string{"open", "last"}) {
			t.Errorf("a transaction whose marker is whole must keep its outcome: %q", got)
		}
	}, "min.insync.replicas=1")
}
