package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"slices"
)

// The outcomes of a case. A case is skipped if Kafka disabled it, or if it passed without a node.
const (
	passed  = "passed"
	failed  = "failed"
	skipped = "skipped"
)

// testCase is one invocation of a test. Counts are of cases.
type testCase struct {
	Name, Outcome string
	Millis        int
	Message       string `json:",omitempty"`
}

// result is one attempt of a test, and a line of the file of results.
type result struct {
	test
	// Build identifies the program, the adapter and the jars.
	Build string
	Cases []testCase
}

// results are the attempts of each test, oldest first. The last one counts.
type results struct {
	file     string
	attempts map[test][]result
}

func openResults(file string, fresh bool) (*results, error) {
	s := &results{file, map[test][]result{}}
	if fresh {
		return s, os.WriteFile(file, nil, 0o644)
	}
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	for line := range bytes.Lines(text) {
		var r result
		if json.Unmarshal(line, &r) == nil { // the test of a torn line runs again
			s.attempts[r.test] = append(s.attempts[r.test], r)
		}
	}
	return s, err
}

// choose keeps the attempts of a build. A test without any keeps those of the
// build that ran it last, if its result is reusable.
func (s *results) choose(build string, reusable func(result) bool) {
	for t, all := range s.attempts {
		kept, last := build, all[len(all)-1]
		if !slices.ContainsFunc(all, func(r result) bool { return r.Build == build }) && reusable(last) {
			kept = last.Build
		}
		s.attempts[t] = slices.DeleteFunc(all, func(r result) bool { return r.Build != kept })
	}
}

func (s *results) add(r result) error {
	s.attempts[r.test] = append(s.attempts[r.test], r)
	f, err := os.OpenFile(s.file, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	return errors.Join(json.NewEncoder(f).Encode(r), f.Close())
}

func (s *results) has(t test) bool { return len(s.attempts[t]) > 0 }

// needsRetry tells whether a test has failed unexpectedly in its only attempt.
func (s *results) needsRetry(t test, f failures) bool {
	return len(s.attempts[t]) == 1 && f.failsUnlisted(s.attempts[t][0])
}
