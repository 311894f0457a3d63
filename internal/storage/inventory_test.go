package storage

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"ottla/internal/record"
	"ottla/internal/storage/inspect"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// testMark is the mark of a node on whose folders no other program has run.
var testMark = logfile.InventoryMark{Folder: true, ID: 7}

func removeInventory(t testing.TB, disk vfs.FS) {
	t.Helper()
	for _, name := range logfile.InventoryFiles {
		if err := vfs.IgnoreNotExist(disk.Remove(filepath.Join("/data", name))); err != nil {
			t.Fatal(err)
		}
	}
}

// usedDir is a log dir with a trimmed log that has several segments, leader epochs and aborted transactions.
type usedDir struct {
	*cleanTest
	repaired []string
	// older has the files as they were in the middle of the run.
	older map[string][]byte
}

const usedRetentionMs = 1_000_000

func newUsedDir(t *testing.T, compact bool) *usedDir {
	u := &usedDir{}
	u.cleanTest = newCleanTest(t, func(o *Options) {
		o.Default.Compact, o.Default.Delete, o.Default.RetentionMs = compact, !compact, usedRetentionMs
		o.Default.IndexIntervalBytes, o.InventoryMark = 100, testMark
		o.OnRepair = func(file, _ string) { u.repaired = append(u.repaired, file) }
	})
	u.check(errors.Join(u.mem.MkdirAll("/data/__cluster_metadata-0", 0o755), writeFile(u.mem, logfile.InventoryMarkPath("/data", testMark.ID), nil)))
	for segment := range 5 {
		u.fill(segment)
		if segment == 1 || segment == 3 {
			u.SetHighWatermark(u.EndOffset())
			u.check(u.IncrementStartOffset(int64(segment)))
			u.checkpoint()
		}
		if segment == 1 {
			u.older = u.files()
		}
		if segment < 4 {
			u.roll()
		}
	}
	u.checkpoint()
	if compact {
		u.clean(1)
		u.checkpoint()
	}
	return u
}

// fill writes records that retention would delete, an aborted transaction, and recent records.
func (u *usedDir) fill(segment int) {
	for i := range 9 {
		o, timestamp := record.BuilderOptions{}, int64(startMs-2*usedRetentionMs+i)
		if i >= 5 {
			timestamp = startMs + int64(i)
		}
		if i == 6 || i == 7 {
			o = txn(int64(segment), int32(i-6))
		}
		b := record.NewBuilder(o)
		b.Append(timestamp, fmt.Appendf(nil, "key-%d-%d", segment, i), []byte("value"))
		must(u.AppendAsLeader(must(b.Build())(u.t), AppendOptions{LeaderEpoch: int32(segment)}))(u.t)
	}
	marker := must(record.EndTxnBatch(txn(int64(segment), record.NoSequence), startMs, record.EndTxnMarker{}))(u.t)
	must(u.AppendAsLeader(marker, AppendOptions{LeaderEpoch: int32(segment), Origin: record.Coordinator}))(u.t)
}

func (u *usedDir) checkpoint() {
	u.SetHighWatermark(u.EndOffset())
	d := u.m.dirs[0]
	u.check(errors.Join(u.Flush(), u.m.MoveRecoveryPoints(), d.writeStarts(), d.writeHighWatermarks()))
}

func (u *usedDir) files() map[string][]byte {
	files := map[string][]byte{}
	u.check(vfs.Walk(u.mem, "/data", func(name string, info fs.FileInfo) (err error) {
		if !info.IsDir() && !strings.Contains(name, logfile.MetadataTopic) && !strings.HasSuffix(name, logfile.DeletedSuffix) {
			files[name], err = vfs.ReadFile(u.mem, name)
		}
		return err
	}))
	return files
}

// view is what clients and followers can learn from the log.
func (u *usedDir) view() (string, error) {
	var b strings.Builder
	fmt.Fprintln(&b, u.TP(), u.StartOffset(), u.EndOffset(), u.Epochs())
	for batch, err := range u.Batches(u.StartOffset(), u.EndOffset()) {
		if err != nil {
			return "", err
		}
		fmt.Fprintf(&b, "%d ", batch.BaseOffset())
	}
	aborted, err := u.AbortedTxns(u.StartOffset(), u.EndOffset())
	if u.Config().Compact { // compaction removes the aborted records, so only the last segment needs its index
		aborted = aborted[max(0, len(aborted)-1):]
	}
	fmt.Fprintln(&b, aborted)
	return b.String(), err
}

