package files

import (
	"cmp"
	"context"
	"errors"
	"io"
	"runtime"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/export/rows"
)

const (
	// chunkBytes of records go to a worker at once. A record counts as recordBytes and its data.
	chunkBytes  = 256 << 10
	recordBytes = 200
	// forkBytes of rows may wait for their turn in each worker.
	forkBytes  = 1 << 20
	maxWorkers = 16
)

func workers() int { return min(runtime.GOMAXPROCS(0), maxWorkers) }

// parallelWriter feeds a Writer from all cores, and keeps the order of the records.
//
//  1. add collects a chunk of records, and hands it to the worker whose last chunk is the oldest.
//  2. The worker turns the records into rows, with a fork of the Writer.
//  3. It waits until the chunk before is done, and then moves its rows and counts to the Writer.
//     It waits earlier if its buffer is full, since a small record can be a large row.
type parallelWriter struct {
	to      *Writer
	workers []*worker
	started int // chunks
	last    *chunk
	records []*kgo.Record
	bytes   int
}

type worker struct {
	*Writer
	chunk, before *chunk
}

// chunk is the outcome of some records and all before them. It is valid when done is closed.
type chunk struct {
	done chan struct{}
	// outgrown means that a record has had new columns. The later ones are only planned.
	outgrown bool
	err      error
}

// wait may be called on nil.
func (c *chunk) wait() (outgrown bool, _ error) {
	if c == nil {
		return false, nil
	}
	<-c.done
	return c.outgrown, c.err
}

// add may return the error of an earlier record. The caller must call finish in any case.
func (p *parallelWriter) add(ctx context.Context, r *kgo.Record) error {
	if p.to.file == nil { // this record fixes the columns
		if err := p.to.Write(ctx, r); err != nil {
			return err
		}
		return p.to.file.flush()
	}
	p.records = append(p.records, r)
	if p.bytes += recordBytes + int(client.PayloadBytes(r)); p.bytes < chunkBytes {
		return nil
	}
	return p.startChunk(ctx)
}

func (p *parallelWriter) startChunk(ctx context.Context) error {
	if p.started == len(p.workers) && p.started <= workers() { // one more than cores, since one may wait
		p.workers = append(p.workers, newWorker(p.to))
	}
	w := p.workers[p.started%len(p.workers)]
	outgrown, err := w.chunk.wait()
	if err != nil {
		return err
	}
	w.before, w.chunk = p.last, &chunk{done: make(chan struct{}), outgrown: outgrown}
	go w.run(ctx, p.to, p.records)
	p.last, p.records, p.bytes = w.chunk, make([]*kgo.Record, 0, len(p.records)), 0
	p.started++
	return nil
}

// finish writes the rest, and waits for all workers.
func (p *parallelWriter) finish(ctx context.Context) (outgrown bool, _ error) {
	if len(p.records) > 0 {
		_ = p.startChunk(ctx) // the last chunk has the same error
	}
	return p.last.wait()
}

func newWorker(to *Writer) *worker {
	w := &worker{}
	w.Writer = &Writer{decoder: to.decoder.Fork(), layouts: layouts{}, union: rows.NewUnion(to.union.Root), file: to.file.fork(w.awaitTurn)}
	return w
}

func (w *worker) awaitTurn() error {
	_, err := w.before.wait()
	return err
}

func (w *worker) run(ctx context.Context, to *Writer, records []*kgo.Record) {
	c := w.chunk
	defer close(c.done)
	for i := 0; i < len(records) && c.err == nil; i++ {
		if c.outgrown {
			c.err = w.Plan(ctx, records[i])
		} else if c.err = w.Write(ctx, records[i]); errors.Is(c.err, ErrNewColumns) {
			c.outgrown, c.err = true, nil
		}
	}
	outgrown, err := w.before.wait()
	if c.outgrown, c.err = c.outgrown || outgrown, cmp.Or(err, c.err); c.err == nil {
		c.err = w.moveTo(to)
	}
}

func (w *worker) moveTo(to *Writer) error {
	for _, use := range w.layouts {
		if err := to.layouts.add(use); err != nil {
			return err
		}
	}
	clear(w.layouts)
	to.Counts.add(w.Counts)
	w.Counts = Counts{}
	return w.file.flush()
}

// inTurn writes after the chunks before its own.
type inTurn struct {
	out       io.Writer
	awaitTurn func() error
}

func (w inTurn) Write(p []byte) (int, error) {
	if err := w.awaitTurn(); err != nil {
		return 0, err
	}
	return w.out.Write(p)
}
