package format

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// protoPrinter writes a linked file as .proto text with full type names. A text
// and the descriptor that protoc makes of it print the same.
//
// Messages keep their order, because records name them by index. That includes
// the messages that maps and groups declare implicitly.
type protoPrinter struct {
	*protoSchema
	normalize bool // sort imports, and fields by number
	out       strings.Builder
	depth     int
}

func printProto(s *protoSchema, normalize bool) string {
	p := &protoPrinter{protoSchema: s, normalize: normalize}
	if s.file.Syntax() == protoreflect.Editions {
		p.line("edition = %q;", strings.TrimPrefix(protodesc.ToFileDescriptorProto(s.file).GetEdition().String(), "EDITION_"))
	} else {
		p.line("syntax = %q;", s.file.Syntax())
	}
	if s.file.Package() != "" {
		p.line("package %s;", s.file.Package())
	}
	imports := listOf(s.file.Imports())
	if normalize {
		slices.SortFunc(imports, func(a, b protoreflect.FileImport) int { return cmp.Compare(a.Path(), b.Path()) })
	}
	for _, i := range imports {
		p.line("import %s%q;", wordIf(i.IsPublic, "public "), i.Path())
	}
	p.optionLines(s.file)
	p.members(s.file, nil)
	for _, service := range listOf(s.file.Services()) {
		p.block("service "+string(service.Name()), service, func() { p.methods(service) })
	}
	return p.out.String()
}

func wordIf(condition bool, word string) string {
	if condition {
		return word
	}
	return ""
}

func (p *protoPrinter) line(format string, args ...any) {
	p.out.WriteString(strings.Repeat("  ", p.depth))
	fmt.Fprintf(&p.out, format, args...)
	p.out.WriteByte('\n')
}

// block prints braces around the options of d, which may be nil, and a body.
func (p *protoPrinter) block(head string, d protoreflect.Descriptor, body func()) {
	if p.depth == 0 {
		p.line("")
	}
	p.line("%s {", head)
	p.depth++
	if d != nil {
		p.optionLines(d)
	}
	body()
	p.depth--
	p.line("}")
}

// protoScope is a file or a message.
type protoScope interface {
	Messages() protoreflect.MessageDescriptors
	Enums() protoreflect.EnumDescriptors
	Extensions() protoreflect.ExtensionDescriptors
}

// declaresMessage reports whether a field is a map or a group of proto2.
func declaresMessage(f protoreflect.FieldDescriptor) bool {
	return f.IsMap() || isGroup(f)
}

func isGroup(f protoreflect.FieldDescriptor) bool {
	return f.Kind() == protoreflect.GroupKind && f.Syntax() == protoreflect.Proto2
}

func (p *protoPrinter) members(scope protoScope, fields []protoreflect.FieldDescriptor) {
	fields = append(p.ordered(fields), listOf(scope.Extensions())...)
	implicit := map[int]bool{}
	for _, f := range fields {
		if declaresMessage(f) {
			implicit[f.Message().Index()] = true
		}
	}
	next := 0
	messagesBefore := func(end int) {
		for ; next < min(end, scope.Messages().Len()); next++ {
			if m := scope.Messages().Get(next); !implicit[next] {
				p.message("message "+string(m.Name()), m)
			}
		}
	}
	printed := map[protoreflect.OneofDescriptor]bool{}
	for _, f := range fields {
		if declaresMessage(f) {
			messagesBefore(f.Message().Index())
		}
		switch oneof := realOneof(f); {
		case f.IsExtension():
			p.block("extend ."+string(f.ContainingMessage().FullName()), nil, func() { p.field(f) })
		case oneof == nil:
			p.field(f)
		case !printed[oneof]:
			printed[oneof] = true
			members := p.ordered(listOf(oneof.Fields()))
			if i := slices.IndexFunc(members, isGroup); i >= 0 {
				messagesBefore(members[i].Message().Index())
			}
			p.block("oneof "+string(oneof.Name()), oneof, func() {
				for _, member := range members {
					p.field(member)
				}
			})
		}
	}
	messagesBefore(scope.Messages().Len())
	for _, e := range listOf(scope.Enums()) {
		p.block("enum "+string(e.Name()), e, func() { p.enum(e) })
	}
}

