package broker

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/budgets"
	"ottla/internal/storage/logfile"
)

const (
	smallJournal  = "ottla.journal.bytes=262144"
	journalFile   = "/data/" + logfile.JournalFile
	journalNeeded = "/data/" + logfile.JournalNeededFile
	recordsLost   = "/data/" + logfile.RecordsLostFile
)

func (r *replicaSet) onDisk(id int32, name string) bool {
	_, err := r.world(id).mem.Stat(name)
	return err == nil
}

func (r *replicaSet) writeToJournals() {
	r.await("a journal", func() bool {
		r.write(fmt.Sprint(len(r.written)))
		return r.onDisk(1, journalNeeded)
	})
	r.write("only in the journal")
}

func TestBrokerWithoutItsJournalIsNotElected(t *testing.T) {
	t.Parallel()
	onReplicas(t, allThree, func(t *testing.T, r *replicaSet) {
		r.writeToJournals()
		r.powerOff(1, 2, 3)
		w := r.world(1)
		w.must(w.mem.Remove(journalFile))
		r.wantRefused(1, "the journal is missing")
		w.must(w.mem.Rename(journalNeeded, recordsLost))
		r.start(1)
		r.await("the end of the other sessions", func() bool { return r.image().Broker(2).Fenced && r.image().Broker(3).Fenced })
		if p := r.state(); slices.Contains(slices.Concat(p.ISR, p.ELR), 1) || r.onDisk(1, recordsLost) {
			t.Errorf("ISR %v, ELR %v; the marker is left: %v", p.ISR, p.ELR, r.onDisk(1, recordsLost))
		}
		r.start(2, 3)
		r.agree(1, 2, 3)
	}, smallJournal, "min.insync.replicas=3")
}

func TestIdleBrokerNeedsNoJournal(t *testing.T) {
	t.Parallel()
	onReplicas(t, []int32{1}, func(_ *testing.T, r *replicaSet) {
		r.writeToJournals()
		r.await("the sync of an idle dir", func() bool { return !r.onDisk(1, journalNeeded) })
		r.powerOff(1)
		r.world(1).must(r.world(1).mem.Remove(journalFile))
		r.start(1)
		r.agree(1)
	}, smallJournal)
}

func TestKilledBrokersKeepTheRecordsOfTheirBuffers(t *testing.T) {
	t.Parallel()
	onReplicas(t, allThree, func(t *testing.T, r *replicaSet) {
		buffers := func(id int32) bool {
			return slices.ContainsFunc(r.nodes[id].budgets.Read(), func(s budgets.Status) bool { return s.Budget == budgets.WriteBuffer && s.Used > 0 })
		}
		r.await("records in all buffers", func() bool {
			r.write(fmt.Sprint(len(r.written)))
			return buffers(1) && buffers(2) && buffers(3)
		})
		r.kill(1, 2, 3)
		r.start(1, 2, 3)
		r.agree(1, 2, 3)

		r.await("records in the leader's buffer", func() bool {
			r.write(fmt.Sprint(len(r.written)))
			return buffers(r.state().Leader)
		})
		leader := r.state().Leader
		ask[*kmsg.ProduceResponse](r.connect(leader), 9, produceOf("t", 0, 1, batch(nil, "acks=1")))
		if buffers(leader) {
			t.Error("a record that is acknowledged before its flush waits in the buffer")
		}
	}, smallJournal, "ottla.write.buffer.bytes=262144", "ottla.disk.reserve.bytes=65536")
}

func TestHealthNamesAKeptJournal(t *testing.T) {
	t.Parallel()
	onReplicas(t, allThree, func(t *testing.T, r *replicaSet) {
		r.writeToJournals()
		r.powerOff(1)
		w := r.world(1)
		w.must(w.mem.RemoveAll("/data/t-0"))
		r.start(1)
		warnings := r.nodes[1].warnings()
		if len(warnings) != 1 || !strings.HasPrefix(warnings[0].Detail, journalFile) {
			t.Fatalf("warnings: %+v", warnings)
		}
		w.must(w.mem.Remove(warnings[0].Detail))
		r.await("the end of the warning", func() bool { return len(r.nodes[1].warnings()) == 0 })
		r.agree(1, 2, 3)
	}, smallJournal)
}
