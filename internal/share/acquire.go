package share

import (
	"errors"
	"fmt"
	"io"
	"iter"
	"sync"

	"ottla/internal/record"
	"ottla/internal/replica"
	"ottla/internal/service"
	"ottla/internal/share/inflight"
	"ottla/internal/storage"
	"ottla/internal/vfs"
)

// Region is a range of whole record batches in a segment file or in memory. It is
// readable until Fetch.Release.
type Region struct {
	slice       *storage.Slice
	pos, length int
}

// Len returns the length in bytes.
func (r *Region) Len() int { return r.length }

// ReadAt reads from the region; off is relative to its beginning.
func (r *Region) ReadAt(p []byte, off int64) (int, error) {
	return io.NewSectionReader(r.slice, int64(r.pos), int64(r.length)).ReadAt(p, off)
}

// File returns the file and the position of the region in it, for sendfile.
func (r *Region) File() (vfs.File, int64) {
	file, pos := r.slice.File()
	return file, pos + int64(r.pos)
}

// Pin is storage.Slice.Pin.
func (r *Region) Pin() error { return r.slice.Pin() }

// Unpin ends a successful Pin.
func (r *Region) Unpin() { r.slice.Unpin() }

// readLog calls use, under the partition's lock, with the log from the next
// acquirable offset on. use must release the records. It is not called if there
// is nothing to acquire.
func (s source) readLog(f *Fetch, maxBytes int, use func(from int64, read *replica.Read) error) (err error) {
	s.changeQuietly(func() {
		if s.readsDone < s.read {
			return
		}
		s.configure()
		err = s.readKeys(f) // if it fails, the records before the failure are still delivered
		if s.err() != nil {
			return
		}
		if _, ok := s.acquirable(); !ok {
			if s.heldBack() {
				f.unfinished = s.partition
			}
			return
		}
		s.followLog()
		if s.err() != nil {
			return
		}
		if from, ok := s.readFrom(f); ok {
			err = s.readAt(f, replica.ReadOptions{Offset: from, MaxBytes: maxBytes, MinOne: f.bytes == 0}, use)
		}
	})
	if err == nil {
		err = s.err()
	}
	return err
}

// readAt calls use if the log has records at o.Offset that the group may read now.
func (s source) readAt(f *Fetch, o replica.ReadOptions, use func(from int64, read *replica.Read) error) error {
	o.CurrentLeaderEpoch, o.LastFetchedEpoch, o.EvictedBytes = s.epoch, replica.NoEpoch, f.evictedBytes
	if s.config.ReadCommitted {
		o.Isolation = replica.ReadCommitted
	}
	switch read, err := s.replica.Read(o); {
	case errors.Is(err, storage.ErrOffsetOutOfRange):
		f.unfinished = s.partition // the log start has just moved; the next try follows it
	case err != nil:
		return err
	case read.Records.Len() > 0:
		return use(o.Offset, &read)
	case read.Evicted:
		f.unfinished = s.partition
	}
	return nil
}

// available returns the bytes from the next acquirable offset on, up to about limit.
func (s source) available(f *Fetch, limit int) (n int, err error) {
	err = s.readLog(f, limit, func(_ int64, read *replica.Read) error {
		if n = read.Records.Len(); read.Evicted {
			n = limit // waiting would not make it more
		}
		read.Records.Release()
		return nil
	})
	return n, err
}

// acquire locks records for a fetch and adds them to its result.
func (s source) acquire(f *Fetch) error {
	return s.readLog(f, max(0, f.limits.MaxBytes-f.bytes), func(from int64, read *replica.Read) error {
		limit := s.timeLimit()
		a := inflight.Acquisition{
			Member: f.session.member.ID, Deadline: s.lockDeadline(s.m.options.Elapsed(), f.extraLock),
			MaxRecords: f.limits.MaxRecords - f.records, Exact: f.limits.Exact, BatchSize: f.limits.BatchSize,
		}
		var regions []Region
		var err error
		if s.config.OrderByKey {
			regions, err = s.scanByKey(f, &a, from, read, limit)
		} else {
			regions, err = scan(s.window, &a, from, read, limit)
		}
		if a.Outdated > 0 {
			s.reportOutdated(from, a.Outdated)
		}
		if a.Records == 0 {
			if next, ok := s.acquirable(); ok && next > from && f.records < f.limits.MaxRecords {
				f.unfinished = s.partition
				f.signal() // all that was read is archived or outdated; more follows
			}
			read.Records.Release()
			return err
		}
		// The locked records are delivered. The next fetch meets an error again.
		result := f.request.result(s.key.TopicPartition)
		result.Acquired, result.Records = a.Ranges, regions
		f.slices, f.records, f.bytes = append(f.slices, &read.Records), f.records+a.Records, f.bytes+result.Bytes()
		if read.Evicted {
			f.evictedBytes += read.Records.Len()
		}
		s.replica.CountFetch(result.Bytes(), true)
		s.m.counters.Acquired.Add(a.Records)
		return nil
	})
}

