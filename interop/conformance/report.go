package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
)

// unlisted is the column of failures without a reason.
const unlisted = "unlisted"

var columns = slices.Concat([]string{passed}, kinds, []string{unlisted, skipped})

// tally counts the cases of some tests by column, and collects what a reader must know of them.
type tally struct {
	cases                    map[string]int
	problems, retried, other []string
}

func newTally(tests []test, f failures, s *results, build string) *tally {
	sum := &tally{cases: map[string]int{}}
	for _, t := range tests {
		if !s.has(t) {
			sum.problems = append(sum.problems, t.String()+" has not run")
			continue
		}
		attempts := s.attempts[t]
		last := attempts[len(attempts)-1]
		sum.add(last, f)
		if len(attempts) > 1 && !f.failsUnlisted(last) && f.failsUnlisted(attempts[0]) {
			sum.retried = append(sum.retried, t.String())
		}
		if last.Build != build {
			sum.other = append(sum.other, t.String())
		}
	}
	return sum
}

func (sum *tally) add(r result, f failures) {
	sum.problems = append(sum.problems, f.judge(r)...)
	for _, c := range r.Cases {
		if c.Outcome == failed {
			sum.cases[cmp.Or(f.kindOf(r.test, c), unlisted)]++
		} else {
			sum.cases[c.Outcome]++
		}
	}
}

func (sum *tally) row(name string) string {
	cells := []string{name}
	for _, column := range columns {
		cells = append(cells, strconv.Itoa(sum.cases[column]))
	}
	return strings.Join(cells, "\t")
}

// report prints the outcome of a run, and returns an error unless it is what the plan expects.
func report(w io.Writer, p *plan, s *results, build string) error {
	all := newTally(p.tests(), p.failures, s, build)
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "suite\t"+strings.Join(columns, "\t"))
	for _, suite := range p.suites {
		sum := newTally(suite.tests, p.failures, s, build)
		fmt.Fprintln(table, sum.row(suite.name))
		if sum.cases[passed] == 0 {
			all.problems = append(all.problems, "no test of the suite "+suite.name+" has passed")
		}
	}
	fmt.Fprintln(table, all.row("all"))
	if err := table.Flush(); err != nil {
		return err
	}
	printList(w, "methods passed only at the second attempt", all.retried)
	printList(w, "results are not as expected", all.problems)
	if len(all.other) > 0 {
		fmt.Fprintf(w, "NOT A RUN OF ONE BUILD: %d of %d methods have the result of another build\n", len(all.other), len(p.tests()))
	}
	if len(all.problems) > 0 || all.cases[passed] == 0 {
		return errors.New("the run has failed")
	}
	return nil
}

// maxListed bounds a list of the report, which names each test of an interrupted run.
const maxListed = 100

func printList(w io.Writer, title string, items []string) {
	fmt.Fprintln(w, len(items), title)
	for _, item := range items[:min(len(items), maxListed)] {
		fmt.Fprintln(w, " ", item)
	}
}
