package console

import (
	"bytes"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestDecoders(t *testing.T) {
	const id = "30313233-3435-3637-3839-616263646566"
	for _, c := range []struct{ name, data, want string }{ // want is empty if the data does not fit
		{"text", "a\x00", "a\x00"}, {"text", "\xff", ""}, {"json", `"a"`, `"a"`}, {"json", "null", "null"}, {"json", "{", ""},
		{"hex", "{}", "7b7d"}, {"base64", "12", "MTI="}, {"schema", "{}", ""}, {"short", "\xff\xfe", "-2"}, {"integer", "1234", "825373492"},
		{"long", "\x00\x20\x00\x00\x00\x00\x00\x01", "9007199254740993"}, {"long", "", ""}, {"float", "\x3d\xcc\xcc\xcd", "0.1"},
		{"double", "\x7f\xf8\x00\x00\x00\x00\x00\x00", "NaN"}, {"uuid", "0123456789abcdef", id}, {"uuid", id, id}, {"uuid", "a", ""},
	} {
		d, r := &decoder{names: decoderNames{c.name, c.name}}, &kgo.Record{Value: []byte(c.data)}
		m := d.message(t.Context(), r)
		if fits := c.want != ""; fits != (m.Value.Misfit == "") || fits && m.Value.Text != c.want || m.Key.Format != nullFormat {
			t.Errorf("%q: %+v", c, m)
		}
		var line bytes.Buffer
		if m.Time = m.Time.AddDate(2000, 0, 0); d.writeLine(&line, r, m) != nil {
			t.Fatal(c)
		}
		if back, err := readBack(line.Bytes()); err != nil || string(back.Value) != c.data {
			t.Errorf("%s is read back as %v, %v", &line, back, err)
		}
	}
}

func TestNoDecoderShowsAMaskedField(t *testing.T) {
	for _, name := range decoders[1:] {
		for _, data := range []string{`{"pin":41114111}`, "pin=4111", "\x084111"} {
			d := &decoder{names: decoderNames{value: name}, masked: []string{"pin"}}
			if data[0] == 8 { // as with a schema whose id is in a header
				d.internal = func(*kgo.Record) (key, value any) { return nil, map[string]int{"pin": 4111} }
			}
			if m := d.message(t.Context(), &kgo.Record{Value: []byte(data)}); !strings.Contains(m.Value.Text, maskText) {
				t.Errorf("%s shows %q as %q", name, data, m.Value.Text)
			}
		}
	}
}
