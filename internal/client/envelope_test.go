package client

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/textfile"
)

// TestEnvelope holds lines as kcat prints them.
func TestEnvelope(t *testing.T) {
	nothing := &kgo.Record{Topic: "t", Timestamp: time.UnixMilli(0)}
	full := &kgo.Record{
		Topic: "orders", Partition: 3, Offset: 42, Timestamp: time.UnixMilli(1700000000123), Key: []byte("k1"), Value: []byte("hello"),
		Headers: []kgo.RecordHeader{{Key: "a", Value: []byte("1")}, {Key: "b"}, {Key: "c", Value: []byte{}}},
	}
	escapes := &kgo.Record{Topic: "t", Offset: 1 << 40, Timestamp: time.UnixMilli(5), Key: []byte{}, Value: []byte("\"\\/\n\r\t\f\b\x00\x1b\x7fäö\xff</&")}
	cases := []struct {
		r    *kgo.Record
		want string
	}{
		{nothing, `{"topic":"t","partition":0,"offset":0,"tstype":"create","ts":0,"broker":1,"key":null,"payload":null}`},
		{full, `{"topic":"orders","partition":3,"offset":42,"tstype":"create","ts":1700000000123,"broker":1,"headers":["a","1","b",null,"c",""],"key":"k1","payload":"hello"}`},
		{escapes, `{"topic":"t","partition":0,"offset":1099511627776,"tstype":"create","ts":5,"broker":1,"key":"","payload":"\"\\/\n\r\t\f\b\u0000\u001B` + "\x7fäö\xff" + `</&"}`},
	}
	for _, c := range cases {
		got := string(AppendEnvelope(nil, c.r, 1))
		if got != c.want+"\n" {
			t.Errorf("printed\n%s\nwant\n%s", got, c.want)
		}
		if utf8.ValidString(got) && !json.Valid([]byte(got)) {
			t.Errorf("not JSON: %s", got)
		}
	}
}

func TestParseEnvelope(t *testing.T) {
	cases := []struct {
		in   string
		want kgo.Record
	}{
		{`{"key":"k","value":"v"}`, kgo.Record{Key: []byte("k"), Value: []byte("v")}},
		{`{"payload":{"hex":"ff"}}`, kgo.Record{Value: []byte(`{"hex":"ff"}`)}},
		{`{"value_base64":"/w=="}`, kgo.Record{Value: []byte{0xff}}},
		{"{\"payload\":\"\xff\\u00e4\"}", kgo.Record{Value: []byte("\xffä")}},
		{`{"key":null,"payload":null,"topic":"x"}`, kgo.Record{}},
		{`{"key":"","payload":""}`, kgo.Record{Key: []byte{}, Value: []byte{}}},
		{`{"payload":"\u00e9\ud83d\ude00 ä"}`, kgo.Record{Value: []byte("é😀 ä")}},
		{`{"payload":{"a": 1}}`, kgo.Record{Value: []byte(`{"a": 1}`)}},
		{`{"key":7,"payload":true}`, kgo.Record{Key: []byte("7"), Value: []byte("true")}},
		{`{"payload":null,"headers":["a","1","b",null]}`, kgo.Record{Headers: []kgo.RecordHeader{{Key: "a", Value: []byte("1")}, {Key: "b"}}}},
		{"{\"payload\":\"\xff\\u0000ä\"}", kgo.Record{Value: []byte("\xff\x00ä")}},
		{"{\"key\":\"\xff\",\"payload\":\"\\u20ac\"}", kgo.Record{Key: []byte("\xff"), Value: []byte("€")}},
	}
	for _, c := range cases {
		got, err := parseEnvelope(EnvelopeParser{}, []byte(c.in))
		if err != nil || !sameRecord(got, &c.want) {
			t.Errorf("%s = %+v, %v; want %+v", c.in, got, err, c.want)
		}
	}
}

func parseEnvelope(p EnvelopeParser, text []byte) (*kgo.Record, error) {
	v, err := textfile.NewValues(bytes.NewReader(text), 1<<30).Next()
	if err != nil {
		return nil, err
	}
	p.Warn = func(int, string) {}
	return p.Parse(v)
}

func TestEnvelopesOfOtherTools(t *testing.T) {
	const rpk = `{
  "topic": "t",
  "key": "k",%s
  "headers": [
    {
      "key": "h",
      "value": "1"
    }
  ],
  "timestamp": 5,
  "partition": 0,
  "offset": 0
}`
	const console = `{"partition":0,"offset":0,"timestamp":"1970-01-01T00:00:00.005Z","key":"k","headers":[{"name":"h","value":"1"}],%s}`
	for _, c := range []struct {
		format, value string
		p             EnvelopeParser
		want          []byte
	}{
		{rpk, `"value": "\u003cv\\ufffd",`, EnvelopeParser{}, []byte(`<v\ufffd`)},
		{rpk, "", EnvelopeParser{MissingValue: "null"}, nil},
		{rpk, "", EnvelopeParser{MissingValue: "empty"}, []byte{}},
		{console, `"value":{"a": 1}`, EnvelopeParser{}, []byte(`{"a":1}`)},
		{console, `"value":{"hex":"00"}`, EnvelopeParser{}, []byte{0}},
		{console, `"value":{"hex":"41"}`, EnvelopeParser{}, []byte(`{"hex":"41"}`)},
		{console, `"value":"a","value_base64":"AA==","masked":false`, EnvelopeParser{}, []byte{0}},
		{console, `"value":"a","value_base64":"AA==","masked":false`, EnvelopeParser{EncodesValue: true}, []byte(`"a"`)},
	} {
		in := fmt.Appendf(nil, c.format, c.value)
		want := &kgo.Record{Key: []byte("k"), Value: c.want, Headers: ParseHeaders([]string{"h=1"})}
		if got, err := parseEnvelope(c.p, in); err != nil || !sameRecord(got, want) || got.Timestamp.UnixMilli() != 5 {
			t.Errorf("%s = %+v, %v", in, got, err)
		}
	}
}

