// Conformance runs Apache Kafka's published integration tests against Ottla:
//
//	make conformance SUITES=groups,share
//
// suites.txt names the tests, and failures.txt those that must fail, each with its reason.
// The Java code in adapter/ puts an ottla process in the place of each server that a test
// starts. Start reading at run, and for the adapter at Agent.java.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

type options struct {
	ottla, jars, dir string
	suites           string
	parallel         int
	fresh, reuse     bool
	retry            bool
}

func main() {
	var o options
	flag.StringVar(&o.ottla, "ottla", "../ottla", "the `program` to test")
	flag.StringVar(&o.jars, "jars", "../.peers/conformance", "the `folder` with the jars of pom.xml")
	flag.StringVar(&o.dir, "dir", "../.conformance", "the `folder` for results and logs; a run continues the results that it finds")
	flag.StringVar(&o.suites, "suites", "", "the `names` of suites, with commas (default all)")
	flag.IntVar(&o.parallel, "parallel", 8, "the `number` of tests that run side by side")
	flag.BoolVar(&o.fresh, "fresh", false, "forget all earlier results")
	flag.BoolVar(&o.reuse, "reuse", false, "keep the expected results of other builds, and run only the rest")
	flag.BoolVar(&o.retry, "retry", true, "run a test that fails unexpectedly once more, alone")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, o)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "conformance:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, o options) error {
	suites, err := chooseSuites(suitesText, o.suites)
	if err != nil {
		return err
	}
	failures, err := parseFailures(failuresText)
	if err != nil {
		return err
	}
	java, err := newJVM(ctx, o)
	if err != nil {
		return err
	}
	defer java.close()
	p, err := newPlan(suites, failures, func(classes []string) ([]test, error) { return java.list(ctx, classes) })
	if err != nil {
		return err
	}
	results, err := openResults(filepath.Join(o.dir, "results.jsonl"), o.fresh)
	if err != nil {
		return err
	}
	results.choose(java.build, func(r result) bool { return o.reuse && len(failures.judge(r)) == 0 })
	err = runMissing(ctx, o, java, p, results)
	return errors.Join(err, report(os.Stdout, p, results, java.build))
}

// runMissing runs the tests without a result side by side, and then retries.
func runMissing(ctx context.Context, o options, java *jvm, p *plan, results *results) error {
	record := func(r result) error {
		for _, problem := range p.failures.judge(r) {
			fmt.Println("unexpected:", problem)
		}
		return results.add(r)
	}
	missing := slices.DeleteFunc(p.tests(), results.has)
	fmt.Printf("%d of %d methods have a result in %s\n", len(p.tests())-len(missing), len(p.tests()), o.dir)
	if err := java.run(ctx, missing, o.parallel, record); err != nil || !o.retry {
		return err
	}
	failed := slices.DeleteFunc(p.tests(), func(t test) bool { return !results.needsRetry(t, p.failures) })
	return java.run(ctx, failed, 1, record)
}

// lines returns the lines of a list without comments and empty ones.
func lines(text string) (kept []string) {
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			kept = append(kept, line)
		}
	}
	return kept
}
