// Package textfile reads the text that users hand over, however an editor, a shell or a
// spreadsheet has saved it. The result is that of the clean file, or an error with the cause.
//
// Start at Decode for a whole file and at Lines for a stream. ParseJSON, Values and ParseCSV
// build on them. Errors name the line; the caller opens the file and adds its name.
package textfile

import (
	"bytes"
	"fmt"
	"io"
	"unicode/utf8"

	"golang.org/x/text/transform"
)

const byteOrderMark = "\ufeff"

// Decode converts UTF-16 to UTF-8, drops byte order marks and ends lines with LF. Other bytes
// that are not UTF-8 stay, for a parser that allows them in comments.
func Decode(content []byte) ([]byte, error) {
	text, _, err := transform.Bytes(newDecoder(), content)
	if err != nil {
		return nil, atLine(1+newlines(text), err)
	}
	if i := bytes.IndexByte(text, 0); i >= 0 {
		return nil, atLine(1+newlines(text[:i]), ErrNUL)
	}
	lineEnd := "\r\n"
	if newlines(text) == 0 {
		lineEnd = "\r" // spreadsheets on macOS
	}
	text = bytes.ReplaceAll(text, []byte(lineEnd), []byte("\n"))
	text = bytes.ReplaceAll(text, []byte("\n"+byteOrderMark), []byte("\n")) // files joined by cat
	return bytes.TrimPrefix(text, []byte(byteOrderMark)), nil
}

// DecodeUnicode is Decode for formats that must be Unicode. It refuses other bytes, because
// nothing tells their code page.
func DecodeUnicode(content []byte) ([]byte, error) {
	text, err := Decode(content)
	number := 0
	for line := range bytes.Lines(text) {
		number++
		if !utf8.Valid(line) {
			return nil, atLine(number, ErrNotUTF8)
		}
	}
	return text, err
}

// Password returns the text of a password file without the line ends around it.
func Password(content []byte) (string, error) {
	text, err := DecodeUnicode(content)
	return string(bytes.Trim(text, "\r\n")), err
}

// ReadAll returns the bytes of a stream as they are. More than limit are an error.
func ReadAll(in io.Reader, limit int) ([]byte, error) {
	content, err := io.ReadAll(io.LimitReader(in, int64(limit)+1))
	if len(content) > limit {
		return nil, fmt.Errorf("the input is longer than %d bytes", limit)
	}
	return content, err
}

func newlines(text []byte) int { return bytes.Count(text, []byte("\n")) }

func atLine(line int, err error) error { return fmt.Errorf("line %d: %w", line, err) }
