package table

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/export/iceberg"
	"ottla/internal/export/rows"
	"ottla/internal/schemaregistry/column"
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

// batch is the files of one commit. Each has the records of one partition of the table, such as a day.
// Only a few are open. The other records wait, and are then written partition by partition. Otherwise
// scattered timestamps would make a file of each record.
type batch struct {
	begun        time.Time
	open         []*openFile // the one that was last used is last
	waiting      map[string][]*kgo.Record
	waitingBytes int
	uploaded     []iceberg.DataFile
	rows, bad    int64
	last         rowID
	first        map[int32]int64 // the offset of each partition's first row
	firstProblem string
	uncertain    bool // a commit has failed that may have been made
	// err means that the files may lack a record that was added.
	err error
}

func newBatch(now time.Time) *batch {
	return &batch{first: map[int32]int64{}, begun: now, waiting: map[string][]*kgo.Record{}}
}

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

// use returns the open file of a partition, or nil.
func (b *batch) use(key string) *openFile {
	for i, f := range b.open {
		if f.key == key {
			b.open = append(slices.Delete(b.open, i, i+1), f)
			return f
		}
	}
	return nil
}

// hold copies a record, which would otherwise keep its whole fetch in memory.
func (b *batch) hold(key string, r *kgo.Record) {
	own := *r
	own.Key, own.Value, own.Headers = slices.Clone(r.Key), slices.Clone(r.Value), slices.Clone(r.Headers)
	b.waitingBytes += recordBytes + len(r.Key) + len(r.Value)
	for i, h := range own.Headers {
		own.Headers[i].Value = slices.Clone(h.Value)
		b.waitingBytes += recordBytes + len(h.Key) + len(h.Value)
	}
	b.waiting[key] = append(b.waiting[key], &own)
}

// add puts a record into the batch. If only the registry fails, the batch stays whole.
func (s *session) add(ctx context.Context, r *kgo.Record) error {
	row, err := s.decoder.Decode(ctx, r)
	if err != nil {
		return fmt.Errorf("partition %d, offset %d: %w", r.Partition, r.Offset, err)
	}
	s.batch.last = rowID{r.Partition, r.Offset}
	if _, has := s.batch.first[r.Partition]; !has {
		s.batch.first[r.Partition] = r.Offset
	}
	s.batch.err = s.writeOrHold(ctx, r, row)
	return s.batch.err
}

func (s *session) writeOrHold(ctx context.Context, r *kgo.Record, row rows.Row) error {
	values, err := s.arrange(ctx, r, &row)
	if err != nil {
		return err
	}
	b, key := s.batch, s.partitioner.Key(values)
	if len(b.open) < maxOpenFiles || b.use(key) != nil {
		return s.writeRow(ctx, key, row, values)
	}
	b.hold(key, r)
	if b.waitingBytes >= maxWaitingBytes || len(b.waiting) >= maxBatchFiles {
		return s.writeWaiting(ctx)
	}
	return nil
}

func (s *session) writeWaiting(ctx context.Context) error {
	b := s.batch
	for _, key := range slices.Sorted(maps.Keys(b.waiting)) {
		for _, r := range b.waiting[key] {
			row, err := s.decoder.Decode(ctx, r)
			if err != nil {
				return err
			}
			values, err := s.arrange(ctx, r, &row)
			if err != nil {
				return err
			}
			// The columns, and so the key, may have changed while the record waited.
			if err := s.writeRow(ctx, s.partitioner.Key(values), row, values); err != nil {
				return err
			}
		}
		delete(b.waiting, key)
	}
	b.waitingBytes = 0
	return nil
}

// arrange returns the values of a row in the order of the table's columns, which it extends if need be.
func (s *session) arrange(ctx context.Context, r *kgo.Record, row *rows.Row) ([]column.Value, error) {
	if s.union.With(row.Layout) != s.union {
		if err := s.closeFiles(ctx, 0); err != nil {
			return nil, err
		}
		if err := s.retry(ctx, func() error { return s.extend(ctx, *row) }); err != nil {
			return nil, err
		}
	}
	values := s.union.Arrange(s.decoder, r, row)
	if problem := s.partitioner.ClearUnfit(values); problem != nil && !row.Bad() {
		row.SetProblem(r, problem)
		return s.arrange(ctx, r, row)
	}
	return values, nil
}

func (s *session) writeRow(ctx context.Context, key string, row rows.Row, values []column.Value) error {
	f, err := s.fileOf(ctx, key, values)
	if err != nil {
		return err
	}
	b := s.batch
	b.rows++
	f.rows++
	if row.Bad() {
		b.bad++
		if b.bad == 1 {
			b.firstProblem = row.Problem()
		}
	}
	return f.parquet.Write(values)
}

func (s *session) fileOf(ctx context.Context, key string, values []column.Value) (*openFile, error) {
	if f := s.batch.use(key); f != nil {
		return f, nil
	}
	if err := s.closeFiles(ctx, maxOpenFiles-1); err != nil {
		return nil, err
	}
	f, err := newOpenFile(key, s.partitioner.Partition(values), s.union.Root)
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

func (s *session) upload(ctx context.Context, f *openFile, listed iceberg.DataFile) error {
	err := s.Storage.Put(ctx, listed.Location, f.temp, listed.Bytes)
	if err != nil {
		if _, dropped := s.load(ctx); iceberg.HasStatus(dropped, http.StatusNotFound) { // with its folder
			return dropped
		}
	}
	return err
}
