package format

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"

	"ottla/internal/testkit/race"
)

// numbered joins n texts. Each has its number from 1 in the place of #, and the
// number before in the place of ~.
func numbered(n int, text, separator string) string {
	all := make([]string, n)
	for i := range all {
		all[i] = strings.ReplaceAll(strings.ReplaceAll(text, "#", fmt.Sprint(i+1)), "~", fmt.Sprint(i))
	}
	return strings.Join(all, separator)
}

func longService() string {
	service := &descriptorpb.ServiceDescriptorProto{Name: new(strings.Repeat("S", 50_000))}
	for i := range 2000 {
		service.Method = append(service.Method, &descriptorpb.MethodDescriptorProto{Name: new(fmt.Sprint("m", i))})
	}
	raw, _ := proto.Marshal(&descriptorpb.FileDescriptorProto{Service: []*descriptorpb.ServiceDescriptorProto{service}})
	return base64.StdEncoding.EncodeToString(raw)
}

// TestMemoryIsBounded: small schemas and data whose cost could grow much faster than
// their size. They may be accepted or refused.
func TestMemoryIsBounded(t *testing.T) {
	race.Skip(t) // it changes what is allocated
	const limit = 32 << 20
	longSpace := `{"type":"record","name":"` + strings.Repeat("n", 1000) + `.R","fields":[{"name":"a","type":`
	leaf := `{"type":"record","name":"R0","fields":[{"name":"a","type":"int","default":1}]},`
	for _, c := range []struct {
		name          string
		language      Type
		text, payload string
	}{
		{"defaults of defaults", Avro, "[" + leaf + numbered(19, `{"type":"record","name":"R#","fields":[{"name":"a","type":"R~","default":{}},{"name":"b","type":"R~","default":{}}]}`, ",") + "]", ""},
		{"a default that two branches begin to fit", Avro, avroRecord(`{"name":"a","type":["R",{"type":"map","values":["R",{"type":"record","name":"S","fields":[{"name":"a","type":["R","S"]}]}]}],"default":` +
			strings.Repeat(`{"a":`, 18) + "1" + strings.Repeat("}", 18) + `}`), ""},
		{"a value that two branches begin to fit", Avro, avroRecord(`{"name":"a","type":["R",{"type":"record","name":"S","fields":[{"name":"a","type":["R","S"]}]}]}`),
			strings.Repeat(`{"a":`, 40) + "1" + strings.Repeat("}", 40)},
		{"a default that contains itself", Avro, avroRecord(`{"name":"a","type":"R","default":{}}`), ""},
		{"a name that is spelled in full", Avro, longSpace + `[{"type":"fixed","name":"map","size":1},` + numbered(50_000, `"map"`, ",") + `]}]}`, ""},
		{"repeated definitions", Avro, longSpace + `[` + numbered(10_000, `{"type":"fixed","name":"F","size":1}`, ",") + `]}]}`, ""},
		{"the scale of a decimal", Avro, `{"type":"fixed","name":"F","size":1,"logicalType":"decimal","precision":5000000,"scale":5000000}`, "\x01"},
		{"many decimals", Avro, `{"type":"array","items":{"type":"bytes","logicalType":"decimal","precision":60000,"scale":60000}}`, strings.Repeat("\x02\x02\x01", 500) + "\x00"},
		{"names of groups", Protobuf, "message M {" + numbered(25, "optional group G"+strings.Repeat("g", 900)+" = 9999 [deprecated = true] {", "") +
			numbered(3000, "optional bool f# = #;", "") + strings.Repeat("}", 26), ""},
		{"the path of an option", Protobuf, `import "google/protobuf/descriptor.proto"; message M { optional M m = 1; optional bool b = 2; }
			extend google.protobuf.FileOptions { optional M o = 5000; } option (o)` + strings.Repeat(".m", 20_000) + ".b = true;", ""},
		{"the name of a service", Protobuf, longService(), ""},
		{"empty messages", Protobuf, proto3("repeated M m = 1;"), "\x00" + strings.Repeat("\x0a\x00", 300_000)},
		{"large numbers in an enum", JSON, `{"enum":[` + numbered(20_000, "#e400", ",") + `]}`, ""},
		{"large numbers in data", JSON, `{"const":1}`, `[` + numbered(20_000, "#e400", ",") + `]`},
		{"long divisions", JSON, `{"items":{"allOf":[` + numbered(30, `{"multipleOf":1e-400}`, ",") + `]}}`, `[` + numbered(5000, "1", ",") + `]`},
	} {
		t.Run(c.name, func(t *testing.T) {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			if s, err := parse(t, c.language, c.text); err == nil {
				s.Normalized()
				JavaForms(s)
				s.Validate([]byte(c.payload))
				s.Decode([]byte(c.payload))
				s.DecodeTyped([]byte(c.payload))
				s.Encode(nil, Encoding{}, []byte(c.payload))
			}
			runtime.ReadMemStats(&after)
			if used := after.TotalAlloc - before.TotalAlloc; used > limit {
				t.Errorf("%d bytes have allocated %d MiB", len(c.text)+len(c.payload), used>>20)
			}
		})
	}
}

