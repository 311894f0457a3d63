package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

// event is a line of go test -json. See `go doc test2json`.
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64 // seconds
}

// outputs has the output of a package's failed and unfinished tests by their names, and its own under "".
type outputs map[string][]byte

// report prints a line for each package, and the output of failures at the end.
type report struct {
	out   io.Writer
	began time.Time

	mu       sync.Mutex
	partial  []byte             // the beginning of the next line
	running  map[string]outputs // by package
	results  map[string]int     // tests and subtests by action
	failures bytes.Buffer       // their output
	failed   bytes.Buffer       // their names
	times    bytes.Buffer
}

func newReport(out io.Writer) *report {
	return &report{out: out, began: time.Now(), running: map[string]outputs{}, results: map[string]int{}}
}

// Write takes the output of go test -json.
func (r *report) Write(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.partial = append(r.partial, p...)
	end := bytes.LastIndexByte(r.partial, '\n') + 1
	for line := range bytes.Lines(r.partial[:end]) {
		var e event
		if json.Unmarshal(line, &e) != nil {
			e = event{Action: "build-output", Output: string(line)}
		}
		r.add(e)
	}
	r.partial = r.partial[end:]
	return len(p), nil
}

func (r *report) add(e event) {
	switch e.Action {
	case "build-output":
		r.failures.WriteString(e.Output)
	case "output":
		if r.running[e.Package] == nil {
			r.running[e.Package] = outputs{}
		}
		if o := r.running[e.Package]; !strings.HasPrefix(e.Output, "=== ") {
			o[e.Test] = append(o[e.Test], e.Output...)
		}
	case "pass", "fail", "skip":
		if e.Test == "" {
			r.endPackage(e)
		} else {
			r.endTest(e)
		}
	}
}

func (r *report) endTest(e event) {
	r.results[e.Action]++
	fmt.Fprintf(&r.times, "%7.2f s  %s %s\n", e.Elapsed, e.Package, e.Test)
	if e.Action == "fail" {
		fmt.Fprintln(&r.failed, "failed:", e.Package, e.Test)
	} else {
		delete(r.running[e.Package], e.Test)
	}
}

func (r *report) endPackage(e event) {
	left := r.running[e.Package]
	delete(r.running, e.Package)
	switch e.Action {
	case "pass":
		fmt.Fprintf(r.out, "ok  \t%s\t%.1fs\n", e.Package, e.Elapsed)
	case "fail":
		fmt.Fprintf(r.out, "FAIL\t%s\t%.1fs\n", e.Package, e.Elapsed)
		// After a crash or a timeout the cause is in a test that has no result.
		for _, test := range slices.Sorted(maps.Keys(left)) {
			fmt.Fprintf(&r.failures, "\n=== FAIL: %s %s\n%s", e.Package, test, left[test])
		}
		fmt.Fprintln(&r.failed, "failed:", e.Package)
	}
}

func (r *report) printStatus() {
	r.mu.Lock()
	defer r.mu.Unlock()
	doing := "compiling"
	if len(r.running) > 0 {
		doing = "running " + strings.Join(slices.Sorted(maps.Keys(r.running)), ", ")
	}
	fmt.Fprintf(r.out, "... \t%v, %d tests so far; %s\n", r.elapsed(), r.results["pass"]+r.results["fail"], doing)
}

func (r *report) printSummary() {
	fmt.Fprintf(r.out, "%s\n%s", &r.failures, &r.failed)
	fmt.Fprintf(r.out, "tests: %d passed, %d failed, %d skipped in %v\n", r.results["pass"], r.results["fail"], r.results["skip"], r.elapsed())
}

func (r *report) elapsed() time.Duration { return time.Since(r.began).Round(time.Second) }
