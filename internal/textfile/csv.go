package textfile

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

// Row is a row of data, with its cells by the names of their columns.
type Row struct {
	Line  int
	Cells map[string]string
}

// ParseCSV reads a table whose rows have numbers, separated by commas, semicolons or tabs. It
// skips empty rows. It also skips a title, and tells skipped of each such line, which may be a
// broken row. A header gives the order of the columns. Without one, a row has the layout of its
// length. The first layout has the required columns, the last has all.
func ParseCSV(content []byte, skipped func(line int), layouts ...[]string) (rows []Row, _ error) {
	text, err := DecodeUnicode(content)
	if err != nil {
		return nil, err
	}
	required, all := layouts[0], layouts[len(layouts)-1]
	r := csv.NewReader(bytes.NewReader(text))
	r.Comma, r.FieldsPerRecord = separator(text, len(required)), -1
	r.TrimLeadingSpace = r.Comma != '\t'
	for began := false; ; {
		cells, err := r.Read()
		if errors.Is(err, io.EOF) {
			return rows, nil
		} else if err != nil {
			return nil, err
		}
		line, _ := r.FieldPos(0)
		cells = trimCells(cells)
		header, err := parseHeader(cells, required, all)
		i := slices.IndexFunc(layouts, func(names []string) bool { return len(names) == len(cells) })
		switch {
		case err != nil:
			return nil, atLine(line, err)
		case header != nil:
			layouts, began = [][]string{header}, true
		case len(cells) == 0:
		case !began && len(cells) < len(required) && isTitle(cells):
			skipped(line)
		case i < 0:
			return nil, fmt.Errorf("line %d is not %s", line, strings.Join(layouts[0], string(r.Comma)))
		default:
			row := Row{line, map[string]string{}}
			for column, name := range layouts[i] {
				row.Cells[name] = cells[column]
			}
			rows, began = append(rows, row), true
		}
	}
}

const separators = ",;\t"

// separator returns the one that splits most lines into enough columns. A wrong one cannot go
// unnoticed: a line that it does not split is refused, or is reported as a title.
func separator(text []byte, columns int) rune {
	best, most := ',', 0
	for _, c := range separators {
		n := 0
		for line := range bytes.Lines(text) {
			if bytes.Count(line, []byte{byte(c)}) >= columns-1 {
				n++
			}
		}
		if n > most {
			best, most = c, n
		}
	}
	return best
}

// trimCells drops the space around cells, and the empty cells that fill up a row.
func trimCells(cells []string) []string {
	used := 0
	for i := range cells {
		if cells[i] = strings.TrimSpace(cells[i]); cells[i] != "" {
			used = i + 1
		}
	}
	return cells[:used]
}

func isNumber(text string) bool { return text != "" && strings.Trim(text, "0123456789") == "" }

// isTitle tells a title from a row of data that lacks a cell or has other separators.
func isTitle(cells []string) bool {
	text := strings.Join(cells, ",")
	if words := strings.Fields(text); len(words) > 2 && isNumber(strings.Join(words[len(words)-2:], "")) {
		return false
	}
	return !slices.ContainsFunc(strings.FieldsFunc(text, func(c rune) bool { return strings.ContainsRune(separators, c) }), isNumber)
}

// parseHeader returns the names of the columns, or nil if the row is no header.
func parseHeader(cells, required, all []string) (names []string, _ error) {
	for _, cell := range cells {
		names = append(names, strings.ToLower(cell))
	}
	isKnown := func(name string) bool { return slices.Contains(all, name) }
	if len(names) < len(required) || slices.ContainsFunc(names, isNumber) || !slices.ContainsFunc(names, isKnown) {
		return nil, nil
	}
	for i, name := range names {
		switch {
		case name == "": // a margin, or the numbers of the rows
		case !isKnown(name):
			return nil, Unknown("column", cells[i], all)
		case slices.Contains(names[:i], name):
			return nil, fmt.Errorf("the column %s is given twice", name)
		}
	}
	for _, name := range required {
		if !slices.Contains(names, name) {
			return nil, fmt.Errorf("the column %s is missing", name)
		}
	}
	return names, nil
}
