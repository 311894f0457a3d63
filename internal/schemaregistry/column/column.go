// Package column has the types and values of a table's columns. They are those that Parquet
// and Iceberg share. Package format reads each schema language into them.
//
// Start reading at Field and Value.
package column

import (
	"fmt"
	"slices"
	"strings"
)

// Kind is a type without its parameters.
type Kind uint8

// The kinds of columns.
const (
	// Other is a type that only the owner of a table can add. It gets no values.
	Other Kind = iota
	Boolean
	Int
	Long
	Float
	Double
	Decimal
	Date
	Timestamp // without a zone
	TimestampTZ
	String
	JSON // a String that is valid JSON
	Binary
	// Only the owner of a table can add these two.
	UUID // 16 bytes
	Time // microseconds since midnight
	Struct
	List
	Map
)

var kindNames = [...]string{
	"other", "boolean", "int", "long", "float", "double", "decimal", "date", "timestamp", "timestamptz",
	"string", "json", "binary", "uuid", "time", "struct", "list", "map",
}

func (k Kind) String() string { return kindNames[k] }

const (
	// MaxPrecision is the most digits of a Decimal.
	MaxPrecision = 38
	// MaxColumns limits the leaves of a file or table. A writer has buffers for each.
	MaxColumns = 1000
)

// ErrTooMany means that MaxColumns is exceeded.
var ErrTooMany = fmt.Errorf("more than %d columns", MaxColumns)

// Field is a column, or a part of one. Each may be null, except the key of a map.
type Field struct {
	Name             string
	Kind             Kind
	Precision, Scale int
	// Fields are the members of a Struct, the element of a List, or key and value of a Map.
	Fields []*Field
	// Identities find a member of a Struct again in another schema: its own, then its aliases.
	Identities []string
	// ID is Iceberg's field id; 0 until a table has the field.
	ID int
	// Owned means that the owner of a table has made the column.
	Owned bool
	// MadeOf names the fields of the schema that this one stands for, such as the year of a date.
	MadeOf []string
}

// Of returns a field without a name.
func Of(kind Kind, fields ...*Field) *Field { return &Field{Kind: kind, Fields: fields} }

// ListOf returns a List.
func ListOf(element *Field) *Field {
	element.Name = "element"
	return Of(List, element)
}

// MapOf returns a Map.
func MapOf(key, value *Field) *Field {
	key.Name, value.Name = "key", "value"
	return Of(Map, key, value)
}

// Named makes f a member that is identified by its names, and returns it.
func (f *Field) Named(name string, aliases ...string) *Field {
	f.Name, f.Identities = name, []string{"name:" + name}
	for _, alias := range aliases {
		f.Identities = append(f.Identities, "name:"+alias)
	}
	return f
}

// Nested reports whether f is a Struct, List or Map.
func (f *Field) Nested() bool { return f.Kind >= Struct }

// Leaves counts the columns that f has in a Parquet file.
func (f *Field) Leaves() (n int) {
	if !f.Nested() && f.Kind != Other {
		return 1
	}
	for _, inner := range f.Fields {
		n += inner.Leaves()
	}
	return n
}

// PathTo returns the names from f down to a field in it, such as days.element, or "".
func (f *Field) PathTo(wanted *Field) string {
	for _, inner := range f.Fields {
		if inner == wanted {
			return inner.Name
		}
		if rest := inner.PathTo(wanted); rest != "" {
			return inner.Name + "." + rest
		}
	}
	return ""
}

// Clone returns a deep copy.
func (f *Field) Clone() *Field {
	c := *f
	c.Identities, c.Fields = slices.Clone(f.Identities), nil
	for _, inner := range f.Fields {
		c.Fields = append(c.Fields, inner.Clone())
	}
	return &c
}

// Type spells the type, such as list<decimal(9, 2)>.
func (f *Field) Type() string {
	if f.Kind == Decimal {
		return fmt.Sprintf("decimal(%d, %d)", f.Precision, f.Scale)
	}
	if !f.Nested() {
		return f.Kind.String()
	}
	parts := make([]string, len(f.Fields))
	for i, inner := range f.Fields {
		if parts[i] = inner.Type(); f.Kind == Struct {
			parts[i] = inner.Name + ": " + parts[i]
		}
	}
	return f.Kind.String() + "<" + strings.Join(parts, ", ") + ">"
}

// Stats sum up a leaf of a file that is in no List or Map. Min and Max are null if they are unknown.
type Stats struct {
	Field    *Field
	Nulls    int64
	Min, Max Value
}
