package format

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"ottla/internal/schemaregistry/column"
)

// inferredType checks that the columns hold each value, and do not depend on the order.
func inferredType(t *testing.T, values []string) string {
	t.Helper()
	var forward, backward Inference
	for i := range values {
		forward.Add([]byte(`{"v":` + values[i] + "}"))
		backward.Add([]byte(`{"v":` + values[len(values)-1-i] + "}"))
	}
	columns := forward.Columns()
	for _, v := range values {
		testArena.Reset()
		if row, err := columns.Read(&testArena, []byte(`{"v":`+v+"}")); err != nil || row.Rest != nil {
			t.Fatalf("%s: the column does not hold %s: %v, %v", values, row.Rest, row.Misfit, err)
		}
	}
	got, other := columns.Fields[0].Type(), backward.Columns().Fields[0].Type()
	if got != other {
		t.Fatalf("%s: %s, but backward %s", values, got, other)
	}
	return got
}

func TestInference(t *testing.T) {
	for values, want := range map[string]string{
		`1 null 9007199254740993`:       "long",
		`1 2.5 0.30000000000000004 1e3`: "double",
		`2.5 9007199254740993`:          "json",
		`9223372036854775808`:           "json",
		`0.123456789012345678`:          "json",
		`1e-999`:                        "json",
		`1 "1"`:                         "json",
		`true`:                          "boolean",
		`null`:                          "string",
		`"007"`:                         "string",
		`"2026-01-02"`:                  "date",
		`"2026-01-02" ""`:               "string",
		`"0000-01-01"`:                  "string",
		`"2026-01-02T03:04:05+01:00"`:   "timestamptz",
		`"2026-01-02T03:04:05.6"`:       "timestamp",
		`"2026-01-02T03:04:05" "2026-01-02T03:04:05Z"`: "string",
		`{}`:                                "json",
		`[] [{"a":1}] [{"b":true,"a":1.5}]`: "list<struct<b: boolean, a: double>>",
	} {
		if got := inferredType(t, strings.Fields(values)); got != want {
			t.Errorf("%s: %s, want %s", values, got, want)
		}
	}
	r := rand.New(rand.NewPCG(5, 6))
	for range 2000 {
		inferredType(t, []string{randomJSON(r, 3), randomJSON(r, 3), randomJSON(r, 3)})
	}
}

func TestLimitsOfInference(t *testing.T) {
	var in Inference
	for i := range 2 * column.MaxColumns {
		in.Add(fmt.Appendf(nil, `{"ids":{"%d":1},"few":{"%d":1},"%[1]d":1}`, i, i%3))
	}
	root := column.Of(column.Struct, in.Columns().Fields...)
	if root.Leaves() != maxInferredColumns || slices.ContainsFunc(root.Fields, (*column.Field).Nested) {
		t.Errorf("%d columns: %.200s", root.Leaves(), root.Type())
	}
}