// fileFaults returns what a file may hold after a fault, by the fault's name. nil is a deleted file.
func fileFaults(name string, data, older []byte) map[string][]byte {
	faults := map[string][]byte{"deleted": nil}
	if len(data) == 0 {
		return faults
	}
	unit := map[string]int{logfile.OffsetIndexSuffix: logfile.OffsetEntryLen, logfile.TimeIndexSuffix: logfile.TimeEntryLen}[filepath.Ext(name)]
	if b, _, err := record.Next(data); err == nil {
		unit = len(b)
	}
	faults["emptied"], faults["halved"], faults["cut at a boundary"] = []byte{}, data[:len(data)/2], data[:min(unit, len(data)-1)]
	for _, at := range []int{len(data) / 2, len(data) - 2} {
		flipped := bytes.Clone(data)
		flipped[at] ^= 1
		faults[fmt.Sprint("flipped at ", at)] = flipped
	}
	if older != nil && !bytes.Equal(older, data) {
		faults["older"] = older
	}
	return faults
}

// Whatever happens to one file, the log is as before or knows of its damage, and neither retention nor
// compaction makes it worse. Verify finds what the node has found.
func TestNoDamagedFileGoesUnnoticed(t *testing.T) {
	for _, compact := range []bool{false, true} {
		for _, clean := range []bool{true, false} {
			u := newUsedDir(t, compact)
			want := must(u.view())(t)
			u.down(clean)
			stopped := u.mem.CrashClone(vfs.CrashOptions{KeepProbability: 1})
			for name, data := range u.files() {
				if name == "/data/"+logfile.MetaPropertiesFile {
					continue // package datadir checks it
				}
				for fault, content := range fileFaults(name, data, u.older[name]) {
					if err := u.survives(stopped, name, content, want); err != nil {
						t.Errorf("compacted %t, clean stop %t, %s %s: %v", compact, clean, name, fault, err)
					}
				}
			}
		}
	}
}

func (u *usedDir) survives(stopped *vfs.Mem, name string, content []byte, want string) error {
	u.mem = stopped.CrashClone(vfs.CrashOptions{KeepProbability: 1})
	u.o.FS, u.repaired = u.mem, nil
	u.check(u.mem.Remove(name))
	if content != nil {
		u.check(writeFile(u.mem, name, content))
	}
	problems := must(inspect.Verify("/data", inspect.VerifyOptions{FS: u.mem, Codecs: u.o.Codecs}))(u.t)
	broken := u.up() != nil
	var got string
	if !broken {
		u.UpdateConfig(u.o.Default)
		u.SetHighWatermark(u.EndOffset())
		u.check(u.survey())
		_, _ = u.m.CheckRetention()
		_, _ = u.m.Clean()
		got, _ = u.view()
		if !strings.HasPrefix(want, fmt.Sprint(u.TP(), u.StartOffset(), " ")) {
			return fmt.Errorf("the log starts at %d", u.StartOffset())
		}
	}
	damaged := broken || len(u.m.WithDamage()) > 0
	u.down(true)
	switch {
	case !damaged && got != want:
		return fmt.Errorf("the log is\n%swant\n%s", got, want)
	case (damaged || len(u.repaired) > 0) && len(problems) == 0:
		return fmt.Errorf("the node has repaired %v or found damage, but Verify finds nothing", u.repaired)
	case damaged:
		return nil
	}
	u.repaired = nil
	u.check(errors.Join(u.up(), u.survey()))
	defer u.down(true)
	if got, err := u.view(); err != nil || got != want || len(u.repaired) > 0 {
		return fmt.Errorf("the next start repairs %v, and the log is\n%s%w", u.repaired, got, err)
	}
	return nil
}

