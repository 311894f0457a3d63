package format

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/avro"
)

const (
	priceType  = `{"type":"bytes","logicalType":"decimal","precision":20,"scale":2}`
	fixedPrice = `{"type":"fixed","name":"F","size":4,"logicalType":"decimal","precision":9,"scale":2}`
	fixedUUID  = `{"type":"fixed","name":"U","size":16,"logicalType":"uuid"}`
	twoRecords = `[{"type":"record","name":"n.A","fields":[{"name":"name","aliases":["old"],"type":"string","default":""}]},
		{"type":"record","name":"n.B","fields":[{"name":"size","type":"int"}]}]`
	typedProto = `syntax = "proto3"; import "confluent/type/decimal.proto"; import "google/type/date.proto"; import "google/type/decimal.proto";
		import "google/type/timeofday.proto"; import "google/protobuf/wrappers.proto"; import "google/protobuf/any.proto";
		import "google/protobuf/timestamp.proto"; enum E { RED = 0; } message Item { sint64 count = 1; } `
)

func withLogical(kind, name string) string {
	return fmt.Sprintf(`{"type":%q,"logicalType":%q}`, kind, name)
}

// fieldSchema has one field f of a type.
func fieldSchema(t *testing.T, language Type, typ string) Schema {
	t.Helper()
	return mustParse(t, language, map[Type]string{
		Avro: avroRecord(`{"name":"f","type":` + typ + `}`), Protobuf: typedProto + "message M { " + typ + " f = 1; }", JSON: `{"properties":{"f":` + typ + `}}`,
	}[language])
}

func TestTypedRoundTrip(t *testing.T) {
	millis := withLogical("long", "timestamp-millis")
	for _, c := range []struct {
		language             Type
		typ, typed, standard string // standard is empty if it is the same
	}{
		{Avro, priceType, `9.99`, `"\u0003\u00e7"`},
		{Avro, priceType, `-1.28`, `"\u0080"`},
		{Avro, priceType, `123456789012345678.90`, ""},
		{Avro, fixedPrice, `-0.01`, `"\u00ff\u00ff\u00ff\u00ff"`},
		{Avro, withLogical("bytes", "big-decimal"), `1.5`, `"\u0002\u000f\u0002"`},
		{Avro, fixedUUID, `"30313233-3435-3637-3839-616263646566"`, `"0123456789abcdef"`},
		{Avro, millis, `"1969-12-31T23:59:59.999Z"`, `-1`},
		{Avro, millis, `9223372036854775807`, ""},
		{Avro, withLogical("long", "timestamp-nanos"), `"2262-04-11T23:47:16.854775807Z"`, `9223372036854775807`},
		{Avro, withLogical("long", "local-timestamp-micros"), `"1970-01-01T00:00:01"`, `1000000`},
		{Avro, withLogical("int", "date"), `"2024-02-29"`, `19782`},
		{Avro, withLogical("int", "time-millis"), `"01:00:00.5"`, `3600500`},
		{Avro, withLogical("int", "timestamp-millis"), `1`, ""},
		{Avro, `{"type":"map","values":{"type":"array","items":["null",` + priceType + `,` + millis + `]}}`, `{"k":[null,0.50,"1970-01-01T00:00:00Z"]}`, `{"k":[null,0.5,{"long":0}]}`},
		{Avro, `["string",` + millis + `]`, `{"long":"1970-01-01T00:00:00Z"}`, `0`},
		{Avro, `{"type":"array","items":["int","long","float","boolean","bytes"]}`, `[1,{"long":1},4294967296,0.1,"NaN",true,"ÿ"]`, ""},
		{Avro, `["int",{"type":"map","values":"int"}]`, `{"map":{"int":1}}`, ""},
		{Avro, twoRecords, `{"size":1}`, `{"n.B":{"size":1}}`},
		{Protobuf, "repeated uint64", `[18446744073709551615]`, `["18446744073709551615"]`},
		{Protobuf, "map<int64, Item>", `{"1":{"count":-9007199254740993}}`, `{"1":{"count":"-9007199254740993"}}`},
		{Protobuf, "string", `"1"`, ""},
		{Protobuf, "google.protobuf.Int64Value", `0`, `"0"`},
		{Protobuf, "google.protobuf.Any", `{"@type":"/Item","count":0}`, ""},
		{Protobuf, "google.protobuf.Timestamp", `"2024-02-29T00:00:00Z"`, ""},
		{Protobuf, "repeated confluent.type.Decimal", `[9.99]`, `[{"value":"A+c=","precision":3,"scale":2}]`},
		{Protobuf, "google.type.Decimal", `1.50`, `{"value":"1.50"}`},
		{Protobuf, "google.type.Date", `"2024-02-29"`, `{"year":2024,"month":2,"day":29}`},
		{Protobuf, "google.type.Date", `{"year":0,"month":2,"day":29}`, ""},
		{Protobuf, "google.type.TimeOfDay", `"01:00:00.5"`, `{"hours":1,"nanos":500000000}`},
		{JSON, `{}`, `1.50`, ""},
	} {
		s, typed := fieldSchema(t, c.language, c.typ), `{"f":`+c.typed+`}`
		want, badStandard := s.Encode(nil, Encoding{Message: "M"}, []byte(`{"f":`+cmp.Or(c.standard, c.typed)+`}`))
		got, badTyped := s.Encode(nil, Encoding{Message: "M", Typed: true}, []byte(typed))
		decoded, err := s.DecodeTyped(want)
		if err = cmp.Or(badStandard, badTyped, err); err != nil || !bytes.Equal(got, want) || string(decoded.JSON) != typed {
			t.Errorf("%s %s: %x, want %x; decoded as %s: %v", c.typ, c.typed, got, want, decoded.JSON, err)
		}
	}
}

