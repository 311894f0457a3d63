package textfile

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"golang.org/x/text/transform"

	"ottla/internal/testkit/textforms"
)

func TestDecode(t *testing.T) {
	long := strings.Repeat("a pässword 😀\ufffd上", 1000) // in UTF-16, 上 has the byte of LF
	textforms.Check(t, long+"\n", long, func(content []byte) (any, error) { return Password(content) })
	for _, c := range []struct {
		decode            func([]byte) ([]byte, error)
		in, want, refusal string
	}{
		{Decode, "", "", ""},
		{Decode, "a\rb\r", "a\nb\n", ""},
		{Decode, "\ufeffa\r\n\ufeff\xe4", "a\n\xe4", ""},
		{Decode, "a\nb\x00\n\x00", "", "line 2: a NUL byte"},
		{Decode, "\xff\xfe\x00\x00a\x00\x00\x00", "", "UTF-32"},
		{Decode, "\xff\xfe\xfd\xff\n\x00\x3d\xd8a\x00\n\x00", "", "line 2: the text begins as UTF-16, but has half a character"},
		{Decode, "\xfe\xff\xde\x00\xde\x00", "", "line 1: the text begins as UTF-16, but has half a character"},
		{Decode, "\xff\xfe", "", ""},
		{DecodeUnicode, "ä\n\xe4", "", "line 2: the text is not UTF-8"},
	} {
		got, err := c.decode([]byte(c.in))
		if string(got) != c.want || (err == nil) != (c.refusal == "") || !strings.Contains(fmt.Sprint(err), c.refusal) {
			t.Errorf("%q: %q, %v", c.in, got, err)
		}
	}
}

// idle is a pipe in which a read would wait.
type idle struct{ t *testing.T }

func (i idle) Read([]byte) (int, error) {
	i.t.Error("the reader waits for more than a line")
	return 0, io.EOF
}

func TestStreamsWaitForOneLine(t *testing.T) {
	for _, line := range []string{"1", "{}"} {
		marked := "\ufeff" + line + "\r\n"
		for _, in := range []string{line + "\n", marked, textforms.UTF16(marked, binary.LittleEndian), textforms.UTF16(marked, binary.BigEndian)} {
			pipe := func() io.Reader { return io.MultiReader(iotest.OneByteReader(strings.NewReader(in)), idle{t}) }
			if got, err := NewLines(pipe(), 100).Next(); string(got) != line {
				t.Errorf("the line of %q: %q, %v", in, got, err)
			}
			if got, err := NewValues(pipe(), 100).Next(); string(got.Raw) != line {
				t.Errorf("the value of %q: %q, %v", in, got.Raw, err)
			}
		}
	}
}

// FuzzDecoder: UTF-16 gives its exact text or an error, wherever a read ends.
func FuzzDecoder(f *testing.F) {
	for _, seed := range []string{"a\x00\xfd\xff\x3d\xd8\x00\xde\xfd\xff", "\x3d\xd8a\x00", "\x00\xde\x00\xde", "a\x00b", "\x00\x00"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, units string) {
		in := "\xff\xfe-\x00" + units
		whole, err := io.ReadAll(transform.NewReader(strings.NewReader(in), newDecoder()))
		if exact := textforms.UTF16("\ufeff"+string(whole), binary.LittleEndian) == in; exact != (err == nil) {
			t.Errorf("%q: %q, %v", in, whole, err)
		}
		slow, slowErr := io.ReadAll(transform.NewReader(iotest.OneByteReader(strings.NewReader(in)), newDecoder()))
		if string(slow) != string(whole) || !errors.Is(slowErr, err) {
			t.Errorf("%q byte by byte: %q, %v; want %q, %v", in, slow, slowErr, whole, err)
		}
	})
}

func TestLimits(t *testing.T) {
	long := "[" + strings.Repeat("1,\n", 100)
	_, piece := NewPieces(strings.NewReader(long), ";", 100).Next()
	_, value := NewValues(strings.NewReader(long), 100).Next()
	_, whole := ReadAll(strings.NewReader(long), 100)
	for i, err := range []error{piece, value, whole} {
		if !strings.Contains(fmt.Sprint(err), "longer than 100 bytes") {
			t.Errorf("reader %d: %v", i, err)
		}
	}
}

func TestCSV(t *testing.T) {
	const row = "map[id:1 name:a size:2]}] <nil>"
	for in, want := range map[string]string{
		"a,1,2":                   "[{1 " + row,
		"\"a\"; 1 ;2;;\n;;;\n":    "[{1 " + row,
		"Size\tName\tID\n2\ta\t1": "[{2 " + row,
		"Sizes, May 2026;;\n\nname;id;size\na;1;2": "[{4 " + row,
		"sep=;\na;1;2":           "[{2 " + row,
		",name,id,size\n0,a,1,2": "id:1 name:a size:2",
		"b,1\na,1,2":             "line 1 is not name,id,size",
		"b;1;2\na,1,2":           "line 1 is not name,id,size",
		"b 1 2\na,1,2":           "line 1 is not name,id,size",
		"a,1,2\n\nb":             "line 3 is not name,id,size",
		"name,id,szie\na,1,2":    `line 1: unknown column "szie"; did you mean size?`,
		"name,id,id":             "id is given twice",
		"name,,id":               "size is missing",
	} {
		if got := fmt.Sprint(ParseCSV([]byte(in), func(int) {}, []string{"name", "id", "size"})); !strings.Contains(got, want) {
			t.Errorf("%q: %s, want %s", in, got, want)
		}
	}
}

func TestJSONKeepsBinaryDataAndLines(t *testing.T) {
	v, _ := NewValues(strings.NewReader("\n[\"\xff\\n\xe4\ufffd\\u00e4\xc3\",\n{\"a\":\n1,\"a\":2},\n\"\xff\\ud83d\"]"), 100).Next()
	entries, err := v.Array()
	if len(entries) != 3 {
		t.Fatalf("%v, %v", entries, err)
	}
	if got, err := entries[0].Text(); string(got) != "\xff\n\xe4\ufffdä\xc3" {
		t.Errorf("%q, %v", got, err)
	}
	if _, err := entries[2].Text(); !strings.HasPrefix(fmt.Sprint(err), `line 5: entry 3: an escape from \ud800`) {
		t.Error(err)
	}
}

// FuzzJSON compares arrays and strings with encoding/json.
func FuzzJSON(f *testing.F) {
	f.Add(` [ "a\"\\\/\b\f\n\r\t\u00e4\ud83d\ude00" , {"]":[1,{}]} ,"", null,[ ] ] `)
	f.Add("[\n]")
	f.Fuzz(func(t *testing.T, in string) {
		v, err := ParseJSON([]byte(in))
		var want []any
		if err != nil || json.Unmarshal(v.Raw, &want) != nil {
			return
		}
		entries, _ := v.Array()
		if len(entries) != len(want) {
			t.Fatalf("%d entries, want %d", len(entries), len(want))
		}
		for i, entry := range entries {
			s, _ := want[i].(string)
			if got, err := entry.Text(); string(got) != s && !strings.Contains(s, "\ufffd") {
				t.Errorf("%s: %q, %v", entry.Raw, got, err)
			}
		}
	})
}
