package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"text/tabwriter"

	"github.com/google/pprof/profile"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"ottla/internal/config"
	"ottla/interop/target"
)

const (
	largeCores = 32
	// The load has batches of 16 records with 1,000 bytes, as the Java client sends by default.
	ceilingPartitions, ceilingConnections, ceilingBatchRecords = 48, 12, 16
	// ceilingDir is in memory, so that no disk limits the rate.
	ceilingDir = "/dev/shm"
)

// ceilingSettings keep about 1 GB for the three nodes together. So the load soon writes to memory that it has used before.
var ceilingSettings = []string{
	"log.segment.bytes=4194304", "log.retention.bytes=4194304", "log.initial.task.delay.ms=0", "log.retention.check.interval.ms=200", "log.segment.delete.delay.ms=0",
}

var large = largeNode{cores: largeCores, partitions: ceilingPartitions, parallel: config.Machine{Cores: largeCores}.Parallel()}

// saturated is what three nodes did when their cores were full.
type saturated struct {
	mbPerSecond float64
	cost        cost
}

// runCeiling is `make bench-ceiling`. It measures the CPU time of each stage on two cores, and calculates
// from that the rate at which a large node is full. To check the method, it predicts two cores from one.
func runCeiling(ctx context.Context, o *options) error {
	if _, err := target.Binary(); err != nil {
		return err
	}
	runs := map[int][]saturated{}
	for range o.rounds {
		for _, cores := range []int{1, 2} {
			s := &scope{name: "ceiling"}
			err := s.run(func() error {
				run, err := saturate(ctx, s, cores, o)
				runs[cores] = append(runs[cores], run)
				return err
			})
			if err != nil {
				return err
			}
			last := runs[cores][len(runs[cores])-1]
			s.Logf("%.0f MB/s with %.2f of %d cores busy", last.mbPerSecond, last.mbPerSecond*last.cost.machine, cores)
		}
	}
	return printCeiling(os.Stdout, mean(runs[2]), predictionErrors(runs[1], runs[2]))
}

// saturate runs three nodes, producers and consumers on so many cores.
func saturate(ctx context.Context, s *scope, cores int, o *options) (saturated, error) {
	restore, err := useCores(cores)
	if err != nil {
		return saturated{}, fmt.Errorf("limiting the benchmark to %d cores, which needs Linux: %w", cores, err)
	}
	s.Cleanup(restore)
	how := setup{kind: ottla, nodes: clusterNodes, set: slices.Concat(ceilingSettings, replicas(clusterNodes), o.cloud.set), http: true}
	for range clusterNodes {
		how.dirs = append(how.dirs, s.tempDirIn(ceilingDir))
	}
	x, err := how.start(s)
	if err != nil {
		return saturated{}, err
	}
	if _, err := x.load(ctx, ceilingArgs("--bytes", "500000000", "--duration", "0")); err != nil {
		return saturated{}, err
	}
	ctx, cancel := context.WithCancel(ctx)
	var consumers errgroup.Group
	for consumer := range keyedConsumers {
		offsets := map[int32]kgo.Offset{}
		for p := consumer; p < ceilingPartitions; p += keyedConsumers {
			offsets[int32(p)] = kgo.NewOffset().AtEnd()
		}
		consumers.Go(func() error { return keyedLoad{addr: x.addr}.poll(ctx, offsets, func(*kgo.Record) {}) })
	}
	run, err := x.profiledLoad(ctx, o)
	cancel()
	return run, errors.Join(err, consumers.Wait())
}

func ceilingArgs(more ...string) []string {
	return produceArgs(ceilingPartitions, ceilingConnections, 5, ceilingBatchRecords, keyedRecordBytes, "all", more...)
}

// profiledLoad produces as fast as the nodes acknowledge, and profiles each of them meanwhile.
func (x *side) profiledLoad(ctx context.Context, o *options) (saturated, error) {
	var profiling errgroup.Group
	profiles := make([]*profile.Profile, len(x.nodes))
	for i, node := range x.nodes {
		profiling.Go(func() error {
			data, err := cpuProfile(ctx, node, o.duration)
			if err == nil && o.cloud.profile != "" {
				err = saveProfile(filepath.Join(o.cloud.profile, "ceiling-"+strconv.Itoa(i+1)+".pprof"), data)
			}
			if err == nil {
				profiles[i], err = profile.ParseData(data)
			}
			return err
		})
	}
	idle, all := machineTicks()
	taken, err := x.load(ctx, ceilingArgs("--duration", o.duration.String()))
	idleNow, allNow := machineTicks()
	if err = cmp.Or(err, profiling.Wait()); err != nil {
		return saturated{}, err
	}
	const ticksPerSecond = 100
	mb, nodes := taken.Bytes/1e6, float64(len(x.nodes))
	c := cost{stages: stageSeconds(profiles, large), node: taken.cpu / nodes / mb, machine: (allNow - all - (idleNow - idle)) / ticksPerSecond / mb}
	for i := range c.stages {
		c.stages[i] /= nodes * mb
	}
	return saturated{mbPerSecond: mb / taken.Seconds, cost: c}, nil
}

// mean is no median, because the small stages have few samples in each run.
func mean(runs []saturated) (m saturated) {
	n := float64(len(runs))
	m.cost.stages = make([]float64, len(stages))
	for _, r := range runs {
		m.mbPerSecond += r.mbPerSecond / n
		m.cost.node += r.cost.node / n
		m.cost.machine += r.cost.machine / n
		for i, seconds := range r.cost.stages {
			m.cost.stages[i] += seconds / n
		}
	}
	return m
}

// predictionErrors returns by how many percent each run on one core misjudges the run on two that follows it.
// Only neighbours are compared, because the speed of a shared machine drifts.
func predictionErrors(one, two []saturated) (percent []float64) {
	for i := range one {
		predicted := 2 / one[i].cost.machine // no stage takes half of the time, so none is full before two cores are
		percent = append(percent, 100*(predicted/two[i].mbPerSecond-1))
	}
	return percent
}

func printCeiling(out io.Writer, two saturated, off []float64) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "stage\tone for each\tinstances\tCPU s/GB\tfull at MB/s")
	for i, s := range stages {
		fmt.Fprintf(w, "%s\t%s\t%d\t%.3f\t%.0f\n", s.name, s.each, s.instances(large), two.cost.stages[i]*1000, two.cost.full(i, large))
	}
	byCores := largeCores / two.cost.node
	fmt.Fprintf(w, "all work of a node\tcore\t%d\t%.3f\t%.0f\n\n", largeCores, two.cost.node*1000, byCores)
	rate, name := two.cost.lowest(large)
	if byCores < rate {
		rate, name = byCores, "all work of a node"
	}
	fmt.Fprintf(w, "A node with %d cores stores at most %.0f MB/s. The lowest stage is: %s.\n", largeCores, rate, name)
	fmt.Fprintf(w, "Check: two cores did %.0f MB/s. The prediction from one core is off by %+.0f %% (rounds: %+.0f to %+.0f).\n",
		two.mbPerSecond, median(off), slices.Min(off), slices.Max(off))
	return w.Flush()
}
