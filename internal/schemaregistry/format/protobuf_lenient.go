package format

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/linker"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// Confluent's registry checks little more than the grammar, and its serializers and converters have
// written files that protoc refuses. This file accepts those whose data has a clear meaning.
//
// An option that cannot be interpreted does not affect the data. It stays in the printed
// forms, so that a change of it makes a new version, and is left out of the serialized form.

// tolerated matches the compiler's messages, which have no codes. The tests have a file for each.
var tolerated = regexp.MustCompile(strings.Join([]string{
	`" was already imported at `,
	`: map_entry option should not be set explicitly`,
	`: reserved ranges overlap: `,
	` which is in reserved range `,
	`is invalid: start must be <= end$`,
	`: unknown extension [\w.]+(; resolved to .*)?$`,
	` JSON name ".*" conflicts with `,
}, "|"))

// tolerantHandler serves one step only: a step does not begin with a handler that has seen a complaint.
func tolerantHandler() *reporter.Handler {
	return reporter.NewHandler(reporter.NewReporter(func(complaint reporter.ErrorWithPos) error {
		if tolerated.MatchString(complaint.Unwrap().Error()) {
			return nil
		}
		return complaint
	}, nil))
}

// eachPart calls visit for the parts of a descriptor that have a type, the outer ones first.
func eachPart[T proto.Message](m protoreflect.Message, visit func(T)) {
	if part, ok := m.Interface().(T); ok {
		visit(part)
	}
	for f, value := range m.Range {
		switch {
		case f.Message() == nil || f.IsMap() || f.IsExtension():
		case f.IsList():
			for _, item := range listOf(value.List()) {
				eachPart(item.Message(), visit)
			}
		default:
			eachPart(value.Message(), visit)
		}
	}
}

// eachMessage calls visit for messages and all that they contain. It is much faster than eachPart.
func eachMessage(messages []*descriptorpb.DescriptorProto, visit func(*descriptorpb.DescriptorProto)) {
	for _, m := range messages {
		visit(m)
		eachMessage(m.NestedType, visit)
	}
}

func dropRepeatedImports(file *descriptorpb.FileDescriptorProto) {
	var names []string
	places, moved := map[string]int32{}, map[int32]int32{}
	for i, name := range file.Dependency {
		if _, seen := places[name]; !seen {
			places[name], names = int32(len(names)), append(names, name)
		}
		moved[int32(i)] = places[name]
	}
	if len(names) == len(file.Dependency) {
		return
	}
	var public []int32
	for _, i := range file.PublicDependency {
		public = append(public, moved[i])
	}
	slices.Sort(public)
	file.Dependency, file.PublicDependency, file.WeakDependency = names, slices.Compact(public), nil
}

const metaProto = "confluent/meta.proto"

// lacksMetaImport reports whether a file has options such as confluent.field_meta without their
// definition, as the schemas of Connect's converter do.
func lacksMetaImport(file *descriptorpb.FileDescriptorProto, imports linker.Files) (lacks bool) {
	defines := func(f linker.File) bool {
		_, err := linker.ResolverFromFile(f).FindDescriptorByName("confluent.Meta")
		return err == nil
	}
	if file.GetPackage() == "confluent" || slices.Contains(file.Dependency, metaProto) || slices.ContainsFunc(imports, defines) {
		return false
	}
	eachPart(file.ProtoReflect(), func(name *descriptorpb.UninterpretedOption_NamePart) {
		option, ofConfluent := strings.CutPrefix(strings.TrimPrefix(name.GetNamePart(), "."), "confluent.")
		lacks = lacks || ofConfluent && strings.HasSuffix(option, "_meta") && !strings.Contains(option, ".")
	})
	return lacks
}

// mapEntries are the messages that have the option map_entry in their text.
type mapEntries map[*descriptorpb.DescriptorProto]bool

// takeMapEntryOptions removes that option. The linker would refuse a field that names such a message.
func takeMapEntryOptions(file *descriptorpb.FileDescriptorProto) mapEntries {
	entries := mapEntries{}
	eachMessage(file.MessageType, func(m *descriptorpb.DescriptorProto) {
		list := m.GetOptions().GetUninterpretedOption()
		if i := slices.IndexFunc(list, func(o *descriptorpb.UninterpretedOption) bool { return optionName(o) == "map_entry" }); i >= 0 {
			entries[m] = list[i].GetIdentifierValue() == "true"
			m.Options.UninterpretedOption = slices.Delete(list, i, i+1)
		}
	})
	return entries
}

// mendLinked changes a linked file so that Protobuf's runtime takes it.
func mendLinked(file linker.Result, entries mapEntries) {
	p := file.FileDescriptorProto()
	eachPart(p.ProtoReflect(), dropPartialValues)
	if len(entries) == 0 {
		return
	}
	uses := map[string]int{}
	eachMessage(p.MessageType, func(m *descriptorpb.DescriptorProto) {
		for _, f := range m.Field {
			uses[f.GetTypeName()]++
		}
	})
	var mark func(scope protoScope, messages []*descriptorpb.DescriptorProto)
	mark = func(scope protoScope, messages []*descriptorpb.DescriptorProto) {
		for i, m := range messages {
			markMaps(scope.Messages().Get(i), m, entries, uses)
			mark(scope.Messages().Get(i), m.NestedType)
		}
	}
	mark(file, p.MessageType)
}

