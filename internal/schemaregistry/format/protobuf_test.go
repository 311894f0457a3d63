package format

import (
	"encoding/base64"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
)

func proto3(fields string) string {
	return `syntax = "proto3"; message M { ` + fields + ` } message N {} enum E { ZERO = 0; }`
}

// protoChanges follow "Updating A Message Type" and "Oneof" of the language guide.
var protoChanges = []change{
	{proto3(`int32 a = 1;`), proto3(`optional int32 renamed = 1; string b = 2; map<string, N> c = 3;`), "", ""},
	{proto3(`int32 a = 1; bool b = 2; E c = 3; sint32 d = 4; fixed32 e = 5;`), proto3(`uint64 a = 1; int64 b = 2; uint32 c = 3; sint64 d = 4; sfixed32 e = 5;`), "", ""},
	{proto3(`string a = 1; N b = 2;`), proto3(`repeated bytes a = 1; repeated N b = 2;`), "", ""},
	{proto3(`int32 a = 1;`), proto3(`sint32 a = 1;`), "FIELD_SCALAR_KIND_CHANGED", "FIELD_SCALAR_KIND_CHANGED"},
	{proto3(`float a = 1; N b = 2;`), proto3(`double a = 1; E b = 2;`), "FIELD_SCALAR_KIND_CHANGED FIELD_KIND_CHANGED", "FIELD_SCALAR_KIND_CHANGED FIELD_KIND_CHANGED"},
	{proto3(`int32 a = 1;`), proto3(`repeated int32 a = 1;`), "FIELD_NUMERIC_LABEL_CHANGED", "FIELD_NUMERIC_LABEL_CHANGED"},
	{proto3(`M a = 1;`), proto3(`N a = 1;`), "FIELD_NAMED_TYPE_CHANGED", "FIELD_NAMED_TYPE_CHANGED"},
	{proto3(`map<string, int32> a = 1;`), proto3(`map<string, string> b = 1;`), "FIELD_SCALAR_KIND_CHANGED", "FIELD_SCALAR_KIND_CHANGED"},
	{proto3(``), proto3(`message Inner {} enum F { NONE = 0; }`), "", "MESSAGE_REMOVED"},
	{proto3(`bool a = 1;`), proto3(`oneof o { bool a = 1; bool b = 2; }`), "", ""},
	{proto3(`bool a = 1; bool b = 2;`), proto3(`oneof o { bool a = 1; bool b = 2; }`), "MULTIPLE_FIELDS_MOVED_TO_ONEOF", ""},
	{proto3(`oneof o { bool a = 1; } bool b = 2;`), proto3(`oneof o { bool a = 1; bool b = 2; }`), "FIELD_MOVED_TO_EXISTING_ONEOF", ""},
	{proto3(`oneof o { bool a = 1; }`), proto3(`oneof o { bool a = 1; bool b = 2; }`), "", "ONEOF_FIELD_REMOVED"},
	{`message M {}`, `message M { required bool a = 1; }`, "REQUIRED_FIELD_ADDED", "REQUIRED_FIELD_REMOVED"},
	{`message M { optional bool a = 1; }`, `message M { required bool a = 1; }`, "REQUIRED_FIELD_ADDED", ""},
	{`package a; message M {}`, `package b; message M {}`, "PACKAGE_CHANGED", "PACKAGE_CHANGED"},
	{`message M {} message N {}`, `message N {} message M {}`, "", ""},
}

func TestProtobufChanges(t *testing.T) { testChanges(t, Protobuf, protoChanges) }
func FuzzProtobuf(f *testing.F)        { fuzzSchemas(f, Protobuf, protoChanges, "\x00\x08\x01") }