func TestTypedReference(t *testing.T) {
	s := mustParse(t, Avro, `["null","F"]`, "F", fixedPrice)
	payload, err := s.Encode(nil, Encoding{Typed: true}, []byte(`"9.99"`))
	if decoded, _ := s.DecodeTyped(payload); hex.EncodeToString(payload) != "02000003e7" || decoded.Tree() != Decimal("9.99") {
		t.Errorf("%x, %s, %v", payload, decoded.JSON, err)
	}
}

// TestStandardFormIsTheLibrarys encodes each value with each type, also as a default.
func TestStandardFormIsTheLibrarys(t *testing.T) {
	values := strings.Fields(`true 0 -0 -1 1.0 1e3 1.50 0.1 -1.28 1.005 16777217 2147483648 9007199254740993 1e30 "" "a" "1.5" "9.99" "NaN" "-Inf"
		"\u0000\u0001" "ÿ" "€" "0123456789abcdef" "0123456789ab" [] [1,2] {} {"long":1} {"null":null} {"string":"a"} {"long.timestamp-millis":1}
		{"name":"x"} {"old":"x"} {"B":{"size":1}} {"F":1}`)
	for _, typ := range []string{
		`"boolean"`, `"int"`, `"long"`, `"float"`, `"double"`, `"string"`, `"bytes"`, priceType, fixedPrice, fixedUUID, twoRecords,
		withLogical("bytes", "big-decimal"), withLogical("string", "uuid"), withLogical("int", "date"), withLogical("long", "time-micros"),
		`{"type":"fixed","name":"D","size":12,"logicalType":"duration"}`, `{"type":"enum","name":"E","symbols":["b","a"]}`,
		`{"type":"array","items":"int"}`, `["null","long",{"type":"map","values":"string"}]`, `["int","long","double","string"]`,
		`["float","bytes","string"]`, `["null",` + withLogical("long", "timestamp-millis") + `,` + fixedPrice + `]`,
	} {
		for _, value := range values {
			for input, fallback := range map[string]string{`{"f":` + value + `}`: "", `{}`: `,"default":` + value} {
				var native any
				library, err := avro.Parse(avroRecord(`{"name":"f","type":` + typ + fallback + `}`))
				if err != nil || library.DecodeJSON([]byte(input), &native, avro.TaggedUnions()) != nil {
					continue
				}
				want, refused := library.Encode(native)
				got, err := fieldSchema(t, Avro, typ+fallback).Encode(nil, Encoding{}, []byte(input))
				if refused == nil && !bytes.Equal(got, want) && !strings.Contains(fmt.Sprint(err), "there is no field") {
					t.Errorf("%s%s %s: %x, want %x: %v", typ, fallback, input, got, want, err)
				}
			}
		}
	}
}