func TestRepairsNameTheFile(t *testing.T) {
	for _, name := range []string{
		logfile.StartOffsetsFile, logfile.RecoveryPointsFile, logfile.HighWatermarksFile, logfile.CleanShutdownFile,
		logfile.InventoryFiles[0], logfile.InventoryFiles[1], "t-0/" + logfile.LeaderEpochsFile, "t-0/" + logfile.PartitionMetadataFile,
		"t-0/" + logfile.SegmentName(10, logfile.TimeIndexSuffix), "t-0/" + logfile.SegmentName(10, logfile.TxnIndexSuffix),
		"t-0/" + logfile.SegmentName(40, logfile.TxnIndexSuffix), "t-0/" + logfile.SegmentName(50, logfile.SnapshotSuffix),
	} {
		u := newUsedDir(t, false)
		u.down(true)
		name = filepath.Join("/data", name)
		u.check(errors.Join(writeFile(u.mem, name, nil), u.up(), u.survey()))
		if !slices.Equal(u.repaired, []string{name}) {
			t.Errorf("%s was emptied, and the repairs are %v", name, u.repaired)
		}
		u.down(true)
	}
}

// stopAsAnotherProgram leaves the traces of Kafka: it removes the mark, stops with a newer broker epoch,
// and leaves the inventory as it is.
func (u *usedDir) stopAsAnotherProgram() {
	u.loseMark(false)
	u.check(writeFile(u.mem, "/data/"+logfile.CleanShutdownFile, []byte(`{"version":0,"brokerEpoch":99}`)))
}

func TestInventoryOfBeforeAnotherProgramProvesNothing(t *testing.T) {
	u := newUsedDir(t, false)
	u.down(true)
	u.edit(logfile.SegmentName(0, logfile.LogSuffix), func([]byte) []byte { return nil })
	u.edit(logfile.LeaderEpochsFile, func([]byte) []byte { return []byte("0\n4\n1 10\n2 20\n3 30\n4 40\n") })
	u.check(writeFile(u.mem, "/data/"+logfile.StartOffsetsFile, logfile.EncodeOffsets(nil)))
	u.stopAsAnotherProgram()
	for range 2 {
		u.check(errors.Join(u.up(), u.survey()))
		if u.StartOffset() != 10 || len(u.Damaged()) > 0 || len(u.repaired) > 0 {
			t.Fatalf("the log starts at %d, with the damage %v and the repairs %v", u.StartOffset(), u.Damaged(), u.repaired)
		}
		u.o.InventoryMark.ID = u.m.inventoryID
		u.down(false)
	}
}

// A gap that Kafka's compaction has left stays legal, and a new one next to it is damage.
func TestGapsOfAnotherProgramAreRecorded(t *testing.T) {
	u := newUsedDir(t, false)
	u.down(true)
	u.edit(logfile.SegmentName(10, logfile.LogSuffix), func([]byte) []byte { return nil })
	u.stopAsAnotherProgram()
	u.o.Default.Compact = true
	for range 2 {
		u.check(errors.Join(u.up(), u.survey()))
		if _, err := u.view(); err != nil {
			t.Fatal(err)
		}
		u.o.InventoryMark.ID = u.m.inventoryID
		u.down(false)
	}
	u.edit(logfile.SegmentName(20, logfile.LogSuffix), func([]byte) []byte { return nil })
	u.check(errors.Join(u.up(), u.survey()))
	if d := u.Damaged(); len(d) != 1 || d[0].To != 30 {
		t.Errorf("the damage is %v", d)
	}
}

func TestSegmentOfBeforeACompactionRaisesADoubt(t *testing.T) {
	c := newCleanTest(t, func(o *Options) { o.InventoryMark = testMark })
	c.put(record.BuilderOptions{}, kv("key", "deleted"))
	c.put(record.BuilderOptions{}, kv("key", "new"))
	c.roll()
	c.settled()
	name := logfile.SegmentName(0, logfile.LogSuffix)
	older := must(vfs.ReadFile(c.mem, filepath.Join(folderPath, name)))(t)
	c.clean(1)
	c.restartWithDoubt(true, -1)
	c.down(true)
	c.edit(name, func([]byte) []byte { return older })
	c.check(c.up())
	c.restartWithDoubt(false, 0)
	c.check(errors.Join(c.TruncateTo(0), c.EndDoubt()))
	c.restartWithDoubt(false, -1)
}

