package storage

import (
	"strings"
	"syscall"
	"testing"

	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

func TestSeveralGoroutinesFillALargeFrame(t *testing.T) {
	const logs = 24
	for _, readFails := range []bool{false, true} {
		r := newJournalRig(t, logs, withJournalOf(16<<20), withoutSyncfs, func(o *Options) { o.Copiers = 4 })
		value := func(p int) string { return strings.Repeat(string(rune('a'+p)), 4*bytesPerCopier/logs) }
		for p := range logs {
			r.append(p, value(p))
		}
		wantEntries := logs
		if readFails {
			r.fs.Add(vfs.Rule{Op: vfs.OpRead, Path: "t-7/", Count: 1, Err: syscall.EIO})
			wantEntries = 0 // the round syncs the segments instead
		}
		r.round()
		if entries := must(logfile.SalvageJournal(r.lost(), journalPath))(t); len(entries) != wantEntries {
			t.Errorf("a read fails: %t; the journal has %d entries, want %d", readFails, len(entries), wantEntries)
		}
		after := r.powerLoss()
		for p := range logs {
			after.want(p, "first", value(p))
		}
	}
}
