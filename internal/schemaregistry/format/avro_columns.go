package format

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"ottla/internal/schemaregistry/column"
)

// avroRow reads a payload that walk has checked.
type avroRow struct {
	avroDecoder
	*column.Arena
	misfits misfits
}

type avroRead func(*avroRow) (column.Value, error)

func (s *avroSchema) columns(e *expansion, _ []byte) (Columns, error) {
	root, read := avroColumn(e, s.root)
	return Columns{topFields(root), func(a *column.Arena, payload []byte) (Row, error) {
		if err := s.walk(payload, maxDecodedBytes); err != nil {
			return Row{}, err
		}
		if s.raw() {
			payload = appendAvroBytes(nil, payload)
		}
		r := &avroRow{avroDecoder: avroDecoder{rest: payload}, Arena: a}
		v, err := read(r)
		return Row{Values: topValues(a, root, v), Misfit: r.misfits.first}, err
	}}, nil
}

func avroColumn(e *expansion, t *avroType) (f *column.Field, _ avroRead) {
	defer func() { e.connect.note(f, t.connect) }()
	switch {
	case t.kind == "union":
		return avroUnionColumn(e, t)
	case t.kind == "record" && e.enter(t, len(t.fields)):
		defer e.leave()
		return avroRecordColumn(e, t)
	case t.element != nil && e.enter(t, 1):
		defer e.leave()
		return avroBlocksColumn(e, t)
	case t.kind == "bytes" || t.kind == "fixed":
		return avroBytesColumn(t)
	}
	kind, read := avroScalarColumn(t)
	return column.Of(kind), read
}

func (r *avroRow) integer() (column.Value, error) { return column.IntValue(r.long()), nil }

func (r *avroRow) utf8() (column.Value, error) { return textColumn(r.take(r.long())) }

func (*avroRow) null() (column.Value, error) { return column.Value{}, nil }

func avroScalarColumn(t *avroType) (column.Kind, avroRead) {
	if unit, ok := avroTimes[t.logical]; ok {
		return avroTimeColumn(t.logical, unit)
	}
	switch t.kind {
	case "null":
		return column.String, (*avroRow).null
	case "boolean":
		return column.Boolean, func(r *avroRow) (column.Value, error) { return column.BoolValue(r.long() != 0), nil }
	case "int":
		return column.Int, (*avroRow).integer
	case "long":
		return column.Long, (*avroRow).integer
	case "float":
		return column.Float, func(r *avroRow) (column.Value, error) {
			return column.FloatValue(float64(math.Float32frombits(binary.LittleEndian.Uint32(r.take(4))))), nil
		}
	case "double":
		return column.Double, func(r *avroRow) (column.Value, error) {
			return column.FloatValue(math.Float64frombits(binary.LittleEndian.Uint64(r.take(8)))), nil
		}
	case "string":
		return column.String, (*avroRow).utf8
	case "enum":
		return column.String, func(r *avroRow) (column.Value, error) { return column.TextValue(t.symbols[r.long()]), nil }
	}
	return column.JSON, func(r *avroRow) (column.Value, error) {
		if r.writer == nil {
			r.writer = newAvroWriter(Encoding{Typed: true})
		}
		tree := r.value(t)
		if r.writer.exhausted() {
			return column.Value{}, errTooComplex
		}
		return column.BytesValue(appendJSON(nil, tree, asWritten)), nil
	}
}

func avroTimeColumn(logical string, a avroTime) (column.Kind, avroRead) {
	kind := column.TimestampTZ
	switch {
	case logical == "date":
		return column.Date, (*avroRow).integer
	case !a.hasDate():
		return column.String, func(r *avroRow) (column.Value, error) {
			return column.TextValue(fmt.Sprint(asJSON(a.typed(r.long())))), nil
		}
	case strings.HasPrefix(logical, "local-"):
		kind = column.Timestamp
	}
	return kind, func(r *avroRow) (column.Value, error) {
		count, factor := r.long(), a.unit.Microseconds()
		switch {
		case a.unit == time.Nanosecond:
			return column.IntValue(time.Unix(0, count).UnixMicro()), nil
		case count*factor/factor != count:
			return column.Value{}, fmt.Errorf("the %s %d is out of a column's range", logical, count)
		}
		return column.IntValue(count * factor), nil
	}
}

