package rest_test

import (
	"bufio"
	"fmt"
	"io"
	"strings"
	"testing"
)

func TestProduce(t *testing.T) {
	t.Parallel()
	u := start(t, nil)
	u.expect(`POST /topics/t {"records":[{"key":{"a": 1},"value":{"n": 9007199254740993,"d":1.10,"s":"\u00fc<"}},{"key":"k","value":null}]}`, 200,
		`{"offsets":[{"partition":0,"offset":0,"error_code":null,"error":null},{"partition":0,"offset":1,`, `"value_schema_id":null}`)
	u.format("binary").expect(`POST /topics/t/partitions/0 {"records":[{"key":"","value":"\/w=="}]}`, 200, `"offset":2`)
	u.expect("GET /topics/t/records", 200, `"value":{"n":9007199254740993,"d":1.10,"s":"\u00fc<"}`, `"key":"k","value":null`, `"key":"","value":"/w=="`, `"more":false`)
	u.expect("GET /topics/t/records?format=string&key_format=string", 200, `"key":"{\"a\":1}","value":"{\"n\": 9007`)

	u.expect(`POST /topics/t {"records":[{"value":1},{"valeu":2}]}`, 422, "records[1].valeu: unknown field")
	u.expect(`POST /topics/t {"records":[{"value":1},{"value":[1,]}]}`, 400, "records[1].value")
	u.expect(`POST /topics/t {"records":[{"value":1},{"partition":"one"}]}`, 422, "records[1].partition")
	u.expect(`POST /topics/t {"records":[{"value":1},{"partition":1}]}`, 404, "40402", "records[1]")
	u.expect(`POST /topics/t {"records":[{"value":1},null]}`, 422, "records[1]")
	u.expect(`POST /topics/t {"records":[{"value":1,"value":2}]}`, 400, "records[0].value")
	u.expect(`POST /topics/t {"records":[{"value":1}]}{"records":[]}`, 400)
	u.expect(`POST /topics/t {"records":[{},{"value":"`+strings.Repeat("x", 1<<20)+`"}]}`, 413, "records[1]")
	u.expect(`POST /topics/t {"records":[`+strings.Repeat("{},", 10_000)+`{}]}`, 413, "records has more than 10000")
	u.format("binary").expect(`POST /topics/t {"records":[{"value":"YQ=="},{"value":"a b"}]}`, 422, "records[1].value")
	u.with("Content-Type", "text/plain").expect(`POST /topics/t {"records":[{}]}`, 415)
	u.expect("GET /topics/t/partitions/0/offsets", 200, `{"beginning_offset":0,"end_offset":3}`)

	// The broker refuses the batch of one partition.
	u.expect(`POST ~/topics {"topic_name":"c","partitions_count":2,"configs":[{"name":"cleanup.policy","value":"compact"}]}`, 201)
	u.expect(`POST /topics/c/partitions/0 {"records":[{"key":1},{"value":1}]}`, 400, "records[1]", "key")
	u.expect(`POST /topics/c {"records":[{"key":1,"partition":0},{"value":1,"partition":1}]}`, 200, `"offset":0`, `"error_code":1`)

	// Java's murmur2 gives -790332482 and 479470107.
	u.expect("DELETE ~/topics/t", 204)
	u.createTopic("t", 2)
	const keys = `POST /topics/t {"records":[{"key":"foobar"},{"key":"abc"}]}`
	u.format("string").expect(keys, 200, `"partition":0,"offset":0`, `"partition":1`)
	u.expect(`PATCH ~/topics/t {"partitions_count":10}`, 200, `"partitions_count":10`)
	u.format("string").expect(keys, 200, `"partition":6`, `"partition":7`)
}

