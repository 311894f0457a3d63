package format

import (
	"ottla/internal/schemaregistry/column"
)

// connectType is what a converter of Kafka Connect has noted about a type.
type connectType struct {
	// name is that of a logical type, such as io.debezium.time.Date.
	name string
	// literal is the type in Connect, where JSON does not show it.
	literal    string
	parameters *object // may be nil
}

func newConnectType(name, literal string, parameters any) connectType {
	o, _ := parameters.(*object)
	return connectType{name, literal, o}
}

// connectTypes has the notes for the columns of a schema. It is nil if they are not wanted.
type connectTypes map[*column.Field]connectType

func (types connectTypes) note(f *column.Field, t connectType) {
	if types != nil && t != (connectType{}) {
		types[f] = t
	}
}

// ConnectColumnsOf is ColumnsOf with the logical types of Kafka Connect and Debezium.
func ConnectColumnsOf(s Schema, payload []byte) (Columns, error) {
	e := expansion{connect: connectTypes{}}
	return e.finish(s.columns(&e, payload))
}

// apply converts the values after they are read, so that all schema languages share the conversions.
func (types connectTypes) apply(c Columns) Columns {
	root, convert := types.convertedField(column.Of(column.Struct, c.Fields...))
	if convert == nil {
		return c
	}
	return Columns{root.Fields, func(a *column.Arena, payload []byte) (Row, error) {
		row, err := c.Read(a, payload)
		if err != nil {
			return row, err
		}
		m := misfits{row.Misfit}
		_, err = convert(&m, column.ItemsValue(row.Values))
		row.Misfit = m.first
		return row, err
	}}
}

// nestedConversion converts a value that is not null. It changes the items in place.
type nestedConversion func(*misfits, column.Value) (column.Value, error)

// convertedField returns a copy of f with the new types. The conversion is nil if there are none.
func (types connectTypes) convertedField(f *column.Field) (*column.Field, nestedConversion) {
	if to, convert := types[f].conversion(f); to != nil {
		to.Name, to.Identities = f.Name, f.Identities
		return to, func(_ *misfits, v column.Value) (column.Value, error) { return convert(v) }
	}
	to, changed := *f, false
	to.Fields = make([]*column.Field, len(f.Fields))
	converts := make([]nestedConversion, len(f.Fields))
	for i, inner := range f.Fields {
		to.Fields[i], converts[i] = types.convertedField(inner)
		changed = changed || converts[i] != nil
	}
	if !changed {
		return f, nil
	}
	return &to, func(m *misfits, v column.Value) (_ column.Value, err error) {
		for i := 0; i < len(v.Items) && err == nil; i++ {
			if place := i % len(converts); converts[place] != nil && v.Items[i].Valid {
				err = m.member(f.Fields[place].Name, &v.Items[i], func() (err error) {
					v.Items[i], err = converts[place](m, v.Items[i])
					return err
				})
			}
		}
		return v, err
	}
}
