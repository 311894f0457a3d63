package rest_test

import (
	"strings"
	"testing"
)

func TestValue(t *testing.T) {
	t.Parallel()
	u := start(t, nil)
	u.createTopic("t", 3)
	u.format("string").expect(`POST /topics/t {"records":[{"key":"ann","value":"1"},{"key":"ann","value":"2"},{"key":"bob","value":"3"},{"key":"bob"}]}`, 200)
	u.expect(`POST /topics/t {"records":[{"key":{"a":1,"b":2},"value":4},{"key":"eve","value":5}]}`, 200)
	u.format("binary").expect(`POST /topics/t {"records":[{"key":"+/8=","value":"/w=="}]}`, 200)
	const get = "GET /topics/t/value?"
	u.expect(get+"key=ann&format=string", 200, `"key":"ann","value":"2"`, `"others":[],"open_transaction":false}`)
	u.expect(get+"key=ann&key_format=string&partitioner=java", 200, `"value":2`)
	u.expect(get+`key={"b":2,"a":1}`, 200, `"value":4`)
	u.expect(get+"key=eve", 200, `"value":5`)
	u.expect(get+"key=+/8=&key_format=binary", 200, `"value":"/w=="`)
	u.expect(get+"key=+/8=&key_format=binary&format=json", 422, "42210")
	u.expect(get+"key=eve&key_format=string", 404, "40420")
	u.expect(get+"key=bob", 404, "40420", "tombstone")
	u.expect("GET /topics/none/value?key=ann", 404, "40401")
	for _, query := range []string{
		"", "key=a&key=b", "key=a;b", "key=a&kye_format=string", "key=a&max_bytes=0", "key=*&key_format=binary", "key=a&partitioner=java",
		"key=a&key_format=string&partitioner=rust", "key=a&key_format=string&partitioner=java&partition=0",
	} {
		u.expect(get+query, 400)
	}

	u.createTopic("long", 1)
	u.expect(`POST /topics/long {"records":[`+strings.Repeat(`{"key":1,"value":1},`, 100)+`{"key":2,"value":2}]}`, 200)
	u.expect("GET /topics/long/value?key=2&max_bytes=1", 200)
	u.expect("GET /topics/long/value?key=3&max_bytes=1", 422, "42220")

	u.format("avro").await(`POST /topics/keyed {"key_schema":"[\"null\",\"long\"]","value_schema":"\"int\"","records":[{"key":7,"value":1}]}`, 200)
	u.expect("GET /topics/keyed/value?key=7", 200, `"key":{"long":7},"value":1`)
	u.expect(`GET /topics/keyed/value?key={"long":7}&key_format=avro`, 200)
	u.expect("GET /topics/keyed/value?key=8", 404, "40420")
}
