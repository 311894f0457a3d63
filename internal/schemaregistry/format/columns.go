package format

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"

	"ottla/internal/schemaregistry/column"
)

// Columns reads the payloads of a schema as rows. Users' queries depend on the mapping, so
// testkit/compat freezes it.
type Columns struct {
	// Fields are those of the record, message or object. Any other type is one field, "value".
	Fields []*column.Field
	// Read returns values that point into the arena and the payload.
	Read func(a *column.Arena, payload []byte) (Row, error)
}

// Row is a payload as columns.
type Row struct {
	Values []column.Value
	// Rest is the JSON that no column has taken, or nil.
	Rest []byte
	// Misfit names the first value that is null because its column cannot hold it.
	Misfit error
	// Invalid says why JSON does not fit its schema.
	Invalid error
	// Partial means that the payload has fields of Protobuf that no column has taken.
	Partial bool
}

// ColumnsOf maps a schema to columns. They serve all payloads with the same Schema.Name as this one.
func ColumnsOf(s Schema, payload []byte) (Columns, error) {
	var e expansion
	return e.finish(s.columns(&e, payload))
}

func (e *expansion) finish(c Columns, err error) (Columns, error) {
	if e.exhausted() || column.Of(column.Struct, c.Fields...).Leaves() > column.MaxColumns {
		return Columns{}, column.ErrTooMany
	}
	return e.connect.apply(c), err
}

const (
	maxColumnDepth = 20
	maxNestedTypes = 2 * column.MaxColumns
)

// expansion bounds the tree that a graph of types becomes.
type expansion struct {
	path    []any
	nested  int
	fields  int
	connect connectTypes
}

func (e *expansion) exhausted() bool { return e.nested > maxNestedTypes || e.fields > 2*maxNestedTypes }

// enter reports whether a type with that many fields becomes nested columns, and not JSON text.
// If so, the caller must call leave.
func (e *expansion) enter(t any, fields int) bool {
	if fields == 0 || len(e.path) == maxColumnDepth || slices.Contains(e.path, t) {
		return false
	}
	e.nested++
	if e.fields += fields; e.exhausted() {
		return false
	}
	e.path = append(e.path, t)
	return true
}

func (e *expansion) leave() { e.path = e.path[:len(e.path)-1] }

func topFields(root *column.Field) []*column.Field {
	if root.Kind == column.Struct {
		return root.Fields
	}
	return []*column.Field{root.Named("value")}
}

func topValues(a *column.Arena, root *column.Field, v column.Value) []column.Value {
	switch {
	case root.Kind != column.Struct:
		return append(a.Values(1)[:0], v)
	case !v.Valid:
		return a.Values(len(root.Fields))
	}
	return v.Items
}

// misfits keeps one value from emptying its row.
type misfits struct{ first error }

// tolerate turns the error of a value into a null, unless the row is beyond a limit.
func (m *misfits) tolerate(v column.Value, err error) (column.Value, error) {
	if err == nil || errors.Is(err, column.ErrTooLarge) || errors.Is(err, errTooComplex) {
		return v, err
	}
	m.first = cmp.Or(m.first, err)
	return column.Value{}, nil
}

// member is tolerate for the member of a Struct, which read sets. It adds the name to errors.
func (m *misfits) member(name string, v *column.Value, read func() error) error {
	none := m.first == nil
	if err := read(); err != nil {
		if *v, err = m.tolerate(*v, err); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	if none && m.first != nil {
		m.first = fmt.Errorf("%s: %w", name, m.first)
	}
	return nil
}

var errNotUTF8 = errors.New("the string is not UTF-8")

func textColumn(text []byte) (column.Value, error) {
	if !utf8.Valid(text) {
		return column.Value{}, errNotUTF8
	}
	return column.BytesValue(text), nil
}

// decimalValue puts a number into a Decimal or a String. It never rounds.
func decimalValue(f *column.Field, number scaled) (column.Value, error) {
	if f.Kind == column.String {
		return column.TextValue(number.String()), nil
	}
	stored, exact := number.rescale(int64(f.Scale))
	if !exact {
		return column.Value{}, fmt.Errorf("the decimal has more than %d digits after the point", f.Scale)
	}
	return decimalColumn(stored.bytes(0), int64(f.Precision))
}

// decimalColumn checks that an unscaled number has at most precision digits.
func decimalColumn(data []byte, precision int64) (column.Value, error) {
	if bits := int64(8*len(data) - 1); bits > 3*precision { // three bits are less than a digit
		if number, ok := scaledOf(data, 0); !ok || number.digits() > precision {
			return column.Value{}, fmt.Errorf("the decimal has more than %d digits", precision)
		}
	}
	return column.BytesValue(data), nil
}
