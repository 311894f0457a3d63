package replica

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"ottla/internal/storage"
)

// Follower writes what a fetcher gets from one leader in one leader epoch to the log. When the epoch
// ends, its methods change nothing and return ErrFencedLeaderEpoch. So a late response never reaches
// the log. One goroutine at a time may change the log.
type Follower struct {
	Partition     *Partition
	Leader, Epoch int32
	// Log is the partition's log. A new log gets a new Follower.
	Log *storage.Log

	// begun is true after the first call of Position.
	begun bool
	// matched is true once the leader has sent a response without a divergence.
	matched bool
	// committed is the leader's high watermark in the last response.
	committed int64
	lag       atomic.Int64
	// flushed is the function of SignalFlushes, or nil. It is guarded by Partition.mu.
	flushed func()
}

// Follower returns the current follower; nil if this node leads, if nobody does,
// or if the partition is closed.
func (p *Partition) Follower() *Follower {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.follower
}

// follow makes this replica a follower of the current leader. Called with mu held.
func (p *Partition) follow() {
	p.follower = &Follower{Partition: p, Leader: p.state.leader, Epoch: p.state.leaderEpoch, Log: p.Log()}
}

// InSync tells whether this replica is in the ISR.
func (f *Follower) InSync() bool { return f.Partition.InISR(f.Partition.node) }

// Throttled tells whether follower.replication.throttled.rate applies. It never
// applies to the ISR.
func (f *Follower) Throttled() bool {
	p, s := f.Partition, f.Partition.current()
	return !slices.Contains(s.isr, p.node) && s.config.FollowerThrottled.Has(p.tp.Partition, p.node)
}

// Lag is the number of offsets that the log was behind the leader's high watermark
// after the last response.
func (f *Follower) Lag() int64 { return f.lag.Load() }

// write runs change, unless this Follower's epoch has ended. A change of leadership waits until change
// returns.
func (f *Follower) write(change func(*storage.Log) error) error {
	p := f.Partition
	p.mu.Lock()
	if p.follower != f {
		p.mu.Unlock()
		return ErrFencedLeaderEpoch
	}
	p.beginWrite()
	p.mu.Unlock()
	err := change(f.Log)
	p.mu.Lock()
	if hw := p.Log().HighWatermark(); p.hw.Swap(hw) != hw {
		p.reportCommit()
	}
	p.endWrite()
	p.mu.Unlock()
	if err != nil {
		p.leaveIfFull(err)
	}
	return err
}

// Position returns where the next fetch begins. The leader counts that offset as stored, so Position
// first flushes the records that must be durable.
//
// An offset below the leader's high watermark need not be durable. The high watermark
// never falls within an epoch, so such an offset commits nothing, and does not admit the
// replica to the ISR (R9).
func (f *Follower) Position() (Position, error) { return f.position(true) }

// ReadPosition is Position without the flush. The leader must not count that offset, but only the result
// of Stored.
func (f *Follower) ReadPosition() (Position, error) { return f.position(false) }

func (f *Follower) position(flush bool) (at Position, err error) {
	err = f.write(func(log *storage.Log) error {
		end := log.EndOffset()
		if !f.begun {
			if err := log.TruncateTo(end); err != nil { // drops an epoch without records
				return err
			}
			f.begun = true
		}
		at = Position{LeaderEpoch: f.Epoch, LastEpoch: log.LatestEpoch(), Offset: end, LogStart: log.SavedStartOffset()}
		if flush && f.MustFlush() {
			return log.Flush()
		}
		return nil
	})
	return at, err
}

// Stored returns how far the records below end count for the high watermark. It returns false when the
// epoch has ended, because the log may have other records at those offsets by then. Any goroutine may call it.
func (f *Follower) Stored(end int64) (offset int64, ok bool) {
	p := f.Partition
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.awaitsFlush(f.Log, end) {
		end = min(end, f.Log.FlushedOffset())
	}
	return end, p.follower == f
}

// SignalFlushes has each flush of the log call signal, until the epoch ends. signal must not block.
func (f *Follower) SignalFlushes(signal func()) {
	f.Partition.mu.Lock()
	defer f.Partition.mu.Unlock()
	f.flushed = signal
}

