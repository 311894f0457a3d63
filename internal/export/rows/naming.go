package rows

import (
	"encoding/json"
	"slices"
	"strings"

	"ottla/internal/schemaregistry/column"
)

// naming is what the field of a column is called from one schema on. A name alone does not
// identify a field, because a schema may give it to another field after a rename.
// Tables store namings among the identities of their columns.
type naming struct {
	// Since is the id of the schema, or sinceAlways.
	Since int32 `json:"since"`
	// Names are the field's identity and its aliases.
	Names []string `json:"names"`
	// Renames counts for each name the fields that have given it up: those with it as an alias.
	Renames []int `json:"renames"`

	place int // of the column or field in its Struct
}

const (
	namingPrefix = "naming:"
	// sinceAlways is the age of a plain identity. Only renames need more.
	sinceAlways = -1
	maxAliases  = 32
)

func (n naming) identity() string {
	text, _ := json.Marshal(n) // it has only strings and numbers
	return namingPrefix + string(text)
}

func (n naming) equal(o naming) bool {
	return slices.Equal(n.Names, o.Names) && slices.Equal(n.Renames, o.Renames)
}

func (n naming) renamesOf(name string) int { return n.Renames[slices.Index(n.Names, name)] }

// nameFirst returns a name and then the others, each once.
func nameFirst(name string, others []string) []string {
	others = slices.Compact(slices.Sorted(slices.Values(others[:min(len(others), 1+maxAliases)])))
	return append([]string{name}, slices.DeleteFunc(others, func(other string) bool { return other == name })...)
}

// namingsOfFields returns one naming for each member of a schema's Struct.
func namingsOfFields(source *column.Field, schema int32) []naming {
	all, renames := make([]naming, len(source.Fields)), map[string]int{}
	for i, f := range source.Fields {
		all[i] = naming{Since: max(schema, 0), Names: nameFirst(f.Identities[0], f.Identities), place: i}
		for _, alias := range all[i].Names[1:] {
			renames[alias]++
		}
	}
	for i, n := range all {
		for _, name := range n.Names {
			all[i].Renames = append(all[i].Renames, renames[name])
		}
	}
	return all
}

// history has the namings of the columns in a Struct.
type history struct {
	columns []*column.Field
	byPlace [][]naming
	byName  map[string][]naming // also by alias
}

func historyOf(target *column.Field) history {
	h := history{target.Fields, make([][]naming, len(target.Fields)), map[string][]naming{}}
	plain := make([][]string, len(target.Fields))
	for place, f := range target.Fields {
		for _, identity := range f.Identities {
			n := naming{place: place}
			text, ok := strings.CutPrefix(identity, namingPrefix)
			if ok && json.Unmarshal([]byte(text), &n) == nil && len(n.Names) == len(n.Renames) {
				h.add(n)
			} else {
				plain[place] = append(plain[place], identity)
			}
		}
	}
	h.addPlain(plain)
	return h
}

// addPlain adds the plain identities of each column. Release 0.5.0 stored several for a
// renamed field, and any of them may be its current name.
func (h history) addPlain(identities [][]string) {
	renames := map[string]int{}
	for _, names := range identities {
		if len(names) > 1 {
			for _, name := range names {
				renames[name]++
			}
		}
	}
	for place, names := range identities {
		for _, current := range names {
			n := naming{Since: sinceAlways, Names: nameFirst(current, names), place: place}
			for _, name := range n.Names {
				n.Renames = append(n.Renames, renames[name])
			}
			if len(names) > 1 {
				n.Renames[0]-- // the field has not given up its current name
			}
			h.add(n)
		}
	}
}

func (h history) add(n naming) {
	h.byPlace[n.place] = append(h.byPlace[n.place], n)
	for _, name := range n.Names {
		h.byName[name] = append(h.byName[name], n)
	}
}

// adjoins reports whether n is its column's last naming up to a schema, or the first one after it.
func (h history) adjoins(n naming, schema int32) bool {
	return !slices.ContainsFunc(h.byPlace[n.place], func(o naming) bool {
		return n.Since < o.Since && o.Since <= schema || schema < o.Since && o.Since < n.Since
	})
}

// knows reports whether a column has the naming of a field at the time of the field's schema.
func (h history) knows(place int, field naming) bool {
	return slices.ContainsFunc(h.byPlace[place], func(n naming) bool {
		exact := n.Since != sinceAlways || len(n.Names) == 1
		return exact && n.Since <= field.Since && n.equal(field) && h.adjoins(n, field.Since)
	})
}

// firstIdentity is the identity for a column that has none. It is plain if no rename involves the name.
func (h history) firstIdentity(field naming) string {
	name := field.Names[0]
	renamed := func(n naming) bool { return n.Since != sinceAlways || len(n.Names) > 1 }
	if len(field.Names) > 1 || field.Renames[0] > 0 || slices.ContainsFunc(h.byName[name], renamed) {
		return field.identity()
	}
	return name
}
