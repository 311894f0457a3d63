package format

import (
	"encoding/binary"
	"encoding/json"
	"math"
	"strings"

	"github.com/google/uuid"
)

func (s *avroSchema) DecodeTyped(payload []byte) (Typed, error) {
	if err := s.walk(payload, maxDecodedBytes); err != nil {
		return Typed{}, err
	}
	if s.raw() {
		payload = appendAvroBytes(nil, payload)
	}
	d := avroDecoder{rest: payload, writer: newAvroWriter(Encoding{Typed: true})}
	root := d.value(s.root)
	if d.writer.exhausted() {
		return Typed{}, errTooComplex
	}
	return newTyped(root), nil
}

// avroDecoder reads the typed form from a payload that walk has checked.
type avroDecoder struct {
	rest []byte
	// writer says which branch of a union a value would be written to. It has the budget.
	writer *avroWriter
}

func (d *avroDecoder) long() int64 {
	v, n := binary.Varint(d.rest)
	d.rest = d.rest[n:]
	return v
}

func (d *avroDecoder) take(n int64) (taken []byte) {
	taken, d.rest = d.rest[:n], d.rest[n:]
	return taken
}

func (d *avroDecoder) text() string { return strings.ToValidUTF8(string(d.take(d.long())), "\uFFFD") }

func (d *avroDecoder) value(t *avroType) any {
	switch t.kind {
	case "boolean":
		return d.long() != 0
	case "int", "long":
		if unit, ok := avroTimes[t.logical]; ok && d.writer.spend(logicalSteps) {
			return unit.typed(d.long())
		}
		return d.long()
	case "float":
		return typedFloat(math.Float32frombits(binary.LittleEndian.Uint32(d.take(4))))
	case "double":
		return typedFloat(math.Float64frombits(binary.LittleEndian.Uint64(d.take(8))))
	case "string":
		return d.text()
	case "bytes":
		return d.bytes(t, d.take(d.long()))
	case "fixed":
		return d.bytes(t, d.take(t.size))
	case "enum":
		return t.symbols[d.long()]
	case "union":
		return d.union(t)
	case "record":
		o := newObject()
		for _, f := range t.fields {
			o.set(f.name, d.value(f.typ))
		}
		return o
	case "array":
		items := []any{}
		d.blocks(func() { items = append(items, d.value(t.element)) })
		return items
	case "map":
		o := newObject()
		d.blocks(func() { o.set(d.text(), d.value(t.element)) })
		return o
	}
	return nil
}

func (d *avroDecoder) blocks(item func()) {
	for count := d.long(); count != 0; count = d.long() {
		if count < 0 {
			d.long() // the size in bytes
		}
		for range max(count, -count) {
			item()
		}
	}
}

// union names the branch only if the bare value would be written to another one.
func (d *avroDecoder) union(t *avroType) any {
	i := int(d.long())
	value := d.value(t.branches[i])
	if bare := asJSON(value); d.writer.namedBranch(t, bare) < 0 && d.writer.bareBranch(t, bare) == i {
		return value
	}
	return tagged{t.branches[i].tag(), value}
}

func (d *avroDecoder) bytes(t *avroType, data []byte) any {
	if t.logical == "uuid" {
		return uuid.UUID(data).String()
	}
	if number, ok := t.decimal(data); ok && d.writer.spend(int(max(number.scale, 0))/4) {
		return Decimal(number.String())
	}
	var text strings.Builder
	for _, b := range data {
		text.WriteRune(rune(b))
	}
	return text.String()
}

func typedFloat[F float32 | float64](f F) any {
	switch text, err := json.Marshal(f); {
	case err == nil:
		return Double(text)
	case f > 0:
		return "Infinity"
	case f < 0:
		return "-Infinity"
	}
	return "NaN"
}
