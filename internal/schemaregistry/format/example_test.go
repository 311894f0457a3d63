package format

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestExamples(t *testing.T) {
	for _, c := range []struct {
		language     Type
		schema, want string
		imports      []string
	}{
		{Avro, `"string"`, `"text"`, nil},
		{
			Avro, `{"type":"record","name":"N","fields":[{"name":"next","type":["N","null"]},{"name":"all","type":{"type":"array","items":"N"}},
			{"name":"at","type":["null",{"type":"long","logicalType":"timestamp-millis"}]},{"name":"m","type":{"type":"map","values":["M","int"]}},
			{"name":"f","type":{"type":"fixed","name":"F","size":1}},{"name":"e","type":{"type":"enum","name":"E","symbols":["A"]}}]}`,
			`{"next":null,"all":[],"at":"1970-01-01T00:00:01Z","m":{"key":{"M":{"sum":0}}},"f":"\u0000","e":"A"}`,
			[]string{"M", `{"type":"record","name":"M","fields":[{"name":"sum","type":{"type":"bytes","logicalType":"decimal","precision":2,"scale":2}}]}`},
		},
		{Avro, `{"type":"record","name":"N","fields":[{"name":"next","type":"N"}]}`, "", nil},
		{
			Protobuf, `syntax="proto3"; import "m.proto"; import "google/protobuf/timestamp.proto"; import "google/protobuf/wrappers.proto";
			import "google/protobuf/any.proto"; import "google/type/date.proto";
			message N { oneof o { N next = 1; int64 id = 2; string name = 3; } map<bool, M> m = 4; repeated google.protobuf.Timestamp at = 5;
			google.protobuf.StringValue s = 6; google.protobuf.Any any = 7; google.type.Date day = 8; }`,
			`{"id":0,"m":{"false":{"e":"A"}},"at":["1970-01-01T00:00:01Z"],"s":"text","any":{},"day":"1970-01-01"}`,
			[]string{"m.proto", `syntax="proto2"; message M { enum E { A = 3; } required E e = 1; }`},
		},
		{
			JSON, `{"type":"object","required":["all"],"properties":{"next":{"$ref":"#"},"all":{"type":"array","items":{"$ref":"#"}},"m":{"$ref":"m.json"}}}`,
			`{"all":[],"m":"1970-01-01"}`, []string{"m.json", `{"type":"string","format":"date"}`},
		},
		{JSON, `{"type":"object","required":["n"],"properties":{"n":{"oneOf":[{"$ref":"#"},{"type":"null"}]}}}`, `{"n":null}`, nil},
		{JSON, `{"type":"string","pattern":"^[A-Z]{2}-\\d+(x|yz)$","minLength":7}`, `"AA-000x"`, nil},
		{JSON, `{"type":"array","minItems":3,"uniqueItems":true,"items":{"type":"integer","exclusiveMinimum":10,"multipleOf":5}}`, `[15,20,25]`, nil},
		{JSON, `{"type":"number","exclusiveMinimum":0,"exclusiveMaximum":1}`, `0.5`, nil},
		{JSON, `{"type":"integer","maximum":-3,"default":"wrong"}`, `-3`, nil},
		{JSON, `{"allOf":[{"properties":{"a":{"enum":[1,2]}}},{"properties":{"a":{"minimum":2},"b":{"examples":["x"]}}}]}`, `{"a":2,"b":"x"}`, nil},
		{JSON, `{"type":"object","properties":{"a":{"const":1},"b":{"const":2}},"oneOf":[{"required":["a"]},{"required":["b"]}]}`, `{"a":1}`, nil},
		{JSON, `{"type":"array","minItems":2000000000}`, "", nil},
		{JSON, `{"type":"string","minLength":2000000000}`, "", nil},
		{JSON, `false`, "", nil},
	} {
		if got, err := Example(mustParse(t, c.language, c.schema, c.imports...), time.Unix(1, 5)); string(got) != c.want || (err != nil) != (c.want == "") {
			t.Errorf("%s\n got %s, %v\nwant %s", c.schema, got, err, c.want)
		}
	}
}

func TestExampleOfTypesThatAllContainEachOther(t *testing.T) {
	var fields, properties, messages, definitions []string
	for i := range 12 {
		fields, properties = append(fields, fmt.Sprintf("M%d f%[1]d = %d;", i, i+1)), append(properties, fmt.Sprintf(`"f%d":{"$ref":"#/$defs/M%[1]d"}`, i))
	}
	for i := range 12 {
		messages = append(messages, fmt.Sprintf("message M%d { %s }", i, strings.Join(fields, " ")))
		definitions = append(definitions, fmt.Sprintf(`"M%d":{"type":"object","properties":{%s}}`, i, strings.Join(properties, ",")))
	}
	for language, text := range map[Type]string{
		Protobuf: `syntax="proto3";` + strings.Join(messages, " "), JSON: `{"$ref":"#/$defs/M0","$defs":{` + strings.Join(definitions, ",") + "}}",
	} {
		if _, err := Example(mustParse(t, language, text), time.Unix(1, 0)); err != nil {
			t.Error(language, err)
		}
	}
}
