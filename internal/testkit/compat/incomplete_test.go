package compat

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// TestIncompleteJournal opens folders whose newest records are only in the journal.
func TestIncompleteJournal(t *testing.T) {
	t.Parallel()
	eachFolder(t, "journals", writeJournal, func(s *shell, m manifest) {
		if out, err := s.run("storage verify $DIR/1"); !strings.Contains(fmt.Sprint(out, err), "start and stop Ottla") {
			s.t.Fatalf("the segments lack nothing: %s %v", out, err)
		}
		startGolden(s, m, "")
		checkTopics(s)
		s.expect("consume newest -e", "0 1 2 3")
		checkReplayed(s)
	})
}

func checkReplayed(s *shell) {
	if kept, _ := filepath.Glob(filepath.Join(s.dir, "1", "*"+logfile.CutSuffix)); len(kept) > 0 {
		s.t.Errorf("the start has kept %v", kept)
	}
}

func writeJournal(s *shell, _ *manifest) {
	node, ready := s.start("serve --data $DIR/data/1" + setFlags(small+plain+" ottla.journal.bytes=98304"))
	s.connectTo(ready(), "")
	storeTopics(s)
	s.must("topic create newest")
	for i := range 4 {
		s.must(fmt.Sprint(i, " | produce newest"))
	}
	losePower(s, node)
}

// losePower kills a node, and cuts off what its segments have not synced.
func losePower(s *shell, node *exec.Cmd) {
	endNodes(s, syscall.SIGKILL, node)
	dir := filepath.Join(s.dir, "data", "1")
	entries, err := logfile.ReadJournal(vfs.OS{}, filepath.Join(dir, logfile.JournalFile))
	check(s.t, err)
	for _, e := range slices.Backward(entries) {
		folder := filepath.Join(dir, logfile.PartitionDirName(e.Topic, e.Partition))
		check(s.t, os.Truncate(filepath.Join(folder, logfile.SegmentName(e.Segment, logfile.LogSuffix)), e.Pos))
	}
}

// TestIncompleteJournalV2 replays both kinds of entries that version 2 adds: the end of a deleted
// partition, and the first records of a partition whose folder is lost.
func TestIncompleteJournalV2(t *testing.T) {
	t.Parallel()
	eachFolder(t, "journals-v2", writeJournalV2, func(s *shell, m manifest) {
		journal, err := os.ReadFile(filepath.Join(s.dir, "1", logfile.JournalFile))
		check(s.t, err)
		if !bytes.Contains(journal, []byte("obsolete")) {
			s.t.Fatal("the journal lacks the record of the deleted topic")
		}
		startGolden(s, m, "")
		s.must("c | produce again")
		s.expect("consume again -e -f %o:%s;", "0:a;1:b;2:c;")
		checkReplayed(s)
	})
}

func writeJournalV2(s *shell, _ *manifest) {
	dir := filepath.Join(s.dir, "data", "1")
	node, ready := s.start("serve --data $DIR/data/1" + setFlags(small+plain+" ottla.journal.bytes=262144"))
	s.connectTo(ready(), "")
	s.must("topic create again")
	check(s.t, eventually(func() error { // a log dir gets its journal after some flushes
		s.must("early | produce again")
		_, err := os.Stat(filepath.Join(dir, "ottla_journal_needed"))
		return err
	}))
	s.must("obsolete | produce again -z none")
	s.must("topic delete again")
	s.must("topic create again")
	s.must("a,b | produce again")
	losePower(s, node)
	check(s.t, os.RemoveAll(filepath.Join(dir, "again-0")))
}

// overlapping is the number of records in a stored journal of version 3.
const overlapping = 24

// TestIncompleteJournalV3 replays frames that were written at the same time.
func TestIncompleteJournalV3(t *testing.T) {
	t.Parallel()
	eachFolder(t, "journals-v3", writeJournalV3, func(s *shell, m manifest) {
		wantOverlap(s, filepath.Join(s.dir, "1"))
		startGolden(s, m, "")
		s.expect("consume overlapping -e -f x", strings.Repeat("x", overlapping))
		checkReplayed(s)
	})
}

func wantOverlap(s *shell, dir string) {
	journal, err := os.ReadFile(filepath.Join(dir, logfile.JournalFile))
	check(s.t, err)
	id := journal[6:22]
	for block := range slices.Chunk(journal, logfile.JournalBlock) {
		if bytes.HasPrefix(block, id) && bytes.HasPrefix(block[logfile.FrameHeaderLen:], []byte{0xff, 0xff}) {
			return
		}
	}
	s.t.Fatal("no frame of the journal overlaps another; write the folder on a slower disk")
}

