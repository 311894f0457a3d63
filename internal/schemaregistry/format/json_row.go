package format

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"ottla/internal/schemaregistry/column"
)

// jsonColumns reads JSON into the columns of root. validate may be nil. A document that it
// refuses still fills the columns that can hold their values.
func jsonColumns(root *column.Field, validate func(d *document, payload []byte) error) Columns {
	indexed := newJSONField(root)
	return Columns{topFields(root), func(a *column.Arena, payload []byte) (row Row, _ error) {
		d, err := parseDocument(payload)
		if err != nil {
			return Row{}, err
		}
		defer d.release()
		if validate != nil {
			row.Invalid = validate(d, payload)
		}
		var v column.Value
		r := jsonRow{Arena: a, document: d}
		if rest := r.read(indexed, 0, &v); rest != nil {
			row.Rest, row.Misfit = d.strict(appendJSON(nil, rest.value, asWritten)), rest.misfit
		}
		if r.err != nil || row.Invalid != nil && !v.Valid {
			return Row{}, cmp.Or(row.Invalid, r.err)
		}
		row.Values = topValues(a, root, v)
		return row, nil
	}}
}

// jsonField is a field with an index of its members.
type jsonField struct {
	*column.Field
	inner  []*jsonField
	places map[string]int
	leaves int
}

func newJSONField(f *column.Field) *jsonField {
	j := &jsonField{Field: f, places: map[string]int{}, leaves: f.Leaves()}
	for i, inner := range f.Fields {
		j.inner, j.places[inner.Name] = append(j.inner, newJSONField(inner)), i
	}
	return j
}

// jsonRow is the state of reading one document.
type jsonRow struct {
	*column.Arena
	*document
	err error
}

// jsonRest is the part of a value that its column does not take.
type jsonRest struct {
	value any
	// misfit is that of the first column, which is at place.
	misfit error
	place  int
}

// with adds the rest of a member to that of its object, which may be nil.
func (rest *jsonRest) with(name []byte, place int, member *jsonRest) *jsonRest {
	if rest == nil {
		rest = &jsonRest{value: newObject()}
	}
	rest.value.(*object).set(string(name), member.value)
	if member.misfit != nil && (rest.misfit == nil || place < rest.place) {
		rest.misfit, rest.place = member.misfit, place
	}
	return rest
}

// read sets v, which is null. It returns nil if f takes the whole value.
func (r *jsonRow) read(f *jsonField, value int, v *column.Value) *jsonRest {
	switch kind := r.tokens[value].kind; {
	case kind == typeNull || r.err != nil:
		return nil
	case r.isNaN(value) && f.Kind != column.Double && f.Kind != column.JSON: // an empty cell of pandas
		return nil
	case f.Kind == column.Struct && kind == typeObject:
		return r.readStruct(f, value, v)
	case f.Kind == column.Map && kind == typeObject:
		return r.readMap(f, value, v)
	case f.Kind == column.List && kind == typeArray:
		return r.readList(f, value, v)
	case f.Kind == column.JSON:
		v.Bytes, v.Valid = r.compact(value), true
	case f.Kind == column.String && kind == typeString:
		v.Bytes, v.Valid = r.content(value), true
	case f.Kind == column.Boolean && kind == typeBoolean:
		*v = column.BoolValue(r.raw(value)[0] == 't')
	case f.Kind == column.Long && kind&typeNumber != 0:
		v.Int, v.Valid = parseLong(r.raw(value))
	case f.Kind == column.Double && kind&typeNumber != 0:
		number, ok := parseDouble(r.raw(value))
		v.Int, v.Valid = int64(math.Float64bits(number)), ok
	case kind == typeString:
		v.Int, v.Valid = parseTime(f.Kind, string(r.content(value)))
	}
	if v.Valid {
		return nil
	}
	*v = column.Value{}
	return &jsonRest{value: r.tree(value), misfit: fmt.Errorf("%s: %.100s is no %s", cmp.Or(f.Name, "value"), r.compact(value), f.Kind)}
}