// Bytes returns the length of Records.
func (r *Result) Bytes() (n int) {
	for i := range r.Records {
		n += r.Records[i].length
	}
	return n
}

// maxRegions bounds the pieces of one partition in a response.
const maxRegions = 256

// scan offers the record batches of a read to a window, and returns those to send.
func scan(w *inflight.Window, a *inflight.Acquisition, from int64, read *replica.Read, limit timeLimit) (regions []Region, _ error) {
	err := eachBatch(w, from, read, func(header record.Batch, stored Region) bool {
		switch first, last := header.BaseOffset(), header.LastOffset(); {
		case limit.outdates(header) && header.IsControl():
			w.Skip(first, last)
		case limit.outdates(header):
			w.Outdate(a, first, last)
		case w.Acquire(a, first, last):
			regions = appendRegion(regions, stored)
		}
		return !a.Done && len(regions) < maxRegions
	})
	return regions, err
}

// appendRegion appends r, or extends the last region by it.
func appendRegion(regions []Region, r Region) []Region {
	if n := len(regions); n > 0 && regions[n-1].slice == r.slice && regions[n-1].pos+regions[n-1].length == r.pos {
		regions[n-1].length += r.length
		return regions
	}
	return append(regions, r)
}

// eachBatch calls visit for the record batches of a read, until visit returns false. It
// archives aborted and empty batches instead, and the holes that compaction left.
func eachBatch(w *inflight.Window, from int64, read *replica.Read, visit func(header record.Batch, stored Region) bool) error {
	aborts := service.NewAborts(read.Aborted)
	pos := 0
	for header, err := range headers(&read.Records) {
		if err != nil {
			return err
		}
		first, last, size := header.BaseOffset(), header.LastOffset(), batchSize(header)
		w.Skip(from, first-1)
		if aborts.Covers(header) || header.Count() == 0 {
			w.Skip(first, last)
		} else if !visit(header, Region{&read.Records, pos, size}) {
			break
		}
		from, pos = last+1, pos+size
	}
	return nil
}

// batchSize returns the bytes of a batch. Its length field counts neither the
// base offset nor itself.
func batchSize(header record.Batch) int { return 8 + 4 + int(header.Length()) }

// scanBytes is how much headers reads at once after a small batch.
const scanBytes = 16 << 10

var scanBuffers = sync.Pool{New: func() any { return new([scanBytes]byte) }}

// headers iterates over the headers of the complete batches in a slice. It does
// not read the records of large batches.
func headers(slice *storage.Slice) iter.Seq2[record.Batch, error] {
	return func(yield func(record.Batch, error) bool) {
		buffer, _ := scanBuffers.Get().(*[scanBytes]byte)
		defer scanBuffers.Put(buffer)
		var ahead []byte // the bytes at pos
		for pos, size := 0, scanBytes; pos+record.HeaderLen <= slice.Len(); pos += size {
			if len(ahead) < record.HeaderLen {
				if ahead = buffer[:record.HeaderLen]; size < scanBytes/4 {
					ahead = buffer[:min(scanBytes, slice.Len()-pos)]
				}
				if n, err := slice.ReadAt(ahead, int64(pos)); n < len(ahead) {
					yield(nil, fmt.Errorf("%w: %w", storage.ErrStorage, err))
					return
				}
			}
			if size = batchSize(ahead); size < record.HeaderLen || pos == 0 && size > slice.Len() {
				yield(nil, fmt.Errorf("%w: a record batch claims %d bytes", storage.ErrStorage, size))
				return
			}
			if pos+size > slice.Len() || !yield(ahead, nil) {
				return
			}
			ahead = ahead[min(size, len(ahead)):]
		}
	}
}
