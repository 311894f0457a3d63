package main

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
)

// titles are the names of the sides in tables.
var titles = map[kind]string{
	kafka: "Kafka", kafkaFlush: "Kafka, flushing",
	ottla: "Ottla", floor: "floor", ottlaCached: "Ottla, page cache", floorCached: "floor, page cache", ottlaBefore: "Ottla before",
	ottlaAgain: "Ottla again",
}

// report prints the results.
func report(w io.Writer, format string, results []*result) error {
	list := rows(results)
	switch format {
	case "json":
		e := json.NewEncoder(w)
		e.SetIndent("", "  ")
		return e.Encode(list)
	case "markdown":
		_, err := io.WriteString(w, markdown(list))
		return err
	}
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, cells := range table(list, slices.Concat([]field{caseField}, figureFields(), []field{goalField})) {
		fmt.Fprintln(t, strings.Join(cells, "\t"))
	}
	return t.Flush()
}

// markdown returns up to four tables: the leading cases, their details, the other
// cases, and the targets.
func markdown(list []row) string {
	var tables []string
	add := func(has func(row) bool, fields ...field) {
		lines := table(slices.DeleteFunc(slices.Clone(list), func(x row) bool { return !has(x) }), fields)
		if len(lines) == 1 {
			return
		}
		var b strings.Builder
		last := ""
		for _, cells := range slices.Insert(lines, 1, slices.Repeat([]string{"---"}, len(lines[0]))) {
			if cells[0] == last {
				cells[0] = ""
			} else {
				last = cells[0]
			}
			fmt.Fprintf(&b, "| %s |\n", strings.Join(cells, " | "))
		}
		tables = append(tables, b.String())
	}
	byLoad, byCase := append([]field{loadField}, figureFields()...), append([]field{caseField}, figureFields()...)
	add(func(x row) bool { return x.defaults && !x.detail }, byLoad...)
	add(func(x row) bool { return x.defaults && x.detail }, byLoad...)
	add(func(x row) bool { return !x.defaults }, byCase...)
	add(func(x row) bool { return x.goals() != "" }, caseField, metricField, goalField)
	return strings.Join(tables, "\n")
}

// field is a column of a table. cell returns "" for a row without a value.
type field struct {
	title string
	cell  func(*row) string
}

var (
	caseField   = field{"case", func(x *row) string { return x.Case }}
	loadField   = field{"load", func(x *row) string { return x.About }}
	metricField = field{"figure", func(x *row) string { return x.Metric }}
	goalField   = field{"target", (*row).goals}
)

func figureFields() []field {
	of := func(k kind) field {
		return field{titles[k], func(x *row) string {
			if v, ok := x.Median[k]; ok {
				return figure(v)
			}
			return ""
		}}
	}
	return []field{
		metricField, of(kafka), of(kafkaFlush), of(ottla), {"Ottla is (range of rounds)", (*row).againstKafka}, of(floor), of(ottlaCached), of(floorCached),
		of(ottlaBefore), {"change", (*row).change}, {"noise", (*row).noise},
	}
}

// table returns the titles and then the cells of each row. It leaves out empty columns.
func table(list []row, fields []field) [][]string {
	lines := make([][]string, 1+len(list))
	for _, f := range fields {
		if !slices.ContainsFunc(list, func(x row) bool { return f.cell(&x) != "" }) {
			continue
		}
		lines[0] = append(lines[0], f.title)
		for i := range list {
			lines[1+i] = append(lines[1+i], f.cell(&list[i]))
		}
	}
	return lines
}

// againstKafka states a loss in the same way as a gain: as a factor above 1.
func (x *row) againstKafka() string {
	switch {
	case x.Ratio == 0 || x.detail:
		return ""
	case x.Ratio < 1:
		return spread{1 / x.Ratio, 1 / x.RatioHigh, 1 / x.RatioLow}.times("worse")
	}
	return spread{x.Ratio, x.RatioLow, x.RatioHigh}.times("better")
}

func (x *row) change() string {
	if r := x.ratio(ottla, ottlaBefore); r.Median > 0 {
		return r.times("before")
	}
	return ""
}

func (x *row) noise() string {
	if r := x.ratio(ottlaAgain, ottla); r.Median > 0 {
		return r.times("itself")
	}
	return ""
}

func (s spread) times(what string) string {
	return fmt.Sprintf("%s × %s (%s–%s)", figure(s.Median), what, figure(s.Low), figure(s.High))
}

// goals lists the targets of a row, and whether they are met.
func (x *row) goals() string {
	answer := map[bool]string{true: "yes", false: "no"}
	var all []string
	if x.Met != nil && len(x.Rounds[ottla]) > 0 {
		all = append(all, x.Goal+": "+answer[*x.Met])
	} else if x.Goal != "" {
		all = append(all, x.Goal)
	}
	sign := "≤"
	if x.higher {
		sign = "≥"
	}
	for _, v := range x.Targets {
		all = append(all, fmt.Sprintf("%s %s %g: %s", v.Ratio.times(titles[v.Side]), sign, v.Target, answer[v.Met]))
	}
	return strings.Join(all, "; ")
}

// figure prints a number with at least three digits.
func figure(v float64) string {
	switch {
	case v >= 100:
		digits := fmt.Sprintf("%.0f", v)
		for i := len(digits) - 3; i > 0; i -= 3 {
			digits = digits[:i] + "," + digits[i:]
		}
		return digits
	case v >= 10:
		return fmt.Sprintf("%.1f", v)
	}
	return fmt.Sprintf("%.2f", v)
}
