package format

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"ottla/internal/schemaregistry/column"
)

// treeRow reads a row from a tree, as release 0.5.0 did. It is the oracle for jsonRow.
type treeRow struct {
	*column.Arena
	misfit, err error
}

// read also returns the part of value that f does not take, or nil.
func (r *treeRow) read(f *column.Field, value any) (_ column.Value, rest any) {
	o, isObject := value.(*object)
	list, isList := value.([]any)
	switch {
	case value == nil || r.err != nil:
		return column.Value{}, nil
	case f.Kind == column.JSON:
		return column.BytesValue(appendJSON(nil, value, asWritten)), nil
	case f.Kind == column.Struct && isObject:
		return r.members(f, o)
	case f.Kind == column.Map && isObject:
		return r.entries(f, o)
	case f.Kind == column.List && isList:
		return r.elements(f, list)
	}
	if v, fits := jsonScalar(f.Kind, value); fits {
		return v, nil
	}
	if r.misfit == nil {
		r.misfit = fmt.Errorf("%s: %.100s is no %s", cmp.Or(f.Name, "value"), jsonText(value, asWritten), f.Kind)
	}
	return column.Value{}, value
}

// take reads a member, and leaves its rest in o.
func (r *treeRow) take(f *column.Field, o *object, name string) column.Value {
	v, rest := r.read(f, o.values[name])
	if rest == nil {
		delete(o.values, name)
	} else {
		o.values[name] = rest
	}
	return v
}

// restOf returns what take has left.
func restOf(o *object) any {
	if len(o.values) == 0 {
		return nil
	}
	o.names = slices.DeleteFunc(o.names, func(name string) bool { return !o.has(name) })
	return o
}

func (r *treeRow) members(f *column.Field, o *object) (_ column.Value, rest any) {
	items := r.Values(len(f.Fields))
	for i, member := range f.Fields {
		items[i] = r.take(member, o, member.Name)
	}
	return column.ItemsValue(items), restOf(o)
}

func (r *treeRow) entries(f *column.Field, o *object) (_ column.Value, rest any) {
	if r.err = r.Charge(len(o.names), f.Leaves()); r.err != nil {
		return column.Value{}, nil
	}
	items := r.Values(2 * len(o.names))[:0]
	for _, name := range o.names {
		items = append(items, column.TextValue(name), r.take(f.Fields[1], o, name))
	}
	return column.ItemsValue(items), restOf(o)
}

// elements keeps the places in its rest: null stands for an element that was taken whole.
func (r *treeRow) elements(f *column.Field, list []any) (_ column.Value, rest any) {
	if r.err = r.Charge(len(list), f.Leaves()); r.err != nil {
		return column.Value{}, nil
	}
	items := r.Values(len(list))
	for i := range list {
		if items[i], list[i] = r.read(f.Fields[0], list[i]); list[i] != nil {
			rest = list
		}
	}
	return column.ItemsValue(items), rest
}

func jsonScalar(kind column.Kind, value any) (_ column.Value, fits bool) {
	number, _ := value.(json.Number)
	text, isText := value.(string)
	switch kind {
	case column.Boolean:
		b, ok := value.(bool)
		return column.BoolValue(b), ok
	case column.Long:
		if n, err := number.Int64(); err == nil {
			return column.IntValue(n), true
		}
		if exact := exactNumber(number); exact != nil && exact.IsInt() { // such as 1.0
			return column.IntValue(exact.Num().Int64()), exact.Num().IsInt64()
		}
	case column.Double:
		f, err := number.Float64()
		return column.FloatValue(f), err == nil
	case column.String:
		return column.TextValue(text), isText
	case column.Date:
		day, err := time.Parse(time.DateOnly, text)
		return column.DateValue(day), err == nil
	case column.TimestampTZ: // RFC 3339 allows lower case and a space
		instant, err := time.Parse(time.RFC3339, strings.Replace(strings.ToUpper(text), " ", "T", 1))
		return column.IntValue(instant.UnixMicro()), err == nil
	}
	return column.Value{}, false
}
