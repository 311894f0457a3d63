package console

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
)

// tableData is a whole table.
type tableData struct {
	heads   []string
	numeric []bool
	rows    [][]cell
}

// newTableData takes the names of the columns. "#" marks a column of numbers.
func newTableData(heads ...string) *tableData {
	d := &tableData{}
	for _, head := range heads {
		name, numeric := strings.CutPrefix(head, "#")
		d.heads, d.numeric = append(d.heads, name), append(d.numeric, numeric)
	}
	return d
}

// add adds a row with a cell for each column.
func (d *tableData) add(row ...cell) {
	for i := range row {
		row[i].Numeric = d.numeric[i]
	}
	d.rows = append(d.rows, row)
}

// dropEmptyColumns looks at all rows, so that a table keeps its columns from page to page.
func (d *tableData) dropEmptyColumns() {
	for i := len(d.heads) - 1; i > 0; i-- {
		if slices.ContainsFunc(d.rows, func(row []cell) bool { return !row[i].isEmpty() }) {
			continue
		}
		d.heads, d.numeric = slices.Delete(d.heads, i, i+1), slices.Delete(d.numeric, i, i+1)
		for j, row := range d.rows {
			d.rows[j] = slices.Delete(row, i, i+1)
		}
	}
}

// table is the part of a tableData that the parameters q, sort and from
// select.
type table struct {
	Names []string
	Heads []cell
	Rows  [][]cell
	// Range says which rows are shown, if not all are.
	Range string
	Pages []link
}

const (
	pageRows = 100
	// resultRows is for the result of an action, which has no second page.
	resultRows = 2000
	maxCell    = 2 << 10
)

func (v *visit) table(d *tableData) block {
	if v.r.Method == http.MethodGet { // in the preview of an action, an empty column is news
		d.dropEmptyColumns()
	}
	order := v.r.Form.Get("sort")
	t := &table{Names: d.heads}
	for i, name := range d.heads {
		head := cell{Text: name, URL: v.with("sort", name), Numeric: d.numeric[i]}
		switch order {
		case "":
		case name:
			head.Text, head.URL = name+" ↑", v.with("sort", "-"+name)
		case "-" + name:
			head.Text += " ↓"
		}
		if name == "" {
			head = cell{}
		}
		t.Heads = append(t.Heads, head)
	}
	t.Rows = v.window(t, d.selected(v.r.Form.Get("q"), order))
	return block{Table: t}
}

// window returns the rows of the requested page, and links t to its neighbours.
func (v *visit) window(t *table, rows [][]cell) [][]cell {
	size := pageRows
	if v.r.Method == http.MethodPost {
		size = resultRows
	}
	if len(rows) <= size {
		return rows
	}
	from, _ := strconv.Atoi(v.r.Form.Get("from")) // 0 if it is missing
	from = max(0, min(from, len(rows)-1))
	until := min(from+size, len(rows))
	t.Range = fmt.Sprintf("%d–%d of %d", from+1, until, len(rows))
	if from > 0 {
		t.Pages = append(t.Pages, link{Text: "Previous", URL: v.with("from", strconv.Itoa(from-size))})
	}
	if until < len(rows) {
		t.Pages = append(t.Pages, link{Text: "Next", URL: v.with("from", strconv.Itoa(until))})
	}
	return rows[from:until]
}

// with returns the URL of this page with one other parameter. The result of an
// action has no URL.
func (v *visit) with(parameter, value string) string {
	if v.r.Method == http.MethodPost {
		return ""
	}
	query := maps.Clone(v.r.Form)
	query.Del("from")
	query.Set(parameter, value)
	return v.r.URL.Path + "?" + query.Encode()
}

// selected returns the rows in which a cell contains text, in any case. They are sorted
// by the column that order names; after a "-" in descending order.
func (d *tableData) selected(text, order string) [][]cell {
	text = strings.ToLower(text)
	rows := slices.DeleteFunc(slices.Clone(d.rows), func(row []cell) bool {
		return !slices.ContainsFunc(row, func(c cell) bool {
			return !c.isControl() && strings.Contains(strings.ToLower(c.Text), text) || strings.Contains(c.Number, text)
		})
	})
	name, descending := strings.CutPrefix(order, "-")
	column := slices.Index(d.heads, name)
	if column < 0 || name == "" {
		return rows
	}
	slices.SortStableFunc(rows, func(x, y []cell) int {
		if descending {
			x, y = y, x
		}
		if d.numeric[column] {
			return cmp.Compare(x[column].value, y[column].value)
		}
		return strings.Compare(x[column].Text, y[column].Text)
	})
	return rows
}
