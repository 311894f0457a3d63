package format

import (
	"cmp"
	"errors"
	"strings"
	"testing"
)

// oneField is a record in namespace n whose field f has these further members. FIXED and
// ENUM stand for the members of such types, and " | " starts a second field.
func oneField(members string) string {
	members = strings.NewReplacer("FIXED", `"type":"fixed","name":"F","size":1`, "ENUM", `"type":"enum","name":"E","symbols":["A"]`,
		" | ", `},{"name":"g",`).Replace(members)
	return `{"type":"record","name":"R","namespace":"n","fields":[{"name":"f",` + members + `}]}`
}

// TestAvroJavaText has what Avro 1.12.1 prints; empty if that is the text that was sent.
func TestAvroJavaText(t *testing.T) {
	for _, c := range []struct{ sent, java string }{
		{`"type":"int","order":"ascending","aliases":[],"doc":null`, `"type":"int"`},
		{`"type":"int","order":"DESCENDING"`, `"type":"int","order":"descending"`},
		{`"type":"int","aliases":["f","a-b","f"]`, `"type":"int","aliases":["f","a-b"]`},
		{`"type":"int","doc":"","namespace":"x","size":1,"x":null`, ``},
		{`"type":/* " */"int", // */` + "\n" + `"doc":"\"/*a*/ //"`, `"type":"int","doc":"\"/*a*/ //"`},
		{`"type":{"type":"string","name":"s","namespace":"x","size":1,"doc":"d","aliases":1}`, `"type":"string"`},
		{`"type":{"type":"int","logicalType":"date","doc":"d"}`, `"type":{"type":"int","logicalType":"date"}`},
		{`"type":{"type":"array","name":"x","items":"int","values":"int","default":[]}`, `"type":{"type":"array","items":"int","default":[]}`},
		{`"type":{FIXED,"aliases":["n.Old","Old","m.Old","int"],"symbols":["A"],"doc":1}`, `"type":{FIXED,"aliases":["Old","m.Old","n.int"]}`},
		{`"type":{ENUM,"default":null}`, `"type":{ENUM}`},
		{`"type":"double","default":1`, ``},
		{`"type":"double","default":0.00,"x":[1.50,0.0001,0.001,1e2,1e7,-0,-0.0,1e400]`, `"type":"double","default":0.0,"x":[1.5,1.0E-4,0.001,100.0,1.0E7,0,-0.0,"Infinity"]`},
		{`"type":"float","default":" 1.50f" | "type":"double","default":"-NaN"`, `"type":"float","default":1.5 | "type":"double","default":"NaN"`},
		{`"type":["float"],"default":"1.50"`, ``},
		{`"type":"F" | "type":{FIXED}`, `"type":{FIXED} | "type":"F"`},
		{`"type":{FIXED} | "type":{FIXED,"doc":"d"}`, `"type":{FIXED} | "type":"F"`},
		{`"type":{"type":"fixed","name":"int","size":1} | "type":["int","n.int"]`, ``},
		{`"type":{"type":"fixed","name":"map","size":1} | "type":"map"`, `"type":{"type":"fixed","name":"map","size":1} | "type":"n.map"`},
	} {
		s, want := mustParse(t, Avro, oneField(c.sent)), oneField(cmp.Or(c.java, c.sent))
		for _, s := range []Schema{s, mustParse(t, Avro, s.Text()), mustParse(t, Avro, want)} {
			if got, _ := JavaForms(s); got != want || JavaError(s) != nil {
				t.Errorf("%s: %v\n got %s\nwant %s", c.sent, JavaError(s), got, want)
			}
		}
	}
}

// TestAvroAliasWithoutNamespace: Java's text loses the dot, and must find the schema.
func TestAvroAliasWithoutNamespace(t *testing.T) {
	file, _ := JavaForms(mustParse(t, Avro, oneField(`"type":{FIXED,"aliases":[".Old",".map"]}`)))
	if java, _ := JavaForms(mustParse(t, Avro, oneField(`"type":{FIXED,"aliases":["Old","map"]}`))); file != java {
		t.Errorf("%s and %s", file, java)
	}
}

