package format

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"

	"google.golang.org/protobuf/reflect/protoreflect"

	"ottla/internal/schemaregistry/column"
)

// protoRow is the state of reading one message.
type protoRow struct {
	*column.Arena
	schema  *protoSchema
	names   budget // of all its JSON text
	partial bool
	misfits misfits
}

type protoRead func(*protoRow, protoreflect.Value) (column.Value, error)

func (s *protoSchema) columns(e *expansion, payload []byte) (_ Columns, err error) {
	defer recoverRuntime(&err)
	descriptor, _, err := s.message(s.withIndexes(payload))
	if err != nil {
		return Columns{}, err
	}
	root, read := protoMessageColumn(e, descriptor)
	return Columns{topFields(root), func(a *column.Arena, payload []byte) (_ Row, err error) {
		defer recoverRuntime(&err)
		m, err := s.unmarshal(s.withIndexes(payload))
		if err != nil {
			return Row{}, err
		}
		r := &protoRow{Arena: a, schema: s, names: budget{steps: maxDecodedBytes}}
		v, err := read(r, protoreflect.ValueOfMessage(m.ProtoReflect()))
		return Row{Values: topValues(a, root, v), Misfit: r.misfits.first, Partial: r.partial}, err
	}}, nil
}

func protoMessageColumn(e *expansion, m protoreflect.MessageDescriptor) (*column.Field, protoRead) {
	members := listOf(m.Fields())
	if f, read := protoKnownColumn(e, m); f != nil {
		f.MadeOf = protoFieldNames(m)
		return f, read
	}
	if hasOwnJSON(m) || !e.enter(m.FullName(), len(members)) {
		return column.Of(column.JSON), (*protoRow).json
	}
	defer e.leave()
	fields, reads := make([]*column.Field, len(members)), make([]protoRead, len(members))
	for i, member := range members {
		fields[i], reads[i] = protoFieldColumn(e, member)
		fields[i].Name = string(member.Name())
		fields[i].Identities = []string{fmt.Sprintf("protobuf:%s:%d", m.FullName(), member.Number())}
	}
	return column.Of(column.Struct, fields...), func(r *protoRow, v protoreflect.Value) (_ column.Value, err error) {
		message, items := v.Message(), r.Values(len(members))
		r.partial = r.partial || hasUndeclared(message)
		for i, member := range members {
			if member.HasPresence() && !member.HasDefault() && !message.Has(member) {
				continue
			}
			if oneof := member.ContainingOneof(); oneof != nil && !message.Has(member) {
				continue // a default does not choose a branch
			}
			err = r.misfits.member(fields[i].Name, &items[i], func() (err error) {
				items[i], err = reads[i](r, message.Get(member))
				return err
			})
			if err != nil {
				return column.Value{}, err
			}
		}
		return column.ItemsValue(items), nil
	}
}

func protoFieldNames(m protoreflect.MessageDescriptor) (names []string) {
	for _, f := range listOf(m.Fields()) {
		names = append(names, string(f.Name()))
	}
	return names
}

// hasUndeclared reports whether a message has unknown fields or extensions.
func hasUndeclared(m protoreflect.Message) bool {
	if m.Descriptor().ExtensionRanges().Len() > 0 {
		for f := range m.Range {
			if f.IsExtension() {
				return true
			}
		}
	}
	return len(m.GetUnknown()) > 0
}

func (r *protoRow) json(v protoreflect.Value) (column.Value, error) {
	m := v.Message()
	r.partial = r.partial || len(m.GetUnknown()) > 0
	if m.Descriptor().FullName() == "google.protobuf.Any" {
		url := protoMember(v, "type_url").String()
		if _, err := r.schema.dynamic.FindMessageByURL(url); err != nil {
			return unknownAny(url, protoMember(v, "value").Bytes())
		}
	}
	text, err := r.schema.marshalJSON(&r.names, m.Interface())
	return column.BytesValue(text), err
}