// A transaction begins in one segment, and its marker is in the next, which is damaged.
func TestLostMarkerShowsNoAbortedRecords(t *testing.T) {
	for name, fault := range map[string]func([]byte) []byte{
		"deleted": func([]byte) []byte { return nil },
		"emptied": func([]byte) []byte { return []byte{} },
		"cut":     func(b []byte) []byte { first, _, _ := record.Next(b); return first },
		"flipped": func(b []byte) []byte { b[len(b)-8] ^= 1; return b },
	} {
		for _, clean := range []bool{true, false} {
			c := newCleanTest(t, func(o *Options) { o.InventoryMark, o.Default.Compact = testMark, false })
			c.put(record.BuilderOptions{}, kv("plain", "0"))
			c.put(txn(1, 0), kv("aborted", "1"))
			c.roll()
			c.put(txn(1, 1), kv("aborted", "2"))
			c.end(1, 0, false)
			c.roll()
			c.put(txn(1, 2), kv("committed", "4"))
			c.end(1, 0, true)
			c.check(errors.Join(c.Flush(), c.m.dirs[0].writeFlushed()))
			c.down(clean)
			c.edit(logfile.SegmentName(2, logfile.LogSuffix), fault)
			c.check(c.up())
			if aborted, err := c.AbortedTxns(0, 2); !isCorrupt(err) || len(c.m.WithDamage()) == 0 {
				t.Errorf("%s, clean stop %t: the aborted transactions are %v, and the damage is %v: %v", name, clean, aborted, c.Damaged(), err)
			}
			if _, err := c.AbortedTxns(4, 6); err != nil {
				t.Errorf("%s, clean stop %t: after the damage: %v", name, clean, err)
			}
		}
	}
}

func TestFileThatIsLostWhileTheNodeRunsIsDamage(t *testing.T) {
	name := filepath.Join(folderPath, logfile.SegmentName(10, logfile.LogSuffix))
	for what, fault := range map[string]func(*usedDir) error{
		"deleted": func(u *usedDir) error { return u.mem.Remove(name) },
		"cut": func(u *usedDir) error {
			f := must(u.mem.OpenFile(name, os.O_RDWR, 0))(t)
			return errors.Join(f.Truncate(200), f.Close())
		},
	} {
		u := newUsedDir(t, false)
		u.m.env.files.CloseIdle()
		u.check(fault(u))
		slice, err := u.Read(10, 20, 1<<20, true)
		if err == nil {
			_, err = slice.ReadAt(make([]byte, slice.Len()), 0)
			slice.Release()
		}
		if offset, damaged := u.FirstDamage(); err == nil || !damaged || offset != 10 {
			t.Errorf("%s: the damage is at %d, %t: %v", what, offset, damaged, err)
		}

		u = newUsedDir(t, false)
		u.reopen() // so that the transaction index must be verified
		u.m.env.files.CloseIdle()
		u.check(fault(u))
		if _, err := u.AbortedTxns(10, 20); err == nil || len(u.m.WithDamage()) == 0 {
			t.Errorf("%s: the aborted transactions show no damage: %v", what, err)
		}
	}
}

// The log had a batch that a later leader has replaced. An older copy of its segment brings that back.
func TestReplacedBatchesDoNotReturn(t *testing.T) {
	name := logfile.SegmentName(0, logfile.LogSuffix)
	for _, closed := range []bool{false, true} {
		c := newCleanTest(t, func(o *Options) { o.InventoryMark, o.Default.Compact = testMark, false })
		write := func(epoch int32, value string) {
			must(c.AppendAsLeader(batch(t, 1, record.BuilderOptions{}, value), AppendOptions{LeaderEpoch: epoch}))(t)
		}
		write(0, "committed")
		write(0, "replaced")
		older := must(vfs.ReadFile(c.mem, filepath.Join(folderPath, name)))(t)
		c.check(c.TruncateTo(1))
		write(1, "new")
		write(1, "last")
		last := must(vfs.ReadFile(c.mem, filepath.Join(folderPath, name)))(t)
		for range 2 {
			_, last, _ = record.Next(last)
		}
		if closed {
			c.roll()
			write(1, "later")
		}
		c.down(true)
		c.edit(name, func([]byte) []byte { return older })
		c.check(c.up())
		if !closed {
			c.restartWithDoubt(false, 0)
			continue
		}
		f := must(c.m.NewFuture(c.Log, c.DirID()))(t)
		must(f.Copy(2))(t)
		if err := f.Fill(last); !errors.Is(err, ErrOtherBatches) {
			t.Errorf("the copy takes the batches after a replaced one: %v", err)
		}
	}
}

