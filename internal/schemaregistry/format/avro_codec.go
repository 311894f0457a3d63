package format

import (
	"cmp"
	"encoding/json"
	"math"
	"slices"
	"strconv"

	"github.com/twmb/avro"
)

// setLogical takes the logical type from a definition. An invalid decimal is ignored,
// as the specification says, and so is one that would cost too much. The library
// ignores the other logical types where they do not fit.
func (t *avroType) setLogical(in *object) {
	if t.logical, t.digits, t.scale = in.text("logicalType"), 0, 0; t.logical != "decimal" {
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
	tree := w.write(root, "")
	// The library goes through a default several times for each union around it.
	defaults := avroSearch{budget: budget{steps: 20_000 + 50*len(w.fields)}, passes: 4}
	for _, f := range w.fields {
		if f.hasDefault {
			defaults.try(f.typ, f.fallback)
		}
	}
	if !defaults.exhausted() {
		if codec, err := avro.Parse(jsonText(tree, asWritten), avro.WithLaxNames(nil)); err == nil {
			return codec, nil
		}
	}
	// Other registries accept a default that does not fit its type, and many
	// schemas in use have one. The codec of such a schema has no defaults.
	for _, f := range w.fields {
		f.json.remove("default")
	}
	return avro.Parse(jsonText(tree, asWritten), avro.WithLaxNames(nil))
}

// codecWriter turns a graph of types into JSON.
type codecWriter struct {
	defined map[*avroType]bool
	fields  []codecField // of all records
}

type codecField struct {
	avroField
	json *object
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

// recordFields leaves out an alias that is also the name of a field or an earlier alias.
func (w *codecWriter) recordFields(t *avroType, space string) []any {
	taken := make(map[string]bool, len(t.fields))
	for _, f := range t.fields {
		taken[f.name] = true
	}
	return jsonList(t.fields, func(f avroField) any {
		out := newObject()
		out.set("name", f.name)
		out.set("type", w.write(f.typ, space))
		for _, alias := range f.aliases {
			if !taken[alias] {
				out.set("aliases", append(out.list("aliases"), alias))
				taken[alias] = true
			}
		}
		if f.hasDefault {
			fallback, _ := javaDefault(f.typ.kind, f.fallback)
			out.set("default", fallback)
		}
		w.fields = append(w.fields, codecField{f, out})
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
