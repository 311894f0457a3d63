package format

import (
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"testing"
)

// parse parses a schema. imports are names and texts in turn.
func parse(t testing.TB, language Type, text string, imports ...string) (Schema, error) {
	s := Source{Text: text}
	for i := 0; i < len(imports); i += 2 {
		s.References = append(s.References, Reference{Name: imports[i], Subject: imports[i+1]})
	}
	return Parse(t.Context(), language, s, func(r Reference) (Source, error) { return Source{Text: r.Subject}, nil })
}

func mustParse(t testing.TB, language Type, text string, imports ...string) Schema {
	t.Helper()
	s, err := parse(t, language, text, imports...)
	if err != nil {
		t.Fatalf("%.2000s: %v", text, err)
	}
	return s
}

func kinds(differences []Difference) string {
	var all []string
	for _, d := range differences {
		all = append(all, d.Kind)
	}
	return strings.Join(all, " ")
}

// change has the kinds of differences when the new schema reads old data
// (backward), and when the old one reads new data (forward).
type change struct{ before, after, backward, forward string }

func testChanges(t *testing.T, language Type, changes []change) {
	for _, c := range changes {
		before, after := mustParse(t, language, c.before), mustParse(t, language, c.after)
		if got := Compare(after, before, false); kinds(got) != c.backward {
			t.Errorf("%s\nreads %s:\n%v, want %q", c.after, c.before, got, c.backward)
		}
		if got := Compare(before, after, false); kinds(got) != c.forward {
			t.Errorf("%s\nreads %s:\n%v, want %q", c.before, c.after, got, c.forward)
		}
	}
}

// fuzzSchemas checks that every stored form parses, is stable, and reads the data
// of the original. Other calls must only not crash.
func fuzzSchemas(f *testing.F, language Type, changes []change, payload string) {
	for _, c := range changes {
		f.Add(c.before, c.after, []byte(payload))
	}
	f.Fuzz(func(t *testing.T, other, text string, payload []byte) {
		s, err := parse(t, language, text)
		if err != nil {
			return
		}
		for _, form := range []func(Schema) string{Schema.Text, Schema.Canonical, Schema.Normalized} {
			again := mustParse(t, language, form(s))
			if form(again) != form(s) {
				t.Errorf("%s\nbecomes\n%s", form(s), form(again))
			}
			if found := Compare(again, s, false); len(found) > 0 && kinds(found) != "TOO_COMPLEX" {
				t.Errorf("%s cannot read itself: %v", text, found)
			}
		}
		if o, err := parse(t, language, other); err == nil {
			Compare(s, o, true)
		}
		JavaForms(s)
		s.Name(payload)
		s.Validate(payload)
		if value, err := s.DecodeTyped(payload); err == nil {
			s.Encode(nil, Encoding{Typed: true}, value.JSON)
		}
		if value, err := s.Decode(payload); err == nil {
			s.Encode(nil, Encoding{}, value)
		}
	})
}

func TestInvalidSchemas(t *testing.T) {
	for _, c := range []struct {
		language   Type
		text, want string
	}{
		{Avro, `{"type":"int"} x`, "not JSON"},
		{Avro, `{"type":"array"}`, "a type is missing"},
		{Avro, `{"type":"record","name":"R"}`, `needs an array "fields"`},
		{Avro, `{"type":"fixed","name":"a-b","size":1}`, "not a valid name"},
		{Avro, `["int","int"]`, "duplicate"},
		{Avro, avroRecord(`{"name":"a","type":"int"},{"name":"a","type":"int"}`), "duplicate"},
		{Avro, strings.Repeat("[", 1000) + strings.Repeat("]", 1000), "too deeply"},
		{Protobuf, `message M { optional N n = 1; }`, "unknown type N"},
		{Protobuf, `import "/etc/passwd";`, "not among the references"},
		{Protobuf, `import "default";`, "cycle"},
		{Protobuf, "option x = " + strings.Repeat(`{ s: '}}' /* } */ a `, 1000), "too deeply"},
		{Protobuf, "message " + strings.Repeat("M", 2000) + " {}", "too complex"},
		{JSON, `[]`, "must be an object or a boolean"},
		{JSON, `{"properties":{"a":{"type":"text"}}}`, `#/properties/a: "text" is not a type`},
		{JSON, `{"required":true}`, "required must be an array"},
		{JSON, `{"multipleOf":0}`, "greater than 0"},
		{JSON, `{"maximum":1e99999999}`, "too many digits"},
		{JSON, `{"$ref":"http://127.0.0.1/a.json"}`, "nor among its references"},
		{JSON, `{"$ref":"file:///etc/passwd"}`, "nor among its references"},
	} {
		if _, err := parse(t, c.language, c.text); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%.100s: %v, want %q", c.text, err, c.want)
		}
	}
}

func TestEndlessReferences(t *testing.T) {
	next := func(r Reference) (Source, error) { return Source{"{}", []Reference{{Name: r.Name + "x"}}}, nil }
	first, _ := next(Reference{})
	if _, err := Parse(t.Context(), JSON, first, next); err == nil || !strings.Contains(err.Error(), "more than 500 references") {
		t.Error(err)
	}
}

