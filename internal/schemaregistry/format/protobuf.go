package format

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"text/scanner"

	"github.com/bufbuild/protocompile/linker"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

// protoSchema is one linked .proto file.
type protoSchema struct {
	file  linker.File
	types linker.Resolver
	// The same for data. The compiler's descriptors search a field among all others.
	runtime protoreflect.FileDescriptor
	files   protoregistry.Files
	dynamic *dynamicpb.Types

	text                  string
	canonical, normalized func() string
}

// protoRoot is the file name of a schema, which has none of its own. Clients
// expect this name in a serialized descriptor.
const protoRoot = "default"

// parseProtobuf keeps a text as it is, with its comments. A serialized descriptor
// is printed, and the result is parsed again: only text that parses is stored.
func parseProtobuf(ctx context.Context, text string, imports []imported) (Schema, error) {
	s, err := linkProtobuf(ctx, text, imports)
	if err == nil && serializedProto(text) != nil {
		s, err = linkProtobuf(ctx, s.canonical(), imports)
	}
	if err != nil {
		return nil, err
	}
	return s, nil
}

func linkProtobuf(ctx context.Context, text string, imports []imported) (*protoSchema, error) {
	texts := map[string]string{}
	for _, i := range imports {
		texts[i.name] = i.text
	}
	texts[protoRoot] = text
	file, err := compileProto(ctx, texts)
	if err != nil {
		return nil, err
	}
	s := &protoSchema{file: file, types: linker.ResolverFromFile(file), text: text}
	// The compiler checks a descriptor less than a text. The runtime checks all.
	if s.runtime, err = forRuntime(s.file, &s.files); err != nil {
		return nil, err
	}
	s.dynamic = dynamicpb.NewTypes(&s.files)
	s.canonical = sync.OnceValue(func() string { return printProto(s, false) })
	s.normalized = sync.OnceValue(func() string { return printProto(s, true) })
	return s, nil
}

// forRuntime converts a compiled file and its imports, and adds them to files.
func forRuntime(file protoreflect.FileDescriptor, files *protoregistry.Files) (protoreflect.FileDescriptor, error) {
	if known, err := files.FindFileByPath(file.Path()); err == nil {
		return known, nil
	}
	for _, i := range listOf(file.Imports()) {
		if _, err := forRuntime(i.FileDescriptor, files); err != nil {
			return nil, err
		}
	}
	if _, compiled := file.(linker.Result); compiled { // the standard imports are the runtime's
		described := protodesc.ToFileDescriptorProto(file)
		renamePackages(described, runtimeName)
		var err error
		if file, err = protodesc.NewFile(described, files); err != nil {
			return nil, err
		}
	}
	return file, files.RegisterFile(file)
}

// serializedProto decodes a FileDescriptorProto in base64; nil if text is not one.
func serializedProto(text string) *descriptorpb.FileDescriptorProto {
	raw, err := base64.StdEncoding.DecodeString(text)
	file := new(descriptorpb.FileDescriptorProto)
	if err != nil || len(raw) == 0 || (proto.UnmarshalOptions{RecursionLimit: maxProtoDepth}).Unmarshal(raw, file) != nil {
		return nil
	}
	return file
}

// maxProtoDepth limits nesting in a file. protoc allows 31 levels of messages.
const maxProtoDepth = 40

// checkProtoText limits nesting and names before the compiler sees them. The
// compiler builds the full name of every field, so their product is its memory.
func checkProtoText(text string) error {
	var s scanner.Scanner
	s.Init(strings.NewReader(text))
	s.Mode = scanner.ScanIdents | scanner.ScanChars | scanner.ScanStrings | scanner.ScanComments | scanner.SkipComments
	s.Error = func(*scanner.Scanner, string) {} // the compiler reports syntax errors
	// A scope has the length of its full name at most, and what its current statement
	// has had: the longest word, and the dots of a path.
	type scope struct{ name, word, dots int }
	scopes := []scope{{}}
	for token := s.Scan(); token != scanner.EOF; token = s.Scan() {
		in := &scopes[len(scopes)-1]
		switch token {
		case scanner.Ident:
			in.word = max(in.word, len(s.TokenText()))
		case '.':
			in.dots++
		case '=', ':', ',':
			in.dots = 0
		case ';':
			in.word, in.dots = 0, 0
		case '{', '<', '[':
			scopes = append(scopes, scope{name: in.name + in.word})
		case '}', '>', ']':
			scopes = scopes[:max(len(scopes)-1, 1)]
			scopes[len(scopes)-1].dots = 0
		}
		if len(scopes) > maxProtoDepth || in.dots > maxProtoDepth || in.name+in.word > maxNameBytes {
			return errTooComplex
		}
	}
	return nil
}

