package sim

import (
	"cmp"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"

	"ottla/internal/metadata"
	"ottla/internal/record"
	"ottla/internal/sim/plan"
	"ottla/internal/storage"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

const metadataDir = dataDir + "/__cluster_metadata-0"

// checkDurable checks that a majority of the voters would keep a committed image
// and its epoch if all lost their power now. So a missing fsync is found without a
// power loss at the right moment.
func (w *world) checkDurable(img *metadata.Image) {
	if len(w.machines) > len(w.plan.Roles) || w.rebuilt {
		return // the voters have changed
	}
	voters, withEpoch, withRecords := 0, 0, 0
	for _, m := range w.machines {
		if !m.voter {
			continue
		}
		if m.wiped || m.damaged && w.plan.Damage != nil {
			return // it may have acknowledged the records before
		}
		voters++
		left := m.disk.mem.CrashClone(vfs.CrashOptions{Only: metadataDir})
		if quorumEpoch(left) >= img.Epoch {
			withEpoch++
		}
		if endOnDisk(left, metadataDir) > img.Offset {
			withRecords++
		}
	}
	w.check("M2", 2*withEpoch > voters, "epoch %d has a leader and is durable on %d of %d voters", img.Epoch, withEpoch, voters)
	w.check("M6", 2*withRecords > voters, "offset %d is committed and durable on %d of %d voters", img.Offset, withRecords, voters)
}

// quorumEpoch returns the epoch in quorum-state, -1 if it cannot be read.
func quorumEpoch(disk vfs.FS) int32 {
	content, _ := vfs.ReadFile(disk, metadataDir+"/quorum-state")
	state, err := metadata.ParseQuorumState(content)
	if err != nil {
		return -1
	}
	return state.LeaderEpoch
}

// checkFlushed checks that a power loss would leave what a log calls flushed.
func (m *machine) checkFlushed(r placed, log *storage.Log) {
	dir, start, flushed := log.Path(), log.LocalStartOffset(), log.FlushedOffset()
	if m.damaged || flushed <= start || m.plan.Volume != nil { // its journal is too large to read each time
		return
	}
	left := endOnDisk(m.disk.mem.CrashClone(vfs.CrashOptions{Only: dir}), dir)
	if left < flushed {
		if endOnDisk(m.disk.mem, dir) < flushed {
			m.reach("in-buffer")
		}
		left = m.endWithJournal(dir, left)
	}
	m.check("P12", left >= flushed || m.losesRecords(log, dir, flushed), "%v counts offset %d as flushed, but only %d is durable", r, flushed, left)
}

// losesRecords tells whether a log is being truncated or deleted, and so lacks the records below an
// offset before a power loss, too. With a buffer its files may also lack those that wait.
func (m *machine) losesRecords(log *storage.Log, dir string, offset int64) bool {
	if _, err := m.disk.mem.Stat(dir); err != nil || log.FlushedOffset() < offset || log.LocalStartOffset() >= offset {
		return true
	}
	return cmp.Or(m.plan.Settings[plan.WriteBuffer], "0") == "0" && endOnDisk(m.disk.mem, dir) < offset
}

// endWithJournal returns how far the durable entries of the journal continue a log that ends at end.
func (m *machine) endWithJournal(dir string, end int64) int64 {
	name := path.Join(path.Dir(dir), logfile.JournalFile)
	entries, _ := logfile.ReadJournal(m.disk.mem.CrashClone(vfs.CrashOptions{Only: name}), name)
	disk := m.disk.mem.CrashClone(vfs.CrashOptions{Only: dir})
	disk.SetCapacity(0)
	for _, e := range entries {
		segment := path.Join(path.Dir(dir), logfile.PartitionDirName(e.Topic, e.Partition), logfile.SegmentName(e.Segment, logfile.LogSuffix))
		if path.Dir(segment) != dir {
			continue
		}
		flag := os.O_RDWR
		if e.Segment == 0 && e.Pos == 0 && disk.MkdirAll(path.Dir(segment), 0o755) == nil { // it begins a new log
			flag |= os.O_CREATE
		}
		if f, err := disk.OpenFile(segment, flag, 0o644); err == nil {
			m.reach("only-in-journal")
			size, _ := f.Size()
			m.check("P12", e.Pos <= size || !isLastSegment(disk, segment), "a replay would leave a gap from %d to %d in %s of %s", size, e.Pos, segment, m.name)
			_, _ = f.WriteAt(e.Batches, e.Pos) // what cannot be written does not count
		}
	}
	return max(end, endOnDisk(disk, dir))
}

// isLastSegment tells whether a replay would write to a segment. Compaction may have shortened the others.
func isLastSegment(disk vfs.FS, segment string) bool {
	folder, err := logfile.ListFolder(disk, path.Dir(segment))
	return err == nil && logfile.SegmentName(slices.Max(folder.Bases), logfile.LogSuffix) == path.Base(segment)
}

// checkOvertaken checks the logs that were changed during an fsync, by their folders.
func (m *machine) checkOvertaken(p *process, changed func(dir string) bool) {
	if p == nil {
		return // a restore writes the disk
	}
	defer withoutNaps()()
	for id, v := range p.replicas {
		log := v.partition.Log()
		if !changed(log.Path()) {
			continue
		}
		// A replica that was removed and added again has a new log at the old path.
		if current, _ := p.node.Inspect().Replicas.Partition(id.Topic, id.Partition); current == v.partition {
			m.checkFlushed(placed{m, v}, log)
		}
	}
}

// checkBlame is called when a node doubts a log or reports a damaged file. Crashes alone must cause neither.
func (m *machine) checkBlame(how string) {
	m.check("false-doubt", m.damaged || m.wiped || m.catalogLost, "%s has no damaged file: %s", m.name, how)
}

// checkRemoval checks that a snapshot of the metadata is removed only when another
// one is durable.
func (m *machine) checkRemoval(name string) {
	if path.Dir(name) != metadataDir || path.Ext(name) != ".checkpoint" {
		return
	}
	defer withoutNaps()()
	files, _ := m.disk.mem.CrashClone(vfs.CrashOptions{Only: metadataDir}).ReadDir(metadataDir)
	replaced := false
	for _, f := range files {
		replaced = replaced || path.Ext(f.Name()) == ".checkpoint" && f.Name() != path.Base(name)
	}
	m.check("M8", replaced, "%s removes %s and has no other durable snapshot", m.name, name)
}

// endOnDisk returns the offset after the last batch or metadata snapshot in the
// folder of a log. What cannot be read does not count.
func endOnDisk(disk vfs.FS, dir string) int64 {
	var snapshot, end int64
	files, _ := disk.ReadDir(dir)
	for _, f := range slices.Backward(files) {
		switch kind := path.Ext(f.Name()); {
		case kind == ".checkpoint" && snapshot == 0:
			offset, _, _ := strings.Cut(f.Name(), "-")
			snapshot, _ = strconv.ParseInt(offset, 10, 64)
		case kind == ".log" && end == 0:
			content, _ := vfs.ReadFile(disk, dir+"/"+f.Name())
			for b, rest, err := record.Next(content); err == nil; b, rest, err = record.Next(rest) {
				end = max(end, b.NextOffset())
			}
		}
	}
	return max(snapshot, end)
}
