package table

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/iceberg"
	"ottla/internal/rows"
)

const (
	// A batch is committed early at either of these.
	maxBatchBytes = 128 << 20
	maxBatchFiles = 500
	// maxOpenFiles each have a row group in memory.
	maxOpenFiles = 4
	// maxWaitingBytes counts recordBytes for each record and header, and their data.
	maxWaitingBytes = 16 << 20
	recordBytes     = 200
)

// batch is the files of one commit. Each has the records of one day. Only a few are open.
// The records of other days wait, and are then written day by day. Otherwise scattered
// timestamps would make a file of each record.
type batch struct {
	begun        time.Time
	open         []*dayFile // the one that was last used is last
	waiting      map[int64][]*kgo.Record
	waitingBytes int
	uploaded     []iceberg.DataFile
	rows, bad    int64
	firstProblem string
	uncertain    bool // a commit has failed that may have been made
	// err means that the files may lack a record that was added.
	err error
}

func newBatch(now time.Time) *batch { return &batch{begun: now, waiting: map[int64][]*kgo.Record{}} }

func (b *batch) full() bool {
	var size int64
	for _, f := range b.open {
		size += f.parquet.Size()
	}
	for _, f := range b.uploaded {
		size += f.Bytes
	}
	return size >= maxBatchBytes || len(b.uploaded) >= maxBatchFiles
}

func (b *batch) discard() {
	for _, f := range b.open {
		f.remove()
	}
}

// use returns the open file of a day, or nil.
func (b *batch) use(day int64) *dayFile {
	for i, f := range b.open {
		if f.day == day {
			b.open = append(slices.Delete(b.open, i, i+1), f)
			return f
		}
	}
	return nil
}

// hold copies a record, which would otherwise keep its whole fetch in memory.
func (b *batch) hold(day int64, r *kgo.Record) {
	own := *r
	own.Key, own.Value, own.Headers = slices.Clone(r.Key), slices.Clone(r.Value), slices.Clone(r.Headers)
	b.waitingBytes += recordBytes + len(r.Key) + len(r.Value)
	for i, h := range own.Headers {
		own.Headers[i].Value = slices.Clone(h.Value)
		b.waitingBytes += recordBytes + len(h.Key) + len(h.Value)
	}
	b.waiting[day] = append(b.waiting[day], &own)
}

// add puts a record into the batch. If only the registry fails, the batch stays whole.
func (s *session) add(ctx context.Context, r *kgo.Record) error {
	row, err := s.decoder.Decode(ctx, r)
	if err != nil {
		return fmt.Errorf("partition %d, offset %d: %w", r.Partition, r.Offset, err)
	}
	b, day := s.batch, dayOf(row)
	if len(b.open) < maxOpenFiles || b.use(day) != nil {
		b.err = s.writeRow(ctx, r, row)
	} else if b.hold(day, r); b.waitingBytes >= maxWaitingBytes || len(b.waiting) >= maxBatchFiles {
		b.err = s.writeWaiting(ctx)
	}
	return b.err
}

func (s *session) writeWaiting(ctx context.Context) error {
	b := s.batch
	for _, day := range slices.Sorted(maps.Keys(b.waiting)) {
		for _, r := range b.waiting[day] {
			row, err := s.decoder.Decode(ctx, r)
			if err != nil {
				return err
			}
			if err := s.writeRow(ctx, r, row); err != nil {
				return err
			}
		}
		delete(b.waiting, day)
	}
	b.waitingBytes = 0
	return nil
}

func (s *session) writeRow(ctx context.Context, r *kgo.Record, row rows.Row) error {
	if s.union.With(row.Layout) != s.union {
		if err := s.closeFiles(ctx, 0); err != nil {
			return err
		}
		if err := s.retry(ctx, func() error { return s.extend(ctx, row.Layout) }); err != nil {
			return err
		}
	}
	f, err := s.fileOf(ctx, dayOf(row))
	if err != nil {
		return err
	}
	b, values := s.batch, s.union.Arrange(s.decoder, r, &row)
	b.rows++
	f.rows++
	if row.Bad() {
		if b.bad++; b.bad == 1 {
			b.firstProblem = row.Problem()
		}
	}
	return f.parquet.Write(values)
}

func (s *session) fileOf(ctx context.Context, day int64) (*dayFile, error) {
	if f := s.batch.use(day); f != nil {
		return f, nil
	}
	if err := s.closeFiles(ctx, maxOpenFiles-1); err != nil {
		return nil, err
	}
	f, err := newDayFile(day, s.union.Root)
	if err == nil {
		s.batch.open = append(s.batch.open, f)
	}
	return f, err
}

// closeFiles uploads the files that were unused for the longest, until only some are open.
func (s *session) closeFiles(ctx context.Context, keep int) error {
	for b := s.batch; len(b.open) > keep; {
		f := b.open[0]
		listed, err := f.complete(s.table.NewDataLocation())
		if err != nil {
			return err
		}
		if err := s.retry(ctx, func() error { return s.upload(ctx, f, listed) }); err != nil {
			return err
		}
		f.remove()
		b.open, b.uploaded = slices.Delete(b.open, 0, 1), append(b.uploaded, listed)
	}
	return nil
}

func (s *session) upload(ctx context.Context, f *dayFile, listed iceberg.DataFile) error {
	err := s.Storage.Put(ctx, listed.Location, f.temp, listed.Bytes)
	if err != nil {
		if _, dropped := s.load(ctx); iceberg.HasStatus(dropped, http.StatusNotFound) { // with its folder
			return dropped
		}
	}
	return err
}
