// Package rows turns records into the rows of a file or table. A row has the fields of the
// record's value, and the columns _kafka_*. Each record has a row: a bad one has its
// bytes and its error.
//
// Start reading at Decoder, which gives a row the Layout of its own schema. A Union has
// the columns of many layouts, and puts their rows in its order.
package rows

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"ottla/internal/schemaregistry/column"
	"ottla/internal/schemaregistry/format"
	"ottla/internal/schemaregistry/serde"
)

// Options say how records are decoded.
type Options struct {
	// Registry is called when a record first needs it, and again after an error. If it is nil,
	// no schema is used, and no value is bad for lack of one.
	Registry func(context.Context) (*sr.Client, error)
	// JSONSchema is the id of a JSON schema for the values that name none, or 0.
	JSONSchema int32
	// OwnSubjects makes a record bad unless its schema is under a subject of its topic, or
	// one of Subjects. So a stray record adds no columns.
	OwnSubjects bool
	Subjects    []string
	// Connect applies the logical types of Kafka Connect and Debezium, and the schemas that
	// JsonConverter puts into values.
	Connect bool
	// Mask may be nil.
	Mask *Mask
}

// Row is a record as values. They are valid until the next call of its Decoder.
type Row struct {
	Layout *Layout
	values []column.Value
	named  bool // the value names a schema
}

// Bad reports whether the row has an error.
func (r Row) Bad() bool { return r.values[errorColumn].Valid }

// Problem is the error of a bad row.
func (r Row) Problem() string { return string(r.values[errorColumn].Bytes) }

// SetProblem makes the row of a record bad. The row keeps its fields.
func (r Row) SetProblem(record *kgo.Record, problem error) {
	r.values[rawColumn] = column.Value{Valid: record.Value != nil, Bytes: record.Value}
	r.values[errorColumn] = errorValue(problem)
}

// Untyped reports whether the value is JSON that is only text, because it has no schema.
func (r Row) Untyped() bool { return r.values[jsonColumn].Valid && len(r.Layout.columns.Fields) == 0 }

// Decoder makes rows of the records of one topic. It is not safe for concurrent use.
type Decoder struct {
	options   Options
	shared    *connection
	registry  *sr.Client
	codec     *serde.Codec
	schemas   map[format.SchemaID]*schema
	envelopes map[LayoutName]*Layout
	plain     *Layout
	inferred  *Layout // may be nil
	arena     column.Arena
	// foreignKeys has the ids for which isForeignKey holds.
	foreignKeys map[format.SchemaID]bool
}

// NewDecoder returns a Decoder.
func NewDecoder(o Options) *Decoder {
	return &Decoder{
		options: o, shared: &connection{}, plain: &Layout{root: KafkaColumns()}, envelopes: map[LayoutName]*Layout{},
		schemas: map[format.SchemaID]*schema{}, foreignKeys: map[format.SchemaID]bool{},
	}
}

// Fork returns a Decoder for another goroutine. The two share their connection to the registry.
func (d *Decoder) Fork() *Decoder {
	fork := NewDecoder(d.options)
	fork.shared, fork.inferred = d.shared, d.inferred
	return fork
}

// Decode returns the row of a record. It fails only if the registry does, with
// serde.ErrRegistry, or if ctx ends.
func (d *Decoder) Decode(ctx context.Context, r *kgo.Record) (Row, error) {
	layout, payload, err := d.layoutOf(ctx, r)
	if err != nil {
		return Row{}, err
	}
	d.arena.Reset()
	row := Row{Layout: layout, values: d.arena.Values(len(layout.root.Fields))}
	_, _, row.named = serde.SplitValue(r)
	if err := d.setKey(ctx, row.values, r); err != nil {
		return Row{}, err
	}
	d.setEnvelope(row.values, r)
	if layout.ID.ID != 0 {
		row.values[schemaIDColumn] = column.IntValue(int64(layout.ID.ID))
	}
	err = d.setValue(row, r, payload)
	if err != nil && layout.Inferred { // the value has only looked like an object
		row.Layout, row.values = d.plain, row.values[:kafkaColumns]
		err = d.setValue(row, r, payload)
	}
	if err != nil {
		return d.reject(row, r, err), nil
	}
	d.options.Mask.apply(row)
	return row, nil
}

