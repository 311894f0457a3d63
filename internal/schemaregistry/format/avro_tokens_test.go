package format

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"
)

// randomAvro returns a type, and a source of values that mostly fit it.
func randomAvro(r *rand.Rand, depth int) (schema string, value func() string) {
	if depth == 0 {
		return pick(r, `"int"`, `"long"`, `"double"`, `"float"`, `"string"`, `"boolean"`, `{"type":"string","logicalType":"uuid"}`,
				`{"type":"int","logicalType":"date"}`, `{"type":"bytes","logicalType":"decimal","precision":9}`),
			func() string { return pick(r, randomJSON(r, 0), randomJSON(r, 0), "3", `"12"`, `{"long":1}`) }
	}
	inner, item := randomAvro(r, r.IntN(depth))
	record := fmt.Sprintf(`{"type":"record","name":"R%d","fields":[{"name":"a","type":@},{"name":"b","aliases":["c"],"type":"int","default":1}]}`, depth)
	patterns := pick(r,
		[]string{record, `{"a":@}`, `{"a":@,"b":2}`, `{"b":2, "\u0061":@}`, `{"a":@,"c":2}`, `{"a":@,"d":2}`, `{"a":@,"a":@}`, `{}`},
		[]string{`{"type":"array","items":@}`, `[]`, `[@]`, `[@,@]`},
		[]string{`{"type":"map","values":@}`, `{}`, `{"k":@}`, `{"map":{"k":@}}`},
		[]string{pick(r, `["null",@]`, `[@,"null"]`), `null`, `@`, `@`})
	if inner[0] == '[' && patterns[0][0] == '[' {
		return inner, item
	}
	return placeholder.ReplaceAllLiteralString(patterns[0], inner), func() string {
		return placeholder.ReplaceAllStringFunc(pick(r, patterns[1:]...), func(string) string { return item() })
	}
}

func TestAvroTokensAgreeWithTree(t *testing.T) {
	r, encoded := rand.New(rand.NewPCG(7, 8)), 0
	for range 500 {
		schema, value := randomAvro(r, r.IntN(5))
		s := mustParse(t, Avro, schema).(*avroSchema)
		for range 40 {
			text := damage(r, value())
			how := Encoding{Typed: r.IntN(2) == 0, Warn: func(said string) { t.Errorf("%s with %s: a warning is lost: %s", schema, text, said) }}
			got, ok := s.encodeTokens(how, text)
			if !ok {
				continue
			}
			encoded++
			if want, err := s.encodeTree(how, text); err != nil || !bytes.Equal(got, want) {
				t.Fatalf("%s encodes %s as %x, want %x, %v", schema, text, got, want, err)
			}
		}
	}
	if encoded < 4000 {
		t.Errorf("only %d values were compared", encoded)
	}
}
