package rows

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"ottla/internal/schemaregistry/column"
	"ottla/internal/schemaregistry/format"
)

// modelField is a field whose identity the test knows.
type modelField struct {
	number  int
	name    string
	aliases []string
}

// evolve adds and renames fields, with few names. If lossy, it also drops fields and aliases, and swaps names.
func evolve(r *rand.Rand, lossy bool) (versions [][]modelField) {
	fields := []modelField{{1, "a", nil}, {2, "b", nil}}
	dropped := map[string]modelField{} // in Avro, a field that comes back with its name and aliases is the same field
	for number := 3; len(versions) < 7; number++ {
		versions = append(versions, fields)
		fields = slices.Clone(fields)
		r.Shuffle(len(fields), func(i, j int) { fields[i], fields[j] = fields[j], fields[i] })
		f, other, name := &fields[0], &fields[1], string(rune('a'+r.IntN(6)))
		free := !slices.ContainsFunc(fields, func(f modelField) bool { return f.name == name })
		rename := func(f *modelField, to string) { f.name, f.aliases = to, append(slices.Clone(f.aliases), f.name) }
		switch old, step := f.name, r.IntN(7); {
		case step < 3 && free && dropped[name].aliases == nil && (lossy || !slices.Contains(f.aliases, name)):
			rename(f, name)
			if step == 0 {
				fields = slices.Insert(fields, r.IntN(2), modelField{number, old, nil})
			}
		case step == 3 && free && dropped[name].number == 0:
			fields = append(fields, modelField{number, name, nil})
		case !lossy:
		case step == 4 && f.aliases == nil && other.aliases == nil:
			rename(f, other.name)
			rename(other, old)
		case step == 5:
			f.aliases = nil
		case step == 6 && len(fields) > 2:
			dropped[old], fields = *f, fields[1:]
		}
	}
	return versions
}

func layoutOfModel(version int, fields []modelField, language format.Type) *Layout {
	l := &Layout{LayoutName: LayoutName{ID: format.SchemaID{ID: int32(1 + version)}}, root: column.Of(column.Struct)}
	for _, f := range fields {
		member := column.Of(column.Long).Named(f.name, f.aliases...)
		if language == format.Protobuf {
			member.Identities = []string{fmt.Sprint("protobuf:M:", f.number)}
		}
		l.root.Fields = append(l.root.Fields, member)
	}
	return l
}

// checkColumns merges versions as a table does, and checks that no column gets two fields.
// If whole, no field gets two columns either.
func checkColumns(t *testing.T, versions [][]modelField, order []int, language format.Type, whole bool) {
	t.Helper()
	root, fieldOf, columnOf := column.Of(column.Struct), map[int]int{}, map[int]int{}
	for _, version := range order {
		l := layoutOfModel(version, versions[version], language)
		u := NewUnion(root).With(l)
		root = u.Root
		for i, f := range versions[version] {
			place := u.bindings[l].places[i]
			before, seen := columnOf[f.number]
			if fieldOf[place] != 0 && fieldOf[place] != f.number || whole && seen && before != place {
				t.Fatalf("%v in the order %v: %v of version %d is in column %s", versions, order, f, version, root.Fields[place].Name)
			}
			fieldOf[place], columnOf[f.number] = f.number, place
		}
	}
}

func TestColumnHoldsOneField(t *testing.T) {
	byAge := []int{0, 1, 2, 3, 4, 5, 6}
	for name, check := range map[string]func(*testing.T, *rand.Rand){
		"Avro by age, then late records": func(t *testing.T, r *rand.Rand) {
			checkColumns(t, evolve(r, true), slices.Concat(byAge, r.Perm(7)), format.Avro, true)
		},
		"Avro with all aliases, in any order": func(t *testing.T, r *rand.Rand) {
			checkColumns(t, evolve(r, false), slices.Concat(r.Perm(7), byAge), format.Avro, false)
		},
		"Protobuf in any order": func(t *testing.T, r *rand.Rand) { checkColumns(t, evolve(r, true), r.Perm(7), format.Protobuf, true) },
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(400) {
				check(t, rand.New(rand.NewPCG(seed, 0)))
			}
		})
	}
}

// Each word is a field with its aliases, or a column with the plain identities that 0.5.0 stored.
func TestRenamedFieldsOfOlderTablesStay(t *testing.T) {
	parse := func(text string) *Layout {
		var fields []modelField
		for word := range strings.FieldsSeq(text) {
			fields = append(fields, modelField{0, word[:1], strings.Split(word, "")[1:]})
		}
		return layoutOfModel(5, fields, format.Avro)
	}
	for _, c := range [][2]string{
		{"ab", "ba"}, {"ab", "b"}, {"ba", "a"}, {"abc", "cb"}, {"ba a", "ba a"}, {"ab a", "ba a"}, {"a ba", "a ba"}, {"ab a", "b a"},
		{"ab ba", "ab ba"}, {"ba ca", "ba ca"}, {"ba cb", "ba cb"}, {"a", "ax"},
	} {
		l := parse(c[1])
		if u := NewUnion(parse(c[0]).root).With(l); !u.bindings[l].same {
			t.Errorf("columns %s: the fields %s go to %v", c[0], c[1], u.bindings[l].places)
		}
	}
}
