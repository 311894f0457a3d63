package main

import (
	"context"
	"fmt"
	"math"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"
)

// costDefaults are those of `make bench-cost`. Many short turns see the same moods of the machine.
var costDefaults = map[string]string{"rounds": "8", "duration": "2s", "sides": "ottla,ottla-again,kafka"}

// machineCPU has the kernel's threads and interrupts, and whatever else runs on the machine meanwhile.
var machineCPU = metric{name: "machine CPU µs/record", of: func(s sample) float64 { return s.machine / s.Records * 1e6 }}

// costCases are the counts for one record, and then the CPU of some leading cases.
func costCases(d time.Duration) []*testCase {
	list := []*testCase{countsCase(d)}
	for _, c := range slices.Concat(defaultsCases(clusterNodes, d), defaultsCases(1, d)) {
		_, load, _ := strings.Cut(c.name, "defaults-")
		if slices.Contains([]string{"small", "large", "mixed-paced", "e2e"}, load) {
			c.metrics = []metric{cpuPerRc, machineCPU, rcPerSec, p50, p99, compilers}
			list = append(list, c)
		}
	}
	for _, c := range list {
		// An idle node leaves its journal and its write buffer. A cold Kafka can need seconds for its first record.
		c.leadIn = []string{"e2e", "lead-in", "--rate", "200", "--records", "240", "--duration", "0"}
	}
	return list
}

// events are those of perf, under the names of their rows.
var events = []struct{ row, names string }{
	{"system calls", "raw_syscalls:sys_enter"},
	{"futex and nanosleep", "syscalls:sys_enter_futex,syscalls:sys_enter_nanosleep"},
	{"read and write", "syscalls:sys_enter_read,syscalls:sys_enter_write,syscalls:sys_enter_writev,syscalls:sys_enter_sendfile64"},
	{"pread and pwrite", "syscalls:sys_enter_pread64,syscalls:sys_enter_pwrite64,syscalls:sys_enter_pwritev"},
	{"io_submit", "syscalls:sys_enter_io_submit"},
	{"TCP segments", "net:net_dev_xmit"},
	{"context switches", "context-switches"},
}

// countsCase has a rate at which no records share a call. Counting slows each call, so the case has no CPU.
func countsCase(d time.Duration) *testCase {
	c := &testCase{
		name: "cluster-counts", about: "three nodes, from producer to consumer, 200 records/s", cluster: true, counted: true,
		set: replicas(clusterNodes), load: []string{"e2e", "counts", "--rate", "200", "--records", strconv.Itoa(int(200*d.Seconds()) + 1), "--duration", "0"},
	}
	for _, e := range events {
		c.metrics = append(c.metrics, metric{name: e.row + "/record", of: func(s sample) float64 { return sumOfEvents(s.perf, e.names) / s.Records }})
	}
	return c
}

// countedLoad is load with the counts of perf for the processes of the side. They include its idle work.
func (x *side) countedLoad(ctx context.Context, args []string) (sample, error) {
	if _, err := exec.LookPath("perf"); err != nil {
		return sample{}, fmt.Errorf("counting needs perf and the right to use tracepoints; -cases defaults leaves it out: %w", err)
	}
	out, err := os.CreateTemp("", "perf")
	if err != nil {
		return sample{}, err
	}
	defer os.Remove(out.Name()) //nolint:errcheck // a temporary file
	_ = out.Close()             // nothing was written
	var pids []string
	for _, pid := range x.pids() {
		pids = append(pids, strconv.Itoa(pid))
	}
	counted := *x
	counted.wrapper = []string{"perf", "stat", "-x", ";", "-o", out.Name(), "-p", strings.Join(pids, ",")}
	for _, e := range events {
		counted.wrapper = append(counted.wrapper, "-e", e.names)
	}
	counted.wrapper = append(counted.wrapper, "--")
	s, err := counted.load(ctx, args)
	if err != nil {
		return s, err
	}
	text, err := os.ReadFile(out.Name())
	s.perf = string(text)
	return s, err
}

// sumOfEvents reads the output of `perf stat -x ;`. It returns NaN if an event was not counted.
func sumOfEvents(perf, names string) (sum float64) {
	missing := strings.Split(names, ",")
	for line := range strings.Lines(perf) {
		fields := strings.Split(line, ";")
		n, err := strconv.ParseFloat(fields[0], 64)
		if err == nil && len(fields) > 2 && slices.Contains(missing, fields[2]) {
			sum, missing = sum+n, slices.DeleteFunc(missing, func(name string) bool { return name == fields[2] })
		}
	}
	if len(missing) > 0 {
		return math.NaN()
	}
	return sum
}
