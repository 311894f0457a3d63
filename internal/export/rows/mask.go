package rows

import (
	"encoding/json"
	"slices"

	"ottla/internal/schemaregistry/column"
)

const maskText = "***"

// Mask hides fields. A hidden field is a string column of "***". Rows have no raw bytes,
// checksums or reasons for errors, since each may reveal a hidden value.
type Mask struct {
	// Hidden reports whether a field, a key of a map or a header with this name is hidden.
	Hidden func(name string) bool
	// Text returns what may be shown of a text, which may be a whole document.
	Text func(text string) string
}

// hides reports whether f is hidden. Only the member of a Struct has a name of its own.
func (m *Mask) hides(f *column.Field, member bool) bool {
	return member && m.Hidden(f.Name) || slices.ContainsFunc(f.MadeOf, m.Hidden)
}

// field returns the type of f's masked values.
func (m *Mask) field(f *column.Field, member bool) *column.Field {
	if m == nil {
		return f
	}
	if m.hides(f, member) {
		return &column.Field{Name: f.Name, Identities: f.Identities, Kind: column.String}
	}
	masked := *f
	masked.Fields = nil
	for _, inner := range f.Fields {
		masked.Fields = append(masked.Fields, m.field(inner, f.Kind == column.Struct))
	}
	return &masked
}

func (m *Mask) apply(row Row) {
	if m == nil {
		return
	}
	values := row.values
	values[checksumColumn] = column.Value{}
	for i, f := range row.Layout.columns.Fields {
		m.value(f, true, &values[kafkaColumns+i])
	}
	m.text(column.JSON, &values[jsonColumn])
	m.textOrRaw(&values[keyColumn], &values[keyRawColumn])
	m.textOrRaw(&values[textColumn], &values[rawColumn])
	if values[textColumn].Valid && row.named {
		values[textColumn] = column.TextValue(maskText) // Avro and Protobuf have no names, and can be valid text
	}
	if row.Bad() {
		values[errorColumn] = column.TextValue("the value cannot be decoded")
	}
	for _, h := range values[headersColumn].Items {
		m.textOrRaw(&h.Items[1], &h.Items[2])
		if m.Hidden(string(h.Items[0].Bytes)) {
			h.Items[1] = column.TextValue(maskText)
		}
	}
}

func (m *Mask) textOrRaw(text, raw *column.Value) {
	m.text(column.String, text)
	if raw.Valid && !text.Valid {
		*text = column.TextValue(maskText)
	}
	*raw = column.Value{}
}

func (m *Mask) text(kind column.Kind, v *column.Value) {
	if !v.Valid {
		return
	}
	v.Bytes = []byte(m.Text(string(v.Bytes)))
	if kind == column.JSON && !json.Valid(v.Bytes) {
		v.Bytes = []byte(`"` + maskText + `"`)
	}
}

func (m *Mask) value(f *column.Field, member bool, v *column.Value) {
	switch {
	case m.hides(f, member):
		*v = column.TextValue(maskText)
	case f.Kind == column.String, f.Kind == column.JSON, f.Kind == column.Binary:
		m.text(f.Kind, v)
	case f.Kind == column.Map:
		for entry := range slices.Chunk(v.Items, 2) {
			m.entry(f.Fields[1], string(entry[0].Bytes), &entry[1])
		}
	default:
		for i := range v.Items {
			m.value(f.Fields[i%len(f.Fields)], f.Kind == column.Struct, &v.Items[i])
		}
	}
}

// entry makes the value of a hidden key null, unless its column can hold text.
func (m *Mask) entry(f *column.Field, key string, v *column.Value) {
	switch {
	case !m.Hidden(key):
		m.value(f, false, v)
	case f.Kind == column.String:
		*v = column.TextValue(maskText)
	default:
		*v = column.Value{}
	}
}
