package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/pprof/profile"
)

// A stage whose function was renamed would seem to cost nothing.
func TestStagesNameFunctionsThatExist(t *testing.T) {
	var known []string
	for _, folder := range []string{"api", "iosched", "replication", "server", "storage", "storage/logfile"} {
		files, _ := filepath.Glob(filepath.Join("../internal", folder, "*.go")) // the pattern is valid
		for _, name := range files {
			file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			for _, declaration := range file.Decls {
				if f, ok := declaration.(*ast.FuncDecl); ok && f.Recv != nil {
					known = append(known, file.Name.Name+".("+types.ExprString(f.Recv.List[0].Type)+")."+f.Name.Name)
				} else if ok {
					known = append(known, file.Name.Name+"."+f.Name.Name)
				}
			}
		}
	}
	for _, s := range stages {
		for _, name := range slices.Concat(s.in, s.except, []string{s.shared}) {
			if name != "" && !slices.Contains(known, name) {
				t.Errorf("the stage %q names %s, which does not exist", s.name, name)
			}
		}
	}
}

func TestLowestStage(t *testing.T) {
	sample := func(ms int64, stack ...string) *profile.Sample {
		s := &profile.Sample{Value: []int64{1, ms * 1e6}}
		for _, name := range stack {
			s.Location = append(s.Location, &profile.Location{Line: []profile.Line{{Function: &profile.Function{Name: "ottla/internal/" + name}}}})
		}
		return s
	}
	profiles := []*profile.Profile{{Period: 1e6, Sample: []*profile.Sample{
		sample(1000, "storage.(*Log).appendFollower", "replication.(*fetcher).run.func1"),
		sample(200, "storage.(*flusher).runRound"),
		sample(200, "storage.(*journalJob).copyTo", "storage.(*flusher).runRound"),
		sample(4000, "storage.(*journal).finish", "storage.(*flusher).runRound"),
	}}}
	for _, want := range []struct {
		parallel int
		rate     float64
		stage    string
	}{{1, 2, "fetching"}, {4, 4, "beginning flushes"}} {
		n := largeNode{cores: 32, partitions: 48, parallel: want.parallel}
		if rate, name := (cost{stages: stageSeconds(profiles, n)}).lowest(n); rate != want.rate || !strings.HasPrefix(name, want.stage) {
			t.Errorf("%+v: %q is full at %v; want %q at %v", n, name, rate, want.stage, want.rate)
		}
	}
}

func TestPredictionFollowsTheDriftOfTheMachine(t *testing.T) {
	one := []saturated{{cost: cost{machine: 1.0 / 128}}, {cost: cost{machine: 1.0 / 64}}}
	two := []saturated{{mbPerSecond: 256}, {mbPerSecond: 256}}
	if off := predictionErrors(one, two); !slices.Equal(off, []float64{0, -50}) {
		t.Errorf("the predictions are off by %v percent", off)
	}
}