func (r *jsonRow) readStruct(f *jsonField, object int, v *column.Value) (rest *jsonRest) {
	*v = column.ItemsValue(r.Values(len(f.inner)))
	next := 0
	for name, value := range r.members(object) {
		place, declared := next, true
		if next == len(f.inner) || f.Fields[next].Name != string(name) {
			place, declared = f.places[string(name)]
		}
		if !declared {
			rest = rest.with(name, 0, &jsonRest{value: r.tree(value)})
			continue
		}
		if left := r.read(f.inner[place], value, &v.Items[place]); left != nil {
			rest = rest.with(name, place, left)
		}
		next = place + 1
	}
	return rest
}

func (r *jsonRow) readMap(f *jsonField, object int, v *column.Value) (rest *jsonRest) {
	size := int(r.tokens[object].size)
	if r.err = r.Charge(size, f.leaves); r.err != nil {
		return nil
	}
	entries := r.Values(2 * size)
	*v = column.ItemsValue(entries)
	for name, value := range r.members(object) {
		entries[0] = column.BytesValue(name)
		if left := r.read(f.inner[1], value, &entries[1]); left != nil {
			rest = rest.with(name, 0, left)
		}
		entries = entries[2:]
	}
	return rest
}

// readList keeps the places in its rest: null stands for an element that was taken whole.
func (r *jsonRow) readList(f *jsonField, array int, v *column.Value) (rest *jsonRest) {
	size := int(r.tokens[array].size)
	if r.err = r.Charge(size, f.leaves); r.err != nil {
		return nil
	}
	*v = column.ItemsValue(r.Values(size))
	for n, item := range r.items(array) {
		left := r.read(f.inner[0], item, &v.Items[n])
		if left == nil {
			continue
		}
		if rest == nil {
			rest = &jsonRest{value: make([]any, size)}
		}
		rest.value.([]any)[n], rest.misfit = left.value, cmp.Or(rest.misfit, left.misfit)
	}
	return rest
}

// exactDigits is how many digits a float64 always holds.
const exactDigits = 15

// shortNumber reads a number without an exponent and of at most exactDigits characters, at a
// fraction of strconv's cost. The number is digits / 10^scale.
func shortNumber(number []byte) (digits int64, scale int, ok bool) {
	if len(number) > exactDigits {
		return 0, 0, false
	}
	for i, c := range number {
		switch {
		case c-'0' <= 9:
			digits = 10*digits + int64(c-'0')
		case c == '.':
			scale = len(number) - 1 - i
		case c != '-':
			return 0, 0, false
		}
	}
	if number[0] == '-' {
		return -digits, scale, digits != 0 // only a float has -0
	}
	return digits, scale, true
}

func parseLong(number []byte) (_ int64, fits bool) {
	if digits, scale, ok := shortNumber(number); ok && scale == 0 {
		return digits, true
	}
	if n, err := strconv.ParseInt(string(number), 10, 64); err == nil {
		return n, true
	}
	if exact := exactNumber(json.Number(number)); exact != nil && exact.IsInt() { // such as 1.0
		return exact.Num().Int64(), exact.Num().IsInt64()
	}
	return 0, false
}

func parseDouble(number []byte) (_ float64, fits bool) {
	if digits, scale, ok := shortNumber(number); ok {
		return float64(digits) / math.Pow10(scale), true // both are exact, so this rounds only once
	}
	f, err := strconv.ParseFloat(string(number), 64)
	return f, err == nil
}

// parseTime reads ISO 8601 as the number of a Date, Timestamp or TimestampTZ.
func parseTime(kind column.Kind, text string) (_ int64, fits bool) {
	switch kind {
	case column.Date:
		day, err := time.Parse(time.DateOnly, text)
		return column.DateValue(day).Int, err == nil
	case column.Timestamp:
		return parseTime(column.TimestampTZ, text+"Z")
	case column.TimestampTZ: // RFC 3339 allows lower case and a space
		instant, err := time.Parse(time.RFC3339, strings.Replace(strings.ToUpper(text), " ", "T", 1))
		return instant.UnixMicro(), err == nil
	}
	return 0, false
}
