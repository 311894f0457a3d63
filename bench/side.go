package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"ottla/interop/target"
)

// kind names a side of a measurement.
type kind string

// The sides of a measurement. The floor is not a broker: it does only the
// minimum work of one.
const (
	kafka kind = "kafka"
	ottla kind = "ottla"
	floor kind = "floor"
	// Where Ottla and the floor flush and Kafka does not, these show what that costs.
	ottlaCached kind = "ottla-page-cache"
	floorCached kind = "floor-page-cache"
	// kafkaFlush is Kafka with a flush for each write. Only a cloudCase has it.
	kafkaFlush kind = "kafka-flush"
	// ottlaAgain is Ottla once more. Its difference to the first is the noise.
	ottlaAgain kind = "ottla-again"
	// ottlaBefore is the program of -before.
	ottlaBefore kind = "ottla-before"
)

// program returns kafka, ottla or floor.
func (k kind) program() kind {
	name, _, _ := strings.Cut(string(k), "-")
	return kind(name)
}

// side is one broker under measurement.
type side struct {
	kind    kind
	binary  string // also the load generator
	addr    string
	dirs    []string // of all nodes
	pid     int
	broker  *target.Broker // nil for the floor
	client  []string       // further arguments of each load
	wrapper []string       // the command that runs each load, with its arguments
	nodes   target.Cluster // instead of broker and pid
	base    *side          // runs testCase.base

	tlsAddr, ca string // for withTLS
}

// sample is the result of one load on one side.
type sample struct {
	loaded
	counters
	cpu float64 // of the broker, in seconds, without compiling
	// machine is the CPU of all but the load generator and the other sides, in seconds.
	machine float64
	perf    string  // see countedLoad
	others  float64 // cores that the other sides took meanwhile
	peakMB  float64 // resident, 10⁶ bytes
	base    *sample // of testCase.base in the same round
	cloud   cloudSample
}

// loaded is what `ottla bench` reports.
type loaded struct {
	Seconds   float64     `json:"seconds"`
	Records   float64     `json:"records"`
	Bytes     float64     `json:"bytes"`
	Requests  float64     `json:"requests"`
	LatencyMs percentiles `json:"latency_ms"`
	CommitMs  percentiles `json:"commit_ms"`
}

type percentiles struct {
	P50  float64 `json:"p50"`
	P99  float64 `json:"p99"`
	P999 float64 `json:"p99_9"`
}

// load runs `ottla bench` on a side and measures the CPU time of the broker
// during the run.
func (x *side) load(ctx context.Context, args []string) (sample, error) {
	before, _, err := x.usage()
	if err != nil {
		return sample{}, err
	}
	counted := x.counters()
	command := slices.Concat(x.wrapper, []string{x.binary, "bench"}, args, x.client)
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Args = append(cmd.Args, "-q", "--format", "json", "-b", x.addr, "--timeout", "2m") // time to create 10,000 partitions
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	began := time.Now()
	idle, _ := machineTicks()
	if err := cmd.Run(); err != nil {
		return sample{}, fmt.Errorf("%s: ottla bench %s: %w: %s", x.kind, strings.Join(args, " "), err, errs.String())
	}
	s := sample{machine: busySeconds(began, idle) - (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds()}
	if err := json.Unmarshal(out.Bytes(), &s.loaded); err != nil {
		return s, err
	}
	s.cpu, s.peakMB, err = x.usage()
	s.counters = x.counters().since(counted)
	s.cpu, s.machine = s.cpu-before-s.compiling, s.machine-s.compiling
	return s, err
}

// pids lists the processes of a side.
func (x *side) pids() (pids []int) {
	if x.nodes == nil {
		return []int{x.pid}
	}
	for _, b := range x.nodes {
		pids = append(pids, b.PID())
	}
	return pids
}

// usage returns the CPU seconds of all processes, and the largest peak of memory.
func (x *side) usage() (cpu, peakMB float64, err error) {
	for _, pid := range x.pids() {
		seconds, err1 := target.CPUSeconds(pid)
		mb, err2 := target.ResidentMB(pid, "VmHWM")
		cpu, peakMB, err = cpu+seconds, max(peakMB, mb), errors.Join(err, err1, err2)
	}
	return cpu, peakMB, err
}

// forgetPeak resets VmHWM.
func forgetPeak(pid int) error {
	return os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", pid), []byte("5"), 0o200)
}
