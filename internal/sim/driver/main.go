// Driver is the command behind `make sim` and `make mutants`. It builds the
// worker with an overlay of Go's runtime (overlay.go) and runs one worker process
// for each plan (run.go). It shrinks a plan that fails (shrink.go).
//
// Run it in the root of the repository. docs/development/simulation.md describes its use.
package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"iter"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"ottla/internal/sim/plan"
)

// The folders of the driver, from the root of the repository.
const (
	workDir = ".sim"
	keptDir = "internal/sim/testdata"
)

type driver struct {
	interrupted   context.Context
	worker        string
	profiles      string
	hours         float64
	first         uint64
	seeds, twice  int
	jobs, shrinks int
	sample        int
	limit, search time.Duration
	plans, mutant string
	with          []byte
	profile       plan.Profile
	bucket        bool
	balance       bool
	delays        bool
	durabilities  bool
	mirror        bool
	damage        bool
	noLulls       bool
	mutants       bool
	txnMutants    bool
	keepGoing     bool
	verbose       bool
}

func main() {
	var d driver
	flag.Uint64Var(&d.first, "first", rand.Uint64N(1e12), "the first seed; a fresh one by default")
	flag.IntVar(&d.seeds, "seeds", 100, "the number of seeds")
	flag.DurationVar(&d.limit, "for", 0, "run seeds for this time, however many they are")
	flag.Float64Var(&d.hours, "hours", 0, "run seeds until so many hours are simulated")
	flag.IntVar(&d.twice, "twice", 0, "run so many of the plans twice, and compare their traces")
	flag.StringVar(&d.plans, "plans", "", "run the plan files that match this pattern, before the seeds")
	flag.BoolVar(&d.bucket, "bucket", false, "add a bucket with its faults to the plan of each seed")
	flag.BoolVar(&d.balance, "balance", false, "turn the balancer on in the plan of each seed, not in one of three")
	flag.BoolVar(&d.delays, "delays", false, "add delayed records to the plan of each seed, not to one of four")
	flag.BoolVar(&d.durabilities, "durabilities", false, "add transactions over both durabilities, and power losses, to the plan of each seed")
	flag.BoolVar(&d.mirror, "mirror", false, "add a second cluster that mirrors the first to the plan of each seed")
	flag.BoolVar(&d.damage, "damage", false, "damage the files of one node after the other in the plan of each seed")
	flag.BoolVar(&d.noLulls, "no-lulls", false, "skip the seeds whose plan has a lull")
	flag.StringVar(&d.mutant, "mutant", "", "enable this mutant")
	flag.BoolVar(&d.mutants, "mutants", false, "search a failing seed for each mutant, or for that of -mutant")
	flag.IntVar(&d.sample, "sample", 0, "with -mutants, search only for so many mutants, which the first seed draws")
	flag.BoolVar(&d.txnMutants, "txn-mutants", false, "only check that the model test of package txn catches its mutants")
	flag.DurationVar(&d.search, "search", 10*time.Minute, "the most CPU time to find one mutant")
	flag.IntVar(&d.jobs, "jobs", runtime.GOMAXPROCS(0), "the number of workers at a time")
	flag.IntVar(&d.shrinks, "shrink", 100, "the most runs to shrink a failing plan")
	flag.BoolVar(&d.keepGoing, "keep-going", false, "do not stop at the first failure")
	flag.BoolVar(&d.verbose, "v", false, "add the clients' logs and all goroutines to the log of a failure")
	flag.StringVar(&d.worker, "worker", "", "use this worker and build none")
	flag.StringVar(&d.profiles, "profiles", "", "write a CPU profile of each run into this folder")
	flag.Func("with", `JSON that replaces fields of each drawn plan, such as {"Clients": ["producer"]}`, func(text string) error {
		d.with = []byte(text)
		return json.Unmarshal(d.with, new(plan.Plan))
	})
	flag.Func("profile", fmt.Sprint("give each seed a plan of one profile: ", plan.Profiles), func(text string) error {
		if d.profile = plan.Profile(text); !slices.Contains(plan.Profiles, d.profile) {
			return fmt.Errorf("use one of %v", plan.Profiles)
		}
		return nil
	})
	flag.Parse()
	if err := d.main(); err != nil {
		fmt.Fprintln(os.Stderr, "sim:", err)
		os.Exit(1)
	}
}

func (d *driver) main() error {
	if d.txnMutants {
		return catchTxnMutants()
	}
	if d.bucket && cmp.Or(d.profile, plan.Mixed) != plan.Mixed {
		return fmt.Errorf("the faults of a bucket do not fit the profile %s: leave out -bucket or -profile", d.profile)
	}
	if d.mirror && (d.bucket || d.delays || cmp.Or(d.profile, plan.Mixed) != plan.Mixed) {
		return errors.New("a mirror needs a mixed plan without a bucket and delays: leave out -mirror, or -bucket, -delays and -profile")
	}
	if d.durabilities && (d.bucket || d.mirror || d.profile != "") {
		return errors.New("-durabilities has faults of its own: leave out -bucket, -mirror and -profile")
	}
	if d.damage && (d.durabilities || d.mirror || d.profile != "") {
		return errors.New("-damage needs a mixed plan of one cluster: leave out -durabilities, -mirror and -profile")
	}
	if d.worker == "" {
		d.worker = filepath.Join(workDir, "worker")
		if err := build(d.worker); err != nil {
			return err
		}
	}
	var stop context.CancelFunc
	d.interrupted, stop = signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if d.mutants {
		return d.catchMutants()
	}
	return d.simulate()
}

