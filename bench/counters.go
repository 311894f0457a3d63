package main

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"ottla/interop/target"
)

// counters are what Linux counts for the processes of a side and for its disk. A
// counter that the machine does not have is NaN.
type counters struct {
	// calls are the system calls that read or write. sendfile counts twice.
	calls float64
	// switches are the context switches of the threads that still run.
	switches float64
	// The disk is shared, so these include the work of other programs.
	diskWrites, diskFlushes float64
	// compiling is the CPU of the JVM's compilers, in seconds. A broker that has run for
	// days needs none, so it is not counted as Kafka's.
	compiling float64
}

func (c counters) since(before counters) counters {
	return counters{
		c.calls - before.calls, c.switches - before.switches, c.diskWrites - before.diskWrites, c.diskFlushes - before.diskFlushes,
		max(0, c.compiling-before.compiling), // an idle compiler thread may end
	}
}

// perBatch are the counters for each batch of a load that sends one batch in a request.
var perBatch = []metric{
	{name: "read and write calls/batch", detail: true, of: func(s sample) float64 { return s.calls / s.Requests }},
	{name: "context switches/batch", detail: true, of: func(s sample) float64 { return s.switches / s.Requests }},
	{name: "disk writes/batch", detail: true, of: func(s sample) float64 { return s.diskWrites / s.Requests }},
	{name: "disk flushes/batch", detail: true, of: func(s sample) float64 { return s.diskFlushes / s.Requests }},
}

// compilers shows how warm Kafka is: a warm JVM compiles next to nothing.
var compilers = metric{name: "JVM's compilers, % of a core", detail: true, only: kafka, of: func(s sample) float64 { return 100 * s.compiling / s.Seconds }}

// otherSides shows how much the sides that wait for their turn disturb a load.
var otherSides = metric{name: "the other sides, % of a core", detail: true, of: func(s sample) float64 { return 100 * s.others }}

func (x *side) compiling() (seconds float64) {
	if x.kind == kafka {
		for _, pid := range x.pids() {
			seconds += target.ThreadSeconds(pid, " CompilerThre")
		}
	}
	return seconds
}

func (x *side) counters() (c counters) {
	c.compiling = x.compiling()
	for _, pid := range x.pids() {
		c.calls += sumOf(fmt.Sprintf("/proc/%d/io", pid), "syscr", "syscw")
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", pid)) // the pattern is valid
		for _, path := range threads {
			if n := sumOf(path, "voluntary_ctxt_switches", "nonvoluntary_ctxt_switches"); !math.IsNaN(n) {
				c.switches += n
			}
		}
	}
	if len(x.dirs) > 0 {
		c.diskWrites, c.diskFlushes = parseDiskStat(diskStat(x.dirs[0]))
	}
	return c
}

// sumOf adds values of a file with lines of "key: value". It returns NaN if one is missing.
func sumOf(path string, keys ...string) (sum float64) {
	text, _ := os.ReadFile(path) // a missing file has no keys
	found := 0
	for line := range strings.Lines(string(text)) {
		key, value, _ := strings.Cut(line, ":")
		if n, err := strconv.ParseFloat(strings.TrimSpace(value), 64); err == nil && slices.Contains(keys, key) {
			sum, found = sum+n, found+1
		}
	}
	if found < len(keys) {
		return math.NaN()
	}
	return sum
}

// parseDiskStat reads the stat file of a block device. Linux counts flushes since 5.5.
func parseDiskStat(stat string) (writes, flushes float64) {
	const writesAt, flushesAt = 4, 15
	if fields := strings.Fields(stat); len(fields) > flushesAt {
		writes, err1 := strconv.ParseFloat(fields[writesAt], 64)
		flushes, err2 := strconv.ParseFloat(fields[flushesAt], 64)
		if errors.Join(err1, err2) == nil {
			return writes, flushes
		}
	}
	return math.NaN(), math.NaN()
}

// machineTicks returns the CPU time of the whole machine. Waiting for a disk is idle.
func machineTicks() (idle, all float64) {
	text, _ := os.ReadFile("/proc/stat") // without it the share is NaN
	var user, nice, system, waiting, interrupts, soft, stolen float64
	_, _ = fmt.Sscan(strings.TrimPrefix(string(text), "cpu"), &user, &nice, &system, &idle, &waiting, &interrupts, &soft, &stolen)
	return idle + waiting, user + nice + system + idle + waiting + interrupts + soft + stolen
}

// busySeconds returns the CPU time of the machine since a call of machineTicks. It subtracts the idle
// time, because the kernel measures that, while it only samples the other kinds.
func busySeconds(began time.Time, idleBefore float64) float64 {
	const ticksPerSecond = 100
	idle, _ := machineTicks()
	stat, _ := os.ReadFile("/proc/stat") // without it the result is 0
	cores := strings.Count(string(stat), "\ncpu")
	return float64(cores)*time.Since(began).Seconds() - (idle-idleBefore)/ticksPerSecond
}
