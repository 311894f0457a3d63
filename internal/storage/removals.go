package storage

import (
	"fmt"
	"path/filepath"

	"ottla/internal/record"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// removals is what a log knows about the tombstones and markers that compaction has removed. A follower
// whose log ends before one of them would never fetch it, and so would keep the deleted or aborted
// records for ever. Log.mu guards it.
//
// The log learns of removals in three ways. A pass saves the offset after the last one that it removes,
// before it swaps its segments. A follower that gets batches with gaps cannot tell what was there, so
// it saves the leader's high watermark. That needs no help from the leader, which may be Kafka. And if
// another program has compacted the log, the offset in the cleaner's checkpoint file is used.
//
// Rejected: using only the cleaner's checkpoint file. In a busy log, that offset passes a follower
// during each of its restarts.
type removals struct {
	// below is an offset above all removed tombstones and markers.
	below int64
	// saved is the content of logfile.RemovalsFile.
	saved savedRemovals
	// followers are those that fetch from outside the ISR, see removals_follower.go.
	followers []catchingUp
}

// savedRemovals has removals.below, and the end of the compaction that it covers. If the cleaner's
// checkpoint file is beyond that end, another program has compacted the log since.
type savedRemovals struct{ below, cleaned int64 }

// loadRemovals sets removals.below after the recovery: from its file, or from the cleaner's checkpoint
// file if another program has compacted the log.
func (l *Log) loadRemovals(folder logfile.Folder) error {
	r := &l.removals
	if _, ok := folder.Sizes[logfile.RemovalsFile]; ok {
		name := filepath.Join(l.path, logfile.RemovalsFile)
		text, err := vfs.ReadFile(l.env.fs, name)
		if err != nil {
			return err
		}
		if _, err := fmt.Sscanf(string(text), "%d %d\n", &r.saved.below, &r.saved.cleaned); err != nil || logfile.CheckText(text) != nil {
			l.env.repaired(name, "it was damaged, and was written again; followers that are behind will be copied anew")
			r.saved = savedRemovals{l.end, l.cleaned}
			if err := l.writeRemovals(r.saved); err != nil && !IsTransient(err) {
				return err
			}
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
	return vfs.WriteFileAtomic(l.env.fs, filepath.Join(l.path, logfile.RemovalsFile), logfile.WithTextChecksum(fmt.Appendln(nil, s.below, s.cleaned)), 0o644)
}

// saveRemovals durably records a removal below an offset. It must be called before removals.removed.
// The caller holds reshaping.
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

// InheritRemovals records that the leader may have removed tombstones or markers below its high
// watermark, if the batches have gaps. A follower must call it before AppendFetched of those batches.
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

// endOfHoles returns the offset after the last gap in batches that should begin at next, or 0 without a
// gap. For a batch that lacks records, that is the end of the batch.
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
