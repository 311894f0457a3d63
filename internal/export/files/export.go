package files

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/fetch"
	"ottla/internal/schemaregistry/column"
)

// NewReader returns a client that reads committed records and markers in little memory, and
// never skips an offset. Its settings override those of cluster.
func NewReader(cluster []kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(slices.Concat(cluster, fetch.ReaderOptions(
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.FetchMaxBytes(1<<20),
	))...)
}

// Export writes the committed records in some ranges of a topic as one file. It reads them
// again if a later record has more columns than the first.
type Export struct {
	Cluster []kgo.Opt
	// Ranges must have ends. Run sets them to the ends that the file has.
	Ranges map[client.Partition]*fetch.Range
	// Timeout and Note are those of fetch.Reader.
	Timeout time.Duration
	Note    func(string)
	Writer  *Writer
	// Rewind empties the Writer's file for the next reading.
	Rewind func() (io.Writer, error)
	// Match selects the records.
	Match func(context.Context, *kgo.Record) (bool, error)
	// Progress is told after each fetch how many offsets are read.
	Progress func(done, total int64)
}

// maxReadings is above two because the end of a compacted topic moves, and may bring more columns.
const maxReadings = 4

// Run writes and closes the Writer. After an error the file is incomplete.
func (e Export) Run(ctx context.Context) error {
	for range maxReadings {
		ranges := e.copyRanges()
		outgrown, err := e.write(ctx, ranges)
		if err != nil {
			return err
		}
		if !outgrown {
			for p, r := range ranges {
				e.Ranges[p].Until = r.Until
			}
			return e.Writer.Close()
		}
		out, err := e.Rewind()
		if err != nil {
			return err
		}
		e.Writer.Reset(out)
	}
	return errors.New("each reading has found records with new columns: repeat the export, or give an offset or a time as the end")
}

// Infer reads the ranges once before Run, and gives JSON without a schema typed columns. It returns them.
func (e Export) Infer(ctx context.Context) ([]*column.Field, error) {
	return e.Writer.decoder.Infer(func(add func(*kgo.Record)) error {
		return e.read(ctx, e.copyRanges(), func(r *kgo.Record) error {
			add(r)
			return nil
		})
	})
}

func (e Export) copyRanges() map[client.Partition]*fetch.Range {
	ranges := map[client.Partition]*fetch.Range{}
	for p, r := range e.Ranges {
		ranges[p] = new(*r)
	}
	return ranges
}

// write only plans the columns after a record that has outgrown them.
func (e Export) write(ctx context.Context, ranges map[client.Partition]*fetch.Range) (outgrown bool, _ error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	p := parallelWriter{to: e.Writer}
	readErr := e.read(ctx, ranges, func(r *kgo.Record) error { return p.add(ctx, r) })
	if readErr != nil {
		stop() // a worker may be waiting for the registry
	}
	outgrown, err := p.finish(ctx)
	return outgrown, cmp.Or(readErr, err)
}

func (e Export) read(ctx context.Context, ranges map[client.Partition]*fetch.Range, each func(*kgo.Record) error) error {
	cl, err := NewReader(e.Cluster)
	if err != nil {
		return err
	}
	defer cl.Close()
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	left := maps.Clone(ranges)
	reader := fetch.Reader{
		Client: cl, Left: left, Timeout: e.Timeout, Note: e.Note,
		Each: func(r *kgo.Record, _ int32) error {
			if matches, err := e.Match(ctx, r); !matches || err != nil {
				return err
			}
			return each(r)
		},
		Flush: func() error {
			e.Progress(e.countOffsets(ranges, left))
			return nil
		},
		Lost: func(lost *kgo.ErrDataLoss) { stop(fmt.Errorf("the log was truncated meanwhile: %w", lost)) },
	}
	err = reader.Run(ctx)
	return cmp.Or(context.Cause(ctx), err)
}

func (e Export) countOffsets(ranges, left map[client.Partition]*fetch.Range) (done, total int64) {
	for p, r := range ranges {
		total += max(r.Until-e.Ranges[p].Next, 0)
	}
	done = total
	for _, r := range left {
		done -= max(r.Until-r.Next, 0)
	}
	return done, total
}
