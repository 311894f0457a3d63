package format

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// The messages that the typed form writes as one number or text.
const (
	confluentDecimal = "confluent.type.Decimal"
	googleDecimal    = "google.type.Decimal"
	googleDate       = "google.type.Date"
	googleTime       = "google.type.TimeOfDay"
)

// DecodeTyped changes the standard JSON, so that protojson alone knows that mapping.
func (s *protoSchema) DecodeTyped(payload []byte) (_ Typed, err error) {
	defer recoverRuntime(&err)
	text, err := s.Decode(payload)
	if err != nil {
		return Typed{}, err
	}
	tree, err := parseJSON(text)
	if err != nil {
		return Typed{}, err
	}
	descriptor, _, err := s.message(payload)
	if err != nil { // Decode has read it without indexes
		descriptor = s.findMessage("")
	}
	return newTyped(s.typedMessage(descriptor, tree)), nil
}

// hasOwnJSON reports whether the JSON of a message is not an object of its fields.
func hasOwnJSON(m protoreflect.MessageDescriptor) bool {
	switch m.Name() {
	case "Any", "Timestamp", "Duration", "FieldMask", "Struct", "Value", "ListValue", "Empty", "BoolValue", "StringValue", "BytesValue",
		"Int32Value", "UInt32Value", "Int64Value", "UInt64Value", "FloatValue", "DoubleValue":
		return m.FullName().Parent() == "google.protobuf"
	}
	return false
}

// packed returns the type inside an Any, or nil.
func (s *protoSchema) packed(m protoreflect.MessageDescriptor, o *object) protoreflect.MessageDescriptor {
	if m.FullName() == "google.protobuf.Any" && o != nil {
		if t, err := s.dynamic.FindMessageByURL(o.text("@type")); err == nil {
			return t.Descriptor()
		}
	}
	return nil
}

// field finds a field or extension by a name in JSON; nil if there is none.
func (s *protoSchema) field(m protoreflect.MessageDescriptor, name string) protoreflect.FieldDescriptor {
	if strings.HasPrefix(name, "[") {
		if t, err := s.dynamic.FindExtensionByName(protoreflect.FullName(strings.Trim(name, "[]"))); err == nil {
			return t.TypeDescriptor()
		}
	}
	if f := m.Fields().ByTextName(name); f != nil {
		return f
	}
	return m.Fields().ByJSONName(name)
}

// replaceValues replaces the value of a field, or each one if it is repeated or a map.
func replaceValues(f protoreflect.FieldDescriptor, value any, at *fieldPath, replace func(protoreflect.FieldDescriptor, any, *fieldPath) any) any {
	if items, ok := value.([]any); ok && f.IsList() {
		for i := range items {
			items[i] = replace(f, items[i], at.to(i))
		}
	} else if o, ok := value.(*object); ok && f.IsMap() {
		for _, key := range o.names {
			o.values[key] = replace(f.MapValue(), o.values[key], at.to(key))
		}
	} else if !f.IsList() && !f.IsMap() {
		return replace(f, value, at)
	}
	return value
}

func (s *protoSchema) typedMessage(m protoreflect.MessageDescriptor, value any) any {
	o, isObject := value.(*object)
	switch inner := s.packed(m, o); {
	case inner != nil && hasOwnJSON(inner):
		o.values["value"] = s.typedMessage(inner, o.values["value"])
	case inner != nil:
		s.typedFields(inner, o)
	case isObject && !hasOwnJSON(m):
		logical := protoLogical(m.FullName(), o)
		s.typedFields(m, o)
		if logical.Typed != nil {
			return logical
		}
	case m.Name() == "Timestamp":
		if instant, err := time.Parse(time.RFC3339, fmt.Sprint(value)); err == nil {
			return Logical{value, value, &instant}
		}
	case m.Fields().Len() == 1 && m.Fields().Get(0).Name() == "value": // a wrapper
		return s.typedValue(m.Fields().Get(0), value, nil)
	}
	return value
}

