package format

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
)

func (s *avroSchema) Encode(dst []byte, how Encoding, text []byte) (_ []byte, err error) {
	payload, ok := s.encodeTokens(how, text)
	if !ok {
		if payload, err = s.encodeTree(how, text); err != nil {
			return nil, err
		}
	}
	if s.raw() {
		_, n := binary.Varint(payload)
		payload = payload[n:]
	}
	return append(dst, payload...), nil
}

func (s *avroSchema) encodeTree(how Encoding, text []byte) ([]byte, error) {
	tree, err := parseInput(text)
	if err != nil {
		return nil, err
	}
	w := newAvroWriterFor(how, text)
	if err = w.write(s.root, tree, nil); w.exhausted() {
		return nil, errTooComplex
	}
	return w.out, err
}

// avroWriter converts JSON to Avro's binary encoding. Rejected: the library's
// conversion. It drops unknown fields, takes the first record of a union for any
// object, and stores null in a double as NaN.
type avroWriter struct {
	budget
	Encoding
	inDefault bool
	out       []byte
}

// logicalSteps is the charge for the text of a time, which one byte of data can stand for.
const logicalSteps = 32

func newAvroWriter(how Encoding) *avroWriter {
	return &avroWriter{budget: budget{steps: 5 * maxSteps}, Encoding: how}
}

func newAvroWriterFor(how Encoding, text []byte) *avroWriter {
	w := newAvroWriter(how)
	w.steps = min(w.steps, 200_000+200*len(text)) // defaults can double with each level
	w.out = make([]byte, 0, len(text))
	return w
}

func (w *avroWriter) long(n int) { w.out = binary.AppendVarint(w.out, int64(n)) }

func (w *avroWriter) write(t *avroType, value any, at *fieldPath) (err error) {
	if len(w.out) > maxDecodedBytes || !w.enter() {
		return errTooComplex
	}
	defer w.leave()
	o, isObject := value.(*object)
	switch items, isArray := value.([]any); {
	case t.kind == "union":
		return w.union(t, value, at)
	case t.kind == "record" && isObject:
		return w.record(t, o, at)
	case t.kind == "array" && isArray:
		return w.block(len(items), func(i int) error { return w.write(t.element, items[i], at.to(i)) })
	case t.kind == "map" && isObject:
		return w.block(len(o.names), func(i int) error {
			w.out = appendAvroBytes(w.out, o.names[i])
			return w.write(t.element, o.values[o.names[i]], at.to(o.names[i]))
		})
	}
	w.out, err = w.appendScalar(w.out, t, value)
	if mistake := w.quotedDecimal(t, value); mistake != nil && err != nil {
		err = fmt.Errorf("%w; %s", err, quotedRemedy)
	} else if mistake != nil && w.Warn != nil {
		w.Warn(at.wrap(mistake).Error())
	}
	return at.wrap(err)
}

func (w *avroWriter) block(count int, item func(i int) error) error {
	if count > 0 {
		w.long(count)
	}
	for i := range count {
		if err := item(i); err != nil {
			return err
		}
	}
	w.long(0)
	return nil
}

// members returns for each field the name under which an object has it, or "". unknown
// are the object's other members.
func (w *avroWriter) members(t *avroType, o *object) (names, unknown []string) {
	names, used := make([]string, len(t.fields)), map[string]bool{}
	for i, f := range t.fields {
		if o.has(f.name) {
			names[i], used[f.name] = f.name, true
		}
	}
	for i, f := range t.fields {
		w.spend(1 + len(f.aliases))
		for _, alias := range f.aliases {
			if names[i] == "" && o.has(alias) && !used[alias] && !w.inDefault {
				names[i], used[alias] = alias, true
			}
		}
	}
	w.spend(len(o.names))
	return names, slices.DeleteFunc(slices.Clone(o.names), func(name string) bool { return used[name] })
}

