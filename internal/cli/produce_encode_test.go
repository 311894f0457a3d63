package cli

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"ottla/internal/schemaregistry/format"
	"ottla/internal/schemaregistry/serde"
	"ottla/internal/testkit/tabletest"
)

func TestEncodingKeepsTheOrderOfTheInput(t *testing.T) {
	var registry tabletest.Registry
	encode := registry.Add(t, "t-value", format.JSON, `{"properties":{"number":{"type":"integer"}}}`)
	client, _ := registry.Client(t.Context())
	var lines []string
	for i := range 5000 {
		lines = append(lines, fmt.Sprintf(`{"number": %d}`, i))
	}
	const misspelt, invalid = `{"numbr":1}`, `{"number":"x"}`
	lines[999], lines[1999], lines[2999], lines[3000], lines[3500] = misspelt, misspelt, invalid, misspelt, invalid

	keyboard, typing := io.Pipe()
	defer keyboard.Close()
	source, _ := newInput(keyboard, inputOptions{})
	var said strings.Builder
	e := &recordEncoder{value: schemaChoice{id: 1}, codec: serde.New(client), notef: func(_ string, args ...any) { fmt.Fprintf(&said, "%.12s", args...) }}
	out := e.start(t.Context(), readAhead(t.Context(), source))
	fmt.Fprintln(typing, lines[0])
	for i, line := range lines[:2999] {
		if r := <-out; r.err != nil || r.line != i+1 || string(r.record.Value) != string(encode(line)) {
			t.Fatalf("record %d is %+v", i+1, r)
		}
		if i == 0 { // it has come without more input
			go fmt.Fprintln(typing, strings.Join(lines[1:], "\n"))
		}
	}
	if r := <-out; !strings.HasPrefix(fmt.Sprint(r.line, r.err), "3000 value of record 3000: ") || said.String() != "record 1000:record 2000:" {
		t.Errorf("line %d: %v, after the warnings %s", r.line, r.err, &said)
	}
}
