package format

import (
	"cmp"
	"errors"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

// readJSON builds a message from a user's JSON. What protojson refuses gets a second
// pass, which converts the typed form and finds the field of a mistake.
func (s *protoSchema) readJSON(descriptor protoreflect.MessageDescriptor, text []byte, typed bool) (proto.Message, error) {
	m, options := dynamicpb.NewMessage(descriptor), protojson.UnmarshalOptions{Resolver: s.dynamic, RecursionLimit: maxDepth}
	refusal := options.Unmarshal(text, m)
	if refusal == nil {
		return m, nil
	}
	tree, err := parseInput(text)
	if err != nil {
		return nil, err
	}
	in := protoInput{schema: s, typed: typed}
	if tree = in.message(descriptor, tree, nil); in.err == nil && in.converted {
		if refusal = options.Unmarshal(appendJSON(nil, tree, asWritten), m); refusal == nil {
			return m, nil
		}
	}
	if _, reason, ok := strings.Cut(refusal.Error(), "): "); ok { // its line is not that of the user's file
		refusal = errors.New(shorten(reason))
	}
	return nil, cmp.Or(in.err, refusal)
}

// protoInput checks JSON field by field. Its methods return the standard form.
type protoInput struct {
	schema           *protoSchema
	typed, converted bool
	err              error // the first one
}

func (in *protoInput) accepts(m protoreflect.MessageDescriptor, value any) bool {
	options := protojson.UnmarshalOptions{Resolver: in.schema.dynamic, RecursionLimit: maxDepth, AllowPartial: true}
	return options.Unmarshal(appendJSON(nil, value, asWritten), dynamicpb.NewMessage(m)) == nil
}

func (in *protoInput) message(m protoreflect.MessageDescriptor, value any, at *fieldPath) any {
	o, isObject := value.(*object)
	switch inner := in.schema.packed(m, o); {
	case inner != nil && !hasOwnJSON(inner):
		in.fields(inner, o, at)
	case inner != nil && o.has("value"):
		o.values["value"] = in.message(inner, o.values["value"], at.to("value"))
	case isObject && !hasOwnJSON(m):
		in.fields(m, o, at)
	case !in.accepts(m, value):
		want, standard := string(m.FullName()), protoStandard(m.FullName(), value)
		if standard != nil && in.typed {
			in.converted = true
			return standard
		} else if standard != nil {
			want += " as an object (this form needs --typed)"
		}
		in.err = at.wrap(expected(want, value))
	}
	return value
}

func (in *protoInput) fields(m protoreflect.MessageDescriptor, o *object, at *fieldPath) {
	for _, name := range o.names {
		value := o.values[name]
		_, isArray := value.([]any)
		_, isObject := value.(*object)
		switch f := in.schema.field(m, name); {
		case in.err != nil, name == "@type":
		case f == nil:
			in.err = at.unknown(name, protoNames(listOf(m.Fields())))
		case value == nil:
		case f.IsList() && !isArray:
			in.err = at.to(name).wrap(expected("array", value))
		case f.IsMap() && !isObject:
			in.err = at.to(name).wrap(expected("map", value))
		default:
			o.values[name] = replaceValues(f, value, at.to(name), in.value)
		}
	}
}

func (in *protoInput) value(f protoreflect.FieldDescriptor, value any, at *fieldPath) any {
	alone := value
	if f.IsList() {
		alone = []any{value}
	}
	switch {
	case in.err != nil:
	case f.Message() != nil:
		return in.message(f.Message(), value, at)
	case in.accepts(f.ContainingMessage(), objectWith(f.TextName(), alone)):
	case f.Enum() != nil:
		in.err = at.wrap(wrongValue{value, "enum " + string(f.Enum().FullName()), protoNames(listOf(f.Enum().Values()))})
	default:
		in.err = at.wrap(expected(f.Kind().String(), value))
	}
	return value
}

func protoNames[D protoreflect.Descriptor](all []D) (names []string) {
	for _, d := range all {
		names = append(names, string(d.Name()))
	}
	return names
}
