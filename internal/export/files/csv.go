package files

import (
	"bufio"
	"encoding/hex"
	"io"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"

	"ottla/internal/schemaregistry/column"
)

// csvWriter gives each member of a struct its own column, and writes lists and maps as JSON.
// It quotes all text, which encoding/csv cannot: so an empty string differs from null.
type csvWriter struct {
	out  *bufio.Writer
	root *column.Field
	// marked counts the cells that have got an apostrophe.
	marked *atomic.Int64
}

func newCSVWriter(out io.Writer, root *column.Field) *csvWriter {
	w := &csvWriter{out: bufio.NewWriterSize(out, bufferBytes), root: root, marked: new(atomic.Int64)}
	_ = w.writeLine(appendHeads(nil, "", root)) // the buffer keeps its error
	return w
}

func (w *csvWriter) Write(row []column.Value) error {
	return w.writeLine(w.appendCells(w.out.AvailableBuffer(), w.root, column.ItemsValue(row)))
}

// writeLine takes cells that each end with a comma.
func (w *csvWriter) writeLine(cells []byte) error {
	cells[len(cells)-1] = '\n'
	_, err := w.out.Write(cells)
	return err
}

func (w *csvWriter) Close() error { return w.flush() }

func (w *csvWriter) flush() error { return w.out.Flush() }

func (w *csvWriter) fork(awaitTurn func() error) rowWriter {
	return &csvWriter{bufio.NewWriterSize(inTurn{w.out, awaitTurn}, forkBytes), w.root, w.marked}
}

func appendHeads(dst []byte, prefix string, parent *column.Field) []byte {
	for _, f := range parent.Fields {
		if f.Kind == column.Struct {
			dst = appendHeads(dst, prefix+f.Name+".", f)
		} else {
			dst = append(appendText(dst, prefix+f.Name), ',')
		}
	}
	return dst
}

func (w *csvWriter) appendCells(dst []byte, f *column.Field, v column.Value) []byte {
	switch {
	case f.Kind == column.Struct:
		for i, member := range f.Fields {
			var item column.Value
			if v.Valid {
				item = v.Items[i]
			}
			dst = w.appendCells(dst, member, item)
		}
		return dst
	case !v.Valid:
	case f.Kind == column.String:
		text := string(v.Bytes)
		if hasFormula(text) {
			w.marked.Add(1)
		}
		dst = appendText(dst, text)
	case f.Kind == column.JSON || f.Nested():
		dst = appendText(dst, escapeFormulas(string(appendJSON(nil, f, v))))
	case f.Kind == column.Binary: // as PostgreSQL does; base64 can begin with +
		dst = hex.AppendEncode(append(dst, `\x`...), v.Bytes)
	default:
		dst = appendScalar(dst, f, v)
	}
	return append(dst, ',')
}

func appendText(dst []byte, text string) []byte {
	dst = append(dst, '"')
	dst = append(dst, strings.ReplaceAll(NoFormula(text), `"`, `""`)...)
	return append(dst, '"')
}

// formula finds where a spreadsheet may begin a cell with a formula. One that splits at
// semicolons or tabs does not see the quotes of the row, so a line end splits too.
var formula = regexp.MustCompile(`(^|[;\t\r\n])([ "]*[=+\-@])`)

// hasFormula spares most texts the regular expression.
func hasFormula(text string) bool {
	suspect := strings.ContainsAny(text, ";\t\r\n") || strings.IndexAny(text, ` "=+-@`) == 0
	if !suspect || !formula.MatchString(text) {
		return false
	}
	_, err := strconv.ParseFloat(text, 64)
	return err != nil
}

// NoFormula keeps a spreadsheet from executing a text.
func NoFormula(text string) string {
	if !hasFormula(text) {
		return text
	}
	return formula.ReplaceAllString(text, "$1'$2")
}

// escapeFormulas does that for compact JSON, and keeps its meaning.
func escapeFormulas(text string) string {
	if !hasFormula(text) {
		return text
	}
	return formula.ReplaceAllStringFunc(text, func(found string) string {
		last := len(found) - 1
		return found[:last] + `\u00` + hex.EncodeToString([]byte(found[last:]))
	})
}