// TestReferencesAreCompared: the text stays, and only what it imports changes.
func TestReferencesAreCompared(t *testing.T) {
	for _, c := range []struct {
		language                         Type
		text, name, imported, a, b, want string
	}{
		{Avro, `["n.F"]`, "n.F", `{"type":"fixed","name":"n.F","size":%s}`, "1", "2", "FIXED_SIZE_MISMATCH"},
		{Protobuf, `import "n.proto"; message M { optional N n = 1; }`, "n.proto", `message N { optional %s a = 1; }`, "bool", "bytes", "FIELD_SCALAR_KIND_CHANGED"},
		{JSON, `{"$id":"https://a.example/b/c","$ref":"n.json#/$defs/a"}`, "n.json", `{"$defs":{"a":{"type":%q}}}`, "null", "string", "TYPE_CHANGED"},
	} {
		a, b := mustParse(t, c.language, c.text, c.name, fmt.Sprintf(c.imported, c.a)), mustParse(t, c.language, c.text, c.name, fmt.Sprintf(c.imported, c.b))
		if got := Compare(a, b, false); kinds(got) != c.want {
			t.Errorf("%s: %v, want %s", c.language, got, c.want)
		}
	}
}

func TestData(t *testing.T) {
	const messages = `syntax = "proto3"; package p; message A { int32 a_b = 1; } message B { map<int32, int32> m = 1; message C { int64 n = 1; } }`
	for _, c := range []struct {
		language                      Type
		text, name, value, payloadHex string
	}{
		{Avro, avroRecord(`{"name":"b","type":"long"},{"name":"a","type":["null","string"]}`), "R", `{"b":27,"a":"foo"}`, "360206666f6f"},
		{Avro, `{"type":"array","items":"long"}`, "", `[9223372036854775807]`, "02feffffffffffffffff0100"},
		{Avro, `{"type":"map","values":["null","boolean"]}`, "", `{"k":true}`, "02026b020100"},
		{Avro, `["null",{"type":"long","logicalType":"timestamp-millis"}]`, "", `1`, "0202"},
		{Avro, `"bytes"`, "", `"ab"`, "6162"},
		{Protobuf, messages, "p.A", `{"a_b":150}`, "00089601"},
		{Protobuf, messages, "p.B.C", `{"n":"1"}`, "0402020801"},
		{Protobuf, `import "google/protobuf/any.proto"; message M { optional google.protobuf.Any a = 1; }`, "M", `{"a":{"@type":"/M"}}`, "000a040a022f4d"},
		{JSON, `{"title":"T"}`, "T", `[1]`, "5b315d"},
	} {
		s := mustParse(t, c.language, c.text)
		payload, err := s.Encode(nil, Encoding{Message: c.name}, []byte(c.value))
		if hex.EncodeToString(payload) != c.payloadHex {
			t.Errorf("%s is encoded as %x, want %s: %v", c.value, payload, c.payloadHex, err)
			continue
		}
		if value, err := s.Decode(payload); string(value) != c.value || s.Name(payload) != c.name || s.Validate(payload) != nil {
			t.Errorf("%s is decoded as %s %s: %v", c.value, s.Name(payload), value, err)
		}
		if c.text != `"bytes"` && s.Validate(payload[:len(payload)-1]) == nil {
			t.Errorf("%s is valid without its last byte", c.value)
		}
	}
}

// TestBombs: small inputs that would need endless work.
func TestBombs(t *testing.T) {
	records, definitions := `{"type":"record","name":"R0","fields":[]}`, `"0":{}`
	for i := range 50 {
		records = fmt.Sprintf(`{"type":"record","name":"R%d","fields":[{"name":"a","type":%s},{"name":"b","type":"R%d"}]}`, i+1, records, i)
		definitions += fmt.Sprintf(`,"%d":{"anyOf":[{"$ref":"#/$defs/%d"},{"$ref":"#/$defs/%[2]d"}]}`, i+1, i)
	}
	for _, c := range []struct {
		language      Type
		text, payload string
	}{
		{Avro, `{"type":"array","items":"null"}`, "\xfe\xff\xff\xff\x0f\x00"},
		{Avro, `{"type":"array","items":` + records + `}`, "\x02\x00"},
		{JSON, `{"$ref":"#"}`, "1"},
		{JSON, `{"$ref":"#/$defs/50","$defs":{` + definitions + `}}`, "1"},
	} {
		s := mustParse(t, c.language, c.text)
		if err := s.Validate([]byte(c.payload)); !errors.Is(err, errTooComplex) {
			t.Errorf("%.60s: %v", c.text, err)
		}
		if found := Compare(s, mustParse(t, c.language, c.text), false); len(found) > 0 {
			t.Errorf("%.60s: %v", c.text, found)
		}
		if _, err := Render(s, "resolved"); err != nil {
			t.Error(err)
		}
	}
}

// TestDecodedSizeIsBounded: valid data of 100 KB would be 50 MB of JSON.
func TestDecodedSizeIsBounded(t *testing.T) {
	name := strings.Repeat("n", 1000)
	for s, payload := range map[Schema]string{
		mustParse(t, Avro, `{"type":"array","items":`+avroRecord(`{"name":"`+name+`","type":"int"}`)+`}`): strings.Repeat("\x02\x00", 50_000) + "\x00",
		mustParse(t, Protobuf, proto3(`repeated M m = 1; bool `+name+` = 2;`)):                            "\x00" + strings.Repeat("\x0a\x00", 50_000),
	} {
		if _, err := s.Decode([]byte(payload)); !errors.Is(err, errTooComplex) {
			t.Errorf("%s: %v", s.Type(), err)
		}
	}
}

func TestDiff(t *testing.T) {
	if got := strings.Join(Diff("a\nb\nc\nd\nz", "a\nc\nx\nd\ny\nz"), ""); got != " a-b c+x d+y z" {
		t.Error(got)
	}
}