func TestSchemas(t *testing.T) {
	t.Parallel()
	u := start(t, nil)
	for i, c := range []struct{ format, schema, value string }{
		{"avro", `{"type":"record","name":"N","fields":[{"name":"n","type":["null","long"]}]}`, `{"n":{"long":9007199254740993}}`},
		{"protobuf", `syntax = "proto3"; message N { int64 n = 1; }`, `{"n":"9007199254740993"}`},
		{"jsonschema", `{"title":"N","type":"object","properties":{"n":{"type":"integer"}}}`, `{"n":9007199254740993}`},
	} {
		u, id, topic := u.format(c.format), i+1, "/topics/"+c.format
		u.expect(fmt.Sprintf(`POST %s {"value_schema":%q,"records":[{"value":%s},{}]}`, topic, c.schema, c.value), 200, fmt.Sprint(`"value_schema_id":`, id))
		u.expect(fmt.Sprintf(`POST %s {"value_schema_id":%d,"records":[{},{"value":{"n":"x"}}]}`, topic, id), 422, "42203", "records[1].value")
		u.expect(fmt.Sprintf(`POST %s {"value_schema_id":%d,"records":[{"key":1}]}`, topic, id), 422, "42201")
		u.expect(fmt.Sprintf(`POST %s {"value_schema_id":%d,"records":[{}]}`, topic, id%3+1), 422, "42205")
		u.expect(fmt.Sprintf(`POST ~%s/records {"value":{"data":%s}}`, topic, c.value), 200, strings.ToUpper(c.format), `-value"`, `"schema_version":1`)
		u.expect(fmt.Sprintf(`POST ~%s/records {"key":{"type":%q,"subject_name_strategy":"TOPIC_RECORD_NAME","schema":%q,"data":%s}}`, topic, c.format, c.schema, c.value),
			200, `"subject":"`+c.format+`-N"`)
		u.expect("GET "+topic+"/records", 200, c.value, `"value_format":"`+c.format)
		in := u.consumer(c.format, c.format, "")
		in.expect(`POST /assignments {"partitions":[{"topic":"`+c.format+`","partition":0}]}`, 204)
		in.expect("GET /records", 200, `"value":`+c.value, `"value":null`, `"value":`+c.value, `"key":`+c.value)
	}
	u.format("avro").expect(`POST /topics/ids {"key_schema":"{\"name\":\"id\",\"type\":\"int\"}","records":[{"key":1}]}`, 200, `"key_schema_id":4`)
}

func TestProduceV3(t *testing.T) {
	t.Parallel()
	u := start(t, nil)
	const good, bad = `{"value":{"type":"JSON","data":1}}`, `{"value":{"type":"BINARY","data":1}}`
	u.expect(`POST /kafka~/topics/t/records {"partition_id":0,"headers":[{"name":"h","value":"YQ=="},{"name":"h"}],"key":{"type":"BINARY","data":"YQ=="},
		"value":{"type":"STRING","data":"ü"},"timestamp":"2021-02-05T19:14:42Z"}`, 200,
		`"error_code":200`, `"offset":0,"timestamp":"2021-02-05T19:14:42Z","key":{"type":"BINARY","size":1},"value":{"type":"STRING","size":2}`)
	u.expect("GET /topics/t/records", 200, `"timestamp":1612552482000,"headers":[{"name":"h","value":"YQ=="},{"name":"h","value":null}]`)
	u.expect("POST ~/topics/t/records "+bad+"\n", 422)
	u.expect("POST ~/topics/t/records "+good+bad+good+"{", 200, `"offset":1`, ":422", `"offset":2`, ":400")
	u.expect(`POST ~/topics/t/records:batch {"entries":[{"id":"a"},{"id":2,"partition_id":9}]}`, 207, `"failures"`, "40402", `"id":"2"`, `"id":"a"`, `"offset":3`)

	// Each record is sent only after the answer to the one before.
	more, sender := io.Pipe()
	defer sender.Close()
	_, body := u.open("POST", "~/topics/t/records", io.MultiReader(strings.NewReader(good), more))
	answers := bufio.NewScanner(body)
	for _, step := range [][2]string{{`"offset":4`, bad}, {":422", good}, {`"offset":5`, ""}} {
		answers.Scan()
		if !strings.Contains(answers.Text(), step[0]) {
			t.Fatalf("got %s, want %s", answers.Text(), step[0])
		}
		u.check(io.WriteString(sender, step[1]))
	}
	u.check(nil, u.node.Close())
	answers.Scan()
	if !strings.Contains(answers.Text(), "shutting down") {
		t.Errorf("at the end: %s", answers.Text())
	}
}

