package main

import (
	"cmp"
	"fmt"
	"io/fs"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

var (
	mutantLayer   = layer{"internal", mutantOverlay}
	packageClause = regexp.MustCompile(`(?m)^package \w+`)
	mutantCall    = regexp.MustCompile(`mutant\.Is\("([a-z0-9-]+)"\)`)
)

// mutantNames returns the sorted names of the mutants that the simulator must catch.
func mutantNames() []string {
	var names []string
	for _, e := range mutantEdits {
		if match := mutantCall.FindStringSubmatch(e.with); match != nil {
			names = append(names, match[1])
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// mutantOverlay returns the files of the folder internal that get mutants.
func mutantOverlay(internal fs.FS) (map[string]string, error) {
	files, err := applyEdits(internal, mutantEdits)
	if err != nil {
		return nil, fmt.Errorf("%w: adapt internal/sim/driver/mutant_edits.go to your change", err)
	}
	for name, text := range files {
		files[name] = packageClause.ReplaceAllString(text, `$0; import "ottla/internal/sim/mutant"`)
	}
	return files, nil
}

// catchTxnMutants runs the test that catches the mutants of transactions.
func catchTxnMutants() error {
	index, err := writeOverlay(filepath.Join(workDir, "mutants"), mutantLayer)
	if err != nil {
		return err
	}
	cmd := exec.Command("go", "test", "-count=1", "-vet=off", "-timeout=1h", "-tags=mutants", "-overlay", index, "-run=TestMutants", "./internal/txn")
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	return cmd.Run()
}

// catchMutants searches a failing seed for each mutant and prints a table.
func (d *driver) catchMutants() error {
	names := mutantNames()
	if d.mutant != "" {
		names = strings.Split(d.mutant, ",")
	}
	if d.sample > 0 {
		rand.New(rand.NewPCG(d.first, 0)).Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
		names = names[:min(d.sample, len(names))]
	}
	d.seeds, d.limit = math.MaxInt, 0
	fmt.Printf("seeds from %d\n| mutant | caught by | seeds | CPU s |\n|---|---|---|---|\n", d.first)
	if survivors := slices.DeleteFunc(names, d.catch); len(survivors) > 0 {
		return fmt.Errorf("not caught: %s", strings.Join(survivors, ", "))
	}
	return nil
}

// catch reports whether a seed fails with the mutant and passes without it.
func (d *driver) catch(mutant string) bool {
	if d.interrupted.Err() != nil {
		return false
	}
	d.mutant = mutant
	total, by := summary{coverage: map[string]int{}}, ""
	for o := range d.runAll(d.work(nil)) {
		total.add(o)
		if o.Violated != "" {
			if o.plan.Mutant = ""; d.run(o.plan).Violated == "" {
				by = fmt.Sprintf("%s, seed %d", o.Violated, o.plan.Seed)
				break
			}
			fmt.Printf("seed %d also fails without a mutant\n", o.plan.Seed)
		}
		if total.cpu > d.search {
			break
		}
	}
	fmt.Printf("| `%s` | %s | %d | %.1f |\n", mutant, cmp.Or(by, "nothing"), total.runs, total.cpu.Seconds())
	return by != ""
}
