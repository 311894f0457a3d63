package storage

import (
	"slices"

	"ottla/internal/storage/logfile"
)

// readEvicted makes the recovery treat the local start as the log start, until restoreEvicted.
func (r *recovery) readEvicted() (err error) {
	if _, ok := r.folder.Sizes[logfile.TierFile]; !ok {
		return nil
	}
	r.evicted, err = logfile.ReadEvicted(r.log.env.fs, r.log.path)
	r.evicted.LogStart = max(r.evicted.LogStart, r.start)
	r.start, r.log.evictedTo = max(r.start, r.evicted.LocalStart), r.evicted.LocalStart
	return err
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
