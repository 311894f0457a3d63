package format

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// JavaForms are Canonical and Normalized of the text that Avro's Java library prints
// for a schema. A Java client sends that text, and not the file that it has read. A
// schema that the library does not parse keeps its own forms.
func JavaForms(s Schema) (canonical, normalized string) {
	if a, ok := s.(*avroSchema); ok {
		if text, err := a.java(); err == nil && text != a.text {
			return text, normalizeAvro(text)
		}
	}
	return s.Canonical(), s.Normalized()
}

// JavaError tells why Avro's Java library refuses a schema that Parse has accepted.
// Parse must accept it, because such schemas are stored. References are not checked.
func JavaError(s Schema) (err error) {
	if a, ok := s.(*avroSchema); ok {
		_, err = a.java()
	}
	return err
}

// The limits of the Java library.
const (
	javaMaxFixedSize = math.MaxInt32 - 8
	javaMaxDigits    = 1000
)

// javaText converts the stored form of a schema to that of Java's Schema.toString.
func javaText(stored string) (string, error) {
	tree, err := parseJSON([]byte(stored))
	if err != nil {
		return "", err
	}
	var w javaWriter
	text := jsonText(w.schema(w.value(tree), ""), asWritten)
	if text == stored {
		text = stored // one copy is enough
	}
	return text, w.err
}

// javaMeaning is equal for two definitions of a name that Java allows in one schema.
func javaMeaning(rewritten *object) (string, error) {
	var w javaWriter
	o := w.schema(w.value(rewritten), "").(*object)
	o.remove("doc", "aliases")
	switch o.text("type") {
	case "enum":
		o.remove("default")
	case "error":
		o.set("type", "record")
	}
	for _, field := range o.list("fields") {
		field.(*object).remove("doc", "aliases")
	}
	return jsonText(o, sorted), w.err
}

// javaWriter takes from a rewritten schema what Java does not keep.
type javaWriter struct{ err error }

func (w *javaWriter) fail(format string, args ...any) {
	if w.err == nil {
		w.err = errors.New(shorten(fmt.Sprintf(format, args...)))
	}
}

// value returns a copy with Java's spelling of numbers.
func (w *javaWriter) value(v any) any {
	switch v := v.(type) {
	case json.Number:
		if len(v) > javaMaxDigits {
			w.fail("the number %.20s… has more than %d characters", v, javaMaxDigits)
		}
		if strings.ContainsAny(string(v), ".eE") {
			f, _ := v.Float64() // infinite if out of range
			return javaDouble(f)
		}
		if v == "-0" {
			return json.Number("0")
		}
	case []any:
		return jsonList(v, w.value)
	case *object:
		out := newObject()
		for _, name := range v.names {
			out.set(name, w.value(v.values[name]))
		}
		return out
	}
	return v
}

// schema changes v. space is the enclosing namespace.
func (w *javaWriter) schema(v any, space string) any {
	switch v := v.(type) {
	case string:
		if slices.Contains(avroKinds, v) && !slices.Contains(avroPrimitives, v) {
			return avroFullName(v, space)
		}
	case []any:
		return jsonList(v, func(branch any) any { return w.schema(branch, space) })
	case *object:
		switch kind := v.text("type"); kind {
		case "record", "error":
			w.namedType(v, space, "fields")
		case "enum":
			w.namedType(v, space, "symbols")
		case "fixed":
			w.namedType(v, space, "size")
		case "array", "map":
			member := avroElements[kind]
			keepAttributes(v, member)
			v.set(member, w.schema(v.values[member], space))
		default:
			keepAttributes(v)
			if len(v.names) == 1 {
				return kind
			}
		}
	}
	return v
}

// keepAttributes removes the attributes of other kinds of types. Custom properties stay.
func keepAttributes(o *object, own ...string) {
	for _, name := range []string{"name", "namespace", "doc", "aliases", "fields", "symbols", "size", "items", "values"} {
		if o.has(name) && !slices.Contains(own, name) {
			o.remove(name)
		}
	}
}