// ordered sorts fields for the normalized form. Maps come last, in their own
// order. Groups cannot be moved without moving their messages.
func (p *protoPrinter) ordered(fields []protoreflect.FieldDescriptor) []protoreflect.FieldDescriptor {
	rank := func(f protoreflect.FieldDescriptor) int {
		if declaresMessage(f) {
			return 1<<29 + f.Message().Index()
		}
		return int(f.Number())
	}
	if p.normalize && !slices.ContainsFunc(fields, isGroup) {
		slices.SortFunc(fields, func(a, b protoreflect.FieldDescriptor) int { return cmp.Compare(rank(a), rank(b)) })
	}
	return fields
}

func (p *protoPrinter) message(head string, m protoreflect.MessageDescriptor) {
	p.block(head, m, func() {
		for _, r := range listOf(m.ReservedRanges()) {
			p.line("reserved %s;", numberRange(int32(r[0]), int32(r[1]-1)))
		}
		p.reservedNames(m.ReservedNames())
		for i, r := range listOf(m.ExtensionRanges()) {
			p.line("extensions %s%s;", numberRange(int32(r[0]), int32(r[1]-1)), bracketed(p.options(m.ExtensionRangeOptions(i))))
		}
		p.members(m, listOf(m.Fields()))
	})
}

func (p *protoPrinter) enum(e protoreflect.EnumDescriptor) {
	for _, r := range listOf(e.ReservedRanges()) {
		p.line("reserved %s;", numberRange(int32(r[0]), int32(r[1])))
	}
	p.reservedNames(e.ReservedNames())
	for _, v := range listOf(e.Values()) {
		p.line("%s = %d%s;", v.Name(), v.Number(), bracketed(p.options(v.Options())))
	}
}

func numberRange(first, last int32) string {
	return strconv.Itoa(int(first)) + wordIf(last != first, " to "+strconv.Itoa(int(last)))
}

func (p *protoPrinter) reservedNames(names protoreflect.Names) {
	for _, name := range listOf(names) {
		if p.file.Syntax() == protoreflect.Editions {
			p.line("reserved %s;", name)
		} else {
			p.line("reserved %q;", name)
		}
	}
}

func (p *protoPrinter) methods(s protoreflect.ServiceDescriptor) {
	for _, m := range listOf(s.Methods()) {
		head := fmt.Sprintf("rpc %s(%s.%s) returns (%s.%s)", m.Name(), wordIf(m.IsStreamingClient(), "stream "), m.Input().FullName(),
			wordIf(m.IsStreamingServer(), "stream "), m.Output().FullName())
		if len(p.options(m.Options())) == 0 {
			p.line("%s;", head)
		} else {
			p.block(head, m, func() {})
		}
	}
}

func (p *protoPrinter) field(f protoreflect.FieldDescriptor) {
	var options []string
	if f.HasDefault() {
		options = append(options, "default = "+protoValue(f, f.Default()))
	}
	if !f.IsExtension() && f.HasJSONName() && f.JSONName() != defaultJSONName(string(f.Name())) {
		options = append(options, "json_name = "+strconv.Quote(f.JSONName()))
	}
	tail := fmt.Sprintf(" = %d%s", f.Number(), bracketed(append(options, p.options(f.Options())...)))
	labeled := f.IsList() || !f.IsMap() && realOneof(f) == nil && (f.Syntax() == protoreflect.Proto2 || f.ContainingOneof() != nil)
	label := wordIf(labeled, f.Cardinality().String()+" ")
	if isGroup(f) {
		p.message(label+"group "+string(f.Message().Name())+tail, f.Message())
		return
	}
	p.line("%s%s %s%s;", label, protoTypeName(f), f.Name(), tail)
}

func protoTypeName(f protoreflect.FieldDescriptor) string {
	switch {
	case f.IsMap():
		return "map<" + protoTypeName(f.MapKey()) + ", " + protoTypeName(f.MapValue()) + ">"
	case f.Message() != nil:
		return "." + string(f.Message().FullName())
	case f.Enum() != nil:
		return "." + string(f.Enum().FullName())
	}
	return f.Kind().String()
}

