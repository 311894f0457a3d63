package main

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const (
	someSuites   = "[all]\nC\n[short]\nC#good"
	someFailures = "difference: why\nC#bad [2]\nunsteady: why\nC#racy"
)

var good, bad, racy = test{"C", "good"}, test{"C", "bad"}, test{"C", "racy"}

func attempt(t test, build string, outcomes ...string) result {
	r := result{test: t, Build: build}
	for i, outcome := range outcomes {
		r.Cases = append(r.Cases, testCase{Name: []string{"[1]", "[2]"}[i], Outcome: outcome})
	}
	return r
}

func planOf(suitesText string, existing ...test) (*plan, error) {
	suites, _ := chooseSuites(suitesText, "")
	f, _ := parseFailures(someFailures)
	return newPlan(suites, f, func([]string) ([]test, error) { return existing, nil })
}

// resumed stores attempts, and reads them as a later run of the build "new" does.
func resumed(t *testing.T, reuse bool, attempts ...result) *results {
	file := filepath.Join(t.TempDir(), "results")
	first, _ := openResults(file, true)
	for _, r := range attempts {
		first.add(r)
	}
	s, err := openResults(file, false)
	if err != nil {
		t.Fatal(err)
	}
	s.choose("new", func(result) bool { return reuse })
	return s
}

func TestVerdict(t *testing.T) {
	passes, fails := attempt(good, "new", passed), attempt(good, "new", failed)
	listed, either := attempt(bad, "new", passed, failed), attempt(racy, "new", passed)
	for name, c := range map[string]struct {
		attempts     []result
		reuse, green bool
		says         string
	}{
		"as listed":              {[]result{passes, listed, either}, false, true, "0 results are not"},
		"a new failure":          {[]result{fails, listed, either}, false, false, "C#good [1] fails"},
		"another variant fails":  {[]result{passes, attempt(bad, "new", failed, failed), either}, false, false, "C#bad [1] fails"},
		"a listed test passes":   {[]result{passes, attempt(bad, "new", passed, passed), either}, false, false, "C#bad [2] passes"},
		"a listed case is gone":  {[]result{passes, attempt(bad, "new", passed), either}, false, false, "C#bad [2] did not run"},
		"a second attempt":       {[]result{fails, passes, listed, either}, false, true, "second attempt\n  C#good"},
		"an interrupted run":     {[]result{listed, either}, false, false, "C#good has not run"},
		"another build":          {[]result{attempt(good, "old", passed), listed, either}, false, false, "C#good has not run"},
		"another build, reused":  {[]result{attempt(good, "old", passed), listed, either}, true, true, "NOT A RUN OF ONE BUILD: 1 of 3"},
		"this build comes first": {[]result{fails, attempt(good, "old", passed), listed, either}, true, false, "C#good [1] fails"},
		"nothing has passed":     {[]result{attempt(good, "new", skipped), attempt(bad, "new", skipped, failed), attempt(racy, "new", failed)}, false, false, "no test of"},
	} {
		p, err := planOf(someSuites, good, bad, racy)
		if err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		err = report(&out, p, resumed(t, c.reuse, c.attempts...), "new")
		if (err == nil) != c.green || !strings.Contains(out.String(), c.says) {
			t.Errorf("%s: %v\n%s", name, err, &out)
		}
	}
}

func TestOnlyANewFailureIsRetriedAndOnlyOnce(t *testing.T) {
	f, _ := parseFailures(someFailures)
	s := resumed(t, false, attempt(good, "new", failed), attempt(bad, "new", passed, passed))
	if !s.needsRetry(good, f) || s.needsRetry(bad, f) {
		t.Errorf("the failure is retried: %t, the pass: %t", s.needsRetry(good, f), s.needsRetry(bad, f))
	}
	s.add(attempt(good, "new", failed))
	if s.needsRetry(good, f) {
		t.Error("a third attempt")
	}
}

func TestListedTestsMustExist(t *testing.T) {
	if _, err := planOf(someSuites, good, racy); err == nil || !strings.Contains(err.Error(), "C#bad") {
		t.Errorf("a listed failure is gone: %v", err)
	}
	if _, err := planOf("[all]\nC\nD", good, bad, racy); err == nil || !strings.Contains(err.Error(), "D#") {
		t.Errorf("a class is gone: %v", err)
	}
}

func TestEachListedFailureIsInASuite(t *testing.T) {
	suites, err := chooseSuites(suitesText, "")
	if err != nil {
		t.Fatal(err)
	}
	f, err := parseFailures(failuresText)
	if err != nil {
		t.Fatal(err)
	}
	for listed := range f {
		has := func(s suite) bool {
			return slices.ContainsFunc(s.selectors, func(line selector) bool { return line.selects(listed) })
		}
		if !slices.ContainsFunc(suites, has) {
			t.Errorf("no suite has %s", listed)
		}
	}
}