func writeJournalV3(s *shell, _ *manifest) {
	dir := filepath.Join(s.dir, "data", "1")
	node, ready := s.start("serve --data $DIR/data/1" + setFlags(small+plain+" log.segment.bytes=1048576 ottla.journal.bytes=393216"))
	s.connectTo(ready(), "")
	s.must("topic create early")
	check(s.t, eventually(func() error { // a log dir gets its journal after some flushes
		s.must("early | produce early")
		_, err := os.Stat(filepath.Join(dir, logfile.JournalNeededFile))
		return err
	}))
	s.must(fmt.Sprint("bench produce overlapping --raw -p 2 --records-per-batch 1 --duration 0 --records ", overlapping))
	losePower(s, node)
	wantOverlap(s, dir)
}

// bufferedPages is how many pages of 4 KiB a write buffer of ten holds, with room for an earlier record, before the
// node begins to empty it.
const bufferedPages = 6

// TestIncompleteBuffer opens folders of nodes that were killed with a full write buffer.
func TestIncompleteBuffer(t *testing.T) {
	t.Parallel()
	eachFolder(t, "buffers", writeBuffer, func(s *shell, m manifest) {
		for p := range bufferedPages {
			segment, err := os.ReadFile(filepath.Join(s.dir, "1", fmt.Sprint("busy-", p), logfile.SegmentName(0, logfile.LogSuffix)))
			if err != nil || bytes.Contains(segment, []byte("buffered")) {
				s.t.Fatalf("the record of partition %d has left the buffer: %v", p, err)
			}
		}
		startGolden(s, m, "")
		checkTopics(s)
		for p := range bufferedPages {
			s.must(fmt.Sprint("later | produce busy -p ", p))
			if got := s.must(fmt.Sprint("consume busy -o -2 -e -p ", p)); got != bufferedValue(p)+"\nlater\n" {
				s.t.Errorf("partition %d ends with %.40q", p, got)
			}
		}
		checkReplayed(s)
	})
}

func bufferedValue(partition int) string {
	return fmt.Sprint(partition, strings.Repeat("buffered", 200))
}

func writeBuffer(s *shell, _ *manifest) {
	withReserve := strings.Replace(small, "reserve.bytes=0", "reserve.bytes=65536", 1) // the buffer needs one
	dir := filepath.Join(s.dir, "data", "1")
	node, ready := s.start("serve --data $DIR/data/1" + setFlags(withReserve+plain+" ottla.journal.bytes=262144 ottla.write.buffer.bytes=40960"))
	s.connectTo(ready(), "")
	storeTopics(s)
	s.must(fmt.Sprint("topic create busy -p ", bufferedPages))
	check(s.t, eventually(func() error { // the buffer turns on after some flushes
		segment := filepath.Join(dir, "busy-0", "00000000000000000000.log")
		before, _ := os.ReadFile(segment) // the first record makes the file
		s.must("early | produce busy -p 0")
		after, err := os.ReadFile(segment)
		if len(after) > len(before) {
			return errors.New("no record waits in the buffer")
		}
		return err
	}))
	for p := range bufferedPages {
		s.must(fmt.Sprint(bufferedValue(p), " | produce busy -p ", p))
	}
	endNodes(s, syscall.SIGKILL, node)
	check(s.t, os.Remove(filepath.Join(dir, ".ottla_reserve"))) // it has only zeros, and a start makes it again
}

// TestIncompleteTiered opens folders whose oldest records are only in the bucket beside them.
func TestIncompleteTiered(t *testing.T) {
	t.Parallel()
	eachFolder(t, "tiered", writeTiered, func(s *shell, m manifest) {
		s.must("storage verify $DIR/1")
		startGolden(s, m, inBucket)
		s.await("consume archive -e -f %o", "01234567")
		s.must("later | produce archive")
		s.expect("consume archive -e -f %o", "012345678")
	})
}

func writeTiered(s *shell, _ *manifest) {
	const tiering = " ottla.bucket.url=file://$DIR/data/bucket remote.log.manager.task.interval.ms=100 log.retention.check.interval.ms=100"
	node, ready := s.start("serve --data $DIR/data/1" + setFlags(small+plain+tiering))
	s.connectTo(ready(), "")
	s.must("topic create archive -c remote.storage.enable=true -c internal.segment.bytes=512 -c local.retention.bytes=1")
	for range 8 {
		s.must(strings.Repeat("a", 100) + " | produce archive -z none")
	}
	check(s.t, eventually(func() error {
		if _, err := os.Stat(filepath.Join(s.dir, "data", "1", "archive-0", logfile.SegmentName(0, logfile.LogSuffix))); err == nil {
			return errors.New("the first segment is not evicted")
		}
		return nil
	}))
	check(s.t, errors.Join(node.Process.Signal(syscall.SIGTERM), node.Wait()))
}