func (w *javaWriter) namedType(o *object, space, content string) {
	keepAttributes(o, "name", "namespace", "doc", "aliases", content)
	if o.has("namespace") {
		space = o.text("namespace")
	}
	w.nameAndDoc(o)
	setAliases(o, func(alias string) string {
		_, short := splitAvroName(alias)
		w.checkName("alias", short)
		// Java prints ".A" as "A", which then means the type's own namespace.
		return avroReference(avroFullName(strings.TrimPrefix(alias, "."), space), space, avroKinds)
	})
	if size, _ := avroInteger(o.values["size"]); size > javaMaxFixedSize {
		w.fail("the size of %s is more than %d", o.text("name"), javaMaxFixedSize)
	}
	for _, symbol := range o.texts("symbols") {
		w.checkName("symbol", symbol)
	}
	for _, field := range o.list("fields") {
		w.field(field.(*object), space)
	}
}

func (w *javaWriter) field(o *object, space string) {
	w.nameAndDoc(o)
	setAliases(o, func(alias string) string { return alias })
	if o.text("order") == "ascending" {
		o.remove("order")
	}
	o.set("type", w.schema(o.values["type"], space))
	kind := o.text("type")
	if definition, ok := o.values["type"].(*object); ok {
		kind = definition.text("type")
	}
	if fallback, ok := javaDefault(kind, o.values["default"]); !ok {
		w.fail("the default of field %s must be a number, not %q", o.text("name"), fallback)
	} else if o.has("default") {
		o.set("default", fallback)
	}
}

func (w *javaWriter) nameAndDoc(o *object) {
	w.checkName("name", o.text("name"))
	if _, ok := o.values["doc"].(string); !ok {
		o.remove("doc")
	}
}

// checkName: Java looks at each half of a surrogate pair, and neither is a letter.
func (w *javaWriter) checkName(what, name string) {
	if !isAvroName(name) || strings.ContainsFunc(name, func(c rune) bool { return c > 0xFFFF }) {
		w.fail("%q is not a valid %s: use letters, digits and _, and no digit first", name, what)
	}
}

// setAliases keeps the first of the aliases with one spelling, and no empty list.
func setAliases(o *object, spell func(string) string) {
	var aliases []any
	seen := map[string]bool{}
	for _, alias := range o.texts("aliases") {
		if alias = spell(alias); !seen[alias] {
			seen[alias], aliases = true, append(aliases, alias)
		}
	}
	o.set("aliases", aliases)
	if aliases == nil {
		o.remove("aliases")
	}
}

// javaNumber matches the words of Double.parseDouble, and a number without its suffix.
var javaNumber = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^[\x00- ]*(?:[+-]?(NaN)|([+-]?Infinity)|([-+.\dxXa-fA-FpP]*[.\d])[fFdD]?)[\x00- ]*$`)
})

// javaDefault reads a string that is the default of a float or a double as a number,
// and reports false if it is none. Other defaults stay as they are.
func javaDefault(kind string, fallback any) (any, bool) {
	text, ok := fallback.(string)
	if !ok || kind != "float" && kind != "double" {
		return fallback, true
	}
	if m := javaNumber().FindStringSubmatch(text); m != nil {
		if f, err := strconv.ParseFloat(m[1]+m[2]+m[3], 64); !errors.Is(err, strconv.ErrSyntax) {
			return javaDouble(f), true
		}
	}
	return fallback, false
}

// javaDouble spells a number as Double.toString does. JSON has only finite numbers.
func javaDouble(f float64) any {
	notation := byte('E')
	switch size := math.Abs(f); {
	case math.IsNaN(f):
		return "NaN"
	case math.IsInf(f, 1):
		return "Infinity"
	case math.IsInf(f, -1):
		return "-Infinity"
	case size == 0 || size >= 1e-3 && size < 1e7:
		notation = 'f'
	}
	digits, power, _ := strings.Cut(strconv.FormatFloat(f, notation, -1, 64), "E")
	if !strings.Contains(digits, ".") {
		digits += ".0"
	}
	if exponent, err := strconv.Atoi(power); err == nil {
		digits += "E" + strconv.Itoa(exponent)
	}
	return json.Number(digits)
}