func (w *avroWriter) record(t *avroType, o *object, at *fieldPath) (err error) {
	names, unknown := w.members(t, o)
	if len(unknown) > 0 && !w.inDefault {
		var known []string
		for _, f := range t.fields {
			if known = append(known, f.name); slices.Contains(f.aliases, unknown[0]) {
				return at.to(f.name).wrap(fmt.Errorf("it is given twice, also as %s", unknown[0]))
			}
		}
		return at.unknown(unknown[0], known)
	}
	for i := 0; i < len(t.fields) && err == nil; i++ {
		if f := t.fields[i]; names[i] != "" {
			err = w.write(f.typ, o.values[names[i]], at.to(names[i]))
		} else {
			err = w.missing(f, at.to(f.name))
		}
	}
	return err
}

// missing writes the default of a field, which is always in the standard form.
func (w *avroWriter) missing(f avroField, at *fieldPath) error {
	if !f.hasDefault {
		return at.wrap(errors.New("it is missing and has no default"))
	}
	how, nested := w.Encoding, w.inDefault
	w.Encoding, w.inDefault = Encoding{}, true
	fallback, _ := javaDefault(f.typ.kind, f.fallback)
	err := w.write(f.typ, fallback, nil)
	if w.Encoding, w.inDefault = how, nested; err == nil || nested {
		return err
	}
	return at.wrap(fmt.Errorf("it is missing, and its default is not valid: %w", err))
}

func (w *avroWriter) union(t *avroType, value any, at *fieldPath) error {
	i := w.namedBranch(t, value)
	if o, ok := value.(*object); ok && i >= 0 {
		value = o.values[o.names[0]]
	} else {
		i = w.bareBranch(t, value)
	}
	if i < 0 {
		var names []string
		for _, branch := range t.branches {
			names = append(names, branch.wanted())
		}
		return at.wrap(expected(strings.Join(names, " or "), value))
	}
	w.long(i)
	return w.write(t.branches[i], value, at)
}

// tag is the name of a type as the branch of a union.
func (t *avroType) tag() string { return cmp.Or(t.name, t.kind) }

// namedBranch returns the branch that {"name": value} selects, or -1.
func (w *avroWriter) namedBranch(t *avroType, value any) int {
	o, ok := value.(*object)
	if !ok || len(o.names) != 1 || w.inDefault || !w.spend(len(t.branches)) {
		return -1
	}
	name := o.names[0]
	i := slices.IndexFunc(t.branches, func(b *avroType) bool { return b.tag() == name })
	if i < 0 {
		short := func(b *avroType) bool { return strings.HasSuffix(b.name, "."+name) || name == b.kind+"."+b.logical }
		if i = slices.IndexFunc(t.branches, short); i < 0 || slices.ContainsFunc(t.branches[i+1:], short) {
			return -1
		}
	}
	fitsBare := func(b *avroType) bool { return w.misfits(b, o) == 0 }
	if w.misfits(t.branches[i], asJSON(o.values[name])) > 0 && slices.ContainsFunc(t.branches, fitsBare) {
		return -1 // a field or key that has the name of a branch
	}
	return i
}

// bareBranch returns the first branch that a value fits. Without one it returns the
// branch that was probably meant, for the error, or -1. It looks at one level of the
// value only: trying each branch in depth doubles the work with each level.
func (w *avroWriter) bareBranch(t *avroType, value any) int {
	if i := t.optionalBranch(); i >= 0 && value != nil {
		return i
	}
	best, least := -1, otherType
	for i := 0; i < len(t.branches) && least > 0 && !w.exhausted(); i++ {
		if n := w.misfits(t.branches[i], value); n < least {
			best, least = i, n
		}
	}
	return best
}

const otherType = 1 << 30

// misfits counts the unknown and missing fields of a record. For other types it is 0 or
// otherType.
func (w *avroWriter) misfits(t *avroType, value any) int {
	o, isObject := value.(*object)
	_, isText := value.(string)
	switch _, isArray := value.([]any); {
	case !w.spend(1), w.inDefault && isText && (t.kind == "float" || t.kind == "double"): // as a default, "NaN" is text
		return otherType
	case t.kind == "array" && isArray, t.kind == "map" && isObject:
		return 0
	case t.kind == "record" && isObject:
		names, wrong := w.members(t, o)
		for i, f := range t.fields {
			if names[i] == "" && !f.hasDefault {
				wrong = append(wrong, f.name)
			}
		}
		return len(wrong)
	}
	if _, err := w.appendScalar(nil, t, value); err != nil {
		return otherType
	}
	return 0
}