func TestMistakesNameTheirField(t *testing.T) {
	millis := withLogical("long", "timestamp-millis")
	for _, c := range []struct {
		language         Type
		typed            bool
		typ, value, want string
	}{
		{Avro, false, `{"type":"array","items":` + twoRecords + `}`, `[{},{"Name":"x"}]`, "there is no field f[1].Name; did you mean name?"},
		{Avro, false, twoRecords, `{"n.B":{"sise":1}}`, "there is no field f.sise; did you mean size?"},
		{Avro, false, twoRecords, `{"n.B":{}}`, "field f.size: it is missing"},
		{Avro, false, twoRecords, `{"name":"","old":""}`, "field f.name: it is given twice"},
		{Avro, false, `{"type":"map","values":"double"}`, `{"k":null}`, "field f.k: expected double, found null"},
		{Avro, false, `["int","boolean"]`, `"1"`, `field f: expected int or boolean, found "1"`},
		{Avro, false, `"int"`, `2147483648`, "field f: expected a whole number in the range of int"},
		{Avro, false, `["null",{"type":"enum","name":"E","symbols":["RED"]}]`, `"red"`, `field f: expected enum E, found "red"; did you mean RED?`},
		{Avro, false, `["null",` + priceType + `]`, `"9.99"`, `warning: field f: "9.99" is stored as 9593306.17`},
		{Avro, false, fixedPrice, `"19.99"`, `field f: expected the bytes of a decimal, found "19.99"; a string holds`},
		{Avro, false, millis, `"2024-02-29T00:00:00Z"`, "field f: expected timestamp-millis as a number (ISO text needs --typed)"},
		{Avro, true, priceType, `9.999`, "field f: 9.999 has too many digits"},
		{Avro, true, fixedPrice, `10000000`, "field f: 10000000 has too many digits"},
		{Avro, true, priceType, `1e999999999`, "field f: expected decimal"},
		{Avro, true, millis, `"2024-02-29T00:00:00"`, "field f: expected ISO text such as 2030-12-31T23:59:00Z"},
		{Avro, true, millis, `"2024-02-29T00:00:00.0001Z"`, "field f: 2024-02-29T00:00:00.0001Z has too many digits"},
		{Avro, true, withLogical("string", "uuid"), `"x"`, "field f: expected uuid"},
		{Protobuf, false, "repeated Item", `[{"cuont":1}]`, "there is no field f[0].cuont; did you mean count?"},
		{Protobuf, false, "map<string, int64>", `{"a":1,"k":1.5}`, "field f.k: expected int64, found 1.5"},
		{Protobuf, false, "repeated E", `["red"]`, `field f[0]: expected enum E, found "red"; did you mean RED?`},
		{Protobuf, false, "repeated E", `"RED"`, "field f: expected array"},
		{Protobuf, true, "int32", `1,"f":2`, `duplicate field "f"`},
		{Protobuf, true, "google.type.Date", `"2023-02-29"`, "field f: expected google.type.Date"},
		{JSON, false, `{"items":{"type":"string"}}`, `["",1]`, "field f[1]: the value must be string"},
		{JSON, false, `{"properties":{"name":{}},"required":["name"]}`, `{"Name":1}`, "field f: the value lacks the required property name (#/properties/f); there is no field f.Name; did you mean name?"},
		{JSON, false, `{"properties":{"name":{}}}`, `{"Name":1}`, "warning: the schema allows other fields than its own, but there is no field f.Name; did you mean name?"},
	} {
		got := ""
		how := Encoding{Message: "M", Typed: c.typed, Warn: func(text string) { got = "warning: " + text }}
		if _, err := fieldSchema(t, c.language, c.typ).Encode(nil, how, []byte(`{"f":`+c.value+`}`)); err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, c.want) {
			t.Errorf("%s %s: %q, want %q", c.typ, c.value, got, c.want)
		}
	}
}
