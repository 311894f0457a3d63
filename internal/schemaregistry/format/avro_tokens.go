package format

import (
	"encoding/binary"
	"math"
	"slices"
)

// avroTokenWriter encodes the usual values without a tree, and hands the others to the
// avroWriter. It spends at least as many steps as that does. It gives up at any error or
// warning, since only the avroWriter knows their places.
type avroTokenWriter struct {
	*avroWriter
	*document
}

func (s *avroSchema) encodeTokens(how Encoding, text []byte) (payload []byte, ok bool) {
	d := scanJSON(text)
	if d == nil {
		return nil, false
	}
	defer d.release()
	warned := false
	how.Warn = func(string) { warned = true }
	w := avroTokenWriter{newAvroWriterFor(how, text), d}
	ok = w.value(s.root, 0)
	return w.out, ok && !warned && !w.exhausted()
}

func (w avroTokenWriter) value(t *avroType, value int) (ok bool) {
	if len(w.out) > maxDecodedBytes || !w.enter() {
		return false
	}
	defer w.leave()
	switch token := &w.tokens[value]; {
	case t.kind == "string" && token.kind == typeString && t.logical == "":
		w.out, ok = appendAvroBytes(w.out, w.content(value)), true
	case (t.kind == "long" || t.kind == "int") && token.kind&typeNumber != 0:
		n, fits := parseLong(w.raw(value))
		w.out, ok = binary.AppendVarint(w.out, n), fits && (t.kind == "long" || n == int64(int32(n)))
	case t.kind == "double" && token.kind&typeNumber != 0:
		f, fits := parseDouble(w.raw(value))
		w.out, ok = binary.LittleEndian.AppendUint64(w.out, math.Float64bits(f)), fits
	case t.kind == "record" && token.kind == typeObject:
		return w.fields(t, value)
	case t.kind == "array" && token.kind == typeArray && token.size > 0:
		return w.elements(t, value)
	case t.optionalBranch() >= 0 && token.kind != typeNull && (token.kind != typeObject || token.size != 1): // one member may name a branch
		w.long(t.optionalBranch())
		return w.value(t.branches[t.optionalBranch()], value)
	default:
		return w.write(t, w.tree(value), nil) == nil
	}
	return ok && w.spend(len(w.raw(value))/16)
}

// optionalBranch returns the other branch in a union of null and one type, or -1.
func (t *avroType) optionalBranch() int {
	if len(t.branches) == 2 {
		if null := slices.IndexFunc(t.branches, func(b *avroType) bool { return b.kind == "null" }); null >= 0 {
			return 1 - null
		}
	}
	return -1
}

func (w avroTokenWriter) elements(t *avroType, array int) bool {
	w.long(int(w.tokens[array].size))
	for _, item := range w.items(array) {
		if !w.value(t.element, item) {
			return false
		}
	}
	w.long(0)
	return true
}

// fields gives up if a member is unknown or an alias.
func (w avroTokenWriter) fields(t *avroType, object int) bool {
	search, left := w.search(object), w.tokens[object].size
	for i := range t.fields {
		f := &t.fields[i]
		value, found := search.find(f.name, &w.budget)
		if !w.spend(1+len(f.aliases)) || found && !w.value(f.typ, value) || !found && w.missing(*f, nil) != nil {
			return false
		}
		if found {
			left--
		}
	}
	return left == 0
}