// TestDescriptorsSurvivePrinting: a descriptor is stored as text, and that text must
// give the same descriptor.
func TestDescriptorsSurvivePrinting(t *testing.T) {
	texts := []string{
		`syntax = "proto2"; package a.b; import public "google/protobuf/descriptor.proto"; option java_package = "ä\"";
		extend google.protobuf.FieldOptions { repeated M many = 50000; }
		message M {
			reserved 20, 30 to 40; reserved "old"; extensions 100 to max;
			message First {}
			map<string, First> m = 9;
			message Third {}
			optional bytes b = 1 [default = "\377\0", json_name = "B", (many) = {d: 1.5, e: B}, (many) = {}];
			optional double d = 2 [default = -inf]; optional E e = 3 [default = B]; repeated int32 p = 4 [packed = true];
			repeated group G = 5 { required string s = 1 [default = "\n"]; }
			message Fifth {}
			oneof o { int32 x_y = 6; group H = 7 {} }
			extend M { optional int32 more = 100; }
		}
		enum E { option allow_alias = true; reserved 5 to max; A = -1; B = 1; C = 1 [deprecated = true]; }
		service S { rpc Call(stream M) returns (M) { option deprecated = true; } rpc Plain(M) returns (stream M); }`,
		`syntax = "proto3"; import "confluent/meta.proto";
		message M { optional string s = 1 [(confluent.field_meta) = {tags: ["PII", "X"], params: {key: "k", value: "v"}}]; oneof o { M m = 2; } }`,
		`edition = "2023"; option features.field_presence = IMPLICIT;
		message M { reserved old; int32 a = 1 [features.field_presence = LEGACY_REQUIRED]; M m = 2 [features.message_encoding = DELIMITED]; }`,
	}
	for name := range builtinProtos {
		text, _ := builtinProto(name)
		texts = append(texts, text)
	}
	for _, text := range texts {
		s := mustParse(t, Protobuf, text)
		serialized, err := Render(s, "serialized")
		if err != nil {
			t.Fatal(err)
		}
		printed := mustParse(t, Protobuf, serialized)
		if again, _ := Render(printed, "serialized"); again != serialized || printed.Text() != s.Canonical() {
			t.Errorf("%s\nis printed as\n%s", text, printed.Text())
		}
		normalized := mustParse(t, Protobuf, s.Normalized())
		for i := range byte(5) {
			if indexes := []byte{4, 0, 2 * i}; normalized.Name(indexes) != s.Name(indexes) {
				t.Errorf("normalizing moves %s", s.Name(indexes))
			}
		}
	}
}

// TestConfluentSpellings: each file means the same as its twin, which protoc takes.
func TestConfluentSpellings(t *testing.T) {
	const proto3, entry = `syntax = "proto3"; package p; `, `option map_entry = true; string key = 1; int32 value = 2;`
	const timestamp, meta = `import "google/protobuf/timestamp.proto"; `, `int32 a = 1 [(confluent.field_meta) = { params: [ { value: "int16", key: "connect.type" } ] }];`
	for name, c := range map[string]struct{ text, twin string }{
		"a map's entry": {
			proto3 + `message M { repeated .p.M.TheCountsEntry the_counts = 1; message A {} message TheCountsEntry { ` + entry + ` } message B {} }`,
			proto3 + `message M { message A {} map<string, int32> the_counts = 1; message B {} }`,
		},
		"an entry in proto2": {
			`message M { repeated MEntry m = 1; message MEntry { option map_entry = true; optional string key = 1; optional M value = 2; } }`,
			`message M { map<string, M> m = 1; }`,
		},
		"an entry of another name": {
			proto3 + `message M { repeated Pair m = 1; message Pair { ` + entry + ` } }`,
			proto3 + `message M { repeated Pair m = 1; message Pair { string key = 1; int32 value = 2; } }`,
		},
		"an entry of two fields": {
			proto3 + `message M { repeated AEntry a = 1; repeated AEntry b = 2; message AEntry { ` + entry + ` } }`,
			proto3 + `message M { repeated AEntry a = 1; repeated AEntry b = 2; message AEntry { string key = 1; int32 value = 2; } }`,
		},
		"meta without its import": {proto3 + `message M { ` + meta + ` }`, proto3 + `import "confluent/meta.proto"; message M { ` + meta + ` }`},
		"an import twice":         {proto3 + timestamp + timestamp + `message M {}`, proto3 + timestamp + `message M {}`},
		"ranges that are too long": {
			proto3 + `message M { reserved 2 to 3; reserved 6 to 7; reserved 5 to 6; string a = 1; string b = 3; }`,
			proto3 + `message M { reserved 5 to 6; string a = 1; string b = 3; }`,
		},
		"a range that is too short": {proto3 + `enum E { reserved 4 to 3; reserved 9; A = 0; }`, proto3 + `enum E { reserved 9; A = 0; }`},
	} {
		s, twin := mustParse(t, Protobuf, c.text), mustParse(t, Protobuf, c.twin)
		serialized, _ := Render(s, "serialized")
		if s.Canonical() != twin.Canonical() || s.Text() != c.text || mustParse(t, Protobuf, serialized).Text() != twin.Canonical() {
			t.Errorf("%s is printed as\n%s\nand not as\n%s", name, s.Canonical(), twin.Canonical())
		}
	}
}

