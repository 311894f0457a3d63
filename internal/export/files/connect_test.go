package files

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"ottla/internal/export/rows"
	"ottla/internal/schemaregistry/format"
	"ottla/internal/testkit/tabletest"
)

// The two values are what JsonConverter of Apache Kafka 4.3.1 writes for one record, with each decimal.format.
func TestValuesOfJSONConverter(t *testing.T) {
	text, err := os.ReadFile("testdata/json_converter.jsonl")
	must(t, err)
	all := records(bytes.Fields(text)...)
	const want = `{"after":{"id":7,"price":-12.30,"big":12345678901234567890.1234,"rate":"1.500","day":"1969-12-31","clock":"01:02:03.004",` +
		`"at":"2018-06-20T15:13:16.945000Z","micros":"2018-06-20T15:13:16.945104","days":["1970-01-02"],"blob":"AP8=","f":0.1,"nan":"NaN",` +
		`"ok":null,"tags":{"k":"1970-01-01"},"pairs":[[1,"a"]]},"op":"c",`
	file := write(t, JSONLines, rows.Options{Connect: true}, all)
	wantLines(t, file, want, want)
	wantLines(t, file, `"_kafka_error":null`, `"_kafka_error":null`)
	wantLines(t, write(t, JSONLines, rows.Options{}, all[:1]), `"_kafka_json":{"schema"`)
}

func envelope(field, value string) []byte {
	return fmt.Appendf(nil, `{"schema":{"type":"struct","fields":[{"field":"v",%s},{"field":"id","type":"int32"}]},"payload":{"v":%s,"id":1}}`, field, value)
}

func TestTimesOfDebezium(t *testing.T) {
	for _, c := range []struct{ name, value, want string }{
		{"Date", "-1", `"1969-12-31"`},
		{"Date", "2147483647", "null"},
		{"Time", "3723004", `"01:02:03.004"`},
		{"MicroTime", "-3020399000000", `"-838:59:59"`},
		{"NanoTime", "1", `"00:00:00.000000001"`},
		{"Timestamp", "1529507596945", `"2018-06-20T15:13:16.945000"`},
		{"MicroTimestamp", "1529507596945104", `"2018-06-20T15:13:16.945104"`},
		{"NanoTimestamp", "-1", `"1969-12-31T23:59:59.999999"`},
		{"MicroTimestamp", "9223372036825200000", "null"},
		{"ZonedTimestamp", `"2018-06-20T17:13:16.9+02:00"`, `"2018-06-20T15:13:16.900000Z"`},
		{"ZonedTimestamp", `"infinity"`, "null"},
		{"ZonedTimestamp", `"1890-01-01T00:53:28+00:53:28"`, `"1890-01-01T00:00:00.000000Z"`},
		{"IsoDate", `"2018-06-20Z"`, `"2018-06-20"`},
		{"IsoTimestamp", `"2018-06-20T15:13:16Z"`, `"2018-06-20T15:13:16.000000"`},
		{"MicroDuration", "5", "5"},
	} {
		var r tabletest.Registry
		name, value := "io.debezium.time."+c.name, `{"v":`+c.value+`,"id":1}`
		avro, json, connect := "long", "integer", "int64"
		if strings.HasPrefix(c.value, `"`) {
			avro, json, connect = "string", "string", "string"
		}
		all := records(
			r.Avro(t, fmt.Sprintf(`v=["null",{"type":%q,"connect.name":%q}]`, avro, name), "id=int")(value),
			r.Add(t, "t-value", format.JSON, fmt.Sprintf(`{"properties":{"v":{"oneOf":[{"type":"null"},{"type":%q,"title":%q}]},"id":{}}}`, json, name))(value),
			r.Add(t, "t-value", format.Protobuf, fmt.Sprintf(`syntax="proto3"; import "confluent/meta.proto";
				message M { %s v = 1 [(confluent.field_meta) = {params: [{key: "connect.name", value: %q}]}]; int32 id = 2; }`, connect, name))(value),
			envelope(fmt.Sprintf(`"type":%q,"name":%q`, connect, name), c.value))
		for i := range all {
			file := write(t, JSONLines, rows.Options{Registry: r.Client, Connect: true}, all[i:i+1])
			wantLines(t, file, `{"v":`+c.want+`,"id":1,`)
			if strings.Contains(file, `"_kafka_error":"v: `) != (c.want == "null") {
				t.Errorf("only a null has an error: %s", file)
			}
			if i < 3 {
				wantLines(t, write(t, JSONLines, rows.Options{Registry: r.Client}, all[i:i+1]), `{"v":`+c.value+`,`)
			}
		}
	}
}

