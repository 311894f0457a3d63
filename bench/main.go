// Command bench compares Ottla with Apache Kafka 4.4.0 and with the floor of
// the machine, in one run: `make bench-kafka`.
//
// A case starts the brokers and warms them up. It then runs the same load on each in
// turn for several rounds, so that other activity on the machine affects all. The
// results are the ratios of each round. The load generator is `ottla bench`. Kafka's
// own tools are an independent check.
//
// CPU is that of the broker's processes during a load. It includes neither the JVM's
// compilers nor the kernel's threads. So a side that does not flush never pays for
// writing its pages to the disk, which happens between the loads. `make bench-cost` also has the
// CPU of the whole machine (cost.go).
//
// Start reading at defaults.go and cases.go (the cases), then run.go (how they run),
// side.go (the brokers), floor.go (the minimum work of a broker),
// report.go. The cases on modelled cloud volumes, `make bench-cloud`, begin at cloud_cases.go,
// and `make bench-ceiling` begins at ceiling.go.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"ottla/bench/volume"
	"ottla/interop/target"
)

// options are the flags.
type options struct {
	rounds   int
	duration time.Duration
	warmup   time.Duration
	match    *regexp.Regexp
	format   string
	sides    []kind
	before   string
	cluster  bool
	tier     bool
	ceiling  bool
	cost     bool
	cloud    cloudOptions

	outages, kafkaOutages int

	shared       sharedKafka
	sharedWarmup time.Duration
}

// outagesOf returns how often a case takes a node of a side away.
func (o *options) outagesOf(k kind) int {
	if k == kafka {
		return max(1, o.kafkaOutages)
	}
	return max(1, o.outages)
}

// runChild does not return if this process is the floor or serves a volume.
func runChild() {
	var err error
	switch {
	case len(os.Args) > 2 && os.Args[1] == floorCommand:
		err = floorMain(os.Args[2], os.Args[3:])
	case len(os.Args) > 2 && os.Args[1] == volume.Command:
		err = volume.Serve(volume.FileSystem(os.Args[2]))
	default:
		return
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", os.Args[1], err)
		os.Exit(1)
	}
	os.Exit(0)
}

func main() {
	runChild()
	o, err := parseFlags(os.Args[1:])
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := errors.Join(runAll(ctx, o), os.RemoveAll(target.BuildDir())); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func parseFlags(args []string) (*options, error) {
	o := &options{sharedWarmup: 8 * time.Minute}
	var match, sides string
	f := flag.NewFlagSet("bench", flag.ContinueOnError)
	f.IntVar(&o.rounds, "rounds", 3, "rounds of each case; figures are medians")
	f.DurationVar(&o.duration, "duration", 5*time.Second, "duration of each load")
	f.Func("warmup", "repeat each load on Kafka for this `time` before its first round; the defaults cases stop once it is warm\n(default 8m in the defaults cases, else 0)", func(text string) (err error) {
		o.warmup, err = time.ParseDuration(text)
		o.sharedWarmup = o.warmup
		return err
	})
	f.StringVar(&o.before, "before", "", "`path` of another build of Ottla, which runs each load in the same rounds")
	f.StringVar(&match, "cases", "", "regular expression: only the cases whose name matches")
	f.StringVar(&o.format, "format", "text", "text (a table), markdown or json")
	f.StringVar(&sides, "sides", "kafka,ottla,floor,ottla-page-cache,floor-page-cache", "what is measured; without kafka there are no ratios")
	f.BoolVar(&o.cluster, "cluster", false, "run the cases of three nodes instead of those of one")
	f.BoolVar(&o.cost, "cost", false, "count the calls for a record, and compare CPU in short shuffled turns instead; the defaults are then\n-rounds 8 -duration 2s -sides ottla,ottla-again,kafka")
	f.BoolVar(&o.tier, "tier", false, "run the cases of tiered storage instead")
	f.BoolVar(&o.ceiling, "ceiling", false, "calculate what limits a node with 32 cores instead; takes -rounds, -duration, -ottla, -set and -profile")
	f.IntVar(&o.outages, "outages", 30, "with -cluster: how often a round takes a node of Ottla away")
	f.IntVar(&o.kafkaOutages, "kafka-outages", 3, "the same for Kafka, where each takes about half a minute")
	f.Func("ottla", "`path` of the build of Ottla to measure (default: build this one)", func(path string) error { return os.Setenv("OTTLA_BINARY", path) })
	o.cloud.addFlags(f)
	if err := f.Parse(args); err != nil {
		return nil, err
	}
	if err := cmp.Or(o.applyDefaults(f), o.cloud.check()); err != nil {
		return nil, err
	}
	known := f.Lookup("sides").DefValue + "," + string(ottlaAgain)
	if o.cloud.on {
		known = cloudDefaults["sides"] + "," + string(ottlaCached)
	}
	for name := range strings.SplitSeq(sides, ",") {
		if !slices.Contains(strings.Split(known, ","), name) {
			return nil, fmt.Errorf("-sides: %q is none of %s", name, known)
		}
		o.sides = append(o.sides, kind(name))
	}
	if o.before != "" {
		o.sides = append(o.sides, ottlaBefore)
	}
	var err error
	o.match, err = regexp.Compile(match)
	if err == nil && (o.rounds < 1 || o.duration <= 0 || f.NArg() > 0) {
		err = errors.New("-rounds and -duration must be above 0, and no arguments are allowed")
	}
	return o, err
}

// applyDefaults sets the flags that were not given, and have another default with -cloud or -cost.
func (o *options) applyDefaults(f *flag.FlagSet) (err error) {
	var defaults map[string]string
	if o.cloud.on {
		defaults = maps.Clone(cloudDefaults)
	} else if o.cost {
		defaults = maps.Clone(costDefaults)
	}
	f.Visit(func(given *flag.Flag) { delete(defaults, given.Name) })
	for name, value := range defaults {
		err = cmp.Or(err, f.Set(name, value))
	}
	return err
}

// runAll runs the selected cases and prints their results. Failed cases are
// listed at the end; the results of the others are still printed.
func runAll(ctx context.Context, o *options) error {
	defer o.shared.stop()
	if o.ceiling {
		return runCeiling(ctx, o)
	}
	run := runCases
	if o.cloud.on {
		run = runCloud
	}
	results, failed := run(ctx, o)
	return errors.Join(report(os.Stdout, o.format, results), failed)
}

func runCases(ctx context.Context, o *options) (results []*result, failed error) {
	list := cases
	if o.cluster {
		list = clusterCases
	} else if o.tier {
		list = tierCases
	} else if o.cost {
		list = costCases
	}
	for _, c := range list(o.duration) {
		if !o.match.MatchString(c.name) {
			continue
		}
		began := time.Now()
		fmt.Fprintf(os.Stderr, "%s: %s\n", c.name, c.about)
		r, err := runCase(ctx, c, o)
		if err != nil {
			failed = errors.Join(failed, fmt.Errorf("%s: %w", c.name, err))
			if ctx.Err() != nil {
				break
			}
			continue
		}
		fmt.Fprintf(os.Stderr, "%s: done in %.0f s\n", c.name, time.Since(began).Seconds())
		results = append(results, r)
	}
	return results, failed
}
