package rows

import (
	"cmp"
	"slices"
	"strings"

	"ottla/internal/schemaregistry/column"
)

// match returns for each field of source its place in target, or -1. schema is the id of
// source's schema, and tells its age.
func match(target, source *column.Field, schema int32) []int {
	if source.Kind != column.Struct {
		return []int{0, 1}[:len(source.Fields)]
	}
	places, taken := slices.Repeat([]int{-1}, len(source.Fields)), make([]bool, len(target.Fields))
	for _, c := range historyOf(target).candidates(source, schema) {
		if places[c.field] < 0 && !taken[c.column] {
			places[c.field], taken[c.column] = c.column, true
		}
	}
	for _, same := range ownersNames {
		for i, s := range source.Fields {
			for j := 0; j < len(target.Fields) && places[i] < 0; j++ {
				if t := target.Fields[j]; !taken[j] && t.Identities == nil && same(t.Name, s.Name) && fits(t, s) {
					places[i], taken[j] = j, true
				}
			}
		}
	}
	return places
}

// ownersNames are the ways in which a field finds a column of the table's owner, the best first.
var ownersNames = []func(column, field string) bool{
	func(column, field string) bool { return column == field },
	func(column, field string) bool { return strings.EqualFold(column, strings.ReplaceAll(field, ".", "_")) },
}

// evidence says why a field belongs in a column. More is better.
type evidence int

const (
	noEvidence evidence = iota
	sameName
	byAlias // as in Avro, an alias goes before a name
	unchangedLater
	unchanged
	sameSchema
)

// candidate is a column that a field may belong in.
type candidate struct {
	field, column int
	evidence      evidence
	shared        int   // names and aliases
	since         int32 // of the column's naming
}

// compare puts the better candidate first.
func (c candidate) compare(o candidate) int {
	if c.evidence == sameSchema || o.evidence == sameSchema {
		return cmp.Compare(o.evidence, c.evidence)
	}
	return cmp.Or(cmp.Compare(o.shared, c.shared), cmp.Compare(o.evidence, c.evidence), cmp.Compare(o.since, c.since))
}

// candidates returns those of all members of source, the best first.
func (h history) candidates(source *column.Field, schema int32) (all []candidate) {
	for i, field := range namingsOfFields(source, schema) {
		for _, name := range field.Names {
			for _, n := range h.byName[name] {
				current := name == field.Names[0] || name == n.Names[0]
				if !current || !h.adjoins(n, field.Since) || !fits(h.columns[n.place], source.Fields[i]) {
					continue
				}
				if e := h.evidenceFor(n, field, source.Fields[i]); e != noEvidence {
					all = append(all, candidate{i, n.place, e, sharedNames(n, field), min(n.Since, field.Since)})
				}
			}
		}
	}
	slices.SortStableFunc(all, candidate.compare)
	return all
}

func sharedNames(a, b naming) (n int) {
	for _, name := range a.Names {
		if slices.Contains(b.Names, name) {
			n++
		}
	}
	return n
}

func (h history) evidenceFor(known, field naming, f *column.Field) evidence {
	switch {
	case known.Since < field.Since:
		return h.continues(known, field, f)
	case known.Since > field.Since:
		return min(h.continues(field, known, f), unchangedLater)
	case known.equal(field):
		return sameSchema
	}
	return max(h.continues(known, field, f), h.continues(field, known, f)) // a GUID tells no age
}

// continues decides whether two namings are those of one field, which has the type of f.
// They are not if the older name has passed to another field in between.
func (h history) continues(older, newer naming, f *column.Field) evidence {
	name := older.Names[0]
	if !slices.Contains(newer.Names, name) {
		return noEvidence
	}
	renames := newer.renamesOf(name)
	for _, between := range h.byName[name] {
		if between.Since <= older.Since || between.Since >= newer.Since {
			continue
		}
		if between.Names[0] == name && fits(h.columns[between.place], f) {
			return noEvidence
		}
		renames = max(renames, between.renamesOf(name))
	}
	switch renames -= older.Renames[0]; {
	case newer.Names[0] != name && renames <= 1:
		return byAlias
	case renames > 0:
		return noEvidence
	case slices.Equal(older.Names, newer.Names) && (renames == 0 || older.Since != sinceAlways):
		return unchanged
	}
	return sameName
}
