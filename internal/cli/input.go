package cli

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/textfile"
)

// maxInputRecord is the maximum size in bytes of an input record for produce.
const maxInputRecord = 100 << 20

// inputOptions describes the input format.
type inputOptions struct {
	delimiter    string // "" for lines of text
	keyDelimiter string
	key          []byte // for records without a key of their own; nil is null
	headers      []kgo.RecordHeader
	emptyIsNull  bool
	envelopes    bool
	parser       client.EnvelopeParser
	whole        bool
	format       string
	notef        func(format string, args ...any)
}

// input reads the records of produce.
type input struct {
	inputOptions
	read func() (*kgo.Record, error)
	// line is where the last record began. It is 0 after an error, and if the input is not text.
	line   int
	warned map[string]bool
}

// newInput reads records from text (lines or envelopes) or from bytes (by a format, between
// delimiters, or as a whole).
func newInput(from io.Reader, o inputOptions) (*input, error) {
	in := &input{inputOptions: o, warned: map[string]bool{}}
	switch {
	case o.format != "":
		layout, err := inputLayout(o.format)
		if err != nil {
			return nil, err
		}
		r, err := kgo.NewRecordReader(from, layout)
		if err != nil {
			return nil, fmt.Errorf("format %q: %w", o.format, err)
		}
		in.read = func() (*kgo.Record, error) { return in.nextFormatted(r) }
	case o.envelopes:
		values := textfile.NewValues(from, maxInputRecord)
		in.parser.Warn = in.warn
		in.read = func() (*kgo.Record, error) { return in.nextEnvelope(values) }
	case o.whole:
		in.read = func() (*kgo.Record, error) { return in.readWhole(from) }
	case o.delimiter != "":
		pieces := textfile.NewPieces(from, o.delimiter, maxInputRecord)
		in.read = func() (*kgo.Record, error) { return in.split(pieces.Next()) }
	default:
		lines := &checkedLines{lines: textfile.NewLines(from, maxInputRecord), warn: in.warn}
		in.read = func() (*kgo.Record, error) { return in.split(in.nextLine(lines)) }
	}
	return in, nil
}

// next returns the records one at a time, then io.EOF.
func (in *input) next() (*kgo.Record, error) {
	r, err := in.read()
	if err == nil {
		err = in.checkUnicode(r)
	}
	if err != nil {
		in.line = 0
		return nil, err
	}
	return in.finish(r), nil
}

// checkUnicode refuses JSON for a schema that is not UTF-8: its letters would be replaced.
func (in *input) checkUnicode(r *kgo.Record) error {
	if in.parser.EncodesKey && !utf8.Valid(r.Key) || in.parser.EncodesValue && !utf8.Valid(r.Value) {
		return fmt.Errorf("%s%w", linePrefix(in.line), textfile.ErrNotUTF8)
	}
	return nil
}

// linePrefix begins a message about a record, if it has a line.
func linePrefix(line int) string {
	if line == 0 {
		return ""
	}
	return fmt.Sprintf("line %d: ", line)
}

// warn prints each text once.
func (in *input) warn(line int, text string) {
	if !in.warned[text] {
		in.warned[text] = true
		in.notef("ottla: line %d: %s", line, text)
	}
}

// finish applies the options that affect every record.
func (o *inputOptions) finish(r *kgo.Record) *kgo.Record {
	if o.emptyIsNull && len(r.Value) == 0 {
		r.Value = nil
	}
	if o.emptyIsNull && len(r.Key) == 0 {
		r.Key = nil
	}
	if o.parser.Now {
		r.Timestamp = time.Time{}
	}
	if r.Key == nil {
		r.Key = o.key
	}
	r.Headers = append(r.Headers, o.headers...)
	return r
}

// split turns a piece into a record. The key is the text before the first key delimiter, or
// null if there is none.
func (o *inputOptions) split(piece []byte, err error) (*kgo.Record, error) {
	if key, value, ok := bytes.Cut(piece, []byte(o.keyDelimiter)); ok && o.keyDelimiter != "" {
		return &kgo.Record{Key: key, Value: value}, err
	}
	return &kgo.Record{Value: piece}, err
}

// nextLine skips blank lines, unless -Z asks for them as tombstones.
func (in *input) nextLine(lines *checkedLines) ([]byte, error) {
	const keep = `-D '\n' keeps every byte`
	for {
		next := lines.next()
		line, err := next.text, next.err
		switch in.line = next.number; {
		case errors.Is(err, textfile.ErrEncoding):
			return nil, fmt.Errorf("%w; if it is binary data, %s", err, keep)
		case err != nil, len(line) == 0 && in.emptyIsNull && in.keyDelimiter == "":
		case len(bytes.Trim(line, " \t")) == 0:
			if !in.parser.EncodesValue {
				in.warn(in.line, "blank lines are skipped; "+keep)
			}
			continue
		case bytes.IndexByte(line, 0) >= 0:
			in.warn(in.line, "NUL bytes are sent as they are. If the text is UTF-16 or UTF-32, save it as UTF-8. For binary data, "+keep)
		case bytes.IndexByte(line, '\r') >= 0:
			in.warn(in.line, "a CR without LF does not end a record. To split records there, give -D '\\r'")
		case in.key == nil && !bytes.Contains(line, []byte(in.keyDelimiter)):
			in.warn(in.line, "a line without the delimiter of -K gets a null key")
		case !in.parser.EncodesValue && !utf8.Valid(line):
			if _, known := binaryFileOf(line); !known { // checkedLines has named that
				in.warn(in.line, client.NotUTF8Warning+". For binary data, "+keep)
			}
		}
		return line, err
	}
}

func (in *input) nextFormatted(reader *kgo.RecordReader) (*kgo.Record, error) {
	r, err := reader.ReadRecord()
	if err != nil || r.Timestamp.IsZero() || in.parser.Now {
		return r, err
	}
	return r, client.CheckTimestamp(r.Timestamp)
}

func (in *input) nextEnvelope(values *textfile.Values) (*kgo.Record, error) {
	v, err := values.Next()
	if err != nil {
		return nil, err
	}
	in.line = v.Line
	return in.parser.Parse(v)
}

// readWhole returns the only record. JSON for a schema is text; anything else keeps its bytes.
func (in *input) readWhole(from io.Reader) (*kgo.Record, error) {
	in.read = func() (*kgo.Record, error) { return nil, io.EOF }
	value, err := textfile.ReadAll(from, maxInputRecord)
	if err == nil && len(value) > 0 && in.parser.EncodesValue {
		value, err = textfile.DecodeUnicode(value)
	}
	return &kgo.Record{Value: value}, err
}

// inputLayout lets -f of produce use kcat's %s and %S for franz-go's %v and %V.
func inputLayout(layout string) (string, error) {
	var b bytes.Buffer
	for rest := layout; rest != ""; {
		item, verb, err := nextItem(rest)
		if err != nil {
			return "", fmt.Errorf("format %q: %w", layout, err)
		}
		rest = rest[len(item):]
		switch verb {
		case 's':
			item = "%v"
		case 'S':
			item = "%V"
		default:
			item = forFranz(item, verb)
		}
		b.WriteString(item)
	}
	return b.String(), nil
}
