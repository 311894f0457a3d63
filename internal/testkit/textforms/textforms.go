// Package textforms saves a text as editors, shells and spreadsheets do, to test the code that
// reads a kind of file. Start at Check.
package textforms

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"unicode/utf16"
)

// UTF16 encodes a text. It adds no byte order mark.
func UTF16(text string, order binary.AppendByteOrder) string {
	var b []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		b = order.AppendUint16(b, unit)
	}
	return string(b)
}

// utf32 encodes a text. It adds no byte order mark.
func utf32(text string, order binary.AppendByteOrder) string {
	var b []byte
	for _, r := range text {
		b = order.AppendUint32(b, uint32(r))
	}
	return string(b)
}

// Check gives read each form of a clean text. The result must print as want. A form that
// cannot be read for sure must be refused with the name of its encoding.
func Check(t *testing.T, clean, want string, read func(content []byte) (any, error)) {
	t.Helper()
	const mark = "\ufeff"
	crlf := strings.ReplaceAll(clean, "\n", "\r\n")
	powerShell := UTF16(mark+crlf, binary.LittleEndian)
	for _, form := range []struct{ name, content, refusal string }{
		{"clean", clean, ""},
		{"no last line end", strings.TrimSuffix(clean, "\n"), ""},
		{"BOM", mark + clean, ""},
		{"CRLF", crlf, ""},
		{"blank lines", "\n" + strings.ReplaceAll(clean, "\n", "\n\n"), ""},
		{"BOM, CRLF and blank lines", mark + "\r\n" + crlf + "\r\n", ""},
		{"UTF-16LE", powerShell, ""},
		{"UTF-16BE", UTF16(mark+clean, binary.BigEndian), ""},
		{"UTF-16LE without BOM", UTF16(crlf, binary.LittleEndian), "UTF-16"},
		{"UTF-16BE without BOM", UTF16(clean, binary.BigEndian), "UTF-16"},
		{"UTF-16 cut short", powerShell[:len(powerShell)-1], "UTF-16"},
		{"UTF-16 with half a pair", powerShell + "\x3d\xd8", "UTF-16"},
		{"UTF-32LE", utf32(mark+clean, binary.LittleEndian), "UTF-32"},
		{"UTF-32BE", utf32(mark+clean, binary.BigEndian), "UTF-32"},
	} {
		switch got, err := read([]byte(form.content)); {
		case form.refusal == "" && (err != nil || fmt.Sprint(got) != want):
			t.Errorf("%s: %q, %v; want %q", form.name, fmt.Sprint(got), err, want)
		case !strings.Contains(fmt.Sprint(err), form.refusal):
			t.Errorf("%s: %q, %v; want an error that names %s", form.name, fmt.Sprint(got), err, form.refusal)
		}
	}
}
