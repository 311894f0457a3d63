//go:build mutants

package txn

import (
	"fmt"
	"runtime"
	"sync"
	"testing"

	"ottla/internal/sim/mutant"
)

// TestMutants enables known bugs of transactions. TestSimulation must find each within the seeds of
// its long form. It needs the simulator's overlay: `make mutants-txn`.
func TestMutants(t *testing.T) {
	defer mutant.Enable("")
	for _, name := range []string{
		"txn/end-keeps-epoch",         // KAFKA-17754: a delayed EndTxn ends the next transaction
		"txn/guard-not-checked",       // KAFKA-14884: a marker comes between verification and append
		"txn/verified-during-prepare", // KAFKA-12671: a late batch opens a transaction that hangs
		"txn/late-marker-accepted",    // KAFKA-19446
		"txn/add-during-prepare",
		"txn/epoch-ignored",
		"txn/fence-keeps-epoch",
		"txn/commit-after-timeout",
		"txn/timeouts-not-loaded",
		"markers-not-repeated",
	} {
		mutant.Enable(name)
		t.Run(name, func(t *testing.T) {
			for seed := range longSeeds {
				trial := &trial{TB: t}
				var run sync.WaitGroup
				run.Go(func() { simulate(trial, seed, map[string]int{}) })
				run.Wait()
				if trial.violation != "" {
					t.Logf("seed %d: %s", seed, trial.violation)
					return
				}
			}
			t.Error("not caught")
		})
	}
}

// trial ends a simulation at its first violation, without failing the test.
type trial struct {
	testing.TB
	violation string
}

func (t *trial) Errorf(format string, args ...any) { t.Fatalf(format, args...) }

func (t *trial) Fatalf(format string, args ...any) {
	t.violation = fmt.Sprintf(format, args...)
	runtime.Goexit()
}