// FuzzJSONReader compares with encoding/json, and numbers with math/big.
func FuzzJSONReader(f *testing.F) {
	for _, seed := range []string{` {"a\"\\" : [1e2 ,null,{} ], "":true,"":"\ud800ä"}`, "\"\xff\"", "-0.0", "[100,1.0E+2]", "[-0.01,1e-2]", "[0.10,1e-1]"} {
		f.Add(seed)
	}
	decode := func(text string) (value any) {
		d := json.NewDecoder(strings.NewReader(text))
		d.UseNumber()
		d.Decode(&value)
		return value
	}
	f.Fuzz(func(t *testing.T, text string) {
		tree, err := parseJSON([]byte(text))
		if err == nil && !reflect.DeepEqual(decode(jsonText(tree, asWritten)), decode(text)) {
			t.Errorf("read as %s", jsonText(tree, asWritten))
		}
		if pair, _ := tree.([]any); len(pair) == 2 {
			a, _ := pair[0].(json.Number)
			b, _ := pair[1].(json.Number)
			if x, y := exactNumber(a), exactNumber(b); x != nil && y != nil && (x.Cmp(y) == 0) != (jsonText(a, byValue) == jsonText(b, byValue)) {
				t.Errorf("by value: %s", jsonText(pair, byValue))
			}
		}
	})
}

// FuzzProtoReader compares the check of data with Protobuf's runtime.
func FuzzProtoReader(f *testing.F) {
	s := mustParse(f, Protobuf, `import "n"; message M { optional M m = 1; repeated sint32 i = 2; repeated float f = 3; repeated double d = 4;
		optional string s = 5; map<string, N> n = 6; optional group G = 7 { required bool b = 1; } extensions 8 to 9; } extend M { optional N x = 8; }`,
		"n", `syntax = "proto3"; message N { string s = 1; }`).(*protoSchema)
	for _, seed := range []string{"\x0a\x01\x08", "\x12\x01\x80", "\x1a\x04abcd", "\x22\x04abcd", "\x2a\x01\xff", "\x32\x04\x0a\x00\x12\x00", "\x3b\x3c", "\x3b\x08\x01\x3c", "\x42\x03\x0a\x01\xff"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		got, want := s.Validate(append([]byte{0}, data...)), error(nil)
		defer recoverRuntime(&want) // then the runtime has no answer
		want = proto.UnmarshalOptions{Resolver: s.dynamic}.Unmarshal(data, dynamicpb.NewMessage(s.runtime.Messages().Get(0)))
		if (got == nil) != (want == nil) && !errors.Is(got, errTooComplex) {
			t.Errorf("%v, want %v", got, want)
		}
	})
}
