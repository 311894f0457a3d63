package format

import (
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"ottla/internal/textfile"
)

// Encoding says how a user's JSON is read.
type Encoding struct {
	// Message names a Protobuf message; empty is the first one.
	Message string
	// Typed selects the typed form; see Typed.
	Typed bool
	// Warn, if set, is told of a value that is valid but probably not what was meant.
	Warn func(text string)
}

// parseInput is parseJSON for data that is stored: it replaces no byte.
func parseInput(text []byte) (any, error) {
	if !utf8.Valid(text) {
		return nil, errors.New("not JSON: the text is not UTF-8")
	}
	return parseJSON(text)
}

// fieldPath is a place in a value, such as items[2].price. nil is the whole value.
type fieldPath struct {
	parent *fieldPath
	step   any // a name or an index
}

func (p *fieldPath) to(step any) *fieldPath { return &fieldPath{p, step} }

func (p *fieldPath) String() string {
	if p == nil {
		return ""
	}
	if i, ok := p.step.(int); ok {
		return fmt.Sprintf("%s[%d]", p.parent, i)
	}
	return strings.TrimPrefix(fmt.Sprintf("%s.%.100s", p.parent, p.step), ".")
}

// wrap adds the place to an error, which may be nil.
func (p *fieldPath) wrap(err error) error {
	if p == nil || err == nil {
		return err
	}
	return fmt.Errorf("field %s: %w", shorten(p.String()), err)
}

func (p *fieldPath) unknown(name string, known []string) error {
	return fmt.Errorf("there is no field %s%s", shorten(p.to(name).String()), didYouMean(name, known))
}

// wrongValue is a value that its type does not allow. The text is built late, because
// the choice of a union's branch drops most of these errors.
type wrongValue struct {
	value   any
	want    string
	symbols []string // of an enum
}

func expected(want string, value any) error { return wrongValue{value: value, want: want} }

func (w wrongValue) Error() string {
	text, _ := w.value.(string)
	return fmt.Sprintf("expected %s, found %s%s", shorten(w.want), shorten(jsonText(w.value, asWritten)), didYouMean(text, w.symbols))
}

func didYouMean(name string, known []string) string {
	if near := textfile.Nearest(name, known); near != "" {
		return "; did you mean " + near + "?"
	}
	return ""
}