func protoFieldColumn(e *expansion, f protoreflect.FieldDescriptor) (*column.Field, protoRead) {
	if f.IsMap() {
		return protoMapColumn(e, f)
	}
	element, read := protoValueColumn(e, f)
	e.connect.note(element, protoConnectType(f))
	if !f.IsList() {
		return element, read
	}
	leaves := element.Leaves()
	return column.ListOf(element), func(r *protoRow, v protoreflect.Value) (_ column.Value, err error) {
		list := v.List()
		if err := r.Charge(list.Len(), leaves); err != nil {
			return column.Value{}, err
		}
		items := r.Values(list.Len())
		for i := 0; i < len(items) && err == nil; i++ {
			items[i], err = r.misfits.tolerate(read(r, list.Get(i)))
		}
		return column.ItemsValue(items), err
	}
}

// protoMapColumn sorts the entries, because the runtime gives them in a random order.
func protoMapColumn(e *expansion, f protoreflect.FieldDescriptor) (*column.Field, protoRead) {
	key, readKey := protoValueColumn(e, f.MapKey())
	value, readValue := protoValueColumn(e, f.MapValue())
	leaves := 1 + value.Leaves()
	return column.MapOf(key, value), func(r *protoRow, v protoreflect.Value) (column.Value, error) {
		if err := r.Charge(v.Map().Len(), leaves); err != nil {
			return column.Value{}, err
		}
		var entries [][]column.Value
		for k, item := range v.Map().Range {
			first, keyErr := readKey(r, k.Value())
			second, valueErr := r.misfits.tolerate(readValue(r, item))
			if err := cmp.Or(keyErr, valueErr); err != nil {
				return column.Value{}, err
			}
			entries = append(entries, append(r.Values(2)[:0], first, second))
		}
		slices.SortFunc(entries, func(a, b []column.Value) int {
			return cmp.Or(cmp.Compare(a[0].Int, b[0].Int), bytes.Compare(a[0].Bytes, b[0].Bytes))
		})
		return column.ItemsValue(slices.Concat(entries...)), nil
	}
}

// protoValueColumn maps one value of a field.
func protoValueColumn(e *expansion, f protoreflect.FieldDescriptor) (*column.Field, protoRead) {
	if decimal := declaredDecimal(f); decimal != nil {
		return decimal, func(_ *protoRow, v protoreflect.Value) (column.Value, error) { return readDecimal(decimal, v) }
	}
	if f.Message() != nil {
		return protoMessageColumn(e, f.Message())
	}
	return protoScalarType(f.Kind()), func(_ *protoRow, v protoreflect.Value) (column.Value, error) { return protoScalar(f, v) }
}

func protoScalarType(kind protoreflect.Kind) *column.Field {
	switch kind {
	case protoreflect.BoolKind:
		return column.Of(column.Boolean)
	case protoreflect.Int32Kind, protoreflect.Sint32Kind, protoreflect.Sfixed32Kind:
		return column.Of(column.Int)
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		return &column.Field{Kind: column.Decimal, Precision: 20}
	case protoreflect.FloatKind:
		return column.Of(column.Float)
	case protoreflect.DoubleKind:
		return column.Of(column.Double)
	case protoreflect.StringKind, protoreflect.EnumKind:
		return column.Of(column.String)
	case protoreflect.BytesKind:
		return column.Of(column.Binary)
	}
	return column.Of(column.Long)
}

func protoScalar(f protoreflect.FieldDescriptor, v protoreflect.Value) (column.Value, error) {
	switch f.Kind() {
	case protoreflect.BoolKind:
		return column.BoolValue(v.Bool()), nil
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		return column.IntValue(int64(v.Uint())), nil
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		return column.BytesValue(binary.BigEndian.AppendUint64([]byte{0}, v.Uint())), nil
	case protoreflect.FloatKind, protoreflect.DoubleKind:
		return column.FloatValue(v.Float()), nil
	case protoreflect.StringKind:
		return textColumn([]byte(v.String()))
	case protoreflect.BytesKind:
		return column.BytesValue(v.Bytes()), nil
	case protoreflect.EnumKind:
		if named := f.Enum().Values().ByNumber(v.Enum()); named != nil {
			return column.TextValue(string(named.Name())), nil
		}
		return column.TextValue(strconv.Itoa(int(v.Enum()))), nil
	}
	return column.IntValue(v.Int()), nil
}