func TestFolderWithoutIDAndWithOtherRecordsIsInDoubt(t *testing.T) {
	u := newUsedDir(t, false)
	u.down(true)
	u.edit(logfile.PartitionMetadataFile, func([]byte) []byte { return nil })
	u.edit(logfile.SegmentName(40, logfile.LogSuffix), func(b []byte) []byte { first, _, _ := record.Next(b); return first })
	u.check(u.up())
	u.restartWithDoubt(true, 3)
}

// The CRC does not cover the base offset, and the segment of a compaction counts as verified.
func TestCompactionCopiesNoWrongOffset(t *testing.T) {
	c := newCleanTest(t, nil)
	for _, key := range []string{"a", "b", "c"} {
		c.put(record.BuilderOptions{}, kv(key, "value"))
	}
	c.roll()
	c.settled()
	c.down(true)
	c.edit(logfile.SegmentName(0, logfile.LogSuffix), func(b []byte) []byte { b[len(b)/3+5] ^= 2; return b })
	c.check(c.up())
	c.UpdateConfig(c.o.Default)
	if passes, err := c.m.Clean(); passes > 0 || !isCorrupt(err) || len(c.m.WithDamage()) == 0 {
		t.Errorf("%d passes, and %d logs with damage: %v", passes, len(c.m.WithDamage()), err)
	}
}

func TestUnreadableSegmentDoesNotStopRetentionBeforeIt(t *testing.T) {
	u := newUsedDir(t, false)
	u.down(true)
	removeInventory(t, u.mem)
	u.check(u.up())
	u.fs.Add(vfs.Rule{Op: vfs.OpRead, Path: logfile.SegmentName(30, logfile.LogSuffix), Err: syscall.EIO})
	c := u.Config()
	c.RetentionMs, c.RetentionBytes = -1, u.Size()*3/4
	u.UpdateConfig(c)
	if _, err := u.m.CheckRetention(); err != nil || u.StartOffset() != 10 || len(u.m.WithDamage()) != 1 {
		t.Errorf("the log starts at %d, and %d logs have damage: %v", u.StartOffset(), len(u.m.WithDamage()), err)
	}
}

func TestOlderCopyOfOneLogDirLeavesTheISRs(t *testing.T) {
	var repaired []string
	mem := vfs.NewMem()
	o := testOptions(mem)
	o.Dirs, o.InventoryMark = []string{"/a", "/b"}, testMark
	o.OnRepair = func(file, _ string) { repaired = append(repaired, file) }
	run := func() (lost bool) {
		m := openManager(t, o)
		lost = m.RecordsLost()
		m.LossReported()
		if err := m.Close(1); err != nil {
			t.Fatal(err)
		}
		return lost
	}
	run()
	older := mem.CrashClone(vfs.CrashOptions{KeepProbability: 1})
	for range 2 {
		if run() || len(repaired) > 0 {
			t.Fatalf("without damage the repairs are %v", repaired)
		}
	}
	for _, name := range names(t, older, "/b") {
		if err := writeFile(mem, "/b/"+name, must(vfs.ReadFile(older, "/b/"+name))(t)); err != nil {
			t.Fatal(err)
		}
	}
	if problems := must(inspect.Verify("/b", inspect.VerifyOptions{FS: mem, OtherDirs: o.Dirs}))(t); len(problems) != 1 {
		t.Errorf("Verify finds %v", problems)
	}
	if !run() || run() || !slices.Equal(repaired, []string{"/b"}) {
		t.Errorf("the repairs are %v", repaired)
	}
}

func TestInventoryIsRewrittenWhenItHasGrown(t *testing.T) {
	u := newUsedDir(t, false)
	d := u.m.dirs[0]
	for range 2 * inventorySlack / 200 {
		d.inventory.outdated = true
		u.check(d.record())
	}
	u.down(false)
	if size := len(u.files()["/data/"+logfile.InventoryFiles[1]]); size > inventorySlack+4096 {
		t.Errorf("the inventory has %d bytes", size)
	}
	u.edit(logfile.SegmentName(0, logfile.LogSuffix), func([]byte) []byte { return nil })
	u.check(u.up())
	if d := u.Damaged(); len(d) != 1 || d[0].From != 3 || d[0].To != 10 {
		t.Errorf("the damage is %v", d)
	}
}