// prepare limits the full names and paths in a descriptor, as checkProtoText does. It
// adds the JSON names, which generated code leaves out and the compiler needs.
func prepare(m protoreflect.Message, scope int) (err error) {
	if named, ok := m.Interface().(interface{ GetName() string }); ok {
		scope += len(named.GetName())
	}
	if _, unparsed := m.Interface().(*descriptorpb.UninterpretedOption); unparsed || scope > maxNameBytes {
		return errTooComplex
	}
	if f, ok := m.Interface().(*descriptorpb.FieldDescriptorProto); ok && f.GetJsonName() == "" && f.Extendee == nil {
		f.JsonName = new(defaultJSONName(f.GetName()))
	}
	for f, value := range m.Range {
		switch {
		case f.Message() == nil || f.IsMap():
		case f.IsList():
			for _, item := range listOf(value.List()) {
				err = cmp.Or(err, prepare(item.Message(), scope))
			}
		default:
			err = cmp.Or(err, prepare(value.Message(), scope))
		}
	}
	return err
}

// serialized is the schema as a FileDescriptorProto in base64.
func (s *protoSchema) serialized() (string, error) {
	file := protodesc.ToFileDescriptorProto(s.file)
	dropUninterpreted(file)
	raw, err := proto.MarshalOptions{Deterministic: true}.Marshal(file)
	return base64.StdEncoding.EncodeToString(raw), err
}

func (s *protoSchema) Type() Type         { return Protobuf }
func (s *protoSchema) Text() string       { return s.text }
func (s *protoSchema) Canonical() string  { return s.canonical() }
func (s *protoSchema) Normalized() string { return s.normalized() }

func (s *protoSchema) Name(payload []byte) string {
	m, _, err := s.message(payload)
	if err != nil {
		return ""
	}
	return string(s.file.Package()) + strings.TrimPrefix(string(m.FullName()), string(s.runtime.Package()))
}

var errMessageIndex = errors.New("the message indexes name no message of the schema")

// message reads the message indexes: a count and the path through the nested
// messages, all as zigzag varints. A count of 0 stands for the first message.
func (s *protoSchema) message(payload []byte) (m protoreflect.MessageDescriptor, rest []byte, err error) {
	count, n := binary.Varint(payload)
	messages := s.runtime.Messages()
	if n <= 0 || count < 0 || messages.Len() == 0 {
		return nil, nil, errMessageIndex
	}
	m, rest = messages.Get(0), payload[n:]
	for range count {
		index, n := binary.Varint(rest)
		if n <= 0 || index < 0 || index >= int64(messages.Len()) {
			return nil, nil, errMessageIndex
		}
		m, rest = messages.Get(int(index)), rest[n:]
		messages = m.Messages()
	}
	return m, rest, nil
}

func (s *protoSchema) unmarshal(payload []byte) (proto.Message, error) {
	descriptor, rest, err := s.message(payload)
	if err != nil {
		return nil, err
	}
	return s.build(descriptor, rest)
}

func (s *protoSchema) build(descriptor protoreflect.MessageDescriptor, data []byte) (proto.Message, error) {
	r := protoReader{types: s.dynamic}
	if err := r.message(descriptor, data, 0); err != nil || r.messages > maxMessages {
		return nil, cmp.Or(err, errTooComplex)
	}
	m := dynamicpb.NewMessage(descriptor)
	return m, proto.UnmarshalOptions{Resolver: s.dynamic, RecursionLimit: maxDepth}.Unmarshal(data, m)
}

func (s *protoSchema) Validate(payload []byte) (err error) {
	defer recoverRuntime(&err)
	descriptor, data, err := s.message(payload)
	if err != nil {
		return err
	}
	r := protoReader{types: s.dynamic}
	if err = r.message(descriptor, data, 0); err == nil && r.undecided {
		_, err = s.build(descriptor, data)
	}
	return err
}

func (s *protoSchema) Decode(payload []byte) (_ []byte, err error) {
	defer recoverRuntime(&err)
	m, err := s.unmarshal(s.withIndexes(payload))
	if err != nil {
		return nil, err
	}
	return s.marshalJSON(&budget{steps: maxDecodedBytes}, m)
}