// signalFlush is called with Partition.mu held. f may be nil.
func (f *Follower) signalFlush() {
	if f != nil && f.flushed != nil {
		f.flushed()
	}
}

// MustFlush tells whether Position would wait for a flush.
func (f *Follower) MustFlush() bool {
	end := f.Log.EndOffset()
	return end >= f.committed && f.Partition.awaitsFlush(f.Log, end)
}

// Append applies a response without a divergence: it appends the batches from Position on, if any, and
// follows the leader's high watermark and log start. After batches the caller must call
// storage.FlushAhead, FlushFetched or FlushBehind. It returns the errors of storage.Log.AppendFetched.
func (f *Follower) Append(batches []byte, highWatermark, logStart int64) error {
	return f.write(func(log *storage.Log) error {
		// A leader has forgotten the epochs below its log start, so it finds no divergence there.
		if end := log.EndOffset(); !f.matched && end == logStart && log.HighWatermark() < end {
			if err := log.TruncateFullyAndStartAt(logStart); err != nil {
				return err
			}
		}
		f.matched = true
		// The leader's offsets are applied even after a failed append, because on a full disk a new log
		// start frees space.
		err := log.InheritRemovals(batches, highWatermark)
		if err == nil {
			err = log.AppendFetched(batches, f.Epoch)
		}
		end := log.EndOffset()
		f.committed = highWatermark
		f.lag.Store(max(0, highWatermark-end))
		committed := max(min(highWatermark, end), log.HighWatermark())
		log.SetHighWatermark(committed)
		if start := min(logStart, committed); start > log.StartOffset() {
			return errors.Join(err, log.IncrementStartOffset(start))
		}
		return err
	})
}

// Truncate handles the leader's answer that the logs diverge. It truncates the log to the end of the
// epoch, here or on the leader, whichever is lower (KIP-101, KIP-279). The next fetch may diverge
// again, in an earlier epoch. Records that may have been acknowledged are kept (cuts.go).
func (f *Follower) Truncate(leader EpochEnd) error {
	p := f.Partition
	return f.write(func(log *storage.Log) error {
		to, elected, suspect := leader.EndOffset, p.options.cuts.electionsOf(p), int64(0)
		if elected == someFromELR { // a clean stop has forgotten what was promised
			suspect = log.EndOffset()
		}
		defer f.breakPromises(suspect)
		if to == 0 && log.Config().Compact && p.hw.Load() > 0 { // see ReadForFollower
			if elected == someUnclean { // a leader that began empty answers in the same way
				f.keep(log.LocalStartOffset())
			}
			p.options.Log.Warn("discarding a compacted log to copy the leader's", "topic", p.tp.Topic, "partition", p.tp.Partition, "leader", f.Leader)
			return log.TruncateFullyAndStartAt(0)
		}
		if _, own := log.EpochEnd(leader.LeaderEpoch); own >= 0 {
			to = min(to, own)
		}
		if to < p.hw.Load() || elected != allClean {
			f.keep(to)
		}
		return p.truncateTo(to)
	})
}

// truncateTo truncates the log, possibly below the high watermark. It lowers that first, because the log
// is shorter long before the truncation is durable. Nothing else may write the log.
func (p *Partition) truncateTo(offset int64) error {
	lower := func(to int64) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.hw.Store(min(p.hw.Load(), to))
	}
	lower(offset)
	err := p.Log().TruncateTo(offset)
	lower(p.Log().HighWatermark()) // offset may be inside a batch
	return err
}

// Restart handles the leader's answer that Position is out of range. The log begins again at the
// leader's log start, if it has no record from there on.
func (f *Follower) Restart(logStart int64) error {
	return f.write(func(log *storage.Log) error {
		if end := log.EndOffset(); logStart < 0 || end == logStart || end > logStart && log.StartOffset() < end {
			return fmt.Errorf("%w: the leader refused offset %d, and its log starts at %d", storage.ErrOffsetOutOfRange, end, logStart)
		}
		return log.TruncateFullyAndStartAt(logStart)
	})
}