func TestTopics(t *testing.T) {
	t.Parallel()
	u := start(t, map[string]string{"auto.create.topics.enable": "false"})
	u.expect(`POST ~/topics {"topic_name":"t","validate_only":true}`, 200)
	u.expect(`POST /topics/t {"records":[{}]}`, 404, "40401")
	u.expect(`POST ~/topics {"topic_name":"t","replicas_assignments":[{"partition_id":0,"broker_ids":[1]}]}`, 201, `"partitions_count":1`)
	u.expect(`POST ~/topics {"topic_name":"t"}`, 400, "40002")
	u.expect(`POST ~/topics/t/configs:alter {"data":[{"name":"retention.ms","value":5000},{"name":"flush.ms","operation":"DELETE"}]}`, 204)
	u.expect(`PUT ~/topics/t/configs/retention.ms {"value":"x"}`, 400)
	u.expect("GET ~/topics/t/configs/retention.ms", 200, "DYNAMIC_TOPIC_CONFIG", `"5000"`)
	u.expect("DELETE ~/topics/t/configs/retention.ms", 204)
	u.expect("GET /topics/t", 200, `"retention.ms":"604800000"`, `"replicas":[{"broker":1,"in_sync":true,"leader":true}]`)
	u.expect("GET /topics", 200, `["t"]`)
	u.expect("GET /brokers", 200, `{"brokers":[1]}`)
	u.expect("GET /v3/clusters/", 200, u.node.ClusterID(), "KafkaClusterList")
	u.expect("GET /v3/clusters/other/topics", 404)
	u.expect("GET ~/brokers/1", 200, `"host":"127.0.0.1"`)
	u.expect("GET ~/topics", 200, `"topic_name":"t"`)
	u.expect("GET ~/topics/t/partitions", 200, "/partitions/0/replicas/1")
	u.expect("GET ~/topics/t/partitions/0/replicas/1", 200, `"is_leader":true`)
	u.expect("GET ~/topics/t/partitions/1", 404)
	u.expect("GET ~/consumer-groups/none/lags", 404)
	u.expect("DELETE ~/topics/t", 204)
	u.expect("DELETE ~/topics/t", 404)
	u.expect("GET /openapi.yaml", 200, "openapi: 3")
	u.expect("GET /subjects", 200, "[]")
}

func TestQuotedNumbers(t *testing.T) {
	t.Parallel()
	u := start(t, nil)
	u.expect(`POST ~/topics {"topic_name":"t","partitions_count":"2","replication_factor":"1"}`, 201, `"partitions_count":2`)
	u.expect(`POST ~/topics {"topic_name":"a","replicas_assignments":[{"partition_id":"0","broker_ids":["1"]}]}`, 201)
	u.expect(`PATCH ~/topics/t {"partitions_count":"3"}`, 200, `"partitions_count":3`)
	avro := u.format("avro")
	avro.expect(`POST /topics/t {"value_schema":"\"string\"","records":[{"value":"5","partition":"2"}]}`, 200, `"partition":2`)
	avro.expect(`POST /topics/t {"key_schema_id":"1","value_schema_id":"1","records":[{"key":"k","value":"6","partition":2}]}`, 200, `"offset":1`)
	u.expect(`POST ~/topics/t/records {"partition_id":"2","key":{"schema_id":"1","subject":"t-value","data":"k"},"value":{"schema_version":"1","data":"7"}}`, 200, `"offset":2`)
	u.expect(`POST ~/topics/t/records:batch {"entries":[{"id":"a","partition_id":"1"}]}`, 207, `"partition_id":1`)
	in := u.consumer("a", "avro", "")
	in.expect(`POST /assignments {"partitions":[{"topic":"t","partition":"2"}]}`, 204)
	in.expect(`POST /positions {"offsets":[{"topic":"t","partition":"2","offset":"2"}]}`, 204)
	in.expect("GET /records?timeout=60000", 200, `"value":"7"`) // data keeps its quotes

	for _, bad := range []string{`""`, `"1.5"`, `" 1"`, `"0x1"`, `"4294967297"`} {
		u.expect(`POST /topics/t {"records":[{"partition":`+bad+`}]}`, 422, "records[0].partition", "whole number")
		u.expect(`POST ~/topics/t/records {"partition_id":`+bad+`}`, 422, "partition_id", "whole number")
	}
}
