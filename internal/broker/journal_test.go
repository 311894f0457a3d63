package broker

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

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
		r.start(1)
		r.await("the end of the other sessions", func() bool { return r.image().Broker(2).Fenced && r.image().Broker(3).Fenced })
		if p := r.state(); slices.Contains(slices.Concat(p.ISR, p.ELR), 1) || r.onDisk(1, recordsLost) {
			t.Errorf("ISR %v, ELR %v; the marker is left: %v", p.ISR, p.ELR, r.onDisk(1, recordsLost))
		}
		r.start(2, 3)
		r.agree(1, 2, 3)
		r.awaitWarning(1, journalFile+": it is missing")
	}, smallJournal, "min.insync.replicas=3")
}

func TestMissingJournalStopsTheStartIfItMayBeTheOnlyCopy(t *testing.T) {
	t.Parallel()
	for name, prepare := range map[string]func(*replicaSet){
		"no other replica is in sync": func(r *replicaSet) {
			r.stop(2)
			r.stop(3)
			r.writeToJournals()
			r.powerOff(1)
		},
		"all hidden files are missing": func(r *replicaSet) {
			r.writeToJournals()
			r.powerOff(1)
			r.world(1).must(r.world(1).mem.Remove("/data/" + logfile.FlushedFile))
		},
	} {
		t.Run(name, func(t *testing.T) {
			onReplicas(t, allThree, func(_ *testing.T, r *replicaSet) {
				prepare(r)
				w := r.world(1)
				w.must(w.mem.Remove(journalFile))
				r.wantRefused(1, "the journal is missing")
				w.must(w.mem.Rename(journalNeeded, recordsLost))
				r.start(1)
			}, smallJournal, "min.insync.replicas=1")
		})
	}
}

func TestDamagedJournalNeedsNoOperator(t *testing.T) {
	t.Parallel()
	onReplicas(t, allThree, func(t *testing.T, r *replicaSet) {
		r.writeToJournals()
		r.powerOff(1, 2, 3)
		w := r.world(1)
		w.replace(journalFile, w.files()[journalFile][:logfile.JournalBlock])
		r.start(2, 3)
		r.start(1)
		r.agree(1, 2, 3)
		if found := r.nodes[1].findings(); r.warns(1, "journal_kept") || !strings.Contains(fmt.Sprint(found), logfile.DamagedJournalFile) {
			t.Error(found)
		}
	}, smallJournal)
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
			segment, err := r.world(id).mem.Stat("/data/t-0/" + logfile.SegmentName(0, logfile.LogSuffix))
			r.world(id).must(err)
			return segment.Size() < r.on(id).Log().Size()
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
		r.place("sole", 1) // so the journal may have the only copy of a record
		r.writeToJournals()
		r.powerOff(1)
		w := r.world(1)
		w.must(w.mem.RemoveAll("/data/t-0"))
		r.start(1)
		warnings := r.nodes[1].warnings()
		if len(warnings) == 0 || !strings.HasPrefix(warnings[0].Detail, journalFile) {
			t.Fatalf("warnings: %+v", warnings)
		}
		w.must(w.mem.Remove(warnings[0].Detail))
		r.await("the end of the warning", func() bool { return !r.warns(1, "journal_kept") })
		r.agree(1, 2, 3)
	}, smallJournal)
}