func TestEnvelopesThatAreRefused(t *testing.T) {
	for _, c := range [][2]string{
		{`x`, "line 1: not JSON"},
		{`[]`, "expected an object"},
		{"\n{\"payload\":1\n", "line 2: the input ends"},
		{"{\"payload\":1\n{}", "begins in line 1"},
		{`{"key":"k"}`, "For a tombstone, write"},
		{`{"id":7}`, "leave out -J"},
		{"{\n\"paylaod\":1}", `line 2: unknown field "paylaod"; did you mean payload?`},
		{`{"payload":1,"payload":null}`, "given twice"},
		{`{"payload":1,"value":2}`, "either"},
		{`{"payload":"\ud83d"}`, "half a character"},
		{"\n{\"value\":\"Zo\xeb\"}", "line 2: the text is not UTF-8"},
		{`{"payload":1,"partition":"x"}`, "partition: expected a whole number"},
		{`{"payload":1,"ts":"today"}`, "ts: expected milliseconds"},
		{`{"payload":1,"ts":1798356354409000}`, "not between"},
		{`{"payload":1,"headers":["a"]}`, "entry 1 of headers: a name without a value"},
		{`{"payload":1,"headers":[null,"a"]}`, "expected a string"},
		{`{"payload":1,"headers":["a",2]}`, "expected a string"},
		{`{"payload":1,"headers":{}}`, "expected an array"},
		{`{"payload":1,"headers":[{"name":"a"}]}`, `no "value"`},
		{`{"payload":1,"headers":[{"value":"a"}]}`, "name of entry 1 of headers is missing"},
		{`{"payload":null,"payload_error":"x"}`, "kcat could not decode"},
		{`{"payload":"edited","value_base64":"/w=="}`, "value_base64: differs"},
		{`{"payload":null,"value_base64":"/w=="}`, "value_base64: differs"},
		{`{"payload":1,"headers":[],"headers_base64":["/w==",null]}`, "headers_base64: differs"},
		{`{"value_size":3}`, "--meta-only"},
		{`{"value":"\ufffd","timestamp":1,"offset":0}`, "binary data"},
		{`{"value":{"card":"***"},"timestamp":"2026-01-01T00:00:00Z"}`, "may have masked"},
		{`{"value":[2],"value_base64":"WyAxXQ=="}`, "value_base64: differs"},
	} {
		if got, err := parseEnvelope(EnvelopeParser{}, []byte(c[0])); !strings.Contains(fmt.Sprint(err), c[1]) {
			t.Errorf("%s = %+v, %v; want %s", c[0], got, err, c[1])
		}
	}
}

// sameRecord compares what an envelope carries; null and empty differ.
func sameRecord(a, b *kgo.Record) bool {
	same := func(x, y []byte) bool { return (x == nil) == (y == nil) && bytes.Equal(x, y) }
	if !same(a.Key, b.Key) || !same(a.Value, b.Value) || len(a.Headers) != len(b.Headers) {
		return false
	}
	for i := range a.Headers {
		if a.Headers[i].Key != b.Headers[i].Key || !same(a.Headers[i].Value, b.Headers[i].Value) {
			return false
		}
	}
	return true
}

// FuzzEnvelope: what consume -J prints, produce -J reads back, any bytes.
func FuzzEnvelope(f *testing.F) {
	f.Add([]byte("key"), []byte("value"), "name", []byte("header"), byte(0))
	f.Add([]byte("\xff\xfe"), []byte("ä\u2028\ufffd"), "\xc3", []byte("\x00\x1f\x7f\x80"), byte(0))
	f.Add([]byte("\xed\xa0\x80"), []byte(`"\u0041\`), "", []byte(nil), byte(7))
	f.Fuzz(func(t *testing.T, key, value []byte, name string, header []byte, nulls byte) {
		r := &kgo.Record{Timestamp: time.UnixMilli(0), Key: key, Value: value, Headers: []kgo.RecordHeader{{Key: name, Value: header}}}
		for i, field := range []*[]byte{&r.Key, &r.Value, &r.Headers[0].Value} {
			if nulls>>i&1 == 1 {
				*field = nil
			} else if *field == nil {
				*field = []byte{}
			}
		}
		line := AppendEnvelope(nil, r, 0)
		if strings.Count(string(line), "\n") != 1 {
			t.Fatalf("not one line: %q", line)
		}
		got, err := parseEnvelope(EnvelopeParser{}, line[:len(line)-1])
		if err != nil || !sameRecord(got, r) {
			t.Fatalf("%q\nread back %+v, %v\nwant %+v", line, got, err, r)
		}
	})
}

func FuzzParseEnvelope(f *testing.F) {
	f.Add([]byte(`{"headers":["a",null],"key":"k","payload":{"x":"\u20ac"}}`))
	f.Fuzz(func(t *testing.T, line []byte) {
		if r, err := parseEnvelope(EnvelopeParser{}, line); err == nil && len(r.Key)+len(r.Value) > 4*len(line)+8 {
			t.Errorf("%d bytes became %d", len(line), len(r.Key)+len(r.Value))
		}
	})
}
