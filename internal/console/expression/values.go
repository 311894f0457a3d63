package expression

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"cel.dev/cel-go/common/types/traits"

	"ottla/internal/schemaregistry/format"
	"ottla/internal/timetext"
)

// valueOf converts the data of a record.
func valueOf(data any) ref.Val {
	switch v := data.(type) {
	case map[string]any:
		fields := make(map[string]any, len(v))
		for name, field := range v {
			fields[name] = valueOf(field)
		}
		return &object{Mapper: types.NewStringInterfaceMap(types.DefaultTypeAdapter, fields), data: v}
	case []any:
		list := make([]ref.Val, len(v))
		for i := range v {
			list[i] = valueOf(v[i])
		}
		return types.NewRefValList(types.DefaultTypeAdapter, list)
	case json.Number:
		if n := parseInteger(string(v)); n != nil {
			return &number{Val: n, kind: jsonInteger}
		}
		return parseDouble(string(v))
	case format.Double:
		return parseDouble(string(v))
	case format.Decimal:
		return parseExact(string(v), decimal)
	case format.Unset:
		return valueOf(v.Default)
	case format.Logical:
		forms := []ref.Val{valueOf(v.Typed), valueOf(v.Standard)}
		if v.Instant != nil {
			forms = slices.Insert(forms, 0, ref.Val(types.Timestamp{Time: *v.Instant}))
		}
		return &logical{forms[0], forms}
	}
	return types.DefaultTypeAdapter.NativeToValue(data)
}

// object is an object, record or message.
type object struct {
	traits.Mapper
	data  map[string]any
	names traits.Lister // nil until a macro needs them
}

// Iterator sorts the names, so that a filter gives the same answer each time.
func (o *object) Iterator() traits.Iterator {
	if o.names == nil {
		o.names = types.NewStringList(types.DefaultTypeAdapter, slices.Sorted(maps.Keys(o.data)))
	}
	return o.names.Iterator()
}

// Contains is false for an unset field of Protobuf, although its default can be read.
func (o *object) Contains(key ref.Val) ref.Val {
	name, isName := key.(types.String)
	field, found := o.data[string(name)]
	_, unset := field.(format.Unset)
	return types.Bool(isName && found && !unset)
}

// logical is a value with several forms: a timestamp is also its ISO text and the number
// that is stored. An operation takes the first form that fits.
type logical struct {
	ref.Val // the first
	forms   []ref.Val
}

// form returns the form with a type, or nil.
func (l *logical) form(typeName string) ref.Val {
	for _, form := range l.forms {
		if form.Type().TypeName() == typeName {
			return plain(form)
		}
	}
	return nil
}

// Get reads a field of the stored form, such as the year of a google.type.Date.
func (l *logical) Get(name ref.Val) ref.Val {
	if fields, ok := l.form("map").(traits.Mapper); ok {
		return fields.Get(name)
	}
	return types.NewErr("no such key: %v", name)
}

func formsOf(value ref.Val) []ref.Val {
	if l, ok := value.(*logical); ok {
		return l.forms
	}
	return []ref.Val{value}
}

// keyOf returns nil for a value that cannot be an index or key.
func keyOf(value ref.Val) ref.Val {
	if l, ok := value.(*logical); ok {
		if value = l.form("string"); value == nil {
			value = l.Val
		}
	}
	switch key := plain(value); key.(type) {
	case types.String, types.Int, types.Uint, types.Double, types.Bool:
		return key
	}
	return nil
}

func has(container, key ref.Val) ref.Val {
	fields, ok := container.(traits.Mapper)
	if !ok {
		return nil
	}
	key = keyOf(key)
	return types.Bool(key != nil && fields.Contains(key) == types.True)
}

func (m meter) contains(container, item ref.Val) ref.Val {
	list, ok := container.(traits.Lister)
	if !ok {
		return has(container, item)
	}
	for i := range types.Int(items(list)) {
		if m.equal(item, list.Get(i)) {
			return types.True
		}
	}
	return types.False
}

func (m meter) equal(a, b ref.Val) bool {
	m.spend(weight(b))
	switch x := a.(type) {
	case traits.Lister:
		y, same := b.(traits.Lister)
		same = same && items(x) == items(y)
		for i := types.Int(0); same && int64(i) < items(x); i++ {
			same = m.equal(x.Get(i), y.Get(i))
		}
		return same
	case traits.Mapper:
		y, same := b.(traits.Mapper)
		same = same && items(x) == items(y)
		for keys := x.Iterator(); same && keys.HasNext() == types.True; {
			key := keys.Next()
			m.spend(weight(key))
			other, found := y.Find(key)
			same = found && m.equal(x.Get(key), other)
		}
		return same
	}
	if sign, ok := compare(a, b); ok {
		return sign == 0
	}
	return a.Equal(b) == types.True
}

// ordered is <, <=, > or >=.
func ordered(operator string, a, b ref.Val) ref.Val {
	sign, ok := compare(a, b)
	if !ok {
		return nil
	}
	return types.Bool(strings.IndexByte(operator, "<=>"[sign+1]) >= 0)
}

// compare returns -1, 0 or 1 for the first forms that have an order.
func compare(a, b ref.Val) (sign int, ok bool) {
	for _, x := range formsOf(instantBeside(a, b)) {
		for _, y := range formsOf(instantBeside(b, a)) {
			if m, n := numberOf(x), numberOf(y); m.kind != noNumber && n.kind != noNumber {
				return m.compare(n)
			}
			if comparer, ok := x.(traits.Comparer); ok && x.Type() == y.Type() {
				sign, ok := comparer.Compare(y).(types.Int)
				return int(sign), ok
			}
		}
	}
	return 0, false
}

// instantBeside reads ISO text as a timestamp if the other value is one. As text, times
// with other zones or fractions would be in the wrong order.
func instantBeside(value, other ref.Val) ref.Val {
	if text, ok := value.(types.String); ok && other.Type() == types.TimestampType {
		if instant, _, ok := timetext.ParseDate(string(text)); ok {
			return types.Timestamp{Time: instant}
		}
	}
	return value
}
