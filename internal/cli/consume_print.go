package cli

import (
	"bufio"
	"bytes"
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
)

// reading prints the records of a reader.
type reading struct {
	client.Reader
	app   *App
	print formatter // nil: envelopes
	// decode changes a record before it is printed; it may be nil.
	decode func(*kgo.Record) error
	// moreFields is JSON that ends each envelope.
	moreFields string
	out        *bufio.Writer
	buf        []byte
}

func (a *App) newReading(ctx context.Context, f *consumeFlags, format formatter) *reading {
	r := &reading{app: a, print: format, decode: f.decoder(ctx, format), out: bufio.NewWriterSize(a.Out, 64<<10)}
	r.Reader = client.Reader{Left: map[client.Partition]*client.OffsetRange{}, Count: f.count, Each: r.one, Flush: r.flushOutput, Lost: a.noteDataLoss}
	return r
}

func (a *App) noteDataLoss(lost *kgo.ErrDataLoss) {
	a.Notef("ottla: %s [%d]: records up to offset %d were lost, going on at %d", lost.Topic, lost.Partition, lost.ConsumedTo, lost.ResetTo)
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
		r.buf = client.AppendEnvelope(r.buf[:0], rec, broker)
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

// interrupted reports whether the user has interrupted the command.
func interrupted(ctx context.Context) bool { return ctx.Err() != nil }
