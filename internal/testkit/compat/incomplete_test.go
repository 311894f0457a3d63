package compat

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

var incompleteName = flag.String("incomplete", "", "let -program write testdata/journals/`name` and testdata/tiered/name")

// eachFolder runs write for a new release. Otherwise it runs test on a copy of each stored folder of a kind.
func eachFolder(t *testing.T, kind string, write func(*shell), test func(*shell, manifest)) {
	if *incompleteName != "" {
		s := newShell(t)
		write(s)
		saveGolden(s, manifest{Written: time.Now().UTC()}, filepath.Join("testdata", kind, *incompleteName))
		return
	}
	dirs, _ := filepath.Glob(filepath.Join("testdata", kind, "*"))
	if len(dirs) == 0 {
		t.Fatal("no stored folder")
	}
	for _, dir := range dirs {
		t.Run(filepath.Base(dir), func(t *testing.T) {
			s := newShell(t)
			test(s, copyGolden(s, dir))
		})
	}
}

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
		if kept, _ := filepath.Glob(filepath.Join(s.dir, "1", "*"+logfile.CutSuffix)); len(kept) > 0 {
			s.t.Errorf("the start has kept %v", kept)
		}
	})
}

// writeJournal kills a node, and cuts off what its segments have not synced, as a power loss does.
func writeJournal(s *shell) {
	node, ready := s.start("serve --data $DIR/data/1" + setFlags(small+plain+" ottla.journal.bytes=98304"))
	s.connectTo(ready(), "")
	storeTopics(s)
	s.must("topic create newest")
	for i := range 4 {
		s.must(fmt.Sprint(i, " | produce newest"))
	}
	check(s.t, node.Process.Kill())
	_ = node.Wait() // it reports the signal
	dir := filepath.Join(s.dir, "data", "1")
	entries, err := logfile.ReadJournal(vfs.OS{}, filepath.Join(dir, logfile.JournalFile))
	check(s.t, err)
	for _, e := range slices.Backward(entries) {
		folder := filepath.Join(dir, logfile.PartitionDirName(e.Topic, e.Partition))
		check(s.t, os.Truncate(filepath.Join(folder, logfile.SegmentName(e.Segment, logfile.LogSuffix)), e.Pos))
	}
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

func writeTiered(s *shell) {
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
