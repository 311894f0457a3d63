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

// progress is that of one package.
type progress struct {
	// outputs has those of the failed and unfinished tests by their names, and the package's own under "".
	outputs map[string][]byte
	// started has the tests that run, and do not wait for their turn.
	started map[string]bool
	// crashed tells that all further output is the package's. go test ascribes it to the last test, even one that has passed.
	crashed bool
}

func (p *progress) add(test, line string) {
	p.crashed = p.crashed || strings.HasPrefix(line, "panic: ") || strings.HasPrefix(line, "fatal error: ")
	switch {
	case p.crashed:
		p.outputs[""] = append(p.outputs[""], line...)
	case strings.HasPrefix(line, "=== PAUSE"):
		delete(p.started, test)
	case strings.HasPrefix(line, "=== RUN"), strings.HasPrefix(line, "=== CONT"):
		p.started[test] = true
	case !strings.HasPrefix(line, "=== "):
		p.outputs[test] = append(p.outputs[test], line...)
	}
}

// report prints a line for each package, and the output of failures at the end.
type report struct {
	out   io.Writer
	began time.Time

	mu       sync.Mutex
	partial  []byte               // the beginning of the next line
	running  map[string]*progress // by package
	results  map[string]int       // tests and subtests by action
	failures bytes.Buffer         // their output
	failed   bytes.Buffer         // their names
	times    bytes.Buffer
}

func newReport(out io.Writer) *report {
	return &report{out: out, began: time.Now(), running: map[string]*progress{}, results: map[string]int{}}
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
		r.of(e.Package).add(e.Test, e.Output)
	case "pass", "fail", "skip":
		if e.Test == "" {
			r.endPackage(e)
		} else {
			r.endTest(e)
		}
	}
}

func (r *report) of(name string) *progress {
	if r.running[name] == nil {
		r.running[name] = &progress{outputs: map[string][]byte{}, started: map[string]bool{}}
	}
	return r.running[name]
}

func (r *report) endTest(e event) {
	delete(r.of(e.Package).started, e.Test)
	r.results[e.Action]++
	fmt.Fprintf(&r.times, "%7.2f s  %s %s\n", e.Elapsed, e.Package, e.Test)
	if e.Action == "fail" {
		fmt.Fprintln(&r.failed, "failed:", e.Package, e.Test)
	} else {
		delete(r.of(e.Package).outputs, e.Test)
	}
}

func (r *report) endPackage(e event) {
	left := r.of(e.Package)
	delete(r.running, e.Package)
	switch e.Action {
	case "pass":
		fmt.Fprintf(r.out, "ok  \t%s\t%.1fs\n", e.Package, e.Elapsed)
	case "fail":
		fmt.Fprintf(r.out, "FAIL\t%s\t%.1fs\n", e.Package, e.Elapsed)
		for _, test := range slices.Sorted(maps.Keys(left.outputs)) {
			fmt.Fprintf(&r.failures, "\n=== FAIL: %s %s\n%s", e.Package, test, left.outputs[test])
		}
		for _, test := range slices.Sorted(maps.Keys(left.started)) {
			fmt.Fprintln(&r.failed, "unfinished:", e.Package, test)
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
