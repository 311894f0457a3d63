package format

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"ottla/internal/schemaregistry/column"
)

// protoKnownColumn maps the messages that stand for one value. It returns nil for others.
func protoKnownColumn(e *expansion, m protoreflect.MessageDescriptor) (*column.Field, protoRead) {
	switch m.FullName() {
	case "google.protobuf.Timestamp":
		return column.Of(column.TimestampTZ), (*protoRow).timestamp
	case "google.protobuf.Duration", "google.protobuf.FieldMask":
		return column.Of(column.String), (*protoRow).jsonString
	case googleDate:
		return column.Of(column.Date), (*protoRow).date
	case googleTime:
		return column.Of(column.String), (*protoRow).timeOfDay
	case confluentDecimal:
		return column.Of(column.String), (*protoRow).decimalText
	}
	isWrapper := (hasOwnJSON(m) || m.FullName() == googleDecimal) && m.Fields().Len() == 1
	inner := m.Fields().ByName("value")
	if !isWrapper || inner == nil || inner.Message() != nil {
		return nil, nil
	}
	f, read := protoFieldColumn(e, inner)
	return f, func(r *protoRow, v protoreflect.Value) (column.Value, error) { return read(r, v.Message().Get(inner)) }
}

func protoMember(message protoreflect.Value, name protoreflect.Name) protoreflect.Value {
	m := message.Message()
	return m.Get(m.Descriptor().Fields().ByName(name))
}

// unknownAny keeps the bytes of a type that the schema does not import.
func unknownAny(url string, value []byte) (column.Value, error) {
	text, err := json.Marshal(map[string]any{"@type": url, "value": value})
	return column.BytesValue(text), err
}

func (*protoRow) timestamp(v protoreflect.Value) (column.Value, error) {
	t := timestamppb.Timestamp{Seconds: protoMember(v, "seconds").Int(), Nanos: int32(protoMember(v, "nanos").Int())}
	return column.IntValue(t.AsTime().UnixMicro()), t.CheckValid()
}

func (r *protoRow) jsonString(v protoreflect.Value) (column.Value, error) {
	quoted, err := r.json(v)
	return column.TextValue(strings.Trim(string(quoted.Bytes), `"`)), err
}

func (*protoRow) date(v protoreflect.Value) (column.Value, error) {
	text := fmt.Sprintf("%04d-%02d-%02d", protoMember(v, "year").Int(), protoMember(v, "month").Int(), protoMember(v, "day").Int())
	if text == "0000-00-00" {
		return column.Value{}, nil
	}
	day, err := time.Parse(time.DateOnly, text)
	if err != nil || day.Year() == 0 {
		return column.Value{}, fmt.Errorf("%s is not a whole date", text)
	}
	return column.DateValue(day), nil
}

func (*protoRow) timeOfDay(v protoreflect.Value) (column.Value, error) {
	clock := fmt.Sprintf("%02d:%02d:%02d", protoMember(v, "hours").Int(), protoMember(v, "minutes").Int(), protoMember(v, "seconds").Int())
	fraction := fmt.Sprintf(".%09d", protoMember(v, "nanos").Int())
	return column.TextValue(clock + strings.TrimRight(fraction, ".0")), nil
}

func protoDecimal(v protoreflect.Value) (_ scaled, ok bool) {
	return scaledOf(protoMember(v, "value").Bytes(), protoMember(v, "scale").Int())
}

func (*protoRow) decimalText(v protoreflect.Value) (column.Value, error) {
	number, ok := protoDecimal(v)
	if !ok {
		return column.Value{}, errBadDecimal
	}
	return column.TextValue(number.String()), nil
}

func readDecimal(f *column.Field, v protoreflect.Value) (column.Value, error) {
	number, ok := protoDecimal(v)
	if !ok {
		return column.Value{}, errBadDecimal
	}
	return decimalValue(f, number)
}

// declaredDecimal returns the column of a decimal whose option confluent.field_meta has
// its scale, or nil. Without it each value has its own.
func declaredDecimal(f protoreflect.FieldDescriptor) *column.Field {
	if f.Message() == nil || f.Message().FullName() != confluentDecimal {
		return nil
	}
	declared := protoConnectType(f)
	precision, ok := declared.parameter("precision")
	if !ok {
		precision = column.MaxPrecision
	}
	scale, ok := declared.parameter("scale")
	if !ok || scale < 0 || precision < max(scale, 1) || precision > column.MaxPrecision {
		return nil
	}
	return &column.Field{Kind: column.Decimal, Precision: precision, Scale: scale, MadeOf: protoFieldNames(f.Message())}
}

// protoConnectType has the params of the option confluent.field_meta.
func protoConnectType(f protoreflect.FieldDescriptor) connectType {
	const fieldMeta, params, key, value = 1088, 2, 1, 2
	options, _ := proto.Marshal(f.Options()) // without them the column keeps its type
	declared := newObject()
	for _, meta := range wireFields(options, fieldMeta) {
		for _, entry := range wireFields([]byte(meta), params) {
			declared.set(strings.Join(wireFields([]byte(entry), key), ""), strings.Join(wireFields([]byte(entry), value), ""))
		}
	}
	if m := f.Message(); m != nil && m.Name() == "VariableScaleDecimal" { // a file has only one package
		return connectType{name: variableScaleDecimal}
	}
	return connectType{name: declared.text("connect.name"), parameters: declared}
}

// wireFields returns the strings or messages with a number in an encoded message.
func wireFields(data []byte, wanted protowire.Number) (found []string) {
	for {
		number, wire, n := protowire.ConsumeField(data)
		if n < 0 {
			return found
		}
		if number == wanted && wire == protowire.BytesType {
			content, _ := protowire.ConsumeString(data[protowire.SizeTag(number):])
			found = append(found, content)
		}
		data = data[n:]
	}
}
