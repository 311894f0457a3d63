package rows

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/zeebo/xxh3"

	"ottla/internal/schemaregistry/column"
	"ottla/internal/schemaregistry/format"
	"ottla/internal/schemaregistry/serde"
)

// envelopeLayout returns the layout of a value that contains its Connect schema, or nil.
func (d *Decoder) envelopeLayout(value []byte) (_ *Layout, payload []byte) {
	if !d.options.Connect {
		return nil, nil
	}
	schema, payload, ok := format.SplitEnvelope(value)
	if !ok {
		return nil, nil
	}
	name := LayoutName{Envelope: xxh3.Hash128(schema)}
	if d.envelopes[name] == nil {
		if len(d.envelopes) >= MaxLayouts {
			clear(d.envelopes)
		}
		columns, err := format.EnvelopeColumns(schema)
		if err != nil {
			err = fmt.Errorf("%s: %w", name, err)
		}
		d.envelopes[name] = d.newLayout(name, columns, err)
	}
	return d.envelopes[name], payload
}

// Infer gives the JSON objects without a schema the columns that hold all those which read
// passes to its argument. It returns these columns. Call it before Decode.
func (d *Decoder) Infer(read func(add func(*kgo.Record)) error) ([]*column.Field, error) {
	var inference format.Inference
	err := read(func(r *kgo.Record) {
		_, _, named := serde.SplitValue(r)
		if envelope, _ := d.envelopeLayout(r.Value); !named && envelope == nil {
			inference.Add(r.Value)
		}
	})
	columns := inference.Columns()
	if len(columns.Fields) > 0 {
		d.inferred = d.newLayout(LayoutName{Inferred: true}, columns, nil)
	}
	return columns.Fields, err
}