// withIndexes mends a payload of KafkaJS, which writes the first message without indexes.
func (s *protoSchema) withIndexes(payload []byte) []byte {
	if _, _, err := s.message(payload); err != nil {
		return append([]byte{0}, payload...)
	}
	return payload
}

func (s *protoSchema) marshalJSON(b *budget, m proto.Message) ([]byte, error) {
	s.weigh(b, m.ProtoReflect())
	if b.exhausted() {
		return nil, errTooComplex
	}
	text, err := protojson.MarshalOptions{Resolver: s.dynamic, UseProtoNames: true, EmitDefaultValues: true}.Marshal(m)
	if err != nil {
		return nil, err
	}
	return compactJSON(nil, text) // protojson varies its spaces on purpose
}

// weigh charges the names in the JSON of a message. An empty message takes two
// bytes, but its JSON has all its fields.
func (s *protoSchema) weigh(b *budget, m protoreflect.Message) {
	if !b.enter() {
		return
	}
	defer b.leave()
	b.spend(maxDecodedBytes / maxMessages / 2) // also those inside an Any are limited
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		b.spend(memberBytes + len(fields.Get(i).Name()))
	}
	for f, value := range m.Range {
		s.weighValue(b, f, value)
	}
	if m.Descriptor().FullName() != "google.protobuf.Any" {
		return
	}
	url, raw := m.Get(fields.ByNumber(1)).String(), m.Get(fields.ByNumber(2)).Bytes()
	if t, err := s.dynamic.FindMessageByURL(url); err == nil && b.spend(len(raw)) {
		if inner, _ := s.build(t.Descriptor(), raw); inner != nil { // protojson reports the error
			s.weigh(b, inner.ProtoReflect())
		} else {
			b.steps = -1
		}
	}
}

func (s *protoSchema) weighValue(b *budget, f protoreflect.FieldDescriptor, value protoreflect.Value) {
	switch v := value.Interface().(type) {
	case protoreflect.Message:
		s.weigh(b, v)
	case protoreflect.List:
		for i := 0; i < v.Len() && !b.exhausted(); i++ {
			s.weighValue(b, f, v.Get(i))
		}
	case protoreflect.Map:
		for _, item := range v.Range {
			s.weighValue(b, f.MapValue(), item)
		}
	case protoreflect.EnumNumber:
		if named := f.Enum().Values().ByNumber(v); named != nil {
			b.spend(len(named.Name()))
		}
	}
}

func (s *protoSchema) Encode(dst []byte, how Encoding, value []byte) (_ []byte, err error) {
	defer recoverRuntime(&err)
	descriptor := s.findMessage(how.Message)
	if descriptor == nil {
		return nil, fmt.Errorf("the schema has no message %q", how.Message)
	}
	m, err := s.readJSON(descriptor, value, how.Typed)
	if err != nil {
		return nil, err
	}
	var path []int64
	for d := protoreflect.Descriptor(descriptor); d.Parent() != nil; d = d.Parent() {
		path = append(path, int64(d.Index()))
	}
	if slices.Equal(path, []int64{0}) {
		path = nil
	}
	dst = binary.AppendVarint(dst, int64(len(path)))
	for _, index := range slices.Backward(path) {
		dst = binary.AppendVarint(dst, index)
	}
	return proto.MarshalOptions{Deterministic: true}.MarshalAppend(dst, m)
}

// recoverRuntime turns a panic of the library into an error. protojson trusts the
// name of a well-known type, and a schema can define that name with other fields.
func recoverRuntime(err *error) {
	if p := recover(); p != nil {
		*err = fmt.Errorf("the data cannot be converted: %v", p)
	}
}

// findMessage finds a message by its name, with or without the package.
func (s *protoSchema) findMessage(name string) protoreflect.MessageDescriptor {
	if name == "" && s.runtime.Messages().Len() > 0 {
		return s.runtime.Messages().Get(0)
	}
	for _, full := range []string{name, string(s.file.Package()) + "." + name} {
		found, _ := s.files.FindDescriptorByName(protoreflect.FullName(runtimeName(strings.TrimPrefix(full, ".")))) // nil if there is none
		if m, ok := found.(protoreflect.MessageDescriptor); ok && m.ParentFile() == s.runtime {
			return m
		}
	}
	return nil
}

// listOf copies one of protoreflect's lists to a slice.
func listOf[T any](list interface {
	Len() int
	Get(int) T
}) []T {
	all := make([]T, list.Len())
	for i := range all {
		all[i] = list.Get(i)
	}
	return all
}
