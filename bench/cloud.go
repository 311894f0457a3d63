package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"ottla/bench/volume"
)

// cloudOptions are the flags of `make bench-cloud`.
type cloudOptions struct {
	on      bool
	nodes   []int
	rates   []float64
	set     []string
	profile string

	slow             float64
	fileSystem       volume.FileSystem // empty: that of the case
	partitions       int
	timeline, pauses bool
	logs             string
}

// cloudDefaults replace the defaults of other flags.
var cloudDefaults = map[string]string{"rounds": "1", "duration": "60s", "warmup": "60s", "sides": "ottla,kafka,kafka-flush", "nodes": "1,3"}

func (o *cloudOptions) addFlags(f *flag.FlagSet) {
	f.BoolVar(&o.on, "cloud", false, "run the cases on modelled cloud volumes instead, as root on Linux; the defaults are then\n"+
		"-rounds 1 -duration 60s -warmup 60s -sides ottla,kafka,kafka-flush")
	f.Func("nodes", "with -cloud: the `list` of cluster sizes, of 1 and 3 (default 1,3)", func(text string) error {
		o.nodes = map[string][]int{"1": {1}, "3": {clusterNodes}, "1,3": {1, clusterNodes}}[text]
		if o.nodes == nil {
			return errors.New("not 1, 3 or 1,3")
		}
		return nil
	})
	f.Func("rate", "with -cloud: offer each load at this `list` of MB/s instead of its own; 0: unpaced", func(text string) error {
		for item := range strings.SplitSeq(text, ",") {
			rate, err := strconv.ParseFloat(item, 64)
			if err != nil || rate != 0 && !(rate >= 0.1 && rate <= 1000) {
				return fmt.Errorf("%q is neither 0 nor between 0.1 and 1000", item)
			}
			o.rates = append(o.rates, rate)
		}
		slices.Sort(o.rates)
		return nil
	})
	f.Func("set", "with -cloud: a setting of Ottla as `key=value`; may be repeated", func(text string) error {
		o.set = append(o.set, text)
		return nil
	})
	f.StringVar(&o.profile, "profile", "", "with -cloud: `folder` for a CPU profile of Ottla's first node in each case")
	f.StringVar(&o.logs, "logs", "", "with -cloud: `folder` for the logs of the nodes in each case")
	f.BoolVar(&o.pauses, "pauses", false, "with -cloud: let the volumes pause in all cases, as they do in omb-pauses")
	f.BoolVar(&o.timeline, "timeline", false, "with -cloud: print the longest wait and the work of each volume for each second")
	f.Float64Var(&o.slow, "slow", 1, "with -cloud: slow the volumes, the rates and the linger by this `factor`, so that fewer cores suffice;\n"+
		"-rate and the names of the cases have the rates before that")
	f.IntVar(&o.partitions, "partitions", 1000, "with -cloud: the partitions of the cases that have many")
	f.StringVar((*string)(&o.fileSystem), "fs", "", "with -cloud: the file system of all cases, xfs or ext4 (default xfs, and two cases on ext4)")
}

func (o *cloudOptions) check() error {
	switch {
	case !(o.slow >= 1 && o.slow <= 100):
		return errors.New("-slow must be between 1 and 100")
	case o.partitions < 1:
		return errors.New("-partitions must be above 0")
	case !slices.Contains([]volume.FileSystem{"", volume.XFS, volume.Ext4}, o.fileSystem):
		return errors.New("-fs must be xfs or ext4")
	}
	return nil
}

// cloudRun measures one side after the other, so that no JVM has to wait beside another broker.
type cloudRun struct {
	*options
	kafka   *cloudBroker // runs on from case to case, to stay warm
	samples map[string]*sample
}

// runCloud returns the results so far even if a case has failed.
func runCloud(ctx context.Context, o *options) (results []*result, failed error) {
	list := cloudCases(o)
	if len(list) == 0 {
		return nil, errors.New("-cases and -nodes select no case")
	}
	for _, c := range list {
		if err := volume.Check(c.fileSystem); err != nil {
			return nil, err
		}
		results = append(results, c.result)
	}
	if writeBackIsLate() {
		fmt.Fprintf(os.Stderr, "vm.dirty_expire_centisecs is above Linux's default, so the benchmark starts write-back every %v, on all sides\n", dirtyExpiry)
	}
	r := &cloudRun{options: o, samples: map[string]*sample{}}
	for _, program := range []kind{ottla, kafka} {
		for _, c := range list {
			for _, k := range o.sides {
				if k.program() != program || !c.runsOn(program) || ctx.Err() != nil {
					continue
				}
				if err := r.runSide(ctx, c, k); err != nil {
					fmt.Fprintf(os.Stderr, "%s %s: failed: %v\n", c.name, k, err)
					failed = errors.Join(failed, fmt.Errorf("%s %s: %w", c.name, k, err))
					r.stopKafka() // it may be the cause
				}
			}
		}
	}
	r.stopKafka()
	return results, failed
}

func (r *cloudRun) runSide(ctx context.Context, c *cloudCase, k kind) error {
	for range r.rounds {
		began, s := time.Now(), &scope{name: c.name}
		err := s.run(func() error {
			b, err := r.broker(ctx, s, c, k)
			if err != nil {
				return err
			}
			taken, err := b.measure(c, k)
			if err = errors.Join(err, b.saveLogs(c, k)); err != nil {
				return err
			}
			if r.cloud.timeline && len(taken.cloud.seconds) > 0 {
				taken.cloud.printTimeline(os.Stderr)
			}
			taken.base, r.samples[c.name+string(k)] = r.samples[c.baseName(&r.cloud)+string(k)], &taken
			c.result.add(k, taken)
			if c.restarts {
				r.stopKafka() // it is cold now
			}
			fmt.Fprintf(os.Stderr, "%s; set-up %.0f s\n", c.summary(k, taken), (time.Since(began) - r.duration).Seconds())
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// broker returns a new Ottla, which ends with s, or the warm Kafka without topics.
func (r *cloudRun) broker(ctx context.Context, s *scope, c *cloudCase, k kind) (_ *cloudBroker, err error) {
	if k.program() == ottla {
		return startCloudBroker(ctx, s, c, k, r.options)
	}
	if r.kafka == nil || len(r.kafka.volumes) != c.nodes || r.kafka.fileSystem != c.fileSystem {
		r.stopKafka()
		if r.kafka, err = startCloudBroker(ctx, &r.shared.scope, c, kafka, r.options); err != nil {
			return nil, err
		}
		if err := r.kafka.warmUp(); err != nil {
			return nil, err
		}
	}
	return r.kafka, r.kafka.deleteTopics()
}

func (r *cloudRun) stopKafka() {
	r.shared.stop()
	r.kafka = nil
}
