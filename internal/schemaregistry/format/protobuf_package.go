package format

import (
	"errors"
	"regexp"
	"strings"

	"github.com/bufbuild/protocompile/parser"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/types/descriptorpb"
)

// Connect's converter takes the package from the name of a connector or a topic, such as my-server.2024.orders.
// Protobuf's Java library allows any package, but the compiler and the runtime for Go need identifiers.

// These stand in for a dash, and precede a digit after a dot, while the compiler reads a text.
const dashMark, digitMark = "_0dash0_", "_0digit0_"

var (
	// protoWord also matches comments, strings and numbers, so that no name is found inside them.
	// One without an end matches too. Otherwise the search would read the rest of the text again for each word.
	protoWord     = regexp.MustCompile(`(?s)//[^\n]*|/\*.*?(?:\*/|$)|"(?:[^"\\]|\\.)*"?|'(?:[^'\\]|\\.)*'?|[\w.][\w.-]*`)
	protoName     = regexp.MustCompile(`^\.?[A-Za-z_]`)
	digitAfterDot = regexp.MustCompile(`\.(\d)`)
	withoutMarks  = strings.NewReplacer(dashMark, "-", digitMark, "")
)

// asIdentifiers writes dash for each dash of a dotted name, and digit before each part that begins with a digit.
func asIdentifiers(name, dash, digit string) string {
	return digitAfterDot.ReplaceAllString(strings.ReplaceAll(name, "-", dash), "."+digit+"$1")
}

// runtimeName returns the name under which the runtime knows a package or a type.
func runtimeName(name string) string { return asIdentifiers(name, "_", "_") }

// parseOddPackages parses a text whose packages are no identifiers. It returns the
// compiler's refusal of the text unless such a package is the cause.
func parseOddPackages(name, text string, refusal error) (parser.Result, error) {
	marked := protoWord.ReplaceAllStringFunc(text, func(word string) string {
		if !protoName.MatchString(word) {
			return word
		}
		return asIdentifiers(word, dashMark, digitMark)
	})
	if marked == text || hasMark(text) {
		return nil, refusal
	}
	parsed, err := parseProtoText(name, marked)
	if errors.Is(err, errTooComplex) {
		return nil, err
	} else if isFatal(err) {
		return nil, errors.New(withoutMarks.Replace(err.Error()))
	}
	renamePackages(parsed.FileDescriptorProto(), withoutMarks.Replace)
	if hasMark(prototext.MarshalOptions{}.Format(parsed.FileDescriptorProto())) { // Java refuses such a name too
		return nil, errors.New("only the name of a package may have a dash: rename the message, field, enum or option")
	}
	return parsed, nil
}

func hasMark(text string) bool {
	return strings.Contains(text, dashMark) || strings.Contains(text, digitMark)
}

// renamePackages changes the package of a file, and each name of a type that may contain a package.
func renamePackages(file *descriptorpb.FileDescriptorProto, rename func(string) string) {
	set := func(names ...**string) {
		for _, name := range names {
			if *name != nil {
				*name = new(rename(**name))
			}
		}
	}
	fields := func(all []*descriptorpb.FieldDescriptorProto) {
		for _, f := range all {
			set(&f.TypeName, &f.Extendee)
		}
	}
	set(&file.Package)
	fields(file.Extension)
	eachMessage(file.MessageType, func(m *descriptorpb.DescriptorProto) {
		fields(m.Field)
		fields(m.Extension)
	})
	for _, service := range file.Service {
		for _, m := range service.Method {
			set(&m.InputType, &m.OutputType)
		}
	}
}
