package format

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"
)

const (
	exampleText = "text"
	exampleUUID = "00000000-0000-4000-8000-000000000000"
	// An example has optional parts only down to this depth, and among so many values.
	exampleDepth, exampleValues = 8, 500
	exampleSteps                = 200_000
	maxExampleBytes             = 64 << 10
)

var errNoExample = errors.New("no small value was found that fits the schema")

// Example returns JSON in the typed form that Encode accepts. Its times are now.
func Example(s Schema, now time.Time) ([]byte, error) {
	e := &exampleBuilder{budget: budget{steps: exampleSteps}, now: now.UTC().Truncate(time.Second), inside: map[any]bool{}}
	value, ok := s.example(e)
	if !ok || e.exhausted() {
		return nil, errNoExample
	}
	text := appendJSON(nil, value, asWritten)
	if len(text) > maxExampleBytes {
		return nil, errNoExample
	}
	if _, err := s.Encode(nil, Encoding{Typed: true}, text); err != nil {
		return nil, fmt.Errorf("%w: %w", errNoExample, err)
	}
	return text, nil
}

// exampleBuilder makes a value of a type. A type has no example inside itself, so recursion
// ends at the nearest part that may be null, empty or missing.
type exampleBuilder struct {
	budget
	now    time.Time
	inside map[any]bool
	values int
}

// within calls build unless the builder is already inside the type.
func (e *exampleBuilder) within(typ any, build func() (any, bool)) (any, bool) {
	if e.inside[typ] || !e.enter() {
		return nil, false
	}
	defer e.leave()
	defer delete(e.inside, typ)
	e.inside[typ] = true
	e.values++
	return build()
}

func (e *exampleBuilder) wantsOptional() bool {
	return e.depth <= exampleDepth && e.values <= exampleValues
}

func objectOf(name string, value any) *object {
	o := newObject()
	o.set(name, value)
	return o
}

func (s *avroSchema) example(e *exampleBuilder) (any, bool) { return e.avro(s.root) }

func (e *exampleBuilder) avro(t *avroType) (any, bool) {
	return e.within(t, func() (any, bool) {
		switch t.kind {
		case "record":
			o := newObject()
			for _, f := range t.fields {
				value, ok := e.avro(f.typ)
				o.set(f.name, value)
				if !ok || !e.spend(len(f.name)) {
					return nil, false
				}
			}
			return o, true
		case "union":
			return e.avroUnion(t)
		case "array", "map":
			return e.avroCollection(t), true
		}
		return e.avroScalar(t)
	})
}

func (e *exampleBuilder) avroCollection(t *avroType) any {
	items, entries := []any{}, newObject()
	if e.wantsOptional() {
		if value, ok := e.avro(t.element); ok {
			items, entries = []any{value}, objectOf("key", value)
		}
	}
	if t.kind == "map" {
		return entries
	}
	return items
}

// avroUnion prefers a branch that shows more than null.
func (e *exampleBuilder) avroUnion(t *avroType) (any, bool) {
	nullable := slices.ContainsFunc(t.branches, func(b *avroType) bool { return b.kind == "null" })
	for _, branch := range t.branches {
		if !e.spend(1) || branch.kind == "null" || nullable && !e.wantsOptional() {
			continue
		}
		if value, ok := e.avro(branch); ok && branch.kind == "record" && (!nullable || len(t.branches) > 2) {
			return objectOf(branch.tag(), value), true
		} else if ok {
			return value, true
		}
	}
	return nil, nullable
}

func (e *exampleBuilder) avroScalar(t *avroType) (any, bool) {
	switch unit, isTime := avroTimes[t.logical]; {
	case isTime:
		return e.now.Format(unit.layout), true
	case t.logical == "uuid":
		return exampleUUID, true
	case t.isDecimal(), t.kind == "int", t.kind == "long", t.kind == "float", t.kind == "double":
		return json.Number("0"), true
	case t.kind == "boolean":
		return false, true
	case t.kind == "string", t.kind == "bytes":
		return exampleText, true
	case t.kind == "enum" && len(t.symbols) > 0:
		return t.symbols[0], e.spend(len(t.symbols[0]))
	case t.kind == "fixed" && t.size >= 0 && t.size < maxExampleBytes && e.spend(int(t.size)):
		return strings.Repeat("\x00", int(t.size)), true
	}
	return nil, t.kind == "null"
}

func (s *protoSchema) example(e *exampleBuilder) (any, bool) {
	if m := s.findMessage(""); m != nil {
		return e.protoMessage(m)
	}
	return nil, false
}

func (e *exampleBuilder) protoMessage(m protoreflect.MessageDescriptor) (any, bool) {
	switch m.FullName() {
	case confluentDecimal, googleDecimal:
		return json.Number("0"), true
	case googleDate:
		return e.now.Format(time.DateOnly), true
	case googleTime:
		return e.now.Format(time.TimeOnly), true
	case "google.protobuf.Timestamp":
		return e.now.Format(time.RFC3339), true
	case "google.protobuf.Duration":
		return "1s", true
	case "google.protobuf.FieldMask", "google.protobuf.Value":
		return exampleText, true
	case "google.protobuf.ListValue":
		return []any{}, true
	case "google.protobuf.Any", "google.protobuf.Struct":
		return newObject(), true
	}
	return e.within(m.FullName(), func() (any, bool) {
		if hasOwnJSON(m) && m.Fields().Len() == 1 { // a wrapper
			return e.protoValue(m.Fields().Get(0))
		}
		return e.protoFields(m)
	})
}

func (e *exampleBuilder) protoFields(m protoreflect.MessageDescriptor) (any, bool) {
	o, chosen := newObject(), map[protoreflect.OneofDescriptor]bool{}
	for _, f := range listOf(m.Fields()) {
		required, oneof := f.Cardinality() == protoreflect.Required, f.ContainingOneof()
		if !e.spend(len(f.Name())) || !required && !e.wantsOptional() || oneof != nil && chosen[oneof] {
			continue
		}
		value, ok := e.protoValue(f)
		if f.IsList() {
			value = []any{value}
		}
		if ok {
			o.set(f.TextName(), value)
			chosen[oneof] = true
		} else if required {
			return nil, false
		}
	}
	return o, true
}

func (e *exampleBuilder) protoValue(f protoreflect.FieldDescriptor) (any, bool) {
	e.values++
	switch {
	case f.IsMap():
		key, _ := e.protoValue(f.MapKey())
		value, ok := e.protoValue(f.MapValue())
		return objectOf(fmt.Sprint(key), value), ok
	case f.Message() != nil:
		return e.protoMessage(f.Message())
	case f.Enum() != nil:
		name := string(f.Enum().Values().Get(0).Name())
		return name, e.spend(len(name))
	case f.Kind() == protoreflect.BoolKind:
		return false, true
	case f.Kind() == protoreflect.StringKind:
		return exampleText, true
	case f.Kind() == protoreflect.BytesKind:
		return "", true
	}
	return json.Number("0"), true
}
