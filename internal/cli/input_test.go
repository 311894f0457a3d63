package cli

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/twmb/franz-go/pkg/kgo"
)

// readInput gives all records as text: key=value, with ~ for null.
func readInput(t *testing.T, input string, o inputOptions) (all []string, err error) {
	t.Helper()
	if o.notef == nil {
		o.notef = t.Logf
	}
	in, err := newInput(iotest.OneByteReader(strings.NewReader(input)), o)
	if err != nil {
		return nil, err
	}
	text := func(b []byte) string {
		if b == nil {
			return "~"
		}
		return string(b)
	}
	for {
		r, err := in.next()
		if errors.Is(err, io.EOF) {
			return all, nil
		}
		if err != nil {
			return all, err
		}
		line := text(r.Key) + "=" + text(r.Value)
		for _, h := range r.Headers {
			line += " " + h.Key + ":" + text(h.Value)
		}
		all = append(all, line)
	}
}

func TestInput(t *testing.T) {
	cases := []struct {
		name  string
		input string
		o     inputOptions
		want  string
	}{
		{"lines", "a\nb\n", inputOptions{}, "~=a|~=b"},
		{"last line without its end", "a\nb", inputOptions{}, "~=a|~=b"},
		{"an empty piece is an empty value", "a\n\nb\n", inputOptions{delimiter: "\n"}, "~=a|~=|~=b"},
		{"nothing", "", inputOptions{}, ""},
		{"empty as null", "a\n\n", inputOptions{emptyIsNull: true}, "~=a|~=~"},
		{"another delimiter", "a;b;", inputOptions{delimiter: ";"}, "~=a|~=b"},
		{"a long delimiter", "a--b-c--", inputOptions{delimiter: "--"}, "~=a|~=b-c"},
		{"half a delimiter at the end", "a--b-", inputOptions{delimiter: "--"}, "~=a|~=b-"},
		{"keys", "k:v\nk2:a:b\nnone\n:v\n", inputOptions{keyDelimiter: ":"}, "k=v|k2=a:b|~=none|=v"},
		{"keys, empty as null", ":v\nk:\n", inputOptions{keyDelimiter: ":", emptyIsNull: true}, "~=v|k=~"},
		{"a key for those without", "k:v\nx\n", inputOptions{keyDelimiter: ":", key: []byte("d")}, "k=v|d=x"},
		{"a fixed key", "v\n", inputOptions{key: []byte("d")}, "d=v"},
		{"a fixed empty key", "v\n", inputOptions{key: []byte{}}, "=v"},
		{"headers", "v\n", inputOptions{headers: []kgo.RecordHeader{{Key: "h", Value: []byte("1")}, {Key: "n"}}}, "~=v h:1 n:~"},
		{"a delimiter keeps every byte", "\xff\xfev\r\n", inputOptions{delimiter: "\n"}, "~=\xff\xfev\r"},
		{"so does a format", "\ufeffv\r\n", inputOptions{format: `%s\n`}, "~=\ufeffv\r"},
		{"and a whole file", "\ufeffv\r\n\n", inputOptions{whole: true}, "~=\ufeffv\r\n\n"},
		{"an empty file is no tombstone", "", inputOptions{whole: true}, "~="},
		{"binary lines", "\x00\x00\x00\x00\x01a\n\xe4\xff\n", inputOptions{}, "~=\x00\x00\x00\x00\x01a|~=\xe4\xff"},
		{"envelopes", `{"key":"k","payload":"v","headers":["h","x"]}` + "\n\n" + `{"payload":null}`, inputOptions{envelopes: true, delimiter: ";"}, "k=v h:x|~=~"},
		{"a format", "k1 v1\nk2 v2\n", inputOptions{format: `%k %s\n`}, "k1=v1|k2=v2"},
		{"a format of lengths", "2 5k1hello", inputOptions{format: `%K %S%k%s`}, "k1=hello"},
	}
	for _, c := range cases {
		got, err := readInput(t, c.input, c.o)
		if err != nil || strings.Join(got, "|") != c.want {
			t.Errorf("%s: %q, %v; want %q", c.name, strings.Join(got, "|"), err, c.want)
		}
	}
}

func TestInputErrors(t *testing.T) {
	got, err := readInput(t, `{"payload":1}`+"\n\nx\n", inputOptions{envelopes: true})
	if len(got) != 1 || err == nil || !strings.Contains(err.Error(), "line 3") {
		t.Errorf("a broken third line: %q, %v", got, err)
	}
	if _, err := newInput(strings.NewReader(""), inputOptions{format: "%"}); err == nil {
		t.Error("a broken format was accepted")
	}
	in, err := newInput(iotest.ErrReader(io.ErrUnexpectedEOF), inputOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := in.next(); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("a broken input: %v", err)
	}
}

