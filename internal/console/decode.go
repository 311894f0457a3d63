package console

import (
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"ottla/internal/console/expression"
	"ottla/internal/fetch"
	"ottla/internal/schemaregistry/format"
	"ottla/internal/schemaregistry/serde"
)

// message is a decoded and masked record.
type message struct {
	Partition int32
	Offset    int64
	Time      time.Time
	Key       datum
	Value     datum
	Headers   []header
	Outcome   fetch.Outcome
	producer  int64
	// Size is the number of bytes before decoding.
	Size     int
	topic    string
	decoders decoderNames
}

// inTransaction is the outcome of a transactional record until it is looked up.
const inTransaction fetch.Outcome = "in a transaction"

func (m *message) noteTransaction(r *kgo.Record) {
	if r.Attrs.IsTransactional() {
		m.Outcome, m.producer = inTransaction, r.ProducerID
	}
}

type header struct {
	Name  string `json:"name"`
	Value datum  `json:"value"`
}

// datum is a key, a value or the value of a header.
type datum struct {
	Format, Text string
	// Line is the start of Text in one line; see shortened.
	Line string
	// Misfit says why the chosen decoder was not used.
	Misfit string
	// noSchema is why a schema did not decode data that names one.
	noSchema error
	isJSON   bool
	// typed, if set, returns the masked value with the types of its schema, or nil.
	typed func() any
}

const (
	hexFormat  = "hex"
	nullFormat = "null"
	maskText   = "***"
	// maxParsed is the size of the largest JSON whose fields are read. Parsed, it
	// takes many times as much memory.
	maxParsed = 1 << 20
	// A row of a page has at most these many bytes and headers.
	maxShown   = 16 << 10
	maxLine    = 400
	maxHeaders = 50
	// maxIndented bounds the number of objects and arrays in indented JSON. The
	// indentation grows with the square of their depth.
	maxIndented = 500
)

var maskedDatum = datum{Format: "masked", Text: maskText}

// MarshalJSON writes JSON as it is, text as a string, and bytes as {"hex": …}.
func (d datum) MarshalJSON() ([]byte, error) {
	switch {
	case d.isJSON:
		return d.strictJSON(), nil
	case d.Format == hexFormat:
		return json.Marshal(map[string]string{hexFormat: d.Text})
	}
	return json.Marshal(d.Text)
}

// strictJSON has quotes around Python's NaN and Infinity, which Text shows as they were written.
func (d datum) strictJSON() []byte {
	strict, _ := format.StrictJSON([]byte(d.Text))
	return strict
}

// tree returns the JSON as format.ParseTree does; false for other data.
func (d datum) tree() (value any, ok bool) {
	if !d.isJSON || len(d.Text) > maxParsed {
		return nil, false
	}
	value, err := format.ParseTree([]byte(d.Text))
	return value, err == nil
}

// parsed is the datum for an expression.
func (d datum) parsed() any {
	if d.typed != nil && len(d.Text) <= maxParsed {
		if tree := d.typed(); tree != nil {
			return tree
		}
	}
	if tree, ok := d.tree(); ok {
		return tree
	}
	return d.Text
}

// rewrite replaces each value of a tree by the result of f. name is that of the
// value's field.
func rewrite(name string, value any, f func(name string, value any) any) any {
	value = f(name, value)
	switch inner := value.(type) {
	case map[string]any:
		for name, field := range inner {
			inner[name] = rewrite(name, field, f)
		}
	case []any:
		for i, element := range inner {
			inner[i] = rewrite("", element, f)
		}
	}
	return value
}

// shortened returns the message as a page shows it.
func (m *message) shortened() *message {
	short := *m
	short.Key, short.Value, short.Headers = m.Key.shortened(maxShown), m.Value.shortened(maxShown), nil
	for _, h := range m.Headers[:min(len(m.Headers), maxHeaders)] {
		short.Headers = append(short.Headers, header{cut(h.Name, maxLine), h.Value.shortened(maxLine)})
	}
	if more := len(m.Headers) - maxHeaders; more > 0 {
		short.Headers = append(short.Headers, header{"…", datum{Format: "left out", Text: fmt.Sprint(more, " more")}})
	}
	return &short
}

func (d datum) shortened(limit int) datum {
	d.Line, d.typed = cut(d.Text, maxLine), nil
	var indented bytes.Buffer
	if d.isJSON && len(d.Text) <= limit && strings.Count(d.Text, "{")+strings.Count(d.Text, "[") <= maxIndented &&
		json.Indent(&indented, []byte(d.Text), "", "  ") == nil && indented.Len() <= 2*limit {
		d.Text = indented.String()
	} else {
		d.Text = cut(d.Text, limit)
	}
	return d
}

// decoder makes messages of records. Unless one is named, the first format that fits is
// taken: a record of an internal topic, a registered schema, JSON, text, hex.
type decoder struct {
	codec    *serde.Codec // nil without a registry, and after it has failed
	masked   []string
	internal func(*kgo.Record) (key, value any)
	names    decoderNames
	misfits  int // records that a named decoder did not fit
}

func newDecoder(registry *sr.Client, o Options) *decoder {
	d := &decoder{masked: o.Masked, internal: o.Internal}
	if registry != nil {
		d.codec = serde.NewTyped(registry)
	}
	return d
}

