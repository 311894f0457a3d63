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

const (
	// keyReadBytes is how much of the log one try of a fetch reads for keys.
	keyReadBytes = 1 << 20
	// keyKeepTime lets the keys outlast the pause between two requests over HTTP.
	keyKeepTime = time.Minute
	// maxDecoders is how many record batches a node decompresses at once for such groups.
	maxDecoders = 8
)

// hasUnreadKeys tells whether the log has keys that the window wants.
func (p *partition) hasUnreadKeys() bool {
	from, wanted := p.window.NextUnread()
	return wanted && from < p.readableEnd() && !p.failing
}

// keepKeys keeps the partition open for a while, if it has read keys.
func (p *partition) keepKeys() {
	if p.config.OrderByKey {
		now := p.m.options.Elapsed()
		p.keysKept = now + keyKeepTime
		p.expireBy(p.keysKept, now)
	}
}

// readKeys gives the window the next keys of the log, if it wants some.
func (s source) readKeys(f *Fetch) error {
	if !s.hasUnreadKeys() {
		return nil
	}
	if s.followLog(); s.err() != nil {
		return nil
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
	return int64(p.sessions)
}

// scanByKey is scan for a window that is ordered by key.
func (s source) scanByKey(f *Fetch, a *inflight.Acquisition, from int64, read *replica.Read, limit timeLimit) (regions []Region, failure error) {
	offsets, most := s.window.Portion(s.members(), f.records)
	offsets = offsets[:min(int64(len(offsets)), a.MaxRecords)]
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
	if copies.finish(); copies.slice.Len() > 0 {
		f.slices = append(f.slices, copies.slice)
	}
	if f.records+a.Records > 0 {
		f.limits.MaxRecords = min(f.limits.MaxRecords, most)
	}
	return regions, cmp.Or(err, failure)
}