// TestOptionsThatProtocRefuses: such an option is part of the schema's identity, and no obstacle for its data.
func TestOptionsThatProtocRefuses(t *testing.T) {
	file := func(option string) string {
		return `syntax = "proto3"; import "google/protobuf/descriptor.proto";
			message M { string user_id = 1 [` + option + `]; string userId = 2; }
			enum Level { LOW = 0; HIGH = 1; } message Size { int32 min = 1; int32 max = 2; } message Tag { Level level = 1; Size size = 2; }
			extend google.protobuf.FieldOptions { Tag tag = 50001; }`
	}
	seen := map[string]string{}
	for _, option := range []string{
		`(tag) = { level: "HIGH" }`, `(tag) = { level: "LOW" }`, `(tag) = { size: [ { min: 2 }, { max: 8 } ] }`,
		`(acme.pii) = true`, `(acme.pii) = false`, `(acme.pii).a = -1`, `(acme.pii) = 1`, `(acme.pii) = 1.5`, `(acme.pii) = "\""`, `deprecated = 5`,
	} {
		s := mustParse(t, Protobuf, file(option))
		if other, taken := seen[s.Canonical()]; taken || mustParse(t, Protobuf, s.Normalized()).Normalized() != s.Normalized() {
			t.Errorf("%s is printed as %q, or does not survive printing:\n%s", option, other, s.Canonical())
		}
		seen[s.Canonical()] = option
		serialized, _ := Render(s, "serialized")
		mustParse(t, Protobuf, serialized)
		if got, err := s.Decode([]byte("\x00\x0a\x01a\x12\x01b")); string(got) != `{"user_id":"a","userId":"b"}` {
			t.Errorf("%s: %s, %v", option, got, err)
		}
	}
}

func TestPackagesThatAreNoIdentifiers(t *testing.T) {
	file := func(name, more string) string {
		return `syntax = "proto3"; package ` + name + `; // not-a.1name
			option java_package = "not-a.1name";
			message Envelope { .` + name + `.Envelope.Value after = 1; ` + name + `.Level level = 2; ` + more + `
				message Value { int32 id = 1; } }
			enum Level { LOW = 0; UNKNOWN = -1; }`
	}
	const payload, value = "\x00\x0a\x02\x08\x07", `{"after":{"id":7},"level":"LOW"}`
	for _, name := range []string{"my-server.public.orders", "shop.2024.line-items", "a--b-.c"} {
		s := mustParse(t, Protobuf, file(name, ""))
		serialized, _ := Render(s, "serialized")
		if printed := mustParse(t, Protobuf, serialized).Text(); printed != s.Canonical() || strings.Count(printed, name) != 3 || !strings.Contains(printed, `"not-a.1name"`) {
			t.Errorf("%s is printed as\n%s", name, printed)
		}
		if got, err := s.Decode([]byte(payload)); string(got) != value || s.Name([]byte(payload)) != name+".Envelope" {
			t.Errorf("%s: %s of %s, %v", name, got, s.Name([]byte(payload)), err)
		}
		if got, err := s.Encode(nil, Encoding{Message: name + ".Envelope"}, []byte(value)); string(got) != payload {
			t.Errorf("%s: %q, %v", name, got, err)
		}
		for field, want := range map[string]string{
			"int32 a-b = 3;": "only the name of a package", "message A-B {}": "only the name of a package", "int32 a" + dashMark + "b = 3;": "default:1:",
			"no-such.Type a = 3;": "unknown type no-such.Type", "int32 a = 1;": "message " + name + ".Envelope: fields after and a",
		} {
			if _, err := parseProtobuf(t.Context(), file(name, field), nil); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v", field, err)
			}
		}
	}
}

func TestImportOfAPackageWithADash(t *testing.T) {
	imports := []imported{{name: "source.proto", text: `syntax = "proto3"; package my-db; message Source { int32 id = 1; }`}}
	s, err := parseProtobuf(t.Context(), `syntax = "proto3"; import "source.proto"; message M { my-db.Source source = 1; }`, imports)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := s.Decode([]byte("\x00\x0a\x02\x08\x07")); string(got) != `{"source":{"id":7}}` {
		t.Errorf("%s, %v", got, err)
	}
}

func TestDescriptorWithoutJSONNames(t *testing.T) {
	s := mustParse(t, Protobuf, proto3(`bool a_b = 1; map<bool, bool> c = 2;`))
	serialized, _ := Render(s, "serialized")
	file := serializedProto(serialized)
	for _, f := range append(file.MessageType[0].Field, file.MessageType[0].NestedType[0].Field...) {
		f.JsonName = nil
	}
	raw, _ := proto.Marshal(file)
	if got := mustParse(t, Protobuf, base64.StdEncoding.EncodeToString(raw)).Text(); got != s.Canonical() {
		t.Error(got)
	}
}

func TestFalseWellKnownType(t *testing.T) {
	s := mustParse(t, Protobuf, `syntax = "proto3"; package google.protobuf; message Timestamp { string s = 1; }`)
	if _, err := s.Decode([]byte{0}); err == nil || !strings.Contains(err.Error(), "cannot be converted") {
		t.Error(err)
	}
}