// standard returns a decoder for the standard form of values with a schema.
func (d decoder) standard(registry *sr.Client) *decoder {
	if registry != nil {
		d.codec = serde.New(registry)
	}
	return &d
}

func (d *decoder) message(ctx context.Context, r *kgo.Record) *message {
	m := &message{topic: r.Topic, Partition: r.Partition, Offset: r.Offset, Time: r.Timestamp.UTC(), Headers: []header{}, Size: len(r.Key) + len(r.Value)}
	key, value := d.decodeInternal(r)
	m.Key = d.chosen(d.names.key, r.Key, d.decodeKey(ctx, r, key))
	m.Value = d.chosen(d.names.value, r.Value, d.decode(r.Value, value, func() (serde.Decoded, error) { return d.codec.DecodeValue(ctx, r) }))
	if m.decoders = d.names; m.Key.Misfit != "" || m.Value.Misfit != "" {
		d.misfits++
	}
	for _, h := range r.Headers {
		m.Size += len(h.Key) + len(h.Value)
		if d.isMasked(h.Key) {
			h.Value = []byte(maskText)
		}
		m.Headers = append(m.Headers, header{h.Key, d.mask(plain(h.Value))})
	}
	return m
}

func (d *decoder) decodeInternal(r *kgo.Record) (key, value any) {
	if d.internal == nil || len(r.Key)+len(r.Value) > maxParsed {
		return nil, nil
	}
	return d.internal(r)
}

func (d *decoder) decodeKey(ctx context.Context, r *kgo.Record, internal any) datum {
	return d.decode(r.Key, internal, func() (serde.Decoded, error) { return d.codec.DecodeKey(ctx, r) })
}

func (d *decoder) decode(data []byte, internal any, registered func() (serde.Decoded, error)) datum {
	if internal != nil {
		if text, err := json.Marshal(internal); err == nil {
			return datum{Format: "internal", Text: strings.ReplaceAll(string(text), `,"UnknownTags":{}`, ""), isJSON: true}
		}
	}
	if d.codec != nil {
		decoded, err := registered()
		if err == nil {
			if len(d.masked) > 0 {
				decoded.Hide(d.isMasked, maskText)
			}
			typed := func() any { return rewrite("", decoded.Tree(), d.maskField) }
			return datum{Format: fmt.Sprint(decoded.Type, " schema ", decoded.ID), Text: string(decoded.JSON), isJSON: true, typed: typed}
		}
		if errors.Is(err, serde.ErrRegistry) {
			d.codec = nil
		}
		if errors.Is(err, serde.ErrUnknownID) || !errors.Is(err, serde.ErrNoSchema) {
			found := plain(data)
			found.noSchema = err
			return found
		}
	}
	return plain(data)
}

func plain(data []byte) datum {
	switch {
	case data == nil:
		return datum{Format: nullFormat, Text: "null", isJSON: true}
	case !utf8.Valid(data) || bytes.IndexByte(data, 0) >= 0:
		return datum{Format: hexFormat, Text: hex.EncodeToString(data)}
	case expression.IsDocument(data):
		return datum{Format: "JSON", Text: string(data), isJSON: true}
	}
	return datum{Format: "text", Text: string(data)}
}

func (d *decoder) isMasked(name string) bool {
	return slices.ContainsFunc(d.masked, func(masked string) bool { return strings.EqualFold(masked, name) })
}

// mask hides the masked fields. Data whose fields cannot be found is hidden as a
// whole, unless it is text that mentions none of them. A string in JSON is such text:
// it may hold a whole document.
func (d *decoder) mask(data datum) datum {
	if len(d.masked) == 0 {
		return data
	}
	if tree, ok := data.tree(); ok {
		var encoded strings.Builder
		encoder := json.NewEncoder(&encoded)
		encoder.SetEscapeHTML(false)
		_ = encoder.Encode(rewrite("", tree, d.maskField)) // a decoded tree can be encoded
		data.Text = strings.TrimSpace(encoded.String())
		return data
	}
	if data.isJSON || data.Format == hexFormat || d.mentions(data.Text) {
		return maskedDatum
	}
	return data
}

func (d *decoder) maskField(name string, value any) any {
	text, _ := value.(string)
	if len(d.masked) > 0 && (d.isMasked(name) || !d.isMasked(text) && d.mentions(text)) { // a bare name reveals nothing
		return maskText
	}
	return value
}

// mentions reports whether a text has a masked name, as it is or with JSON's escapes.
func (d *decoder) mentions(text string) bool {
	lower, unescaped := strings.ToLower(text), strings.ToLower(unescape(text))
	return slices.ContainsFunc(d.masked, func(name string) bool {
		name = strings.ToLower(name)
		return strings.Contains(lower, name) || strings.Contains(unescaped, name)
	})
}

// unescape replaces each \uXXXX by its character. Nested JSON has several backslashes there.
func unescape(text string) string {
	var b strings.Builder
	for {
		before, after, found := strings.Cut(text, `\u`)
		if !found || len(after) < 4 {
			return b.String() + text
		}
		b.WriteString(strings.TrimRight(before, `\`))
		if code, err := strconv.ParseUint(after[:4], 16, 16); err == nil {
			b.WriteRune(rune(code))
			after = after[4:]
		}
		text = after
	}
}