func avroBytesColumn(t *avroType) (*column.Field, avroRead) {
	take := func(r *avroRow) []byte {
		if t.kind == "fixed" {
			return r.take(t.size)
		}
		return r.take(r.long())
	}
	switch {
	case t.logical == "uuid":
		return column.Of(column.String), func(r *avroRow) (column.Value, error) { return column.TextValue(uuid.UUID(take(r)).String()), nil }
	case t.logical == "decimal" && t.digits <= column.MaxPrecision:
		f := &column.Field{Kind: column.Decimal, Precision: int(t.digits), Scale: int(t.scale)}
		return f, func(r *avroRow) (column.Value, error) { return decimalColumn(take(r), t.digits) }
	case t.isDecimal():
		return column.Of(column.String), func(r *avroRow) (column.Value, error) {
			number, ok := t.decimal(take(r))
			if !ok {
				return column.Value{}, errBadDecimal
			}
			return column.TextValue(number.String()), nil
		}
	}
	return column.Of(column.Binary), func(r *avroRow) (column.Value, error) { return column.BytesValue(take(r)), nil }
}

var errBadDecimal = errors.New("the decimal is malformed or has too many digits")

func avroRecordColumn(e *expansion, t *avroType) (*column.Field, avroRead) {
	fields, reads := make([]*column.Field, len(t.fields)), make([]avroRead, len(t.fields))
	for i, f := range t.fields {
		fields[i], reads[i] = avroColumn(e, f.typ)
		fields[i].Named(f.name, f.aliases...)
	}
	return column.Of(column.Struct, fields...), func(r *avroRow) (_ column.Value, err error) {
		items := r.Values(len(reads))
		for i, read := range reads {
			err = r.misfits.member(t.fields[i].name, &items[i], func() (err error) {
				items[i], err = read(r)
				return err
			})
			if err != nil {
				return column.Value{}, err
			}
		}
		return column.ItemsValue(items), nil
	}
}

// avroUnionColumn has a field for each branch but null, unless there is only one.
func avroUnionColumn(e *expansion, t *avroType) (*column.Field, avroRead) {
	var fields []*column.Field
	reads, places := make([]avroRead, len(t.branches)), make([]int, len(t.branches))
	for i, branch := range t.branches {
		f, read := avroColumn(e, branch)
		if reads[i], places[i] = read, len(fields); branch.kind != "null" {
			fields = append(fields, f.Named(branch.tag(), branch.aliases...))
			_, f.Name = splitAvroName(branch.tag())
		}
	}
	if len(fields) == 0 {
		fields = append(fields, column.Of(column.String))
	}
	if len(fields) == 1 {
		fields[0].Identities = nil
		return fields[0], func(r *avroRow) (column.Value, error) { return reads[r.long()](r) }
	}
	e.fields += len(fields)
	return column.Of(column.Struct, fields...), func(r *avroRow) (column.Value, error) {
		i := r.long()
		v, err := reads[i](r)
		if !v.Valid {
			return v, err
		}
		items := r.Values(len(fields))
		items[places[i]] = v
		return column.ItemsValue(items), err
	}
}

func avroBlocksColumn(e *expansion, t *avroType) (*column.Field, avroRead) {
	element, read := avroColumn(e, t.element)
	if t.kind == "array" {
		leaves := element.Leaves()
		return column.ListOf(element), func(r *avroRow) (column.Value, error) {
			items, err := r.items(leaves, read)
			return column.ItemsValue(items), err
		}
	}
	f := column.MapOf(column.Of(column.String), element)
	leaves := f.Leaves()
	return f, func(r *avroRow) (column.Value, error) {
		items, err := r.items(leaves, (*avroRow).utf8, read)
		return column.ItemsValue(withUniqueKeys(items)), err
	}
}

// items reads the blocks of an array or map, whose entries have these parts.
func (r *avroRow) items(leaves int, parts ...avroRead) (items []column.Value, _ error) {
	for count := int(r.long()); count != 0; count = int(r.long()) {
		if count < 0 {
			count = -count
			r.long() // the size in bytes
		}
		if err := r.Charge(count, leaves); err != nil {
			return nil, err
		}
		if items == nil {
			items = r.Values(count * len(parts))[:0]
		}
		for i := range count * len(parts) {
			v, err := r.misfits.tolerate(parts[i%len(parts)](r))
			if err != nil {
				return nil, err
			}
			items = append(items, v)
		}
	}
	return items, nil
}

// withUniqueKeys keeps the last value of each key, as Java does. A repeated or null key would
// make readers refuse the whole file.
func withUniqueKeys(items []column.Value) []column.Value {
	unique, places := items[:0], map[string]int{}
	for entry := range slices.Chunk(items, 2) {
		if !entry[0].Valid {
			continue
		}
		if i, seen := places[string(entry[0].Bytes)]; seen {
			unique[i+1] = entry[1]
			continue
		}
		places[string(entry[0].Bytes)] = len(unique)
		unique = append(unique, entry...)
	}
	return unique
}
