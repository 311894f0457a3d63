package tier

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"ottla/internal/iosched"
	"ottla/internal/record"
	"ottla/internal/storage"
	"ottla/internal/vfs"
)

// body is an extent whose batches are still in their segments. It is read to verify it, to send it,
// and to verify it again, so an upload needs little memory. Retention and compaction do not change it.
type body struct {
	regions []region
	tail    []byte
	// sum is of the batches as fill has checked them.
	sum vfs.Checksum
}

// region is the whole batches at the beginning of a slice.
type region struct {
	slice storage.Slice
	size  int64
}

// maxRegions limits the files that an extent keeps open.
const maxRegions = 80

// fill takes batches from the offset from on, up to room bytes but at least one. It verifies each
// and shows it to visit.
func (b *body) fill(log *storage.Log, from, upTo, room int64, visit func(record.Batch) error) error {
	buf := newBlock(blockBytes)
	defer freeBlock(buf)
	for first := true; from < upTo && room > 0 && len(b.regions) < maxRegions; {
		slice, err := log.ReadFor(iosched.Upload, from, upTo, int(room), first)
		if err != nil && first {
			return err
		}
		if slice.Len() == 0 { // the next extent meets the error, if it lasts
			return nil
		}
		b.regions = append(b.regions, region{slice: slice})
		r := &b.regions[len(b.regions)-1]
		err = r.scan(buf, func(batch record.Batch) error {
			if batch.CheckCRC() != nil || batch.BaseOffset() < from && !first || batch.NextOffset() <= from || batch.NextOffset() > upTo {
				return errBadBatch
			}
			// The CRC covers neither offset nor epoch. Only compaction explains a surprise.
			if batch.LeaderEpoch() != log.EpochAt(batch.LastOffset()) && batch.LeaderEpoch() > 0 {
				if err := verify(log, from, batch.NextOffset()); err != nil {
					return err
				}
			}
			from, first = batch.NextOffset(), false
			b.sum.Add(batch)
			return visit(batch)
		})
		if errors.Is(err, errBadBatch) || err == nil && r.size == 0 {
			return errors.Join(fmt.Errorf("offset %d: %w", from, errBadBatch), verify(log, from, upTo))
		} else if err != nil {
			return err
		}
		room -= r.size
	}
	return nil
}

// unchanged is called after the upload. The store's checksum covers only what was read for sending.
func (b *body) unchanged() error { return b.sum.Verify("the uploaded batches", b) }

var errBadBatch = errors.New("the local batch is damaged")

// verify makes the log check a batch itself, so that it reports and repairs damage.
func verify(log *storage.Log, from, upTo int64) error {
	for _, err := range log.Batches(from, upTo) {
		return err
	}
	return nil
}

// scan visits the whole batches of the slice, and sets size.
func (r *region) scan(buf []byte, visit func(record.Batch) error) error {
	for {
		left := int64(r.slice.Len()) - r.size
		rest := buf[:min(int64(len(buf)), left)]
		if n, err := r.slice.ReadAt(rest, r.size); n < len(rest) {
			return err
		}
		for {
			b, after, err := record.Next(rest)
			if errors.Is(err, record.ErrTruncated) || len(rest) == 0 {
				break
			} else if err != nil {
				return errBadBatch
			}
			if err := visit(b); err != nil {
				return err
			}
			r.size, rest = r.size+int64(len(b)), after
		}
		if left <= int64(len(buf)) {
			return nil
		}
		if len(rest) == len(buf) { // a larger batch
			buf = make([]byte, min(left, 2*int64(len(buf))))
		}
	}
}

// ReadAt reads the batches and then the tail.
func (b *body) ReadAt(p []byte, pos int64) (n int, err error) {
	for i := range b.regions {
		r := &b.regions[i]
		if pos >= r.size {
			pos -= r.size
			continue
		}
		part := p[n : n+int(min(int64(len(p)-n), r.size-pos))]
		if got, err := r.slice.ReadAt(part, pos); got < len(part) {
			return n + got, errors.Join(io.ErrUnexpectedEOF, err)
		}
		if n, pos = n+len(part), 0; n == len(p) {
			return n, nil
		}
	}
	got, err := bytes.NewReader(b.tail).ReadAt(p[n:], pos)
	return n + got, err
}

func (b *body) release() {
	for i := range b.regions {
		b.regions[i].slice.Release()
	}
}
