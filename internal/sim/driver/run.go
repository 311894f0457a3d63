package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"ottla/internal/sim/plan"
)

// hangTimeout ends a worker that loops for ever. A run takes seconds of CPU, but `make test-long`
// leaves it only what the other steps do not use.
const hangTimeout = 20 * time.Minute

var crashLine = regexp.MustCompile(`(?m)^(panic|fatal error|SIGQUIT): .*`)

// outcome is a finished run.
type outcome struct {
	plan.Result
	plan plan.Plan
	log  []byte
	cpu  time.Duration
	// ended means that SIGINT or SIGTERM ended the worker. The run does not count.
	ended bool
}

// run runs a plan in a process of its own, so that no pool or cache of an
// earlier run changes it. A worker without a result has violated "crash".
func (d *driver) run(p plan.Plan) outcome { return d.runWith(p, "GOGC=200") }

func (d *driver) runWith(p plan.Plan, collector string) outcome {
	ctx, cancel := context.WithTimeout(context.Background(), hangTimeout)
	defer cancel()
	var in, out, log bytes.Buffer
	cmd := exec.CommandContext(ctx, d.worker, "-v="+strconv.FormatBool(d.verbose))
	if d.profiles != "" {
		cmd.Args = append(cmd.Args, "-cpuprofile", filepath.Join(d.profiles, fmt.Sprint(p.Seed, ".pprof")))
	}
	cmd.Stdin, cmd.Stdout, cmd.Stderr = &in, &out, &log
	cmd.Env = []string{"GOMAXPROCS=1", collector, "GODEBUG=asyncpreemptoff=1,gcshrinkstackoff=1", "TZ=UTC"}
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGQUIT) }
	cmd.WaitDelay = 10 * time.Second
	o := outcome{plan: p}
	err := json.NewEncoder(&in).Encode(p)
	if err == nil {
		err = cmd.Run()
	}
	if err == nil {
		err = json.Unmarshal(out.Bytes(), &o.Result)
	}
	if o.log = log.Bytes(); err != nil {
		o.Violated, o.Detail = "crash", fmt.Sprintf("%s (%v)", crashLine.Find(o.log), err)
	}
	if state := cmd.ProcessState; state != nil {
		o.cpu = state.UserTime() + state.SystemTime()
		status, _ := state.Sys().(syscall.WaitStatus)
		o.ended = status.Signal() == syscall.SIGINT || status.Signal() == syscall.SIGTERM
	}
	return o
}

// runTwice is run, and fails if a second run has another trace. The second run
// collects its garbage at other moments, so its objects have other addresses.
func (d *driver) runTwice(p plan.Plan) outcome {
	o := d.run(p)
	if again := d.runWith(p, "GOGC=500"); again.ended {
		o.ended = true
	} else if again.Trace != o.Trace {
		o.Violated, o.Detail = "determinism", fmt.Sprintf("the traces of two runs are %x and %x", o.Trace, again.Trace)
		o.log = slices.Concat(o.log, []byte("the second run:\n"), again.log)
	}
	return o
}

// runAll runs d.jobs plans at a time and yields the outcomes as they come. After
// an interrupt it starts no more.
func (d *driver) runAll(plans iter.Seq[plan.Plan]) iter.Seq[outcome] {
	return func(yield func(outcome) bool) {
		outcomes := make(chan outcome)
		started, running, wanted := 0, 0, true
		collect := func() {
			o := <-outcomes
			running--
			wanted = wanted && (o.ended || yield(o))
		}
		for p := range plans {
			run := d.run
			started++
			if started <= d.twice {
				run = d.runTwice
			}
			go func() { outcomes <- run(p) }()
			running++
			if running >= d.jobs {
				collect()
			}
			if !wanted || d.interrupted.Err() != nil {
				break
			}
		}
		for running > 0 {
			collect()
		}
	}
}

func readPlans(pattern string) ([]plan.Plan, error) {
	names, err := filepath.Glob(pattern)
	if err != nil || pattern != "" && len(names) == 0 {
		return nil, fmt.Errorf("no plan file matches %q", pattern)
	}
	plans := make([]plan.Plan, len(names))
	for i, name := range names {
		text, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		if err := json.Unmarshal(text, &plans[i]); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	return plans, nil
}

// summary is the sum of outcomes.
type summary struct {
	runs, failed         int
	operations, requests int
	simulated, lull, cpu time.Duration
	traces               uint64
	coverage             map[string]int
}

func (s *summary) add(o outcome) {
	s.runs++
	if o.Violated != "" {
		s.failed++
	}
	s.operations += o.Operations
	s.requests += o.Requests
	s.simulated += o.Simulated
	s.lull += o.Lull
	s.cpu += o.cpu
	s.traces += o.Trace
	for name, n := range o.Coverage {
		s.coverage[name] += n
	}
}

func (s *summary) print() {
	var reached, missed, unchecked []string
	for _, name := range slices.Sorted(maps.Keys(s.coverage)) {
		if invariant, ok := strings.CutPrefix(name, plan.Unchecked); ok {
			unchecked = append(unchecked, invariant)
		} else if n := s.coverage[name]; n > 0 {
			reached = append(reached, fmt.Sprint(name, " ", n))
		} else {
			missed = append(missed, name)
		}
	}
	fmt.Printf("reached: %s\nnot reached: %s\nno check of their own: %s\n", strings.Join(reached, ", "), strings.Join(missed, ", "), strings.Join(unchecked, ", "))
	s.printTotals()
}

func (s *summary) printTotals() {
	seconds := s.simulated.Seconds()
	fmt.Printf("%d runs, %d failed; %v simulated (%v in lulls) in %v of CPU (%.0f × real time); %.0f requests and %.0f operations a second; traces %016x\n",
		s.runs, s.failed, s.simulated.Round(time.Second), s.lull.Round(time.Second), s.cpu.Round(time.Second), seconds/s.cpu.Seconds(),
		float64(s.requests)/seconds, float64(s.operations)/seconds, s.traces)
}
