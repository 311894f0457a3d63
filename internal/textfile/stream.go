package textfile

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"golang.org/x/text/transform"
)

const bufferBytes = 64 << 10

// Pieces splits a stream at a delimiter and keeps every other byte. Any data after the last
// delimiter is also a piece.
type Pieces struct {
	in        *bufio.Reader
	delimiter []byte
	limit     int
}

// NewPieces returns a reader of pieces of at most limit bytes.
func NewPieces(in io.Reader, delimiter string, limit int) *Pieces {
	return &Pieces{bufio.NewReaderSize(in, bufferBytes), []byte(delimiter), limit}
}

// Next returns the next piece in a new slice, or io.EOF.
func (p *Pieces) Next() ([]byte, error) {
	var piece []byte
	for {
		part, err := p.in.ReadSlice(p.delimiter[len(p.delimiter)-1])
		piece = append(piece, part...)
		switch {
		case len(piece) > p.limit:
			return nil, fmt.Errorf("a record is longer than %d bytes", p.limit)
		case errors.Is(err, bufio.ErrBufferFull):
		case errors.Is(err, io.EOF) && len(piece) > 0:
			return piece, nil
		case err != nil:
			return nil, err
		case bytes.HasSuffix(piece, p.delimiter):
			return piece[:len(piece)-len(p.delimiter)], nil
		}
	}
}

// Lines reads the lines of a stream of UTF-16 or of bytes. It never waits for more input than
// the line that it returns.
type Lines struct {
	// Number is that of the last line, from 1.
	Number int

	pieces *Pieces
}

// NewLines returns a reader of lines of at most limit bytes.
func NewLines(in io.Reader, limit int) *Lines {
	text := transform.NewReader(bufio.NewReaderSize(in, bufferBytes), newDecoder())
	return &Lines{pieces: NewPieces(text, "\n", limit)}
}

// Next returns the next line in a new slice, without byte order mark and line end, or io.EOF.
func (l *Lines) Next() ([]byte, error) {
	line, err := l.pieces.Next()
	if errors.Is(err, io.EOF) {
		return nil, err
	}
	l.Number++
	if err != nil {
		return nil, atLine(l.Number, err)
	}
	return bytes.TrimSuffix(bytes.TrimPrefix(line, []byte(byteOrderMark)), []byte("\r")), nil
}

// Values reads a stream of JSON values, each on one line or on several.
type Values struct {
	source  *lineSource
	decoder *json.Decoder
}

// NewValues returns a reader of values of at most limit bytes.
func NewValues(in io.Reader, limit int) *Values {
	source := &lineSource{Lines: NewLines(in, limit)}
	return &Values{source, json.NewDecoder(source)}
}

// Next returns the next value in a new slice, or io.EOF.
func (v *Values) Next() (Value, error) {
	v.source.size = 0
	v.decoder.More() // skips blank lines
	first := v.source.Number
	var raw json.RawMessage
	switch err := v.decoder.Decode(&raw); {
	case errors.Is(err, io.ErrUnexpectedEOF):
		return Value{}, fmt.Errorf("line %d: the input ends inside the JSON that begins here", first)
	case !errors.As(err, new(*json.SyntaxError)):
		return Value{Raw: raw, Line: first}, err
	case first < v.source.Number:
		return Value{}, fmt.Errorf("line %d: %w, in the JSON that begins in line %d", v.source.Number, err, first)
	default:
		return Value{}, fmt.Errorf("line %d: not JSON: %w", first, err)
	}
}

// lineSource gives a decoder one line at a time, so that Number is the line that it is in.
type lineSource struct {
	*Lines
	rest []byte
	size int // of the current value
	err  error
}

func (s *lineSource) Read(p []byte) (int, error) {
	if len(s.rest) == 0 && s.err == nil {
		s.rest, s.err = s.Next()
		s.rest = append(s.rest, '\n')
		if s.size += len(s.rest); s.size > s.pieces.limit {
			s.err = fmt.Errorf("line %d: the JSON is longer than %d bytes", s.Number, s.pieces.limit)
		} else if bytes.IndexByte(s.rest, 0) >= 0 {
			s.err = atLine(s.Number, ErrNUL)
		}
	}
	if s.err != nil {
		return 0, s.err
	}
	n := copy(p, s.rest)
	s.rest = s.rest[n:]
	return n, nil
}
