package main

import (
	_ "embed"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

//go:embed suites.txt
var suitesText string

// test is a method of a class. JUnit may run it several times, with other arguments.
type test struct{ Class, Method string }

func (t test) String() string { return t.Class + "#" + t.Method }

// suite is a section of suites.txt. A plan fills in its tests.
type suite struct {
	name      string
	selectors []selector
	tests     []test
}

// selector is a line of a suite: the methods of a class that match.
type selector struct {
	class   string
	methods *regexp.Regexp
}

func (s selector) selects(t test) bool { return t.Class == s.class && s.methods.MatchString(t.Method) }

// shortSuite repeats tests of the others, so it runs only if it is named.
const shortSuite = "short"

func parseSuites(text string) (suites []suite, err error) {
	for _, line := range lines(text) {
		if name, ok := strings.CutPrefix(line, "["); ok {
			suites = append(suites, suite{name: strings.TrimSuffix(name, "]")})
			continue
		}
		class, pattern, some := strings.Cut(line, "#")
		if !some {
			pattern = ".*"
		}
		methods, err := regexp.Compile("^(" + pattern + ")$")
		if err != nil || len(suites) == 0 {
			return nil, fmt.Errorf("suites.txt: %q is not CLASS or CLASS#REGEXP below a [suite]", line)
		}
		last := &suites[len(suites)-1]
		last.selectors = append(last.selectors, selector{class, methods})
	}
	return suites, nil
}

// chooseSuites returns the suites with the given names, or all.
func chooseSuites(text, names string) (chosen []suite, err error) {
	all, err := parseSuites(text)
	if names == "" || err != nil {
		return slices.DeleteFunc(all, func(s suite) bool { return s.name == shortSuite }), err
	}
	for name := range strings.SplitSeq(names, ",") {
		i := slices.IndexFunc(all, func(s suite) bool { return s.name == name })
		if i < 0 {
			return nil, fmt.Errorf("suites.txt has no suite %q", name)
		}
		chosen = append(chosen, all[i])
	}
	return chosen, nil
}

// plan is what a run must run, and what it expects.
type plan struct {
	suites   []suite
	failures failures
}

// newPlan resolves the suites. list returns the tests that classes have.
func newPlan(suites []suite, f failures, list func(classes []string) ([]test, error)) (*plan, error) {
	classes := classesOf(suites)
	existing, err := list(classes)
	if err != nil {
		return nil, err
	}
	for t := range f {
		if slices.Contains(classes, t.Class) && !slices.Contains(existing, t) {
			return nil, fmt.Errorf("failures.txt lists %s, which does not exist", t)
		}
	}
	for i := range suites {
		if err := suites[i].resolve(existing); err != nil {
			return nil, err
		}
	}
	return &plan{suites, f}, nil
}

func classesOf(suites []suite) (classes []string) {
	for _, s := range suites {
		for _, line := range s.selectors {
			classes = append(classes, line.class)
		}
	}
	return distinct(classes)
}

func (s *suite) resolve(existing []test) error {
	for _, line := range s.selectors {
		found := slices.DeleteFunc(slices.Clone(existing), func(t test) bool { return !line.selects(t) })
		if len(found) == 0 {
			return fmt.Errorf("suites.txt lists %s#%s, but there is no such test", line.class, line.methods)
		}
		s.tests = append(s.tests, found...)
	}
	s.tests = distinct(s.tests)
	return nil
}

// tests returns each test once, in the order of the suites.
func (p *plan) tests() (all []test) {
	for _, s := range p.suites {
		all = append(all, s.tests...)
	}
	return distinct(all)
}

func distinct[T comparable](list []T) []T {
	seen := map[T]bool{}
	return slices.DeleteFunc(list, func(item T) bool {
		repeated := seen[item]
		seen[item] = true
		return repeated
	})
}
