package main

import (
	_ "embed"
	"fmt"
	"slices"
	"strings"
)

//go:embed failures.txt
var failuresText string

// The kinds of reasons. failures.txt explains them.
var kinds = []string{"difference", "plugin", "internals", "older", unsteady}

// unsteady is the only kind whose tests may also pass.
const unsteady = "unsteady"

// failure is a line of failures.txt: the cases of a test that have variant in their name.
type failure struct{ variant, kind string }

type failures map[test][]failure

func parseFailures(text string) (failures, error) {
	f, kind := failures{}, ""
	for _, line := range lines(text) {
		if word, reason, ok := strings.Cut(line, ": "); ok && slices.Contains(kinds, word) && reason != "" {
			kind = word
			continue
		}
		name, variant, _ := strings.Cut(line, " ")
		class, method, ok := strings.Cut(name, "#")
		if !ok || kind == "" {
			return nil, fmt.Errorf("failures.txt: %q is neither KIND: REASON nor a CLASS#METHOD below one", line)
		}
		t := test{class, method}
		f[t] = append(f[t], failure{variant, kind})
	}
	return f, nil
}

// kindOf returns why a case is expected to fail, or "" if it must pass.
func (f failures) kindOf(t test, c testCase) string {
	for _, listed := range f[t] {
		if strings.Contains(c.Name, listed.variant) {
			return listed.kind
		}
	}
	return ""
}

// failsUnlisted tells whether a result has a failure without a reason.
func (f failures) failsUnlisted(r result) bool {
	return slices.ContainsFunc(r.Cases, func(c testCase) bool { return c.Outcome == failed && f.kindOf(r.test, c) == "" })
}

// judge returns what in a result differs from the list.
func (f failures) judge(r result) (problems []string) {
	for _, c := range r.Cases {
		switch kind := f.kindOf(r.test, c); {
		case c.Outcome == failed && kind == "":
			problems = append(problems, fmt.Sprintf("%s %s fails: %s", r.test, c.Name, c.Message))
		case c.Outcome == passed && kind != "" && kind != unsteady:
			problems = append(problems, fmt.Sprintf("%s %s passes: take it out of failures.txt", r.test, c.Name))
		}
	}
	for _, listed := range f[r.test] {
		ran := func(c testCase) bool { return c.Outcome != skipped && strings.Contains(c.Name, listed.variant) }
		if !slices.ContainsFunc(r.Cases, ran) {
			problems = append(problems, fmt.Sprintf("%s %s did not run: take it out of failures.txt", r.test, listed.variant))
		}
	}
	return problems
}