func TestInputRefusesFilesWithoutLines(t *testing.T) {
	for input, want := range map[string]string{
		"PAR1\x15\x04\nmore":                "Parquet.*DuckDB",
		"\x1f\x8b\x08\x00a\nb":              "gzip -dc",
		"ORC\n\a\x12\x05":                   "ORC",
		"ORC\x11\x00\x00\nb":                "ORC",
		"\xe4\x00b\x00\r\x00\n\x00":         "line 1: .*UTF-16 without a byte order mark; save the text as UTF-8",
		"[\n \n  1\n]":                      "several lines",
		"BZh11AY&SYa\nb":                    "bzip2",
		"PK\x03\x04a\n\nb":                  "Excel",
		"[\n  {\n    \"id\": 1\n  }\n]\n":   "several lines.*DuckDB",
		"\ufeff\r\n[\r\n\t{\"a\":NaN}\r\n]": "several lines.*DuckDB",
		"[{\"id\":1},\n{\"id\":2}]":         "several lines.*DuckDB",
		"[{\"id\":1}\n,{\"id\":2}]":         "several lines.*DuckDB",
		"{\n  \"id\": -Infinity\n}\n":       "several lines.*jq -c",
	} {
		got, err := readInput(t, input, inputOptions{})
		if len(got) > 0 || err == nil || !regexp.MustCompile(want).MatchString(err.Error()) {
			t.Errorf("%q: %q, %v; want %s", input, got, err, want)
		}
		for _, o := range []inputOptions{{whole: true}, {delimiter: "\n"}, {delimiter: "|"}} {
			if got, err := readInput(t, input, o); len(got) == 0 || err != nil {
				t.Errorf("%q with %+v: %q, %v", input, o, got, err)
			}
		}
	}
}

func TestInputKeepsLinesThatResembleFiles(t *testing.T) {
	for _, input := range []string{
		"PAR1,Paris\nPAR2,Paris", "BZh\nb", "ORC\nELF", "ORCA\nb", "\x1f\x8b\x08one", "\x1f\x8b\x08one\n\x1f\x8b\x08two", "a\n\x1f\x8b\x08\nb",
		"a\x00\x00\x00b\x00\x00\x00c\x00\x00\x00", "\x01\x00\x02\x00\x03\x00", "\x00\x00\xfe\xff",
		"[2030-01-31] start\n[2030-01-31] end", "[1]\n[2]", `[{"a":1}]`, "[", "{\n{\"a\":1}", "{\"a\":\n{\"a\":1}", "{\"a\":1\n{\"a\":2}", "a\n[\n  1\n]",
	} {
		got, err := readInput(t, input, inputOptions{})
		if want := "~=" + strings.ReplaceAll(input, "\n", "|~="); err != nil || strings.Join(got, "|") != want {
			t.Errorf("%q: %q, %v", input, got, err)
		}
	}
}

// A program that keeps its pipe open must not need a second line to get the first one sent.
func TestInputDoesNotWaitAfterAWholeLine(t *testing.T) {
	for _, line := range []string{"text", `{"a":NaN}`, `[{"a":1}]`, "[INFO] start"} {
		from := strings.NewReader(line + "\nnext\n")
		in, _ := newInput(iotest.OneByteReader(from), inputOptions{})
		if _, err := in.next(); err != nil || from.Len() != len("next\n") {
			t.Errorf("%s: %v, with %d bytes left", line, err, from.Len())
		}
	}
}

func TestInputWarnsOnce(t *testing.T) {
	for input, want := range map[string]string{
		"a,\n\n\n": "line 2: blank lines", "a,\nb\x00\n\x00": "UTF-16", "a\rb\r": "a CR without LF", "a;1\nb;2\n": "null key",
		`[{"a":1},{"a":2}]`: "array is one record", "\x1f\x8b\x08,": "gzip", "a,ä\nb,\xe4\nc,\xe4": "line 2: bytes that are not UTF-8",
	} {
		var notes []string
		_, err := readInput(t, input, inputOptions{keyDelimiter: ",", notef: func(format string, args ...any) { notes = append(notes, fmt.Sprintf(format, args...)) }})
		if err != nil || len(notes) != 1 || !strings.Contains(notes[0], want) {
			t.Errorf("%q: %q, %v", input, notes, err)
		}
	}
}

func TestInputWarnsOfBytesInEnvelopesUnlessTheyWereConsumed(t *testing.T) {
	for input, want := range map[string]int{"{\"payload\":\"\xe4\"}": 1, "{\"offset\":0,\"payload\":\"\xe4\"}": 0, `{"payload":"ä"}`: 0} {
		notes := 0
		got, err := readInput(t, input, inputOptions{envelopes: true, notef: func(string, ...any) { notes++ }})
		if len(got) != 1 || notes != want {
			t.Errorf("%q: %q, %v, with %d warnings", input, got, err, notes)
		}
	}
}

// TestInputOwnsItsMemory: a record must not change when the next one is read.
func TestInputOwnsItsMemory(t *testing.T) {
	in, err := newInput(strings.NewReader("first\nsecond\n"), inputOptions{})
	if err != nil {
		t.Fatal(err)
	}
	first, err := in.next()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := in.next(); err != nil {
		t.Fatal(err)
	}
	if string(first.Value) != "first" {
		t.Errorf("the first record became %q", first.Value)
	}
}

func TestInputRefusesTimestampInMicroseconds(t *testing.T) {
	o := inputOptions{format: `%d %s\n`}
	got, err := readInput(t, "1700000000123 a\n1700000000123456 b\n", o)
	if len(got) != 1 || err == nil || !strings.Contains(err.Error(), "give milliseconds") {
		t.Errorf("%q, %v", got, err)
	}
	o.parser.Now = true
	if got, err := readInput(t, "1700000000123456 b\n", o); len(got) != 1 || err != nil {
		t.Errorf("with --now: %q, %v", got, err)
	}
}
