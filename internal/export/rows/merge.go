package rows

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"ottla/internal/schemaregistry/column"
)

// reservedNames are the metadata columns of Iceberg and Spark, and the partition field. Spark
// refuses to read a table that has a column with such a name.
var reservedNames = []string{
	"_file", "_pos", "_deleted", "_spec_id", "_partition", "_row_id", "_last_updated_sequence_number",
	"_change_type", "_change_ordinal", "_commit_snapshot_id", "_metadata", TimestampName + "_day",
}

// wider has the changes of kind that keep a column.
var wider = map[column.Kind]column.Kind{column.Int: column.Long, column.Float: column.Double, column.JSON: column.String}

func widens(from, to column.Kind) bool {
	kind, ok := wider[from]
	return ok && kind == to
}

// fits reports whether target can hold the values of source, if need be after a merge.
func fits(target, source *column.Field) bool {
	switch {
	case conversionTo(target, source) != nil:
		return true
	case target.Kind != source.Kind:
		return widens(target.Kind, source.Kind) || widens(source.Kind, target.Kind)
	case target.Kind == column.List:
		return fits(target.Fields[0], source.Fields[0])
	case target.Kind == column.Map: // a converted key could be null, or equal to another
		return target.Fields[0].Type() == source.Fields[0].Type() && fits(target.Fields[1], source.Fields[1])
	}
	return target.Scale == source.Scale
}

// merge widens and extends target, which fits source. It drops and renames nothing.
func merge(target, source *column.Field, schema int32) (changed bool) {
	if conversionTo(target, source) != nil {
		return false
	}
	if source.Kind == column.Struct {
		return mergeMembers(target, source, schema)
	}
	if widens(target.Kind, source.Kind) || target.Precision < source.Precision {
		target.Kind, target.Precision, changed = source.Kind, source.Precision, true
	}
	for i, inner := range source.Fields {
		changed = merge(target.Fields[i], inner, schema) || changed
	}
	return changed
}

func mergeMembers(target, source *column.Field, schema int32) (changed bool) {
	h, namings := historyOf(target), namingsOfFields(source, schema)
	var added []*column.Field
	for i, place := range match(target, source, schema) {
		var f *column.Field
		if place < 0 {
			f = withoutMembers(source.Fields[i])
			added = append(added, f)
		} else {
			f = target.Fields[place]
		}
		if f.Identities == nil {
			f.Identities, changed = []string{h.firstIdentity(namings[i])}, true
		} else if !h.knows(place, namings[i]) {
			f.Identities, changed = append(f.Identities, namings[i].identity()), true
		}
		changed = merge(f, source.Fields[i], schema) || changed
	}
	for _, f := range added {
		addMember(target, f)
	}
	return changed
}

// withoutMembers returns a new column for a field. A merge then fills its Structs.
func withoutMembers(f *column.Field) *column.Field {
	c := *f
	c.Identities, c.Fields = nil, nil
	if f.Kind != column.Struct {
		for _, inner := range f.Fields {
			c.Fields = append(c.Fields, withoutMembers(inner))
		}
	}
	return &c
}

// addMember gives f a free name. It goes before the columns _kafka_*.
func addMember(parent, f *column.Field) {
	f.Name = freeName(parent, f.Name)
	place := slices.IndexFunc(parent.Fields, isKafkaColumn)
	if place < 0 || isKafkaColumn(f) {
		place = len(parent.Fields)
	}
	parent.Fields = slices.Insert(parent.Fields, place, f)
}

// freeName ignores case, as SQL does. A dot would read as a path.
func freeName(parent *column.Field, wanted string) string {
	wanted = cmp.Or(strings.ReplaceAll(wanted, ".", "_"), "_")
	name := wanted
	has := func(f *column.Field) bool { return strings.EqualFold(f.Name, name) }
	for n := 2; slices.ContainsFunc(parent.Fields, has) || slices.Contains(reservedNames, strings.ToLower(name)); n++ {
		name = wanted + "__" + strconv.Itoa(n)
	}
	return name
}
