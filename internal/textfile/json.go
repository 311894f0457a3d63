package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"iter"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"
)

// Value is a JSON value with its place in the input. Unlike encoding/json, its methods give
// no default for what is missing, null or unknown, and strings keep bytes that are not UTF-8.
type Value struct {
	// Raw is valid JSON without space around it, or nil for a field that is missing.
	Raw  []byte
	Line int

	parent, name string
}

// ParseJSON reads a file of one JSON value.
func ParseJSON(content []byte) (Value, error) {
	text, err := DecodeUnicode(content)
	if err != nil {
		return Value{}, err
	}
	values := NewValues(bytes.NewReader(text), math.MaxInt)
	v, err := values.Next()
	if errors.Is(err, io.EOF) {
		return v, errors.New("the file is empty")
	} else if err != nil {
		return v, err
	}
	if _, err := values.Next(); !errors.Is(err, io.EOF) {
		return v, fmt.Errorf("line %d: more text follows the JSON", values.source.Number)
	}
	return v, nil
}

// Errorf returns an error that begins with the line and the field of v.
func (v Value) Errorf(format string, args ...any) error {
	err := fmt.Errorf(format, args...)
	if v.name != "" {
		err = fmt.Errorf("%s: %w", v.path(), err)
	}
	return atLine(v.Line, err)
}

func (v Value) path() string {
	if v.parent == "" {
		return v.name
	}
	return v.name + " of " + v.parent
}

// Missing reports whether v is a field that its object does not have.
func (v Value) Missing() bool { return v.Raw == nil }

// IsNull reports whether v is an explicit null.
func (v Value) IsNull() bool { return v.begins('n') }

// IsSet reports whether v is neither missing nor null.
func (v Value) IsSet() bool { return !v.Missing() && !v.IsNull() }

// IsString reports whether v is a string.
func (v Value) IsString() bool { return v.begins('"') }

// IsObject reports whether v is an object.
func (v Value) IsObject() bool { return v.begins('{') }

func (v Value) begins(c byte) bool { return len(v.Raw) > 0 && v.Raw[0] == c }

func (v Value) mustBe(kind string) error {
	if v.Missing() {
		return fmt.Errorf("line %d: %s is missing", v.Line, v.path())
	}
	start := bytes.Fields(v.Raw[:min(len(v.Raw), 200)])
	return v.Errorf("expected %s, found %.40s", kind, bytes.Join(start, []byte(" ")))
}

// Bool returns true or false.
func (v Value) Bool() (bool, error) {
	if !v.begins('t') && !v.begins('f') {
		return false, v.mustBe("true or false")
	}
	return v.begins('t'), nil
}

// Int returns a whole number that fits into so many bits.
func (v Value) Int(bits int) (int64, error) {
	n, err := strconv.ParseInt(string(v.Raw), 10, bits)
	if err != nil {
		return 0, v.mustBe(fmt.Sprintf("a whole number of %d bits", bits))
	}
	return n, nil
}

// Text returns the bytes of a string. They may be part of Raw.
func (v Value) Text() ([]byte, error) {
	if !v.IsString() {
		return nil, v.mustBe("a string")
	}
	rest := v.Raw[1 : len(v.Raw)-1]
	if bytes.IndexByte(rest, '\\') < 0 {
		return slices.Clip(rest), nil
	}
	// kcat writes binary data as it is. jsontext would replace it, so it gets the runs between.
	text, quoted := make([]byte, 0, len(rest)), []byte(`"`)
	for len(rest) > 0 {
		end := bytes.IndexRune(rest, utf8.RuneError)
		if end < 0 {
			end = len(rest)
		}
		quoted = append(append(quoted[:1], rest[:end]...), '"')
		unquoted, err := jsontext.AppendUnquote(text, quoted)
		if err != nil { // the JSON is valid otherwise
			return nil, v.Errorf(`an escape from \ud800 to \udfff is half a character; add the other half, or remove it`)
		}
		next := min(end+1, len(rest))
		text, rest = append(unquoted, rest[end:next]...), rest[next:]
	}
	return text, nil
}

// Array returns the entries of an array.
func (v Value) Array() (entries []Value, _ error) {
	if !v.begins('[') {
		return nil, v.mustBe("an array")
	}
	for entry := range v.parts() {
		entry.name = "entry " + strconv.Itoa(len(entries)+1)
		entries = append(entries, entry)
	}
	return entries, nil
}

// Object is a JSON object whose fields are all known.
type Object struct {
	Value
	fields []Value
}

// Object returns an object that has no other fields than names, in any case, and none twice.
func (v Value) Object(names ...string) (Object, error) {
	if !v.IsObject() {
		return Object{}, v.mustBe("an object")
	}
	o, name := Object{v, make([]Value, 0, min(len(names), 10))}, ""
	for part := range v.parts() {
		if name != "" {
			part.name, name = name, ""
			o.fields = append(o.fields, part)
			continue
		}
		v.Line = part.Line
		text, err := part.Text()
		if err != nil {
			return o, err
		}
		typed := string(text)
		i := slices.IndexFunc(names, func(name string) bool { return strings.EqualFold(name, typed) })
		if i < 0 {
			return o, v.Errorf("%w", Unknown("field", typed, names))
		}
		if name = names[i]; !o.Field(name).Missing() {
			return o, v.Errorf("the field %s is given twice", name)
		}
	}
	return o, nil
}

// Field returns a field, which may be missing.
func (o Object) Field(name string) Value {
	for _, field := range o.fields {
		if field.name == name {
			return field
		}
	}
	return Value{Line: o.Line, parent: o.path(), name: name}
}

// parts yields the entries of an array, or the names and values of an object in turn.
func (v Value) parts() iter.Seq[Value] {
	return func(yield func(Value) bool) {
		d := jsontext.NewDecoder(bytes.NewBuffer(v.Raw), jsontext.AllowInvalidUTF8(true), jsontext.AllowDuplicateNames(true))
		line, counted, parent := v.Line, 0, v.path()
		for _, err := d.ReadToken(); err == nil && d.PeekKind() != ']' && d.PeekKind() != '}'; {
			var raw jsontext.Value
			raw, err = d.ReadValue()
			end := int(d.InputOffset())
			start := end - len(raw)
			line, counted = line+newlines(v.Raw[counted:start]), start
			if err != nil || !yield(Value{Raw: v.Raw[start:end:end], Line: line, parent: parent}) {
				return
			}
		}
	}
}
