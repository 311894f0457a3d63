package storage

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"ottla/internal/health"
	"ottla/internal/storage/inspect"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

func TestJournalDeletedWhileInUse(t *testing.T) {
	for _, slip := range []func(vfs.FS) error{
		func(disk vfs.FS) error { return disk.Remove(journalPath) },
		func(disk vfs.FS) error { return must(disk.OpenFile(journalPath, os.O_RDWR|os.O_TRUNC, 0))(t).Close() },
	} {
		r := newBufferRig(t, 2, 16)
		r.acksAll(0, "before")
		r.must(slip(r.mem))
		r.acksAll(0, "unnoticed")
		r.m.checkJournals()
		r.acksAll(0, "after")
		r.afterCrash(1).want(0, "first", "before", "unnoticed", "after")

		r.journal().maintain()
		r.round("new journal")
		r.afterCrash(0).want(0, "first", "before", "unnoticed", "after", "new journal")
	}
}

func TestRecordsOfTheJournalAreNotOverlooked(t *testing.T) {
	r := newBufferRig(t, 2, 16)
	r.acksAll(0, "only in the journal")
	r.must(r.m.dirs[0].writeFlushed())
	killed := r.mem.CrashClone(vfs.CrashOptions{KeepProbability: 1})
	want := func(problem string) {
		t.Helper()
		for path, count := range map[string]int{"/data": 1, "/data/t-0": 1, "/data/t-1": 0} {
			got := must(inspect.Verify(path, inspect.VerifyOptions{FS: killed}))(t)
			if len(got) != count || strings.Count(fmt.Sprint(got), problem) != count {
				t.Errorf("%s: want %d times %q, got %v", path, count, problem, got)
			}
		}
	}
	want("start and stop Ottla")
	r.must(killed.Remove(journalPath))
	r.must(killed.Remove("/data/" + logfile.JournalNeededFile))
	want("offsets from 1 to 1 are missing, although they were flushed")

	warnings := openJournalRig(t, killed).m.Warnings(1, nil)
	if !slices.ContainsFunc(warnings, func(f health.Finding) bool { return f.Code == health.RecordsDamaged && f.Detail == "t-0 from offset 1" }) {
		t.Errorf("health does not name the gap: %v", warnings)
	}
}
