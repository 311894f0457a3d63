package storage

import (
	"bytes"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"ottla/internal/record"
	"ottla/internal/storage/inspect"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

func (u *usedDir) problems(dir string) []inspect.Problem {
	return must(inspect.Verify(dir, inspect.VerifyOptions{FS: u.mem, Codecs: u.o.Codecs, MetadataDir: "/data", OtherDirs: u.o.Dirs}))(u.t)
}

// loseMark removes the mark of the inventory from a stopped node.
func (u *usedDir) loseMark(withFolder bool) {
	mark := logfile.InventoryMarkPath("/data", testMark.ID)
	if u.o.InventoryMark = (logfile.InventoryMark{Folder: !withFolder}); withFolder {
		mark = filepath.Dir(mark)
	}
	u.check(u.mem.RemoveAll(mark))
}

func TestFolderThatIsMovedByHandIsWhole(t *testing.T) {
	for _, row := range []struct{ newDir, clean bool }{{false, true}, {true, true}, {false, false}, {true, false}} {
		u := newUsedDir(t, false)
		want := must(u.view())(t)
		u.o.Dirs, u.o.Seed = append(u.o.Dirs, "/other"), 1 // the same seed would give both dirs one id
		if !row.newDir {
			u.down(true)
			u.check(u.up())
		}
		u.down(row.clean)
		u.check(errors.Join(u.mem.MkdirAll("/other", 0o755), u.mem.Rename(folderPath, "/other/t-0")))
		if problems := u.problems("/data"); len(problems) > 0 {
			t.Errorf("%+v: Verify finds %v", row, problems)
		}
		for range 2 {
			u.check(u.up())
			if got, err := u.view(); err != nil || got != want || len(u.repaired) > 0 || u.m.Verdict(u.TP()).Condition != logfile.Whole {
				t.Fatalf("%+v: the repairs are %v, the verdict is %+v, and the log is\n%s%v", row, u.repaired, u.m.Verdict(u.TP()), got, err)
			}
			u.down(false)
		}
	}
}

func TestMissingFolderIsAbsentUntilItReturns(t *testing.T) {
	for _, clean := range []bool{true, false} {
		u := newUsedDir(t, false)
		want, tp := must(u.view())(t), u.TP()
		other := TopicPartition{Topic: tp.Topic, TopicID: [16]byte{9, 9}}
		u.down(clean)
		u.check(u.mem.Rename(folderPath, "/away"))
		for range 2 {
			if problems := u.problems("/data"); len(problems) != 1 || problems[0].File != folderPath {
				t.Errorf("clean stop %t: Verify finds %v", clean, problems)
			}
			m := openManager(t, u.o)
			if m.Verdict(tp).Condition != logfile.Absent || m.Verdict(other).Incomplete() {
				t.Errorf("clean stop %t: the verdict is %+v, and for a new topic of that name %+v", clean, m.Verdict(tp), m.Verdict(other))
			}
			u.check(m.Close(1))
		}
		u.check(errors.Join(u.mem.Rename("/away", folderPath), u.up()))
		if got, err := u.view(); err != nil || got != want || u.m.Verdict(tp).Condition != logfile.Whole {
			t.Errorf("clean stop %t: the verdict is %+v, and the log is\n%s%v", clean, u.m.Verdict(tp), got, err)
		}
	}
}

func TestDeletedLogIsNotAbsentAfterACrash(t *testing.T) {
	for _, removed := range []bool{false, true} {
		u := newUsedDir(t, false)
		tp := u.TP()
		u.check(u.m.Delete(tp.Topic, tp.Partition))
		if removed {
			u.m.dirs[0].emptyTrash(farFuture)
		}
		u.down(false)
		if v := openManager(t, u.o).Verdict(tp); v.Incomplete() {
			t.Errorf("its files are removed: %t; the verdict is %+v", removed, v)
		}
	}
}

// The log starts at 3. One disk loses the mark, and has a second fault that would raise the start.
func TestLostMarkRaisesNoStart(t *testing.T) {
	starts := "/data/" + logfile.StartOffsetsFile
	for fault, harm := range map[string]func(*usedDir) error{
		"a wrong checkpoint": func(u *usedDir) error {
			return writeFile(u.mem, starts, bytes.Replace(must(vfs.ReadFile(u.mem, starts))(t), []byte(" 3\n"), []byte(" 7\n"), 1))
		},
		"a lost first segment": func(u *usedDir) error {
			return u.mem.Remove(filepath.Join(folderPath, logfile.SegmentName(0, logfile.LogSuffix)))
		},
	} {
		for _, row := range []struct{ withFolder, clean bool }{{false, true}, {true, true}, {false, false}, {true, false}} {
			u := newUsedDir(t, false)
			u.down(row.clean)
			u.loseMark(row.withFolder)
			u.check(harm(u))
			for round := range 2 {
				u.check(u.up())
				if u.StartOffset() != 3 || len(u.repaired)+len(u.Damaged()) == 0 {
					t.Errorf("%s, %+v, start %d: the log starts at %d, with the repairs %v", fault, row, round, u.StartOffset(), u.repaired)
				}
				u.o.InventoryMark = logfile.InventoryMark{Folder: true, ID: u.m.inventoryID}
				u.down(false)
			}
		}
	}
}

func TestLogWithoutItsEmptySegmentKeepsItsOffsets(t *testing.T) {
	for _, clean := range []bool{true, false} {
		u := newUsedDir(t, false)
		u.roll()
		u.check(u.IncrementStartOffset(50))
		u.checkpoint()
		must(u.m.CheckRetention())(t)
		u.checkpoint()
		u.down(clean)
		u.loseMark(false)
		u.check(errors.Join(u.mem.Remove(filepath.Join(folderPath, logfile.SegmentName(50, logfile.LogSuffix))), u.up()))
		if v := u.m.Verdict(u.TP()); u.StartOffset() != 50 || u.EndOffset() != 50 || v.Condition != logfile.Whole {
			t.Errorf("clean stop %t: the log reaches from %d to %d, and the verdict is %+v", clean, u.StartOffset(), u.EndOffset(), v)
		}
	}
}

// withSegmentOfAnotherLog returns a stopped log.
func withSegmentOfAnotherLog(t *testing.T, records int) *cleanTest {
	name := logfile.SegmentName(0, logfile.LogSuffix)
	logWith := func(value string, records int) *cleanTest {
		c := newCleanTest(t, func(o *Options) { o.InventoryMark, o.Default.Compact = testMark, false })
		for range records {
			c.put(record.BuilderOptions{}, kv("key", value))
		}
		c.down(true)
		return c
	}
	orders, payroll := logWith("order", 5), logWith("wages", records)
	orders.edit(name, func([]byte) []byte { return must(vfs.ReadFile(payroll.mem, filepath.Join(folderPath, name)))(t) })
	return orders
}

func TestSegmentOfAnotherLogIsNotServed(t *testing.T) {
	for _, records := range []int{3, 5, 8} {
		orders := withSegmentOfAnotherLog(t, records)
		orders.check(orders.up())
		for range 2 {
			if v := orders.m.Verdict(orders.TP()); v.Condition != logfile.Short || v.Intact != 0 || orders.EndOffset() != 5 {
				t.Errorf("%d records: the log ends at %d, and the verdict is %+v", records, orders.EndOffset(), v)
			}
			if read, err := orders.readAll(0, 1<<20); len(read) > 0 || !isCorrupt(err) {
				t.Errorf("%d records: a consumer gets %d batches: %v", records, len(read), err)
			}
			orders.down(false)
			orders.check(orders.up())
		}
	}
}

// The start reads only the end of a long segment, and then the header of its first batch.
func TestFirstBatchOfALongSegment(t *testing.T) {
	const crcAt = 17
	name := logfile.SegmentName(0, logfile.LogSuffix)
	logWith := func(value string) *cleanTest {
		c := newCleanTest(t, func(o *Options) {
			o.InventoryMark, o.Default.Compact, o.Default.IndexIntervalBytes, o.Default.SegmentBytes = testMark, false, 1, 1<<20
		})
		for range 20 {
			c.put(record.BuilderOptions{}, kv("key", value))
		}
		c.down(true)
		return c
	}
	orders, other := logWith("order"), must(vfs.ReadFile(logWith("wages").mem, filepath.Join(folderPath, name)))(t)
	flip := func(b []byte) []byte { b[crcAt] ^= 1; return b }
	for i, c := range []struct {
		edit     func([]byte) []byte
		setAside bool
	}{{flip, false}, {flip, false}, {func([]byte) []byte { return other }, true}} {
		orders.edit(name, c.edit)
		orders.check(orders.up())
		if v := orders.m.Verdict(orders.TP()); v.Incomplete() != c.setAside {
			t.Errorf("start %d: %+v", i, v)
		}
		orders.down(true)
	}
}

func TestStartKeepsAWholeBatchThatItCuts(t *testing.T) {
	c := newCleanTest(t, nil)
	c.put(record.BuilderOptions{}, kv("key", "perhaps acknowledged"))
	c.down(false)
	c.edit(logfile.SegmentName(0, logfile.LogSuffix), func(b []byte) []byte { b[len(b)-1] ^= 1; return b })
	c.check(c.up())
	files := names(t, c.mem, folderPath)
	i := slices.IndexFunc(files, func(name string) bool { return strings.HasSuffix(name, logfile.CutSuffix) })
	if c.EndOffset() != 0 || i < 0 || !bytes.Contains(must(vfs.ReadFile(c.mem, filepath.Join(folderPath, files[i])))(t), []byte("acknowledged")) {
		t.Errorf("the log ends at %d, and has the files %v", c.EndOffset(), files)
	}
}

func TestRaisedEpochBelowTheLogStartHarmsNoRecord(t *testing.T) {
	// Without an entry in the index, the start scans the segment from its first batch.
	c := newCleanTest(t, func(o *Options) { o.Default.Compact, o.Default.IndexIntervalBytes = false, 1<<20 })
	for range 5 {
		c.put(record.BuilderOptions{}, kv("key", "value"))
	}
	c.SetHighWatermark(c.EndOffset())
	c.check(c.IncrementStartOffset(3))
	c.down(true)
	const highByteOfEpoch = 12
	c.edit(logfile.SegmentName(0, logfile.LogSuffix), func(b []byte) []byte { b[highByteOfEpoch] ^= 1; return b })
	c.check(c.up())
	if v := c.m.Verdict(c.TP()); v.Condition != logfile.Whole || v.Intact != 5 {
		t.Errorf("the verdict is %+v", v)
	}
}

func TestCrashAtAnyPointOfAStartLeavesTheVerdict(t *testing.T) {
	orders := withSegmentOfAnotherLog(t, 8)
	var crashes []*vfs.Mem
	faults := vfs.NewFault(orders.mem)
	faults.Add(vfs.Rule{Op: vfs.OpChange, Hook: func(vfs.Event) {
		for _, kept := range []float64{0, 1} {
			crashes = append(crashes, orders.mem.CrashClone(vfs.CrashOptions{KeepProbability: kept}))
		}
	}})
	orders.o.FS = faults
	orders.check(orders.up())
	orders.m.abandon()
	for i, mem := range slices.Clone(crashes) {
		again := &oneLog{t: t, mem: mem, o: orders.o}
		again.o.FS = mem
		orders.check(again.up())
		if v := again.m.Verdict(again.TP()); v.Condition != logfile.Short || v.Intact != 0 {
			t.Errorf("after crash %d of %d the verdict is %+v", i, len(crashes), v)
		}
		again.m.abandon()
	}
}

// The inventory has no end for a log whose recovery point has never moved.
func TestYoungFolderThatReturnsAfterACleanStopIsWhole(t *testing.T) {
	c := newCleanTest(t, func(o *Options) { o.InventoryMark = testMark })
	c.put(record.BuilderOptions{}, kv("key", "value"))
	c.check(errors.Join(c.Flush(), c.dir.writeFlushed(), c.dir.record()))
	c.down(false)
	c.check(c.mem.Rename(folderPath, "/away"))
	c.check(openManager(t, c.o).Close(-1))
	c.check(errors.Join(c.mem.Rename("/away", folderPath), c.up()))
	if read, err := c.readAll(0, 1<<20); len(read) != 1 || c.m.Verdict(c.TP()).Condition != logfile.Whole {
		t.Errorf("a consumer gets %d batches: %v; the verdict is %+v", len(read), err, c.m.Verdict(c.TP()))
	}
}