// progressRuns is the number of runs between two lines of totals.
const progressRuns = 500

func (d *driver) simulate() error {
	kept, err := readPlans(d.plans)
	if err != nil {
		return err
	}
	fmt.Printf("%d plan files, then seeds from %d\n", len(kept), d.first)
	total := summary{coverage: map[string]int{}}
	for o := range d.runAll(d.work(kept)) {
		total.add(o)
		if total.runs%progressRuns == 0 {
			total.printTotals()
		}
		if o.Violated != "" {
			if err := d.report(o); err != nil {
				return err
			}
		}
		if total.failed > 0 && !d.keepGoing || d.hours > 0 && total.simulated.Hours() >= d.hours {
			break
		}
	}
	total.print()
	if total.failed > 0 {
		return errors.New("failed")
	}
	return nil
}

// work yields the kept plans, then those of the seeds.
func (d *driver) work(kept []plan.Plan) iter.Seq[plan.Plan] {
	return func(yield func(plan.Plan) bool) {
		for _, p := range kept {
			if !yield(p) {
				return
			}
		}
		start := time.Now()
		for i := 0; d.limit == 0 && (i < d.seeds || d.hours > 0) || time.Since(start) < d.limit; i++ {
			p := d.draw(d.first + uint64(i))
			if p.Mutant = d.mutant; (d.mutants || d.noLulls) && p.HasLull() {
				continue // a lull takes much time, and no mutant needs one
			}
			if adapt := mutantPlans[d.mutant]; adapt != nil {
				adapt(&p)
			}
			_ = json.Unmarshal(d.with, &p) // it is empty, or was checked as a flag
			if !yield(p) {
				return
			}
		}
	}
}

// draw returns the plan of a seed. A bucket brings faults that only a mixed plan allows, and
// mutantPlans adapt mixed ones.
func (d *driver) draw(seed uint64) plan.Plan {
	p, damage := plan.Draw(seed), d.damage || strings.HasPrefix(d.mutant, "damage-")
	switch {
	case d.bucket || strings.HasPrefix(d.mutant, "bucket-"):
		p.DrawBucket()
	case d.mirror || strings.HasPrefix(d.mutant, "mirror-"):
		p.DrawMirror()
	case d.durabilities || strings.HasPrefix(d.mutant, "durabilities-"):
		p.DrawDurabilities()
	case strings.HasPrefix(d.mutant, "pauses-"):
		p.DrawProfile(plan.Pauses)
	case d.mutant == "" && !d.delays && !damage || d.profile != "":
		p.DrawProfile(cmp.Or(d.profile, plan.ProfileOf(seed)))
	}
	if damage {
		p.DrawDamage()
	}
	if d.balance || d.mutant == "" && p.Volume == nil && p.Topics == nil && plan.Balances(seed) {
		p.DrawBalance()
	}
	if d.delays || strings.HasPrefix(d.mutant, "delay-") || d.mutant == "" && p.Profile == "" && p.Mirror == nil && plan.Delays(seed) {
		p.DrawDelays()
	}
	return p
}

// report shrinks the plan of a failure, saves it with its log, and says how to
// repeat it.
func (d *driver) report(o outcome) error {
	fmt.Printf("FAIL seed %d at %v: %s: %s\n", o.plan.Seed, o.Simulated.Round(time.Millisecond), o.Violated, o.Detail)
	small := shrinkPlan(o, d.shrinks, d.run)
	if len(small.plan.Faults) < len(o.plan.Faults) {
		fmt.Printf("  it also fails with the clients %v and %d of the %d faults\n", small.plan.Clients, len(small.plan.Faults), len(o.plan.Faults))
		for _, f := range small.plan.Faults {
			fmt.Println("   ", f)
		}
	}
	if len(small.plan.Operations) < len(o.plan.Operations) {
		fmt.Printf("  it also fails with %d of the %d operations\n", len(small.plan.Operations), len(o.plan.Operations))
		for _, step := range small.plan.Operations {
			fmt.Println("   ", step)
		}
	}
	name := filepath.Join(workDir, fmt.Sprint("seed-", o.plan.Seed))
	fmt.Printf("  log:    %[1]s.log\n  repeat: make sim PLAN=%[1]s.json\n  keep:   cp %[1]s.json %[2]s/NAME.json\n", name, keptDir)
	return errors.Join(writeJSON(name+".json", small.plan), os.WriteFile(name+".log", small.log, 0o644))
}
