package cli

import (
	"context"
	"fmt"
	"runtime"

	"ottla/internal/client"
	"ottla/internal/schemaregistry/serde"
)

const (
	// A chunk ends at either limit, or when no more input is ready.
	encodeChunkRecords = 256
	encodeChunkBytes   = 256 << 10
	maxSchemaWarnings  = 10
)

// recordEncoder encodes the records of produce on all cores. Records, warnings and the first
// error come out in the order of the input.
type recordEncoder struct {
	key, value schemaChoice
	codec      *serde.Codec
	notef      func(format string, args ...any)
	warnings   int
}

// encodedChunk is valid when done is closed.
type encodedChunk struct {
	records  []readRecord
	warnings []string
	done     chan struct{}
}

// start returns the encoded records of in. A nil recordEncoder leaves them as they are.
func (e *recordEncoder) start(ctx context.Context, in <-chan readRecord) <-chan readRecord {
	if e == nil {
		return in
	}
	chunks, out := make(chan *encodedChunk, runtime.GOMAXPROCS(0)), make(chan readRecord, cap(in))
	ctx, stop := context.WithCancel(ctx)
	go e.split(ctx, in, chunks)
	go func() {
		defer stop()
		e.join(ctx, chunks, out)
	}()
	return out
}

func (e *recordEncoder) split(ctx context.Context, in <-chan readRecord, chunks chan<- *encodedChunk) {
	defer close(chunks)
	for number := 1; ; {
		c := &encodedChunk{done: make(chan struct{})}
		select {
		case first := <-in:
			c.records = withReadyRecords(first, in)
		case <-ctx.Done():
			return
		}
		go e.encodeChunk(ctx, c, number)
		number += len(c.records)
		select {
		case chunks <- c:
		case <-ctx.Done():
			return
		}
	}
}

// withReadyRecords never waits, so a line that a user types is sent at once.
func withReadyRecords(last readRecord, in <-chan readRecord) []readRecord {
	records := append(make([]readRecord, 0, 1+len(in)), last)
	for size := int64(0); last.err == nil && len(in) > 0 && len(records) < encodeChunkRecords; {
		if size += client.PayloadBytes(last.record); size >= encodeChunkBytes {
			break
		}
		last = <-in
		records = append(records, last)
	}
	return records
}

// encodeChunk stops at the first error. number is that of the first record.
func (e *recordEncoder) encodeChunk(ctx context.Context, c *encodedChunk, number int) {
	defer close(c.done)
	warn := func(text string) { c.warnings = append(c.warnings, fmt.Sprintf("record %d: %s", number, text)) }
	encode := func(part string, schema schemaChoice, data *[]byte) (err error) {
		if schema.id == 0 || *data == nil {
			return nil
		}
		if *data, err = e.codec.Encode(ctx, schema.id, schema.message, *data, warn); err != nil {
			return fmt.Errorf("%s of record %d: %w", part, number, err)
		}
		return nil
	}
	for i := range c.records {
		r := &c.records[i]
		if r.err == nil {
			r.err = encode("key", e.key, &r.record.Key)
		}
		if r.err == nil {
			r.err = encode("value", e.value, &r.record.Value)
		}
		if r.err != nil {
			return
		}
		number++
	}
}

func (e *recordEncoder) join(ctx context.Context, chunks <-chan *encodedChunk, out chan<- readRecord) {
	for c := range chunks {
		<-c.done
		for _, text := range c.warnings {
			e.warn(text)
		}
		for _, r := range c.records {
			select {
			case out <- r:
			case <-ctx.Done():
				return
			}
			if r.err != nil {
				return
			}
		}
	}
}

func (e *recordEncoder) warn(text string) {
	e.warnings++
	if e.warnings <= maxSchemaWarnings {
		e.notef("ottla: warning: %s", text)
	} else if e.warnings == maxSchemaWarnings+1 {
		e.notef("ottla: further warnings about fields are not shown")
	}
}
