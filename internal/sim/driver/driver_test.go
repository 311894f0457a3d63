package main

import (
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"ottla/internal/sim/plan"
)

func TestOverlay(t *testing.T) {
	src, err := goSource()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := runtimeOverlay(os.DirFS(src)); err != nil {
		t.Errorf("this Go: %v", err)
	}
	_, err = runtimeOverlay(fstest.MapFS{"runtime/proc.go": {Data: []byte("package runtime")}})
	if err == nil || !strings.Contains(err.Error(), `runtime/proc.go has "func runqput`) {
		t.Errorf("a Go without a line: %v", err)
	}
}

func TestMutantsApply(t *testing.T) {
	if _, err := mutantOverlay(os.DirFS("../..")); err != nil {
		t.Error(err)
	}
	for _, e := range mutantEdits {
		if strings.Contains(e.find, "//") {
			t.Errorf("%s: a change to the comment %q would lose a mutant", e.file, e.find)
		}
	}
}

func TestEveryMutexHasAPlace(t *testing.T) {
	files, err := nodeOverlay(os.DirFS("../.."))
	if err != nil {
		t.Error(err)
	} else if !strings.Contains(files["storage/log.go"], "write ordered.Ordered[") {
		t.Error("the overlay does not replace Log.write")
	}
	for _, source := range []string{"type T struct {\n\tb sync.RWMutex\n}", "type T struct {\n\txsync.Mutex\n}", "var a = new(sync.Mutex)"} {
		if _, err := orderLocks("storage/new.go", source, map[string]int{"storage.T.a": 1}); err == nil {
			t.Errorf("%q needs no place", source)
		}
	}
}

func TestShrink(t *testing.T) {
	whole := plan.Draw(1)
	needed, runs := []plan.Fault{whole.Faults[1], whole.Faults[4]}, 0
	run := func(p plan.Plan) outcome {
		runs++
		o := outcome{plan: p, Result: plan.Result{Violated: "another bug"}}
		if slices.Contains(p.Faults, needed[0]) && slices.Contains(p.Faults, needed[1]) && slices.Contains(p.Clients, "reader") {
			o.Violated = "the bug"
		}
		return o
	}
	failure := run(whole)
	if got := shrinkPlan(failure, 100, run).plan; !slices.Equal(got.Faults, needed) || !slices.Equal(got.Clients, []string{"reader"}) {
		t.Errorf("shrunk to %v and %v", got.Faults, got.Clients)
	}
	runs = 0
	if got := shrinkPlan(failure, 3, run); runs != 3 || got.Violated != "the bug" {
		t.Errorf("a budget of 3 gave %d runs and %q", runs, got.Violated)
	}
}

func TestShrinkKeepsAClient(t *testing.T) {
	run := func(p plan.Plan) outcome { return outcome{plan: p, Result: plan.Result{Violated: "liveness"}} }
	if got := shrinkPlan(run(plan.Draw(1)), 100, run).plan; len(got.Clients) != 1 {
		t.Errorf("shrunk to the clients %v", got.Clients)
	}
}
