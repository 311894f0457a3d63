package share

import (
	"cmp"
	"slices"
	"time"

	"ottla/internal/record"
	"ottla/internal/replica"
	"ottla/internal/share/inflight"
	"ottla/internal/storage"
)

// A group with ottla.share.order=key reads each record batch twice or more: once ahead of the
// deliveries for its keys, and again for each fetch that acquires some of its records. The
// rule itself is in inflight/order.go.
//
// The callers of the methods of partition and source in this file hold partition.mu.

const (
	// keyReadBytes is how much of the log one try of a fetch reads for keys.
	keyReadBytes = 1 << 20
	// keyKeepTime is how long the keys outlast the last session. A caller over HTTP has no session
	// between its requests, and an operator wants to see the record on which the workers have crashed.
	keyKeepTime = 15 * time.Minute
)

// hasUnreadKeys tells whether the log has keys that the window wants.
func (p *partition) hasUnreadKeys() bool {
	from, wanted := p.window.NextUnread()
	return wanted && from < p.readableEnd() && !p.failing
}

// keepKeys keeps a partition without sessions open for a while, if it has keys.
func (p *partition) keepKeys() {
	if p.sessions == 0 && p.window.HasKeys() {
		now := p.m.options.Elapsed()
		p.keysKept = now + keyKeepTime
		p.expireBy(p.keysKept, now)
		if p.cache.bytes > 0 {
			p.expireBy(now+2*cacheTime, now) // no fetch will drop the batches
		}
	}
}

// readKeys gives the window the next keys of the log, if it wants some.
func (s source) readKeys(f *Fetch) error {
	if !s.hasUnreadKeys() {
		return nil
	}
	s.followLog()
	if err := s.err(); err != nil {
		return err
	}
	from, _ := s.window.NextUnread()
	return s.readAt(f, replica.ReadOptions{Offset: from, MaxBytes: keyReadBytes, MinOne: true}, func(from int64, read *replica.Read) (failure error) {
		defer read.Records.Release()
		err := eachBatch(s.window, from, read, func(header record.Batch, stored Region) (more bool) {
			more, failure = s.addKeys(header, stored)
			return more
		})
		if err != nil || failure != nil {
			return cmp.Or(err, failure)
		}
		if next, _ := s.window.NextUnread(); next > from && s.hasUnreadKeys() {
			f.unfinished = s.partition
			f.signal() // if these keys free no record, the next ones may
		}
		return nil
	})
}

// addKeys gives the window the keys of one record batch. It reports false if the window takes no more.
func (p *partition) addKeys(header record.Batch, stored Region) (more bool, err error) {
	w, next, last := p.window, header.BaseOffset(), header.LastOffset()
	if unread, _ := w.NextUnread(); unread > last {
		return true, nil
	}
	if more = true; !header.IsControl() {
		err = p.eachRecord(stored, func(r *record.Record) bool {
			w.Skip(next, r.Offset-1)
			next, more = r.Offset+1, w.AddKey(r.Offset, r.Key)
			return more
		})
	}
	if err != nil || !more {
		return false, err
	}
	w.Skip(next, last)
	return true, nil
}

// members returns among how many members the free keys are divided. A caller over HTTP
// has no session while it works.
func (p *partition) members() int64 {
	if p.detached.Load() {
		return int64(max(p.sessions, p.window.Holders()+1))
	}
	return int64(max(1, p.sessions)) // another request of the session may have dropped the partition
}

// survey adds up the free work of a fetch's sources, because the members divide all of it. It returns
// the first source whose oldest record must travel alone, or -1. The fetch begins there, or that key
// would wait for the polls of all other partitions. One poll in inflight.PollsPerTurn does not, so that they get on too.
// The caller holds session.mu, and no partition.mu.
func (f *Fetch) survey() (urgent int) {
	if f.work = 0; !f.request.Config.OrderByKey || len(f.sources) == 1 {
		return -1
	}
	needs := make([]int64, len(f.sources)) // the work from which the record may have company
	for i, from := range f.sources {
		from.mu.Lock()
		if from.window != nil {
			f.work, needs[i] = f.work+from.window.FreeWork(), from.members()*from.window.OldestQueue()
		}
		from.mu.Unlock()
	}
	if f.session.polls.count%inflight.PollsPerTurn == inflight.PollsPerTurn-1 {
		return -1
	}
	return slices.IndexFunc(needs, func(need int64) bool { return need > 0 && need >= f.work })
}

// readFrom returns the offset from which a fetch reads, if it has something to acquire.
func (s source) readFrom(f *Fetch) (int64, bool) {
	if !s.config.OrderByKey {
		f.portion = inflight.Portion{} // timeLimit reads the configs again, and may find the order switched on
		return s.window.Next()
	}
	if f.portion = f.choose(s.window, s.members()); len(f.portion.Offsets) > 0 {
		return f.portion.Offsets[0], true
	}
	if f.records > 0 {
		f.limits.MaxRecords = min(f.limits.MaxRecords, f.portion.Most)
	}
	return 0, false
}

// scanByKey is scan for a window that is ordered by key. It acquires the portion that readFrom has chosen.
func (s source) scanByKey(f *Fetch, a *inflight.Acquisition, from int64, read *replica.Read, limit timeLimit) (regions []Region, failure error) {
	offsets := f.portion.Offsets[:min(int64(len(f.portion.Offsets)), a.MaxRecords)]
	copies := &recordCopies{p: s.partition, slice: new(storage.Slice)}
	err := eachBatch(s.window, from, read, func(header record.Batch, stored Region) bool {
		begin, _ := slices.BinarySearch(offsets, header.BaseOffset())
		end, _ := slices.BinarySearch(offsets, header.NextOffset())
		if limit.outdates(header) {
			s.window.Outdate(a, header.BaseOffset(), header.LastOffset())
		} else if before := a.Records; begin < end {
			if stored, failure = copies.acquire(a, header, stored, offsets[begin:end]); a.Records > before {
				regions = appendRegion(regions, stored)
			}
		}
		return end < len(offsets) && len(regions) < maxRegions && failure == nil
	})
	copies.finish()
	if copies.slice.Len() > 0 {
		f.slices = append(f.slices, copies.slice)
	}
	if a.Records > 0 {
		f.session.polls.alone = f.portion.Most == 1
		f.limits.MaxRecords = min(f.limits.MaxRecords, f.portion.Most)
	}
	return regions, cmp.Or(err, failure)
}
