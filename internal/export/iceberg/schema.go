package iceberg

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"ottla/internal/schemaregistry/column"
)

const (
	// IdentitiesProperty has the identities of the columns by field id. So the owner may rename them.
	IdentitiesProperty = "ottla.columns"
	// ownerMark follows the identities of a column that the writer has not added.
	ownerMark = "owner"
)

// SameColumns reports whether two versions of a table have the same Columns and Partitioner.
func (t *Table) SameColumns(other *Table) bool {
	return t.SchemaID == other.SchemaID && t.SpecID == other.SpecID && t.Properties[IdentitiesProperty] == other.Properties[IdentitiesProperty]
}

// schema returns the JSON of the current schema, and an unused schema id.
func (t *Table) schema() (current json.RawMessage, unused int) {
	for _, text := range t.Schemas {
		var s struct {
			ID int `json:"schema-id"`
		}
		if json.Unmarshal(text, &s) == nil && s.ID == t.SchemaID {
			current = text
		}
		unused = max(unused, s.ID+1)
	}
	return current, unused
}

// Columns returns the current schema as a Struct.
func (t *Table) Columns() (*column.Field, error) {
	root, c := t.decodeSchema()
	return root, c.err
}

func (t *Table) decodeSchema() (*column.Field, *schemaCodec) {
	c := &schemaCodec{members: map[int]memberJSON{}}
	if err := json.Unmarshal([]byte(cmp.Or(t.Properties[IdentitiesProperty], "{}")), &c.identities); err != nil {
		c.err = fmt.Errorf("%w: restore its property %s: %w", ErrUnsupported, IdentitiesProperty, err)
	}
	text, _ := t.schema()
	root := c.decode(memberJSON{Type: text})
	if c.required != nil {
		c.err = fmt.Errorf("%w: column %q is required, but a bad record has no value for it: make it optional", ErrUnsupported,
			cmp.Or(root.PathTo(c.required), c.required.Name))
	}
	markOwned(root)
	return root, c
}

func markOwned(parent *column.Field) {
	for _, f := range parent.Fields {
		f.Owned = parent.Owned
		if parent.Kind == column.Struct {
			f.Owned = f.Identities == nil || slices.Contains(f.Identities, ownerMark)
			f.Identities = slices.DeleteFunc(f.Identities, func(identity string) bool { return identity == ownerMark })
		}
		markOwned(f)
	}
}

// SetColumns adds to the commit a result of Columns that was extended or widened. No requirement
// can guard a property, so only the snapshot keeps two writers from giving one column to different fields.
func (a *Append) SetColumns(root *column.Field) error {
	t := a.table
	before, c := t.decodeSchema()
	root, lastID := root.Clone(), t.LastColumnID
	assignIDs(root, &lastID)
	identities := map[int][]string{}
	collectIdentities(root, identities)
	text, err := json.Marshal(identities)
	if err = cmp.Or(c.err, err); err != nil {
		return err
	}
	if schema := c.encodeStruct(root); !reflect.DeepEqual(schema, c.encodeStruct(before)) {
		_, schema["schema-id"] = t.schema()
		a.updates = []object{
			{"action": "add-schema", "schema": schema, "last-column-id": lastID},
			{"action": "set-current-schema", "schema-id": -1},
		}
	}
	a.requirements = []object{{"type": "assert-last-assigned-field-id", "last-assigned-field-id": t.LastColumnID}}
	a.Properties[IdentitiesProperty] = string(text)
	return nil
}

func assignIDs(parent *column.Field, last *int) {
	for _, f := range parent.Fields {
		if f.ID == 0 {
			*last++
			f.ID = *last
		}
		assignIDs(f, last)
	}
}

func collectIdentities(parent *column.Field, into map[int][]string) {
	for _, f := range parent.Fields {
		if f.Identities != nil {
			into[f.ID] = f.Identities
			if f.Owned {
				into[f.ID] = append(f.Identities, ownerMark)
			}
		}
		collectIdentities(f, into)
	}
}

type memberJSON struct {
	ID       int
	Name     string
	Required bool
	Type     json.RawMessage
	Doc      string
}

type nestedJSON struct {
	Type                string
	Fields              []memberJSON
	Element, Key, Value json.RawMessage
	ElementID           int  `json:"element-id"`
	ElementRequired     bool `json:"element-required"`
	KeyID               int  `json:"key-id"`
	ValueID             int  `json:"value-id"`
	ValueRequired       bool `json:"value-required"`
}

// schemaCodec converts schemas. What a column.Field lacks, encode takes from the decoded schema.
type schemaCodec struct {
	identities map[int][]string
	members    map[int]memberJSON
	required   *column.Field // one of those that are
	err        error
}

func (c *schemaCodec) decode(m memberJSON) *column.Field {
	c.members[m.ID] = m
	f := &column.Field{ID: m.ID, Name: m.Name, Identities: c.identities[m.ID]}
	if m.Required {
		c.required = f
	}
	var primitive string
	if json.Unmarshal(m.Type, &primitive) == nil {
		setPrimitive(f, primitive)
		return f
	}
	var n nestedJSON
	if err := json.Unmarshal(m.Type, &n); err != nil {
		c.err = fmt.Errorf("%w: its schema is malformed: %w", ErrUnsupported, err)
	}
	switch n.Type {
	case "struct":
		f.Kind = column.Struct
	case "list":
		f.Kind = column.List
		n.Fields = []memberJSON{{ID: n.ElementID, Name: "element", Type: n.Element, Required: n.ElementRequired}}
	case "map":
		f.Kind = column.Map
		n.Fields = []memberJSON{{ID: n.KeyID, Name: "key", Type: n.Key}, {ID: n.ValueID, Name: "value", Type: n.Value, Required: n.ValueRequired}}
	}
	for _, inner := range n.Fields {
		f.Fields = append(f.Fields, c.decode(inner))
	}
	if f.Kind != column.Struct && slices.ContainsFunc(f.Fields, func(inner *column.Field) bool { return inner.Leaves() == 0 }) {
		f.Kind, f.Fields = column.Other, nil
	}
	return f
}

func setPrimitive(f *column.Field, name string) {
	_, err := fmt.Sscanf(strings.ReplaceAll(name, " ", ""), "decimal(%d,%d)", &f.Precision, &f.Scale)
	if err == nil && f.Precision > 0 && f.Precision <= column.MaxPrecision {
		f.Kind = column.Decimal
	}
	for kind := range column.Struct {
		if kind.String() == name && kind != column.Decimal {
			f.Kind = kind
		}
	}
}

func (c *schemaCodec) encode(f *column.Field) any {
	switch f.Kind {
	case column.Other:
		return c.members[f.ID].Type
	case column.JSON:
		return column.String.String()
	case column.Struct:
		return c.encodeStruct(f)
	case column.List:
		return object{"type": "list", "element-id": f.Fields[0].ID, "element": c.encode(f.Fields[0]), "element-required": false}
	case column.Map:
		key, value := f.Fields[0], f.Fields[1]
		return object{"type": "map", "key-id": key.ID, "key": c.encode(key), "value-id": value.ID, "value": c.encode(value), "value-required": false}
	}
	return f.Type()
}

func (c *schemaCodec) encodeStruct(f *column.Field) object {
	members := make([]object, len(f.Fields))
	for i, m := range f.Fields {
		members[i] = object{"id": m.ID, "name": m.Name, "required": false, "type": c.encode(m)}
		if doc := c.members[m.ID].Doc; doc != "" {
			members[i]["doc"] = doc
		}
	}
	return object{"type": "struct", "fields": members}
}
