package sim

import (
	"bytes"
	"cmp"
	"maps"
	"path"
	"slices"
	"time"

	"ottla/internal/datadir"
	"ottla/internal/record"
	"ottla/internal/storage/logfile"
	"ottla/internal/testkit/damage"
)

// drawDamage draws the kind of file first, so that the many indexes do not crowd out the one quorum-state.
// Segments have the most ways to fail, and get a third of the draws.
func (m *machine) drawDamage(files, older, recorded damage.Files) (damage.Change, bool) {
	byKind := files.ByKind()
	kinds := slices.Sorted(maps.Keys(byKind))
	for range 200 {
		kind := kinds[m.rand.IntN(len(kinds))]
		if m.rand.IntN(3) == 0 {
			kind = []string{"partition/N.log", "partition/N.log", "metadata/N.log"}[m.rand.IntN(3)]
		}
		kind = cmp.Or(m.plan.Damage.File, kind)
		fault := cmp.Or(damage.Fault(m.plan.Damage.Fault), damage.Faults[m.rand.IntN(len(damage.Faults))])
		if names := byKind[kind]; len(names) > 0 {
			name := names[m.rand.IntN(len(names))]
			change, ok := files.Draw(m.rand, fault, name, older)
			if ok && detectable(change, fault, files, recorded) && !m.hitsOnlyCopy(name, fault, change, files) {
				m.result.Coverage["damaged:"+kind]++
				m.result.Coverage["damage:"+string(fault)]++
				return change, true
			}
		}
	}
	return damage.Change{}, false
}

// detectable is false if a change may take only what the node wrote just before its crash. That looks
// like a write that never ended. To tell the two apart, each acknowledgement would need a further write.
func detectable(c damage.Change, fault damage.Fault, files, recorded damage.Files) bool {
	onlyTail, hitsRecorded := false, false
	for _, name := range slices.Concat(slices.Collect(maps.Keys(c.Written)), c.Removed) {
		switch was, is := files[name], c.Written[name]; {
		case path.Ext(name) == logfile.LogSuffix && len(was) > 0:
			onlyTail = true
			hitsRecorded = hitsRecorded || commonPrefix(was, is) < commonPrefix(was, recorded[name])
		case path.Base(name) == logfile.JournalFile && fault == damage.Flip:
			block := commonPrefix(was, is) / logfile.JournalBlock * logfile.JournalBlock // the journal is a ring
			old := recorded[name][min(block, len(recorded[name])):]
			onlyTail, hitsRecorded = true, commonPrefix(was[block:], old) >= logfile.JournalBlock
		case (path.Base(name) == "quorum-state" || path.Base(name) == logfile.JournalFile) && fault == damage.OlderFile:
			onlyTail, hitsRecorded = true, recorded[name] != nil && !bytes.Equal(is, recorded[name])
		}
	}
	return !onlyTail || hitsRecorded
}

// hitsOnlyCopy tells whether a change leaves a hole in records that are not committed. No other replica may
// have them, and only an operator may give such records up. A missing end is no hole.
func (m *machine) hitsOnlyCopy(name string, fault damage.Fault, c damage.Change, files damage.Files) bool {
	if path.Base(name) == logfile.JournalFile {
		return m.soleCompleteReplica()
	}
	later := func(other string) bool { return path.Dir(other) == path.Dir(name) && other > name }
	if path.Ext(name) != logfile.LogSuffix || fault == damage.OlderFolder || fault != damage.Flip && !slices.ContainsFunc(files.ByKind()[damage.Kind(name)], later) {
		return false
	}
	end := batchEnd(files[name], len(files[name])) // of the damaged batches
	if fault == damage.Flip {
		end = batchEnd(files[name], commonPrefix(files[name], c.Written[name]))
	}
	for _, log := range m.logs {
		if log.String() == path.Base(path.Dir(name)) && log.end < end {
			return true
		}
	}
	return false
}

// batchEnd returns the offset after the batch that has a byte of a segment, or after the last batch.
func batchEnd(segment []byte, at int) (end int64) {
	for b, rest, err := record.Next(segment); err == nil; b, rest, err = record.Next(rest) {
		if end = b.NextOffset(); len(segment)-len(rest) > at {
			break
		}
	}
	return end
}

// soleCompleteReplica is true if a partition was created while its other brokers were down. As the
// node does, it also counts a creation that is not committed.
func (m *machine) soleCompleteReplica() bool {
	cfg, _ := m.config() // a start reports the error
	img, err := datadir.ReadImage(cfg, datadir.Env{FS: m.copyDisk(), Now: time.Now})
	if err != nil {
		return false
	}
	for t := range img.Topics() {
		for p := range t.Partitions() {
			if slices.Equal(slices.Concat(p.ISR, p.ELR), []int32{m.id}) {
				return true
			}
		}
	}
	return false
}

func commonPrefix(a, b []byte) (n int) {
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return n
}
