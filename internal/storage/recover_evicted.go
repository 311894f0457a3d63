package storage

import (
	"path/filepath"
	"slices"

	"ottla/internal/storage/logfile"
)

// readEvicted makes the recovery treat the local start as the log start, until restoreEvicted.
func (r *recovery) readEvicted() (err error) {
	if _, ok := r.folder.Sizes[logfile.TierFile]; !ok {
		return r.checkNotEvicted()
	}
	r.evicted, err = logfile.ReadEvicted(r.log.env.fs, r.log.path)
	r.evicted.LogStart = max(r.evicted.LogStart, r.start)
	r.start, r.log.evictedTo = max(r.start, r.evicted.LocalStart), r.evicted.LocalStart
	return err
}

// checkNotEvicted refuses a folder that has lost its hidden TierFile. The log would begin at its
// first segment, and the bucket would then delete the earlier records. Only an eviction removes
// segments above the saved log start.
func (r *recovery) checkNotEvicted() error {
	l, d := r.log, r.log.dir
	d.mu.Lock()
	_, saved := d.starts[l.key()]
	d.mu.Unlock()
	_, restarting := r.folder.Sizes[logfile.RestartFile]
	if !d.hadEvicted || !saved || restarting || len(r.folder.Bases) == 0 || r.start >= slices.Min(r.folder.Bases) {
		return nil
	}
	// The journal and the evictions of other topics mark the dir too. A log that is not tiered has lost
	// its first segment. missStart reports that as damage, so the other segments stay in use.
	if untiered := d.manager.options.Untiered; untiered != nil && r.findsMissingStart() && untiered(l.tp.Topic) {
		return nil
	}
	return &logfile.CorruptError{
		File: filepath.Join(l.path, logfile.TierFile), Segment: -1, Offset: -1,
		Reason: "it is missing, and the first records are not on disk: copy it from the original folder, " +
			"or move the folder away if another replica is in sync",
	}
}

// mergeEvictedEpochs replaces the epochs below the local start. The checkpoint may be older than
// the eviction, and the batches that would correct it are gone.
func (r *recovery) mergeEvictedEpochs() {
	if r.evicted.LogStart >= r.evicted.LocalStart {
		return
	}
	merged := logfile.EpochCache{Entries: slices.Clone(r.evicted.Epochs)}
	for _, e := range r.log.epochs.Entries {
		if e.Start >= r.evicted.LocalStart {
			merged.AssignNewer(e.Epoch, e.Start)
		}
	}
	r.log.epochs.Entries = merged.Entries
}

// restoreEvicted extends the recovered log down to its log start.
func (r *recovery) restoreEvicted() {
	if r.evicted.LogStart >= r.evicted.LocalStart {
		return
	}
	if r.log.start > r.evicted.LocalStart {
		r.missFrom(r.evicted.LocalStart)
	}
	r.log.start = r.evicted.LogStart
	r.mergeEvictedEpochs()
}
