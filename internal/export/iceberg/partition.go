package iceberg

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"ottla/internal/schemaregistry/column"
)

// Spec is a way to partition a table.
type Spec struct {
	ID     int              `json:"spec-id"`
	Fields []PartitionField `json:"fields"`
}

// PartitionField is a part of a Spec.
type PartitionField struct {
	Source    int    `json:"source-id"`
	ID        int    `json:"field-id"`
	Name      string `json:"name"`
	Transform string `json:"transform"`
}

const (
	dayTransform     = "day"
	voidTransform    = "void"
	firstPartitionID = 1000
)

// Partition has the values that all rows of a file share, as a manifest stores them.
type Partition = map[string]any

// Partitioner finds the partitions of rows that have the Columns of its table.
type Partitioner struct {
	// Outdated says why it does not follow the table's current spec. It is usually nil.
	Outdated error

	spec   Spec
	fields []boundField
}

// boundField is a PartitionField with its column.
type boundField struct {
	id        int
	name      string // in Avro
	path      []int  // the places of the column and the structs around it
	transform transform
	result    *column.Field
}

// Partitioner follows the table's current spec, or else the newest spec that is supported.
// Each file names its own spec, so readers find the rows either way.
func (t *Table) Partitioner() (*Partitioner, error) {
	p, ofCurrent := t.partitioner(t.SpecID)
	if ofCurrent == nil {
		return p, nil
	}
	for _, spec := range slices.Backward(t.Specs) {
		if p, err := t.partitioner(spec.ID); err == nil {
			p.Outdated = ofCurrent
			return p, nil
		}
	}
	return nil, fmt.Errorf("%w: %w", ErrUnsupported, ofCurrent)
}

func (t *Table) partitioner(specID int) (*Partitioner, error) {
	root, err := t.Columns()
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(t.Specs, func(s Spec) bool { return s.ID == specID })
	if i < 0 {
		return nil, fmt.Errorf("the catalog does not list its partition spec %d", specID)
	}
	p := &Partitioner{spec: t.Specs[i]}
	for _, f := range p.spec.Fields {
		source, path := findColumn(root, f.Source)
		bound := boundField{id: f.ID, name: avroName(f.Name), path: path}
		if source == nil && f.Transform == voidTransform { // its column was dropped
			source = column.Of(column.Int)
		}
		if source != nil {
			bound.transform, bound.result = parseTransform(f.Transform, source)
		}
		if bound.transform == nil {
			return nil, fmt.Errorf("the transform %q is not supported for the column of its partition field %q: drop that field from the partition spec",
				f.Transform, f.Name)
		}
		p.fields = append(p.fields, bound)
	}
	return p, nil
}

// findColumn returns nil for an id that is unknown, or in a list or map.
func findColumn(parent *column.Field, id int) (_ *column.Field, path []int) {
	if parent.Kind != column.Struct {
		return nil, nil
	}
	for i, f := range parent.Fields {
		if f.ID == id {
			return f, []int{i}
		}
		if inner, path := findColumn(f, id); inner != nil {
			return inner, slices.Insert(path, 0, i)
		}
	}
	return nil, nil
}

// avroName escapes what Avro does not allow in a name, as other engines do.
func avroName(name string) string {
	var escaped strings.Builder
	for i, r := range name {
		switch digit := '0' <= r && r <= '9'; {
		case digit && i == 0:
			escaped.WriteString("_" + string(r))
		case digit || r == '_' || 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z':
			escaped.WriteRune(r)
		default:
			fmt.Fprintf(&escaped, "_x%X", r)
		}
	}
	return escaped.String()
}

// cell returns nil for null.
func (f *boundField) cell(row []column.Value) (v *column.Value) {
	for _, place := range f.path {
		if v = &row[place]; !v.Valid {
			return nil
		}
		row = v.Items
	}
	return v
}

func (f *boundField) valueOf(row []column.Value) column.Value {
	if v := f.cell(row); v != nil {
		return f.transform(*v)
	}
	return column.Value{}
}

// ClearUnfit sets the cells to null that have no partition, since filters would miss their row. The error names the first.
func (p *Partitioner) ClearUnfit(row []column.Value) (err error) {
	for i, f := range p.fields {
		field := p.spec.Fields[i]
		if v := f.cell(row); v != nil && !f.transform(*v).Valid && !strings.EqualFold(field.Transform, voidTransform) {
			*v = column.Value{}
			err = cmp.Or(err, fmt.Errorf("the partition field %s of type %s cannot hold %s of its column's value", field.Name, f.result.Type(), field.Transform))
		}
	}
	return err
}

// Key is equal for the rows of one partition.
func (p *Partitioner) Key(row []column.Value) string {
	key := make([]byte, 0, 64)
	for _, f := range p.fields {
		start := len(key)
		if v := f.valueOf(row); v.Valid {
			key = appendValue(append(key, 1), f.result.Kind, v)
		}
		key = binary.BigEndian.AppendUint32(key, uint32(len(key)-start))
	}
	return string(key)
}

// Partition returns that of a row. It shares no memory with the row.
func (p *Partitioner) Partition(row []column.Value) Partition {
	partition := Partition{}
	for _, f := range p.fields {
		partition[f.name] = toAvro(f.result, f.valueOf(row))
	}
	return partition
}

// avroFields returns the members of a Partition's schema. iceberg-rust finds them by their names.
func (p *Partitioner) avroFields() string {
	var fields []string
	for _, f := range p.fields {
		fields = append(fields, fmt.Sprintf(`{"name":%q,"field-id":%d,"default":null,"type":["null",%s]}`, f.name, f.id, avroType(f.result, f.id)))
	}
	return strings.Join(fields, ",")
}

// convert gives an older partition the current types, which may be wider. It also returns its values.
func (p *Partitioner) convert(old Partition) (_ Partition, values []column.Value, _ error) {
	partition := Partition{}
	for _, f := range p.fields {
		stored, found := old[f.name]
		if !found && len(old) == 1 {
			stored, found = old[oldPartitionName]
		}
		v, known := fromAvro(stored)
		if !found || !known {
			return nil, nil, fmt.Errorf("%w: a manifest lacks its partition field %s: run rewrite_manifests", ErrUnsupported, f.name)
		}
		partition[f.name], values = toAvro(f.result, v), append(values, v)
	}
	return partition, values, nil
}
