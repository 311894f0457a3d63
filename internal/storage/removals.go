package storage

import (
	"fmt"
	"math"
	"path/filepath"

	"ottla/internal/record"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// removals is what a log knows of the tombstones and markers that compaction has removed. A replica
// that ends before one of them would keep for ever what it has cancelled. Log.mu guards it.
//
//  1. A pass saves the offset after the last one that it removes, before its swap.
//  2. A follower that gets batches with holes cannot tell what was there. It saves the leader's
//     high watermark. So the offset is passed on without the help of the leader, which may be Kafka.
//  3. If another program has compacted the log, the cleaner's checkpoint counts.
//
// Rejected: the cleaner's checkpoint alone. A busy log passes it during each restart of a follower.
type removals struct {
	// below is an offset above all of them.
	below int64
	// saved is the content of logfile.RemovalsFile.
	saved savedRemovals
	// followers are those that fetch from outside the ISR, see removals_follower.go.
	followers []catchingUp
}

// savedRemovals is valid while the cleaner's checkpoint is at most cleaned.
type savedRemovals struct{ below, cleaned int64 }

// loadRemovals reads the file and does step 3, after the recovery.
func (l *Log) loadRemovals(folder logfile.Folder) error {
	r := &l.removals
	if _, ok := folder.Sizes[logfile.RemovalsFile]; ok {
		name := filepath.Join(l.path, logfile.RemovalsFile)
		text, err := vfs.ReadFile(l.env.fs, name)
		if err != nil {
			return err
		}
		if _, err := fmt.Sscanf(string(text), "%d %d\n", &r.saved.below, &r.saved.cleaned); err != nil {
			l.env.log.Warn("cannot use a file; followers that are behind will be copied anew", "file", name, "err", err)
			r.saved = savedRemovals{below: math.MaxInt64}
		}
	}
	r.below = r.saved.below
	if l.cleaned > r.saved.cleaned {
		r.below = max(r.below, l.cleaned)
	}
	r.below = min(r.below, l.end)
	return nil
}

// removalsToSave returns the content of the file after a removal below an offset.
func (l *Log) removalsToSave(below int64) (s savedRemovals, changed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s = savedRemovals{max(below, l.removals.below), max(l.cleaned, l.reach.upTo)}
	return s, s != l.removals.saved
}

func (l *Log) writeRemovals(s savedRemovals) error {
	return vfs.WriteFileAtomic(l.env.fs, filepath.Join(l.path, logfile.RemovalsFile), fmt.Appendln(nil, s.below, s.cleaned), 0o644)
}

// saveRemovals must precede removed. The caller holds reshaping.
func (l *Log) saveRemovals(below int64) error {
	s, changed := l.removalsToSave(below)
	if !changed {
		return nil
	}
	if err := l.writeRemovals(s); err != nil {
		return l.dir.writeFailed(err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.removals.saved = s
	return nil
}

// removed notes a removal below an offset.
func (r *removals) removed(below int64) {
	r.below = max(r.below, below)
	for i := range r.followers {
		r.followers[i].missedBelow = max(r.followers[i].missedBelow, below)
	}
}

// InheritRemovals does step 2. It must precede AppendFetched of the batches.
func (l *Log) InheritRemovals(batches []byte, highWatermark int64) error {
	l.mu.Lock()
	end, known := l.end, l.removals.below
	l.mu.Unlock()
	if end >= highWatermark || !l.config.Load().Compact || endOfHoles(batches, end) <= known {
		return nil
	}
	l.reshaping.Lock()
	defer l.reshaping.Unlock()
	if err := l.ensureFolder(); err != nil {
		return err
	}
	if err := l.saveRemovals(highWatermark); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.removals.removed(highWatermark)
	return nil
}

func (l *Log) ensureFolder() error {
	l.write.Lock()
	defer l.write.Unlock()
	if err := l.usable(); err != nil {
		return err
	}
	return l.putOnDisk()
}

// endOfHoles returns an offset above all from next on that have no record in the batches, or 0.
func endOfHoles(batches []byte, next int64) (end int64) {
	for len(batches) >= record.HeaderLen {
		b, rest, err := record.Next(batches)
		switch {
		case err != nil:
			return end
		case b.Count() <= b.LastOffsetDelta():
			end = b.NextOffset()
		case b.BaseOffset() > next:
			end = b.BaseOffset()
		}
		batches, next = rest, b.NextOffset()
	}
	return end
}
