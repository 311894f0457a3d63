package rest

import (
	"bufio"
	"cmp"
	"compress/flate"
	"compress/gzip"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/go-json-experiment/json/jsontext"

	"ottla/internal/client"
	"ottla/internal/xsync"
)

// produceStream reads concatenated records and answers each with a line, in order. It is
// the reader of its own decoder: before it waits for the caller, it writes the records so
// far. So a fast caller gets large batches, and a slow one prompt answers.
type produceStream struct {
	batchV3
	input   *bufio.Reader
	read    int64 // bytes given to the decoder
	decoded int64 // the end of the last record
	longest int64 // of the records; the decoder keeps a buffer of that size
}

const streamBufferBytes = 32 << 10

func produceV3(c *call) (any, error) {
	if err := c.measureBody(maxProduceBytes); err != nil {
		return nil, err
	}
	size := c.r.ContentLength
	if size < 0 || size > maxProduceBytes {
		if err := c.hold(c.streams); err != nil {
			return nil, err
		}
		size = streamBufferBytes
	}
	_ = c.control.EnableFullDuplex() // HTTP/2 always has it
	ofListener := c.w.Header()["Connection"]
	c.w.Header().Set("Connection", "close")
	s := &produceStream{batchV3: batchV3{call: c}, input: bufio.NewReaderSize(c.r.Body, int(min(size, streamBufferBytes)))}
	if err := s.decodeAll(); errors.Is(err, io.EOF) {
		c.w.Header()["Connection"] = ofListener // nothing of the body is left in it
	} else {
		s.deliveries = append(s.deliveries, &delivery{err: jsonError(err)})
		c.atEnd(s.drain)
	}
	if !c.started && len(s.deliveries) == 0 {
		return nil, invalid.errorf(`the request has no record: send {"value": {"type": "JSON", "data": …}}`)
	}
	if !c.started && len(s.deliveries) == 1 && c.r.ContentLength > 0 { // the status can tell the result
		d := s.deliver()[0]
		return append(appendJSON(nil, d.report(c.options.ClusterID)), '\n'), d.err
	}
	return nil, s.flush()
}

// drain gives the caller a moment to read the error. Closing with unread input resets the connection.
func (s *produceStream) drain() {
	s.extend(s.control.SetReadDeadline, time.Second)
	_, _ = io.Copy(io.Discard, s.input)
}

func (s *produceStream) decodeAll() error {
	// What add can refuse for one record does not end the stream.
	d := jsontext.NewDecoder(s, jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	s.extend(s.control.SetReadDeadline, idleStream)
	for {
		text, err := d.ReadValue()
		if err != nil {
			return err
		}
		s.decoded = d.InputOffset()
		if err := s.add(text); err != nil {
			return err
		}
	}
}

func (s *produceStream) Read(p []byte) (int, error) {
	if s.read == s.r.ContentLength {
		return 0, io.EOF
	}
	if s.input.Buffered() == 0 {
		if err := s.await(); err != nil {
			return 0, err
		}
	}
	n, err := s.input.Read(p)
	s.read += int64(n)
	return n, err
}

// await answers the records so far, and waits for more input.
func (s *produceStream) await() error {
	if s.longest = max(s.longest, s.read-s.decoded); s.longest > maxProduceBytes {
		return bodyTooLarge(maxProduceBytes)
	}
	// A short body of known length is one batch, and keeps its connection.
	if len(s.deliveries) > 0 && (s.r.ContentLength < 0 || s.r.ContentLength > maxBodyBytes || len(s.deliveries) > maxItems/2) {
		if err := s.flush(); err != nil {
			return err
		}
		s.extend(s.control.SetReadDeadline, idleStream)
	}
	if len(s.deliveries) == 0 {
		s.releaseMemory()
		if err := s.reserve(bodyCopies * int(s.longest)); err != nil {
			return err
		}
	}
	_, err := s.input.Peek(1)
	s.renew()
	if errors.Is(err, io.EOF) {
		return err
	}
	if errors.Is(err, gzip.ErrHeader) || errors.Is(err, gzip.ErrChecksum) || errors.As(err, new(flate.CorruptInputError)) {
		return badRequest.errorf("reading the body: %v", err)
	}
	if err != nil {
		return retriable.errorf("the stream was cut or idle for %v, or the node is shutting down", idleStream)
	}
	return cmp.Or(s.alive(), s.reserve(bodyCopies*s.input.Buffered()))
}

func (s *produceStream) flush() error {
	for s.writers.await(s.call) != nil && s.alive() == nil { // a quota slows a stream down
		xsync.Sleep(s.ctx, client.MaxQuotaWait)
		s.renew()
	}
	var out []byte
	for _, d := range s.deliver() {
		if d.err != nil {
			out = appendJSON(out, describeError(d.err))
		} else {
			out = appendJSON(out, d.report(s.options.ClusterID))
		}
		out = append(out, '\n')
	}
	if err := s.send(out); err != nil {
		return err
	}
	if s.kafka.Context().Err() != nil {
		return retriable.errorf("the stream ends, because records were not acknowledged in time")
	}
	return nil
}

func produceBatch(c *call) (any, error) {
	body, err := c.body(nil, maxProduceBytes)
	if err != nil {
		return nil, err
	}
	var req struct {
		Entries list[jsontext.Value] `json:"entries"`
	}
	if err := unmarshal(body, &req); err != nil {
		return nil, err
	}
	if len(req.Entries) == 0 {
		return nil, invalid.errorf("the request has no entries")
	}
	b, seen := batchV3{call: c}, map[string]bool{"": true}
	for i, text := range req.Entries {
		if err := b.add(text); err != nil {
			return nil, err
		}
		d := b.deliveries[i]
		if seen[d.id] {
			return nil, invalid.errorf("entries[%d]: %v", i, cmp.Or(d.err, errors.New("it needs an id of its own")))
		}
		seen[d.id] = true
	}
	var successes, failures []any
	for _, d := range b.deliver() {
		if d.err != nil {
			failures = append(failures, object{"id": d.id, "error_code": codeOf(d.err), "message": d.err.Error()})
		} else {
			successes = append(successes, d.report(c.options.ClusterID))
		}
	}
	c.status = http.StatusMultiStatus
	return object{"successes": successes, "failures": failures}, nil
}