// reject turns a row into that of a bad record.
func (d *Decoder) reject(row Row, r *kgo.Record, reason error) Row {
	row.Layout, row.values = d.plain, row.values[:kafkaColumns]
	row.values[jsonColumn] = column.Value{}
	row.values[textColumn], _ = textOrRaw(r.Value)
	row.values[rawColumn] = column.Value{Valid: r.Value != nil, Bytes: r.Value}
	row.values[errorColumn] = errorValue(reason)
	d.options.Mask.apply(row)
	return row
}

func errorValue(err error) column.Value {
	return column.TextValue(strings.ToValidUTF8(fmt.Sprintf("%.500v", err), "\uFFFD"))
}

var errUntyped = errors.New("the value has no schema id and is not JSON")

func (d *Decoder) setValue(row Row, r *kgo.Record, payload []byte) error {
	if r.Value == nil {
		return nil
	}
	if row.Layout != d.plain {
		return d.setFields(row, r, payload)
	}
	switch strict, isJSON := format.StrictJSON(r.Value); {
	case isJSON && utf8.Valid(strict):
		row.values[jsonColumn] = column.BytesValue(strict)
	case d.options.Registry != nil:
		return errUntyped
	default:
		row.values[textColumn], row.values[rawColumn] = textOrRaw(r.Value)
	}
	return nil
}

func (d *Decoder) setFields(row Row, r *kgo.Record, payload []byte) error {
	layout := row.Layout
	if layout.err != nil {
		return layout.err
	}
	if len(payload) > format.MaxPayloadBytes {
		return fmt.Errorf("more than %d bytes are not decoded", format.MaxPayloadBytes)
	}
	read, err := layout.columns.Read(&d.arena, payload)
	if err != nil {
		return layout.refusal(err)
	}
	if read.Invalid != nil {
		read.Misfit = layout.refusal(read.Invalid)
	}
	copy(row.values[kafkaColumns:], read.Values)
	if read.Rest != nil {
		row.values[jsonColumn] = column.BytesValue(read.Rest)
	}
	if read.Misfit != nil {
		row.values[errorColumn] = errorValue(read.Misfit)
	}
	if read.Partial || read.Misfit != nil {
		row.values[rawColumn] = column.BytesValue(r.Value)
	}
	return nil
}

// setKey takes a key that does not fit its schema id as bytes: many binary keys look as if they had one.
func (d *Decoder) setKey(ctx context.Context, values []column.Value, r *kgo.Record) error {
	values[keyColumn], values[keyRawColumn] = textOrRaw(r.Key)
	id, _, ok := serde.SplitKey(r)
	if !ok || d.foreignKeys[id] {
		return nil
	}
	codec, err := d.Codec(ctx)
	if codec == nil {
		return err
	}
	key, err := codec.DecodeKey(ctx, r)
	if d.isForeignKey(ctx, r.Topic, err) {
		if len(d.foreignKeys) >= MaxLayouts {
			clear(d.foreignKeys)
		}
		d.foreignKeys[id] = true
		return nil
	}
	if err == nil && utf8.Valid(key.JSON) {
		if mask := d.options.Mask; mask != nil {
			key.Hide(mask.Hidden, maskText)
		}
		values[keyColumn], values[keyRawColumn] = column.BytesValue(key.JSON), column.BytesValue(r.Key)
	}
	return outage(ctx, err)
}

// textOrRaw returns data as one of the two, or as neither if it is null.
func textOrRaw(data []byte) (text, raw column.Value) {
	switch {
	case data == nil:
	case utf8.Valid(data) && bytes.IndexByte(data, 0) < 0:
		text = column.BytesValue(data)
	default:
		raw = column.BytesValue(data)
	}
	return text, raw
}