func TestAvroJavaRefuses(t *testing.T) {
	for _, c := range []struct {
		members, want string
		stored        bool // a release has accepted it, so it must parse
	}{
		{`"type":"int" /*`, "not JSON", false},
		{`"type":"int","default":1/**/2`, "not JSON", false},
		{`"type":"int","order":null`, "the order of field f", false},
		{`"type":"int","aliases":null`, "array of strings", false},
		{`"type":{FIXED,"aliases":[1]}`, "array of strings", false},
		{`"type":{ENUM,"symbols":[null]}`, "array of strings", false},
		{`"type":{ENUM,"default":"B"}`, "not one of its symbols", false},
		{`"type":{"type":"enum","name":"E"}`, `needs an array "symbols"`, false},
		{`"type":["F",{FIXED}]`, "duplicate", false},
		{`"type":{FIXED} | "type":{FIXED,"x":1}`, "defined twice", false},
		{`"type":{FIXED} | "type":{FIXED,"aliases":[""]}`, "not a valid alias", false},
		{`"type":"F" | "type":{FIXED,"namespace":""}`, "not defined", false},
		{`"type":{FIXED,"aliases":["a-b"]}`, "not a valid alias", true},
		{`"type":{FIXED,"name":"𐐀"}`, "not a valid name", true},
		{`"type":{FIXED,"size":2147483640}`, "the size of F", true},
		{`"type":"double","default":""`, "must be a number", true},
		{`"type":"float","default":"inf"`, "must be a number", true},
		{`"type":"int","x":` + strings.Repeat("1", 1001), "more than 1000", true},
	} {
		s, err := parse(t, Avro, oneField(c.members))
		if (err == nil) != c.stored {
			t.Errorf("%.100s: Parse returns %v", c.members, err)
		}
		if err = cmp.Or(err, JavaError(s)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%.100s: %v, want %q", c.members, err, c.want)
		}
	}
}

// TestAvroOddSchemasHaveData: each behaves as the plain schema beside it.
func TestAvroOddSchemasHaveData(t *testing.T) {
	const decimal, text = `"logicalType":"decimal"`, `{"f":"a"}`
	for _, c := range []struct{ odd, plain, value string }{
		{`"type":{"type":"bytes",` + decimal + `}`, `"type":"bytes"`, text},
		{`"type":{"type":"bytes",` + decimal + `,"precision":2,"scale":5}`, `"type":"bytes"`, text},
		{`"type":{"type":"bytes",` + decimal + `,"precision":"4","scale":"2"}`, `"type":"bytes"`, text},
		{`"type":{FIXED,` + decimal + `,"precision":3}`, `"type":{FIXED}`, text},
		{`"type":"bytes",` + decimal, `"type":"bytes"`, text},
		{`"type":["null","bytes"],` + decimal + `,"precision":4,"scale":2`, `"type":["null",{"type":"bytes",` + decimal + `,"precision":4,"scale":2}]`, `{"f":1.5}`},
		{`"type":{"type":"map","name":"m","values":"int","size":1}`, `"type":{"type":"map","values":"int"}`, `{"f":{"a":1}}`},
		{`"type":"int","aliases":["f","g"] | "type":"long","default":3`, `"type":"int" | "type":"long","default":3`, `{"f":1}`},
		{`"type":{FIXED,"aliases":["a-b"]}`, `"type":{FIXED}`, text},
		{`"type":{ENUM,"default":null}`, `"type":{ENUM}`, `{"f":"A"}`},
		{`"type":"F" | "type":{FIXED}`, `"type":{FIXED} | "type":"F"`, `{"f":"a","g":"b"}`},
		{`"type":"double","default":"1.5d"`, `"type":"double","default":1.5`, `{}`},
	} {
		odd, plain := mustParse(t, Avro, oneField(c.odd)), mustParse(t, Avro, oneField(c.plain))
		convert := func(s Schema) string {
			payload, encodeErr := s.Encode(nil, Encoding{}, []byte(c.value))
			value, decodeErr := s.Decode(payload)
			if err := errors.Join(encodeErr, decodeErr, s.Validate(payload)); err != nil {
				t.Errorf("%s: %v", s.Text(), err)
			}
			return string(payload) + string(value)
		}
		if got, want := convert(odd), convert(plain); got != want {
			t.Errorf("%s: %q, want %q", c.odd, got, want)
		}
		if found := append(Compare(odd, plain, false), Compare(plain, odd, false)...); len(found) > 0 {
			t.Errorf("%s: %v", c.odd, found)
		}
	}
}

// TestAvroMovedDefinitionsAreBounded: each record uses the next before its definition, so
// the stored form would be nested too deeply to be read again.
func TestAvroMovedDefinitionsAreBounded(t *testing.T) {
	chain := numbered(100, `{"type":"record","name":"R~","fields":[{"name":"a","type":"R#"}]}`, ",")
	if _, err := parse(t, Avro, "["+chain+`,{"type":"fixed","name":"R100","size":1}]`); err == nil || !strings.Contains(err.Error(), "too deeply") {
		t.Error(err)
	}
}
