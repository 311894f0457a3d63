package files

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/fetch"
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
// a second time if a later record has more columns than the first.
type Export struct {
	Cluster []kgo.Opt
	// Ranges must have ends.
	Ranges map[client.Partition]*fetch.Range
	Writer *Writer
	// Rewind empties the Writer's file for the second reading.
	Rewind func() (io.Writer, error)
	// Match selects the records.
	Match func(context.Context, *kgo.Record) (bool, error)
	// Progress is told after each fetch how many offsets are read.
	Progress func(done, total int64)
}

// Run writes and closes the Writer. After an error the file is incomplete.
func (e Export) Run(ctx context.Context) error {
	outgrown := false
	err := e.read(ctx, func(ctx context.Context, r *kgo.Record) error {
		if outgrown {
			return e.Writer.Plan(ctx, r)
		}
		err := e.Writer.Write(ctx, r)
		if outgrown = errors.Is(err, ErrNewColumns); outgrown {
			return nil
		}
		return err
	})
	if err == nil && outgrown {
		err = e.rewrite(ctx)
	}
	if err != nil {
		return err
	}
	return e.Writer.Close()
}

func (e Export) rewrite(ctx context.Context) error {
	out, err := e.Rewind()
	if err != nil {
		return err
	}
	e.Writer.Reset(out)
	return e.read(ctx, e.Writer.Write)
}

func (e Export) read(ctx context.Context, each func(context.Context, *kgo.Record) error) error {
	cl, err := NewReader(e.Cluster)
	if err != nil {
		return err
	}
	defer cl.Close()
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	left, total := map[client.Partition]*fetch.Range{}, countOffsets(e.Ranges)
	for p, r := range e.Ranges {
		left[p] = new(*r)
	}
	reader := fetch.Reader{
		Client: cl, Left: left,
		Each: func(r *kgo.Record, _ int32) error {
			if matches, err := e.Match(ctx, r); !matches || err != nil {
				return err
			}
			return each(ctx, r)
		},
		Flush: func() error {
			e.Progress(total-countOffsets(left), total)
			return nil
		},
		Lost: func(lost *kgo.ErrDataLoss) { stop(fmt.Errorf("the log was truncated meanwhile: %w", lost)) },
	}
	err = reader.Run(ctx)
	return cmp.Or(context.Cause(ctx), err)
}

func countOffsets(ranges map[client.Partition]*fetch.Range) (n int64) {
	for _, r := range ranges {
		n += max(r.Until-r.Next, 0)
	}
	return n
}
