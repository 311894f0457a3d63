package format

import (
	"cmp"
	"encoding/json"
	"math"
	"slices"
	"strconv"

	"github.com/twmb/avro"
)

// setLogical takes the logical type from a definition. An invalid one is ignored,
// as the specification says, and so is a decimal that would cost too much.
func (t *avroType) setLogical(in *object) {
	if t.logical, t.digits, t.scale = in.text("logicalType"), 0, 0; t.logical != "decimal" {
		if !t.logicalFits() {
			t.logical = ""
		}
		return
	}
	capacity := 0.0
	switch t.kind {
	case "bytes":
		capacity = maxDigits
	case "fixed":
		capacity = min(maxDigits, (8*float64(t.size)-1)*math.Log10(2))
	}
	precision, _ := avroInteger(in.values["precision"])
	scale, ok := avroInteger(in.values["scale"])
	if precision < 1 || float64(precision) > capacity || scale < 0 || scale > precision || !ok && in.has("scale") {
		t.logical = ""
		return
	}
	t.digits, t.scale = precision, scale
}

// setLogicalOfField applies a logical type that stands beside a field's type and not in
// it, which is a common mistake. In a union it means the first branch that is not null.
func (t *avroType) setLogicalOfField(rewritten any, field *object) {
	if i := slices.IndexFunc(t.branches, func(b *avroType) bool { return b.kind != "null" }); i >= 0 {
		t, rewritten = t.branches[i], rewritten.([]any)[i]
	}
	merged := newObject()
	copyMembers(merged, field, "logicalType", "precision", "scale")
	if own, ok := rewritten.(*object); ok {
		copyMembers(merged, own, "precision", "scale")
		merged.set("logicalType", cmp.Or(own.text("logicalType"), field.text("logicalType")))
	} else if t.name != "" {
		return // it is defined elsewhere
	}
	t.setLogical(merged)
}

// newAvroCodec gives the library only what decides the form of data, because it
// refuses much that Java ignores. It finds duplicate fields, symbols and branches.
func newAvroCodec(root *avroType) (*avro.Schema, error) {
	w := codecWriter{defined: map[*avroType]bool{}}
	return avro.Parse(jsonText(w.write(root, ""), asWritten), avro.WithLaxNames(nil))
}

// codecWriter turns a graph of types into JSON.
type codecWriter struct {
	defined map[*avroType]bool
}

func (w *codecWriter) write(t *avroType, space string) any {
	switch {
	case w.defined[t]:
		return avroReference(t.name, space, avroKinds)
	case t.kind == "union":
		return jsonList(t.branches, func(b *avroType) any { return w.write(b, space) })
	case t.name == "" && t.element == nil && t.logical == "":
		return t.kind
	}
	out := newObject()
	out.set("type", t.kind)
	if t.name != "" {
		own, short := splitAvroName(t.name)
		out.set("name", short)
		if own != space {
			out.set("namespace", own)
		}
		w.defined[t], space = true, own
	}
	switch t.kind {
	case "record":
		out.set("fields", w.recordFields(t, space))
	case "enum":
		out.set("symbols", jsonList(t.symbols, func(s string) any { return s }))
	case "fixed":
		out.set("size", jsonInteger(t.size))
	case "array", "map":
		out.set(avroElements[t.kind], w.write(t.element, space))
	}
	if t.logical != "" {
		out.set("logicalType", t.logical)
	}
	if t.logical == "decimal" {
		out.set("precision", jsonInteger(t.digits))
		out.set("scale", jsonInteger(t.scale))
	}
	return out
}

// recordFields leaves out aliases and defaults: the library only decodes.
func (w *codecWriter) recordFields(t *avroType, space string) []any {
	return jsonList(t.fields, func(f avroField) any {
		out := objectWith("name", f.name)
		out.set("type", w.write(f.typ, space))
		return out
	})
}

func jsonInteger(n int64) json.Number { return json.Number(strconv.FormatInt(n, 10)) }

func jsonList[T any](items []T, convert func(T) any) []any {
	list := make([]any, len(items))
	for i, item := range items {
		list[i] = convert(item)
	}
	return list
}