func TestDecimalsOfConnect(t *testing.T) {
	var r tabletest.Registry
	const decimal, scale = `"org.apache.kafka.connect.data.Decimal"`, `,"connect.parameters":{"scale":"2"}}`
	r.Add(t, "t-value", format.JSON, `{"properties":{"v":{"type":"number","connect.type":"bytes","title":`+decimal+scale+`}}`)
	declared := func(parameters, value string) []byte {
		return envelope(`"type":"bytes","name":`+decimal+`,"parameters":{`+parameters+`}`, value)
	}
	for _, c := range []struct {
		value []byte
		want  string
	}{
		{append(format.Prefix(1), `{"v":"+zI="}`...), "-12.30"},
		{append(format.Prefix(1), `{"v":-12.3}`...), "-12.30"},
		{r.Avro(t, `v={"type":"bytes","logicalType":"decimal","precision":64,"scale":2,"connect.name":`+decimal+scale)(`{"v":1.5}`), "1.50"},
		{r.Avro(t, `v={"type":"bytes","connect.name":`+decimal+scale)(`{"v":"d"}`), "1.00"},
		{r.Avro(t, `v={"type":"record","name":"V","connect.name":"io.debezium.data.VariableScaleDecimal",
			"fields":[{"name":"scale","type":"int"},{"name":"value","type":"bytes"}]}`)(`{"v":{"scale":1,"value":"d"}}`), `"10.0"`},
		{r.Add(t, "t-value", format.Protobuf, `syntax="proto3";
			message M { VariableScaleDecimal v = 1; message VariableScaleDecimal { int32 scale = 1; bytes value = 2; } }`)(`{"v":{"value":"ZA=="}}`), `"100"`},
		{envelope(`"type":"struct","name":"io.debezium.data.VariableScaleDecimal",
			"fields":[{"field":"scale","type":"int32"},{"field":"value","type":"bytes"}]`, `{"scale":-2,"value":"/w=="}`), `"-100"`},
		{declared(`"scale":"2","connect.decimal.precision":"65"`, `"ZA=="`), `"1.00"`},
		{declared(`"scale":"2","connect.decimal.precision":"2"`, `"ZA=="`), "null"},
		{declared(`"scale":"2"`, `1.234`), "null"},
		{declared(`"scale":"2"`, `"?"`), "null"},
		{declared(`"scale":"2"`, `[]`), "null"},
	} {
		file := write(t, JSONLines, rows.Options{Registry: r.Client, Connect: true}, records(c.value))
		wantLines(t, file, `{"v":`+c.want+`,`)
		if strings.Contains(file, `"_kafka_error":null`) == (c.want == "null") {
			t.Errorf("only a null has an error: %s", file)
		}
	}
}

func TestEnvelopesChangeAndBreak(t *testing.T) {
	all := records(envelope(`"type":"string"`, `"a"`), envelope(`"type":"int8"`, "1"), envelope(`"type":"text"`, "1"), envelope(`"type":"array"`, "[]"),
		[]byte(`{"schema":null,"payload":1}`), []byte(`{"payload":2,"schema":{"type":"int8"}}`), nil)
	for older, want := range []string{`"v":"a"`, `"v__2":"a"`} {
		all[older].Timestamp, all[1-older].Timestamp = time.UnixMilli(1), time.UnixMilli(2)
		wantLines(t, write(t, JSONLines, rows.Options{Connect: true}, all),
			want, `"id":1`, "is not a type of Kafka Connect", "a type is missing", `"_kafka_json":{"schema":null`, `"value":2`, `"_kafka_tombstone":true`)
	}
}
