package cli

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/fetch"
)

// reading prints the records of a reader.
type reading struct {
	fetch.Reader
	app   *App
	print formatter // nil: envelopes
	// decode changes a record before it is printed; it may be nil.
	decode func(*kgo.Record) error
	// moreFields is JSON that ends each envelope.
	moreFields string
	out        *bufio.Writer
	buf        []byte
	warned     bool // of invalid JSON
}

func (a *App) newReading(ctx context.Context, f *consumeFlags, format formatter) *reading {
	r := &reading{app: a, print: format, decode: f.decoder(ctx, format), out: bufio.NewWriterSize(a.Out, 64<<10)}
	r.Reader = fetch.Reader{Left: map[client.Partition]*fetch.Range{}, Count: f.count, Each: r.one, Flush: r.flushOutput, Lost: a.noteDataLoss, Removed: a.noteError}
	r.Timeout, r.NewKeysOnly = f.link.timeout, true
	r.Note = func(note string) { a.Notef("ottla: %s", note) }
	r.Match = func(rec *kgo.Record) (bool, error) { return f.filter.matches(ctx, rec) }
	return r
}

func (a *App) noteError(err error) { a.Notef("ottla: %v", err) }

func (a *App) noteDataLoss(lost *kgo.ErrDataLoss) {
	a.Notef("ottla: %s [%d]: records up to offset %d were lost, continuing at %d", lost.Topic, lost.Partition, lost.ConsumedTo, lost.ResetTo)
}

var errInterruptedRead = errors.New("the result is incomplete: the command was interrupted before the end")

// finish fails if a read to an end has left out records.
func (r *reading) finish(ctx context.Context, f *consumeFlags, err error) error {
	switch {
	case !f.exitAtEnd, r.Count > 0 && r.Done >= r.Count:
	case interrupted(ctx):
		err = errInterruptedRead
	case err == nil && f.offline != nil:
		err = fmt.Errorf("the result is incomplete: %w", f.offline)
	}
	return errors.Join(err, r.out.Flush())
}

func (r *reading) flushOutput() error {
	if err := r.out.Flush(); err != nil {
		return fmt.Errorf("printing records: %w", err)
	}
	return nil
}

func (r *reading) one(rec *kgo.Record, broker int32) error {
	if r.decode != nil {
		if err := r.decode(rec); err != nil {
			return err
		}
	}
	if r.print == nil {
		r.buf = r.envelope(rec, broker)
		if r.moreFields != "" {
			r.buf = append(bytes.TrimSuffix(r.buf, []byte("}\n")), r.moreFields+"}\n"...)
		}
		if r.app.format == "yaml" {
			doc, err := toYAML(r.buf)
			if err != nil {
				return fmt.Errorf("printing records: %w", err)
			}
			r.buf = append(append(r.buf[:0], "---\n"...), doc...)
		}
	} else {
		r.buf = r.print.append(r.buf[:0], rec)
	}
	if _, err := r.out.Write(r.buf); err != nil {
		return fmt.Errorf("printing records: %w", err)
	}
	return nil
}

func (r *reading) envelope(rec *kgo.Record, broker int32) []byte {
	if r.app.structured() {
		return client.AppendValidEnvelope(r.buf[:0], rec, broker)
	}
	line := client.AppendEnvelope(r.buf[:0], rec, broker)
	if !r.warned && !utf8.Valid(line) {
		r.warned = true
		r.app.Notef("ottla: %s [%d] offset %d is not UTF-8, so -J prints invalid JSON, which produce -J can read but jq changes. Use --format json",
			rec.Topic, rec.Partition, rec.Offset)
	}
	return line
}

// interrupted reports whether the user has interrupted the command.
func interrupted(ctx context.Context) bool { return ctx.Err() != nil }
