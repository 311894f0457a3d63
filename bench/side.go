package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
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
)

// program returns kafka, ottla or floor.
func (k kind) program() kind {
	name, _, _ := strings.Cut(string(k), "-")
	return kind(name)
}

// kafkaNeeds is set for Kafka in all cases. Without the first setting a single
// node has no consumer groups. Without the second, which is 50 by default,
// Kafka resets connections when some hundreds are opened at once.
var kafkaNeeds = []string{"offsets.topic.replication.factor=1", "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1", "socket.listen.backlog.size=4096"}

// side is one broker under measurement.
type side struct {
	kind   kind
	binary string // also the load generator
	addr   string
	dirs   []string // of all nodes
	pid    int
	broker *target.Broker // nil for the floor
	jars   string
	client []string       // further arguments of each load
	nodes  target.Cluster // instead of broker and pid
	floors []int          // the processes of the floor, likewise
	base   *side          // runs testCase.base
}

// startSide starts a broker on an empty folder.
func startSide(s *scope, k kind, set []string) (*side, error) { return startListening(s, k, set) }

// startListening is startSide with further listeners.
func startListening(s *scope, k kind, set []string, listeners ...string) (*side, error) {
	binary, err := target.Binary()
	if err != nil {
		return nil, err
	}
	x := &side{kind: k, binary: binary}
	switch k {
	case kafka:
		x.jars = target.Jars(s)
		set = append(slices.Clone(kafkaNeeds), set...)
		x.broker, err = target.Launch(s, target.Options{Kind: target.Kafka, Set: set, Listeners: listeners, JVM: target.DefaultJVM})
	case ottla:
		x.broker, err = target.Launch(s, target.Options{Kind: target.Ottla, Set: set, Listeners: listeners})
	default:
		return x, x.startFloor(s, 1, set)
	}
	if err != nil {
		return nil, err
	}
	x.addr, x.dirs, x.pid = x.broker.Addr, []string{x.broker.Dir}, x.broker.PID()
	return x, nil
}

// startFloor runs this program as the nodes of the floor, with additional arguments.
func (x *side) startFloor(s *scope, nodes int, more []string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	addrs, inputs := make([]string, nodes), make([]io.WriteCloser, nodes)
	for i := range nodes {
		x.dirs = append(x.dirs, s.TempDir())
		cmd := exec.Command(self, append([]string{floorCommand, x.dirs[i]}, more...)...)
		cmd.Stderr = os.Stderr
		out, err1 := cmd.StdoutPipe()
		in, err2 := cmd.StdinPipe()
		if err := cmp.Or(err1, err2, cmd.Start()); err != nil {
			return err
		}
		s.Cleanup(func() {
			_ = cmd.Process.Kill() // it has no data to save
			_ = cmd.Wait()
		})
		x.floors, inputs[i] = append(x.floors, cmd.Process.Pid), in
		if _, err := fmt.Fscan(out, &addrs[i]); err != nil {
			return err
		}
	}
	for _, in := range inputs {
		_, failed := io.WriteString(in, strings.Join(addrs, " "))
		err = errors.Join(err, failed, in.Close())
	}
	x.addr = addrs[0]
	return err
}

// sample is the result of one load on one side.
type sample struct {
	loaded
	counters
	cpu    float64 // of the broker, in seconds
	peakMB float64 // resident, 10⁶ bytes
	base   *sample // of testCase.base in the same round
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
	cmd := exec.CommandContext(ctx, x.binary, slices.Concat([]string{"bench"}, args, x.client)...)
	cmd.Args = append(cmd.Args, "-q", "--format", "json", "-b", x.addr, "--timeout", "2m") // time to create 10,000 partitions
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Run(); err != nil {
		return sample{}, fmt.Errorf("%s: ottla bench %s: %w: %s", x.kind, strings.Join(args, " "), err, errs.String())
	}
	var s sample
	if err := json.Unmarshal(out.Bytes(), &s.loaded); err != nil {
		return s, err
	}
	s.cpu, s.peakMB, err = x.usage()
	s.cpu -= before
	s.counters = x.counters().since(counted)
	return s, err
}

// pids lists the processes of a side.
func (x *side) pids() (pids []int) {
	if x.broker != nil {
		return []int{x.pid}
	}
	for _, b := range x.nodes {
		pids = append(pids, b.PID())
	}
	return append(pids, x.floors...)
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

// cold drops the files of a side from the page cache.
func (x *side) cold() (err error) {
	for _, dir := range x.dirs {
		err = errors.Join(err, dropFiles(dir))
	}
	return err
}

// dropFiles syncs each file first, because only clean pages can be dropped.
func dropFiles(dir string) error {
	return filepath.WalkDir(dir, func(name string, entry os.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		f, err := os.Open(name)
		if err != nil {
			return err
		}
		defer f.Close() //nolint:errcheck // opened for reading only
		if err := f.Sync(); err != nil {
			return err
		}
		return dropCache(f)
	})
}

// scope is the lifetime of a case: its temporary folders and processes.
type scope struct {
	name     string
	cleanups []func()
}

func (s *scope) Helper()                           {}
func (s *scope) Name() string                      { return s.name }
func (s *scope) Failed() bool                      { return false }
func (s *scope) Logf(format string, args ...any)   { fmt.Fprintf(os.Stderr, format+"\n", args...) }
func (s *scope) Fatal(args ...any)                 { panic(scopeError(fmt.Sprint(args...))) }
func (s *scope) Fatalf(format string, args ...any) { panic(scopeError(fmt.Sprintf(format, args...))) }
func (s *scope) Skipf(format string, args ...any)  { s.Fatalf(format, args...) }
func (s *scope) Cleanup(f func())                  { s.cleanups = append(s.cleanups, f) }

// scopeError is the reason why a scope was aborted.
type scopeError string

// TempDir creates a folder that is removed with the scope. BENCH_DIR selects
// the file system: use it if /tmp is in memory, because the data must be on a
// disk.
func (s *scope) TempDir() string {
	dir, err := os.MkdirTemp(os.Getenv("BENCH_DIR"), "ottla-bench-")
	if err != nil {
		s.Fatal(err)
	}
	s.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

// run calls do and then all cleanups in reverse order.
func (s *scope) run(do func() error) (err error) {
	defer func() {
		if v := recover(); v != nil {
			why, ok := v.(scopeError)
			if !ok {
				panic(v)
			}
			err = errors.New(string(why))
		}
	}()
	defer func() {
		for i := len(s.cleanups) - 1; i >= 0; i-- {
			s.cleanups[i]()
		}
	}()
	return do()
}

// settle waits for pending writes of earlier loads, so that they do not slow
// down the next one.
func settle() {
	_ = exec.Command("sync").Run() // without this the figures are noisier
	<-time.After(200 * time.Millisecond)
}
