package format

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"ottla/internal/schemaregistry/column"
)

var oddScalars = strings.Fields(`null true false 0 -0 -0.0 1 2 -7 1.0 1.5 0.3 1e2 1E-2 1e999 9223372036854775807 9223372036854775808
	"" "a" "äb" "\u0061" "\ud83d" "\ud83d\ude00" "a\/b\n\"" "more-than-eight-bytes\\" "2026-01-02" "2026-01-02t03:04:05.678z" "2026-01-02T03:04:05"`)

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func randomJSON(r *rand.Rand, depth int) string {
	var parts []string
	switch kind := r.IntN(3 + 3*depth); {
	case kind == 0:
		return fmt.Sprintf("%.*f", r.IntN(14), r.NormFloat64()*1000)
	case kind < 3:
		return pick(r, oddScalars...)
	case kind == 3:
		for range r.IntN(4) {
			parts = append(parts, randomJSON(r, depth-1))
		}
		return "[" + strings.Join(parts, pick(r, ",", ",", " ,\n")) + "]"
	}
	for range r.IntN(4) {
		parts = append(parts, pick(r, `"a":`, `"b":`, `"\u0062" : `, `"customer":`, `"custmer":`)+randomJSON(r, depth-1))
	}
	return "{" + strings.Join(parts, ",") + "}"
}

// damage replaces or removes a byte of some texts.
func damage(r *rand.Rand, text string) []byte {
	if i := r.IntN(4 * len(text)); i < len(text) {
		text = text[:i] + pick(r, "", ",", ":", `"`, `\`, "]", "}", "0", "-", ".", "e", " ", "\x00", "\x1f", "\xff") + text[i+r.IntN(2):]
	}
	return []byte(text)
}

// typedSchema makes a schema whose columns have types.
func typedSchema(r *rand.Rand, depth int) string {
	if depth == 0 {
		return `{"type":` + pick(r, `"integer"`, `"number"`, `"number"`, `"boolean"`, `["string","null"]`, `["object","array"]`,
			`"string","format":"date"`, `"string","format":"date-time"`) + "}"
	}
	pattern := pick(r, `{"properties":{"a":@,"b":@,"customer":@}}`, `{"type":"object","properties":{"customer":@,"a":@},"required":["b","a"]}`,
		`{"type":"array","items":@}`, `{"type":"object","additionalProperties":@}`, `{"oneOf":[{"type":"null"},@]}`, `{"allOf":[@,@]}`, `{"anyOf":[@,@]}`)
	return placeholder.ReplaceAllStringFunc(pattern, func(string) string { return typedSchema(r, r.IntN(depth)) })
}

func sameAsTree(t *testing.T, s *jsonSchema, text []byte) {
	t.Helper()
	encoded := func(encode func([]byte, Encoding, []byte) ([]byte, error)) (said string) {
		data, err := encode([]byte("id"), Encoding{Warn: func(text string) { said += text }}, text)
		return fmt.Sprint(said, string(data), err)
	}
	if got, want := encoded(s.Encode), encoded(s.encodeTree); got != want {
		t.Fatalf("%s encodes %q as\n%s, want\n%s", s.text, text, got, want)
	}
	root := jsonColumn(&expansion{}, &budget{steps: maxSteps}, []*rule{s.root})
	got, err := jsonColumns(root, s.validateDocument).Read(&testArena, text)
	defer testArena.Reset()
	refusal := s.Validate(text)
	if !utf8.Valid(text) {
		refusal = errNotUTF8
	}
	if fmt.Sprint(errors.Join(err, got.Invalid)) != fmt.Sprint(refusal) {
		t.Fatalf("%s with %q: %v and %v, want %v", s.text, text, err, got.Invalid, refusal)
	}
	if err != nil {
		return
	}
	tree, _ := parseJSON(text)
	old := treeRow{Arena: &testArena}
	v, rest := old.read(root, tree)
	want := Row{Values: topValues(old.Arena, root, v), Misfit: old.misfit, Invalid: refusal}
	if rest != nil {
		want.Rest = appendJSON(nil, rest, asWritten)
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Fatalf("%s reads %q as\n%v, want\n%v", s.text, text, got, want)
	}
}

var testArena column.Arena

// TestTokensAgreeWithTree compares payloads, warnings, refusals and rows.
func TestTokensAgreeWithTree(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	for range 500 {
		s := mustParse(t, JSON, pick(r, typedSchema(r, r.IntN(4)), "{"+draft2020+","+randomKeywords(r, 2)+"}")).(*jsonSchema)
		for range 60 {
			text := damage(r, pick(r, randomJSON(r, 2), randomJSON(r, 3), pick(r, sampleValues...)))
			sameAsTree(t, s, text)
			d := scanJSON(text)
			if d == nil {
				continue
			}
			tokens, tree := tokenValidator{budget: budgetFor(text), document: d}, validator{budget: new(budgetFor(text))}
			if tokens.fits(s.root, 0) != (tree.check(s.root, d.tree(0), nil) == nil) || tokens.steps > tree.steps {
				t.Fatalf("%s with %s: another result, or %d steps left and not %d", s.text, text, tokens.steps, tree.steps)
			}
		}
	}
}

func FuzzTokens(f *testing.F) {
	wide := `{"a":1`
	for i := range 200 {
		wide += fmt.Sprintf(`,"%d":0`, i)
	}
	nested := func(depth int) string { return strings.Repeat("[", depth) + strings.Repeat("]", depth) }
	for _, text := range slices.Concat(oddScalars, sampleValues, []string{"", wide + "}", wide + `,"a":"x"}`, nested(maxDepth), nested(maxDepth + 1)}) {
		f.Add([]byte(text))
	}
	s := mustParse(f, JSON, `{"properties":{"a":{"type":"number"},"b":{"type":"string"},"c":{"$ref":"#"}},"items":{"$ref":"#"}}`).(*jsonSchema)
	f.Fuzz(func(t *testing.T, text []byte) {
		sameAsTree(t, s, text)
		if scanJSON(text) != nil && !json.Valid(text) {
			t.Errorf("%q is not JSON", text)
		}
	})
}

func BenchmarkEncodeJSON(b *testing.B) {
	var properties, members []string
	for i := range 10 {
		properties = append(properties, fmt.Sprintf(`"n%d":{"type":"integer"},"x%[1]d":{"type":"number"},"s%[1]d":{"type":"string"}`, i))
		members = append(members, fmt.Sprintf(`"n%d":123456,"x%[1]d":123456.5,"s%[1]d":"some text of about this size"`, i))
	}
	s, text := mustParse(b, JSON, `{"properties":{`+strings.Join(properties, ",")+`}}`).(*jsonSchema), []byte("{"+strings.Join(members, ", ")+"}")
	for name, encode := range map[string]func([]byte, Encoding, []byte) ([]byte, error){"tokens": s.Encode, "tree": s.encodeTree} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				encode(nil, Encoding{}, text)
			}
		})
	}
}
