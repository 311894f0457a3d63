package target

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// ticksPerSecond is the kernel's unit of CPU time in /proc. It is 100 on every
// Linux that Go supports.
const ticksPerSecond = 100

// CPUSeconds is the CPU time of a process in user and kernel mode.
func CPUSeconds(pid int) (float64, error) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, err
	}
	return statSeconds(stat)
}

// ThreadSeconds is CPUSeconds for the living threads whose names contain a text.
func ThreadSeconds(pid int, name string) (sum float64) {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid)) // the pattern is valid
	for _, path := range threads {
		stat, _ := os.ReadFile(path) // empty if the thread has ended
		if seconds, err := statSeconds(stat); err == nil && strings.Contains(string(stat), name) {
			sum += seconds
		}
	}
	return sum
}

func statSeconds(stat []byte) (float64, error) {
	_, rest, _ := strings.Cut(string(stat), ") ")
	fields := strings.Fields(rest)
	if len(fields) < 13 {
		return 0, errors.New("cannot read the process's stat")
	}
	user, err1 := strconv.ParseFloat(fields[11], 64)
	system, err2 := strconv.ParseFloat(fields[12], 64)
	return (user + system) / ticksPerSecond, errors.Join(err1, err2)
}

// ResidentMB reads a memory figure of a process: VmRSS (current) or VmHWM
// (peak).
func ResidentMB(pid int, figure string) (float64, error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(status)) {
		if value, ok := strings.CutPrefix(line, figure+":"); ok {
			kib, err := strconv.ParseFloat(strings.Fields(value)[0], 64)
			return kib * 1024 / 1e6, err
		}
	}
	return 0, errors.New("no such memory figure: " + figure)
}
