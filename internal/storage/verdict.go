package storage

import (
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// Verdict is what the start has found out about a replica. One that is Incomplete must not lead while
// another replica may have its records; replica/doubt.go acts on that.
type Verdict struct {
	logfile.Verdict
	// File is the damaged file, or the folder of the log.
	File string
}

// doubts keeps the verdict on a log that is Short or Foreign. A recovery continues the log after the
// missing offsets, and the next checkpoint forgets them. So an empty file END.INTACT.doubt keeps the
// verdict until EndDoubt. END is the log end when it was written.
type doubts struct {
	Verdict
	// markers are the names of those files.
	markers []string
}

// Verdict returns the verdict on a partition. One that is Incomplete lasts until EndDoubt or ForgetMissing.
func (m *Manager) Verdict(tp TopicPartition) Verdict {
	var v Verdict
	if l := m.Log(tp.Topic, tp.Partition); l != nil {
		v = l.verdict()
	}
	if d := m.missingFrom(tp); d != nil && !v.Incomplete() {
		path := d.partitionPath(logfile.PartitionKey{Topic: tp.Topic, Partition: tp.Partition})
		return Verdict{logfile.Verdict{Condition: logfile.Absent, Reason: "the folder is missing"}, path}
	}
	return v
}

func (l *Log) verdict() Verdict {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.doubts != nil {
		return l.doubts.Verdict
	}
	var x logfile.Expected // the start has compared the rest
	return Verdict{x.Judge(logfile.Found{Start: l.start, Intact: l.end, End: l.end, Holes: len(l.damage) > 0}), l.path}
}

// InDoubt tells whether any log is Short or Foreign.
func (m *Manager) InDoubt() bool {
	return slices.ContainsFunc(m.list(nil), func(l *Log) bool { return l.verdict().Incomplete() })
}

// judge durably notes the verdict on the scanned log. It must run before the recovery changes anything
// that shows the damage.
func (r *recovery) judge() error {
	l := r.log
	if !l.keepsDamage() {
		return nil
	}
	if err := r.readDoubts(); err != nil {
		return err
	}
	found := r.found
	found.Folder, found.Start, found.Intact, found.End, found.Holes = r.folder, l.start, l.end, l.end, len(l.damage) > 0
	var last Damage
	for _, d := range slices.Backward(l.damage) {
		if d.To >= found.Intact && d.From < found.Intact {
			found.Intact, last = d.From, d
		}
	}
	v := Verdict{r.expected.Judge(found), l.path}
	if !v.Incomplete() {
		return nil
	}
	if v.Condition == logfile.Short && last.File != "" {
		v.File, v.Reason = last.File, last.Reason
	}
	return l.raiseDoubt(v)
}

// readDoubts finds the markers of earlier starts. An earlier release or Kafka leaves them in place, so
// INTACT counts only if nothing was appended or truncated since.
func (r *recovery) readDoubts() error {
	l := r.log
	for name := range r.folder.Sizes {
		if !strings.HasSuffix(name, logfile.DoubtSuffix) {
			continue
		}
		end, suffix, _ := logfile.ParseSegmentName(name)
		intact, err := strconv.ParseInt(strings.Trim(strings.TrimSuffix(suffix, logfile.DoubtSuffix), "."), 10, 64)
		if err != nil || end != l.end || l.active().size > 0 {
			intact = l.end
		} else if intact < end && l.wholeFrom(intact) { // an operator has put the file back
			if err := l.env.fs.Remove(filepath.Join(l.path, name)); err != nil {
				return err
			}
			l.names++
			continue
		}
		l.addDoubt(l.short("an earlier start found its end missing or damaged", intact), name)
	}
	return nil
}

// wholeFrom tells whether valid batches reach from an offset to the log end.
func (l *Log) wholeFrom(offset int64) bool {
	epoch := l.epochs.At(offset - 1)
	for _, s := range l.segments[floor(l.segments, offset):] {
		err := l.walk(s, 0, l.env.scan, func(scan *logfile.Scanner) error {
			if b := scan.Header; b.BaseOffset() >= offset && b.LeaderEpoch() >= epoch {
				offset, epoch = b.NextOffset(), b.LeaderEpoch()
				return scan.CheckCRC()
			}
			return nil
		})
		if err != nil {
			return false
		}
	}
	return offset == l.end
}

func (l *Log) short(reason string, intact int64) Verdict {
	return Verdict{logfile.Verdict{Condition: logfile.Short, Reason: reason, Intact: intact}, l.path}
}

// isForeign is true from a start that has found other batches than the log had until a truncation. The
// caller holds mu.
func (l *Log) isForeign() bool { return l.doubts != nil && l.doubts.Condition == logfile.Foreign }

// addDoubt merges a doubt with the known one. The caller holds mu or owns the log.
func (l *Log) addDoubt(d Verdict, marker string) {
	var markers []string
	if old := l.doubts; old != nil {
		d.Condition, d.Intact, markers = max(d.Condition, old.Condition), min(d.Intact, old.Intact), old.markers
	}
	d.Intact = max(d.Intact, l.localStart())
	l.doubts = &doubts{d, append(markers, marker)}
}

// RaiseDoubt durably notes a doubt that only the metadata can show.
func (l *Log) RaiseDoubt(reason string) error {
	l.write.Lock()
	defer l.write.Unlock()
	if err := l.usable(); err != nil {
		return err
	}
	return l.raiseDoubt(l.short(reason, l.end))
}

// raiseDoubt notes the doubt in memory even if it returns an error. The caller holds write or owns the log.
func (l *Log) raiseDoubt(d Verdict) error {
	name := logfile.SegmentName(l.end, fmt.Sprintf(".%d%s", d.Intact, logfile.DoubtSuffix))
	l.mu.Lock()
	l.addDoubt(d, name)
	l.mu.Unlock()
	if err := writeFile(l.env.fs, filepath.Join(l.path, name), nil); err != nil {
		return err
	}
	return l.env.fs.SyncDir(l.path)
}

// EndDoubt durably forgets the doubt. If that fails, the next start has the doubt again, which is safe.
func (l *Log) EndDoubt() error {
	l.write.Lock()
	defer l.write.Unlock()
	l.mu.Lock()
	ended := l.doubts
	l.doubts = nil
	l.mu.Unlock()
	if ended == nil {
		return nil
	}
	if err := l.usable(); err != nil {
		return err
	}
	for _, name := range ended.markers {
		if err := vfs.IgnoreNotExist(l.env.fs.Remove(filepath.Join(l.path, name))); err != nil {
			return l.dir.writeFailed(err)
		}
	}
	return l.dir.fail(l.env.fs.SyncDir(l.path))
}