// markMaps turns the fields with explicit entries into maps. An entry that a map could not
// have declared, in that place, stays a plain message. Its bytes are the same.
func markMaps(linked protoreflect.MessageDescriptor, m *descriptorpb.DescriptorProto, entries mapEntries, uses map[string]int) {
	last := -1
	for _, f := range listOf(linked.Fields()) {
		entry := f.Message()
		if entry == nil || entry.Parent() != linked || entry.Index() <= last {
			continue
		}
		if p := m.NestedType[entry.Index()]; entries[p] && uses["."+string(entry.FullName())] == 1 && couldBeMap(f) {
			p.Options.MapEntry, last = new(true), entry.Index()
		}
	}
}

func couldBeMap(f protoreflect.FieldDescriptor) bool {
	entry, fields := f.Message(), f.Message().Fields()
	if f.Cardinality() != protoreflect.Repeated || string(entry.Name()) != defaultJSONName("_"+string(f.Name()))+"Entry" || fields.Len() != 2 ||
		entry.Messages().Len()+entry.Enums().Len()+entry.Extensions().Len()+entry.ExtensionRanges().Len()+entry.Oneofs().Len() > 0 {
		return false
	}
	for i, name := range []protoreflect.Name{"key", "value"} {
		if part := fields.Get(i); part.Name() != name || int(part.Number()) != i+1 || part.Cardinality() != protoreflect.Optional || part.HasDefault() {
			return false
		}
	}
	switch fields.Get(0).Kind() {
	case protoreflect.FloatKind, protoreflect.DoubleKind, protoreflect.BytesKind, protoreflect.EnumKind, protoreflect.MessageKind, protoreflect.GroupKind:
		return false
	}
	return true
}

// dropUnsoundRanges drops the reserved ranges that contradict the file. Some versions of
// Confluent's client printed the end of each range wrong by one.
func dropUnsoundRanges(file *descriptorpb.FileDescriptorProto) {
	enums := slices.Clone(file.EnumType)
	eachMessage(file.MessageType, func(m *descriptorpb.DescriptorProto) {
		enums = append(enums, m.EnumType...)
		m.ReservedRange = soundRanges(m.ReservedRange, m.Field, func(r *descriptorpb.DescriptorProto_ReservedRange) (int32, int32) {
			return r.GetStart(), r.GetEnd() - 1
		})
	})
	for _, e := range enums {
		e.ReservedRange = soundRanges(e.ReservedRange, e.Value, func(r *descriptorpb.EnumDescriptorProto_EnumReservedRange) (int32, int32) {
			return r.GetStart(), r.GetEnd()
		})
	}
}

// soundRanges keeps the ranges that are not empty, contain no member, and overlap no range that begins earlier.
func soundRanges[R comparable, M interface{ GetNumber() int32 }](ranges []R, members []M, bounds func(R) (first, last int32)) []R {
	if len(ranges) == 0 {
		return ranges
	}
	var numbers []int32
	for _, m := range members {
		numbers = append(numbers, m.GetNumber())
	}
	slices.Sort(numbers)
	begin := func(r R) int32 { first, _ := bounds(r); return first }
	unsound, reached := map[R]bool{}, int64(-1<<32)
	for _, r := range slices.SortedStableFunc(slices.Values(ranges), func(a, b R) int { return cmp.Compare(begin(a), begin(b)) }) {
		first, last := bounds(r)
		next, _ := slices.BinarySearch(numbers, first)
		if first > last || int64(first) <= reached || next < len(numbers) && numbers[next] <= last {
			unsound[r] = true
		} else {
			reached = int64(last)
		}
	}
	return slices.DeleteFunc(ranges, func(r R) bool { return unsound[r] })
}

// protoOptions are the options of a file, a message, a field and so on.
type protoOptions interface {
	proto.Message
	GetUninterpretedOption() []*descriptorpb.UninterpretedOption
}

// dropPartialValues removes what the interpreter has set of a value in braces before it gave up.
func dropPartialValues(o protoOptions) {
	failed := map[string]bool{}
	for _, option := range o.GetUninterpretedOption() {
		if option.AggregateValue != nil {
			failed[optionName(option)] = true
		}
	}
	for f := range o.ProtoReflect().Range {
		if !f.IsList() && failed["(."+string(f.FullName())+")"] {
			o.ProtoReflect().Clear(f)
		}
	}
}

// dropUninterpreted removes the options that a client's runtime would fail to interpret too.
func dropUninterpreted(file *descriptorpb.FileDescriptorProto) {
	eachPart(file.ProtoReflect(), func(o protoOptions) {
		m := o.ProtoReflect()
		m.Clear(m.Descriptor().Fields().ByName("uninterpreted_option"))
	})
}

func optionName(o *descriptorpb.UninterpretedOption) string {
	var parts []string
	for _, part := range o.Name {
		if name := part.GetNamePart(); part.GetIsExtension() {
			parts = append(parts, "("+name+")")
		} else {
			parts = append(parts, name)
		}
	}
	return strings.Join(parts, ".")
}