// defaultJSONName converts snake_case to camelCase.
func defaultJSONName(name string) string {
	words := strings.Split(name, "_")
	for i, word := range words {
		if i > 0 && word != "" {
			words[i] = strings.ToUpper(word[:1]) + word[1:]
		}
	}
	return strings.Join(words, "")
}

func bracketed(options []string) string {
	return wordIf(len(options) > 0, " ["+strings.Join(options, ", ")+"]")
}

func (p *protoPrinter) optionLines(d protoreflect.Descriptor) {
	for _, option := range p.options(d.Options()) {
		p.line("option %s;", option)
	}
}

// options lists options as "name = value". Custom options of a serialized file are
// unknown fields, so they are decoded again with the file's extensions.
func (p *protoPrinter) options(options proto.Message) []string {
	raw, err := proto.Marshal(options)
	if err != nil || len(raw) == 0 {
		return nil
	}
	known := options.ProtoReflect().New()
	if (proto.UnmarshalOptions{Resolver: p.types, RecursionLimit: maxProtoDepth}).Unmarshal(raw, known.Interface()) != nil {
		known = options.ProtoReflect()
	}
	return protoMembers(known, "(.%s)", " = ")
}

// protoMembers lists the fields of a value by number. extension is the format of
// an extension's name.
func protoMembers(m protoreflect.Message, extension, assign string) []string {
	var fields []protoreflect.FieldDescriptor
	for f := range m.Range {
		fields = append(fields, f)
	}
	slices.SortFunc(fields, func(a, b protoreflect.FieldDescriptor) int { return cmp.Compare(a.Number(), b.Number()) })
	var members []string
	for _, f := range fields {
		name := f.TextName()
		if f.IsExtension() {
			name = fmt.Sprintf(extension, f.FullName())
		}
		switch first := len(members); {
		case f.IsMap():
			for k, v := range m.Get(f).Map().Range {
				members = append(members, name+assign+"{key: "+protoValue(f.MapKey(), k.Value())+", value: "+protoValue(f.MapValue(), v)+"}")
			}
			slices.Sort(members[first:])
		case f.IsList():
			for _, v := range listOf(m.Get(f).List()) {
				members = append(members, listMember(name+assign, f, v))
			}
		default:
			members = append(members, name+assign+protoValue(f, m.Get(f)))
		}
	}
	return members
}

// listMember prints an option that could not be interpreted as it was written.
func listMember(head string, f protoreflect.FieldDescriptor, v protoreflect.Value) string {
	if f.Message() == nil {
		return head + protoValue(f, v)
	}
	o, ok := v.Message().Interface().(*descriptorpb.UninterpretedOption)
	if !ok {
		return head + protoValue(f, v)
	}
	head = optionName(o) + " = "
	switch {
	case o.AggregateValue != nil:
		return head + "{" + o.GetAggregateValue() + "}"
	case o.StringValue != nil:
		return head + strconv.Quote(string(o.StringValue))
	case o.PositiveIntValue != nil:
		return head + strconv.FormatUint(o.GetPositiveIntValue(), 10)
	case o.NegativeIntValue != nil:
		return head + strconv.FormatInt(o.GetNegativeIntValue(), 10)
	case o.DoubleValue != nil:
		return head + protoValue(f, protoreflect.ValueOfFloat64(o.GetDoubleValue()))
	}
	return head + o.GetIdentifierValue()
}

func protoValue(f protoreflect.FieldDescriptor, value protoreflect.Value) string {
	switch v := value.Interface().(type) {
	case string, []byte:
		return fmt.Sprintf("%q", v)
	case float32, float64:
		return strings.TrimPrefix(strings.ToLower(fmt.Sprint(v)), "+") // inf, -inf, nan
	case protoreflect.Message:
		return "{" + strings.Join(protoMembers(v, "[%s]", ": "), ", ") + "}"
	case protoreflect.EnumNumber:
		if named := f.Enum().Values().ByNumber(v); named != nil {
			return string(named.Name())
		}
	}
	return value.String()
}