func (s *protoSchema) typedFields(m protoreflect.MessageDescriptor, o *object) {
	for name, value := range o.values {
		if f := s.field(m, name); f != nil {
			if o.values[name] = replaceValues(f, value, nil, s.typedValue); !f.HasPresence() && isProtoDefault(f, value) {
				o.values[name] = Unset{o.values[name]}
			}
		}
	}
}

func isProtoDefault(f protoreflect.FieldDescriptor, value any) bool {
	switch v := value.(type) {
	case []any:
		return len(v) == 0
	case *object:
		return len(v.names) == 0
	case string:
		if f.Enum() != nil {
			return v == string(f.Enum().Values().Get(0).Name())
		}
		return v == "" || v == "0" && f.Kind() != protoreflect.StringKind
	}
	return value == false || value == json.Number("0")
}

func (s *protoSchema) typedValue(f protoreflect.FieldDescriptor, value any, _ *fieldPath) any {
	if f.Message() != nil {
		return s.typedMessage(f.Message(), value)
	}
	switch v := value.(type) {
	case json.Number:
		if n, err := v.Int64(); err == nil && f.Kind() != protoreflect.FloatKind && f.Kind() != protoreflect.DoubleKind {
			return n
		}
		return Double(v)
	case string:
		if !strings.HasSuffix(f.Kind().String(), "64") {
			break
		}
		if n, err := strconv.ParseInt(v, 10, 64); err == nil {
			return Logical{Typed: n, Standard: value}
		}
		if n, err := strconv.ParseUint(v, 10, 64); err == nil {
			return Logical{Typed: n, Standard: value}
		}
	}
	return value
}

// protoLogical converts a decimal, date or time. Typed is nil for other messages, and
// for one without such a value, like a date without a year.
func protoLogical(message protoreflect.FullName, o *object) Logical {
	field := func(name string) int64 {
		text, _ := o.values[name].(json.Number)
		n, _ := text.Int64()
		return n
	}
	l := Logical{Standard: o}
	switch message {
	case confluentDecimal:
		data, err := base64.StdEncoding.DecodeString(o.text("value"))
		if number, ok := scaledOf(data, field("scale")); ok && err == nil {
			l.Typed = Decimal(number.String())
		}
	case googleDecimal:
		if _, ok := parseScaled(o.text("value")); ok {
			l.Typed = Decimal(o.text("value"))
		}
	case googleDate:
		text := fmt.Sprintf("%04d-%02d-%02d", field("year"), field("month"), field("day"))
		if day, err := time.Parse(time.DateOnly, text); err == nil && day.Year() > 0 {
			l.Typed, l.Instant = text, &day
		}
	case googleTime:
		text := fmt.Sprintf("%02d:%02d:%02d.%09d", field("hours"), field("minutes"), field("seconds"), field("nanos"))
		if clock, err := time.Parse("15:04:05.000000000", text); err == nil {
			l.Typed = clock.Format("15:04:05.999999999")
		}
	}
	return l
}

// protoStandard is the reverse of protoLogical. It returns nil for other values.
func protoStandard(message protoreflect.FullName, value any) *object {
	o := newObject()
	set := func(name string, n int) { o.set(name, int64(n)) }
	text, _ := value.(string)
	if number, ok := parseScaled(value); ok && message == confluentDecimal {
		o.set("value", base64.StdEncoding.EncodeToString(number.bytes(0)))
		o.set("precision", number.digits())
		o.set("scale", number.scale)
	} else if ok && message == googleDecimal {
		o.set("value", fmt.Sprint(value))
	} else if day, err := time.Parse(time.DateOnly, text); err == nil && message == googleDate {
		set("year", day.Year())
		set("month", int(day.Month()))
		set("day", day.Day())
	} else if clock, err := time.Parse(time.TimeOnly, text); err == nil && message == googleTime {
		set("hours", clock.Hour())
		set("minutes", clock.Minute())
		set("seconds", clock.Second())
		set("nanos", clock.Nanosecond())
	} else {
		return nil
	}
	return o
}
