package format

import (
	"fmt"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// maxMessages limits the messages of a payload that is unmarshalled. An empty one
// takes two bytes there and some hundred in memory.
const maxMessages = 100_000

// protoReader checks Protobuf's binary encoding without building the messages.
type protoReader struct {
	types    protoregistry.ExtensionTypeResolver
	messages int
	// undecided means that only the runtime can tell. A required field may come in any
	// part of a message, and an edition chooses whether strings are UTF-8.
	undecided bool
}

func (r *protoReader) message(m protoreflect.MessageDescriptor, data []byte, depth int) error {
	r.messages++
	if depth >= maxDepth {
		return errTooComplex
	}
	r.undecided = r.undecided || m.RequiredNumbers().Len() > 0
	for len(data) > 0 {
		number, wire, n := protowire.ConsumeField(data)
		if n < 0 || number > protowire.MaxValidNumber {
			return fmt.Errorf("%s has a malformed field", m.FullName())
		}
		if f := r.field(m, number); f != nil {
			_, _, tag := protowire.ConsumeTag(data)
			if err := r.value(f, wire, data[tag:n], depth); err != nil {
				return err
			}
		}
		data = data[n:]
	}
	return nil
}

// field returns nil for an unknown field.
func (r *protoReader) field(m protoreflect.MessageDescriptor, number protowire.Number) protoreflect.FieldDescriptor {
	if f := m.Fields().ByNumber(number); f != nil || !m.ExtensionRanges().Has(number) {
		return f
	}
	if extension, err := r.types.FindExtensionByNumber(m.FullName(), number); err == nil {
		return extension.TypeDescriptor()
	}
	return nil
}

// value checks the content of a well-formed field. With another wire type than its
// own, a field counts as unknown.
func (r *protoReader) value(f protoreflect.FieldDescriptor, wire protowire.Type, data []byte, depth int) error {
	if wire == protowire.StartGroupType && f.Kind() == protoreflect.GroupKind {
		content, _ := protowire.ConsumeGroup(f.Number(), data)
		return r.message(f.Message(), content, depth+1)
	}
	if wire != protowire.BytesType {
		return nil
	}
	content, _ := protowire.ConsumeBytes(data)
	packed := protowire.VarintType
	switch wireKind(f) {
	case protoreflect.MessageKind:
		return r.message(f.Message(), content, depth+1)
	case protoreflect.BytesKind, protoreflect.GroupKind:
		r.undecided = r.undecided || f.Kind() == protoreflect.StringKind && !utf8.Valid(content)
		return nil
	case protoreflect.Fixed32Kind, protoreflect.FloatKind:
		packed = protowire.Fixed32Type
	case protoreflect.Fixed64Kind, protoreflect.DoubleKind:
		packed = protowire.Fixed64Type
	}
	for f.IsList() && len(content) > 0 {
		n := protowire.ConsumeFieldValue(f.Number(), packed, content)
		if n < 0 {
			return fmt.Errorf("%s has a malformed number", f.FullName())
		}
		content = content[n:]
	}
	return nil
}
