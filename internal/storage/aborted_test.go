package storage

import (
	"fmt"
	"log/slog"
	"math/bits"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"ottla/internal/storage/logfile"
	"ottla/internal/testkit/race"
	"ottla/internal/vfs"
)

// windows asks for the aborted transactions of every small stretch of a log.
func windows(t *testing.T, l *Log) (lists []string) {
	t.Helper()
	for from := l.StartOffset(); from < l.EndOffset(); from++ {
		for _, n := range []int64{1, 5, 20, 100} {
			list, err := l.AbortedTxns(from, min(from+n, l.EndOffset()))
			if err != nil {
				t.Fatal(err)
			}
			lists = append(lists, fmt.Sprintf("%d+%d: %v", from, n, list))
		}
	}
	return lists
}

// openT opens what a clone of a dir holds of the partition t-0.
func openT(t *testing.T, o Options, mem *vfs.Mem) *oneLog {
	t.Helper()
	found := &oneLog{t: t, mem: mem, o: o, time: &clock{startMs}}
	found.o.FS = mem
	if err := found.up(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(found.m.abandon)
	return found
}

// TestTransactionIndexIsProved flips each bit of the transaction indexes of two
// segments, the last and another, after a clean stop: readers are told of the same
// aborted transactions as ever, since the batches say so.
func TestTransactionIndexIsProved(t *testing.T) {
	mem, o := full(t, true)
	want := windows(t, openT(t, o, mem.CrashClone(vfs.CrashOptions{KeepProbability: 1})).Log)
	bases := must(logfile.ListFolder(mem, folderPath))(t).Bases
	step := race.Less(1, 13)
	for _, base := range []int64{bases[1], bases[len(bases)-1]} {
		name := filepath.Join(folderPath, logfile.SegmentName(base, logfile.TxnIndexSuffix))
		size := must(mem.Stat(name))(t).Size()
		if size < 2*logfile.TxnEntryLen {
			t.Fatal(size)
		}
		for bit := 0; bit < int(size)*8; bit += step {
			broken := mem.CrashClone(vfs.CrashOptions{KeepProbability: 1})
			flipBit(t, broken, name, int64(bit/8), bit%8)
			l := openT(t, o, broken)
			if got := windows(t, l.Log); !slices.Equal(got, want) {
				t.Fatalf("bit %d of %s: %s", bit, name, difference(got, want))
			}
			l.m.abandon()
		}
	}
}

func difference(got, want []string) string {
	for i := range want {
		if got[i] != want[i] {
			return fmt.Sprintf("%s, want %s", got[i], want[i])
		}
	}
	return "none"
}

// TestTransactionIndexOfDamagedBatches: where the index and the batches disagree
// and a batch is bad, nobody can tell what was aborted.
func TestTransactionIndexOfDamagedBatches(t *testing.T) {
	mem, o := full(t, true)
	base := secondBase(t, mem, folderPath)
	flipBit(t, mem, filepath.Join(folderPath, logfile.SegmentName(base, logfile.TxnIndexSuffix)), 17, 0)
	flipBit(t, mem, filepath.Join(folderPath, logfile.SegmentName(base, logfile.LogSuffix)), 70, 0)
	l := openT(t, o, mem)
	for range 2 {
		if list, err := l.AbortedTxns(base, base+1); !isCorrupt(err) {
			t.Fatal(list, err)
		}
	}
}

// TestTransactionIndexWithoutWitness: without the producers' state at its base a
// segment's index is all that there is.
func TestTransactionIndexWithoutWitness(t *testing.T) {
	mem, o := full(t, true)
	want := windows(t, openT(t, o, mem.CrashClone(vfs.CrashOptions{KeepProbability: 1})).Log)
	base := secondBase(t, mem, folderPath)
	flipBit(t, mem, filepath.Join(folderPath, logfile.SegmentName(base, logfile.SnapshotSuffix)), 3, 0)
	if got := windows(t, openT(t, o, mem).Log); !slices.Equal(got, want) {
		t.Fatal(difference(got, want))
	}
}

// TestTransactionIndexAfterTruncation: what was proved holds for what is left,
// and what this process appends is taken as it is.
func TestTransactionIndexAfterTruncation(t *testing.T) {
	mem, o := full(t, true)
	bases := must(logfile.ListFolder(mem, folderPath))(t).Bases
	base := bases[len(bases)-1]
	flipBit(t, mem, filepath.Join(folderPath, logfile.SegmentName(base, logfile.TxnIndexSuffix)), 17, 4)
	l := openT(t, o, mem)
	all := must(l.AbortedBetween(base, l.EndOffset()))(t)
	last := all[len(all)-1]
	if err := l.TruncateTo(last.Last); err != nil {
		t.Fatal(err)
	}
	if got := must(l.AbortedBetween(base, l.EndOffset()))(t); !slices.Equal(got, all[:len(all)-1]) {
		t.Fatal(got, all)
	}
	if err := l.mark(last.ProducerID, 3, false, 1); err != nil {
		t.Fatal(err)
	}
	if got := must(l.AbortedBetween(base, l.EndOffset()))(t); !slices.Equal(got, all) {
		t.Fatal(got, all)
	}
}

// TestTransactionIndexOfKafkaFollower: a last stable offset beyond the marker is no damage.
func TestTransactionIndexOfKafkaFollower(t *testing.T) {
	mem, o := full(t, true)
	want := windows(t, openT(t, o, mem.CrashClone(vfs.CrashOptions{KeepProbability: 1})).Log)
	name := filepath.Join(folderPath, logfile.SegmentName(0, logfile.TxnIndexSuffix))
	entry := logfile.DecodeAbortedTxn(must(vfs.ReadFile(mem, name))(t)[logfile.TxnEntryLen:])
	if entry.LastStable != entry.Last+1 {
		t.Fatalf("another transaction is open at %+v", entry)
	}
	flipBit(t, mem, name, 2*logfile.TxnEntryLen-1, bits.TrailingZeros64(^uint64(entry.LastStable)))
	var logged strings.Builder
	o.Log = slog.New(slog.NewTextHandler(&logged, &slog.HandlerOptions{Level: slog.LevelWarn}))
	l := openT(t, o, mem.CrashClone(vfs.CrashOptions{KeepProbability: 1}))
	if got := windows(t, l.Log); !slices.Equal(got, want) || logged.Len() > 0 {
		t.Errorf("difference: %s; log: %s", difference(got, want), &logged)
	}
	verifyClean(t, mem)
}
