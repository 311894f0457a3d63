package migration

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"ottla/internal/broker"
	"ottla/internal/config"
	"ottla/internal/vfs"
	"ottla/interop/target"
)

// Kafka starts on what a kill during the adoption leaves, each voter on another state. With
// OTTLA_TEST=full every state of every voter is used, otherwise one of each.
func TestKafkaAfterCrashDuringAdoption(t *testing.T) {
	eachQuorum(t, []int{3}, []string{"4.4.0-dynamic-3"}, func(t *testing.T, o Options, voters int) {
		o.Controllers = voters
		a := newAdoption(t, o)
		a.Start(Kafka, a.Controllers...)
		a.awaitEqualLogs()
		a.Kill(a.Controllers[2]) // it will lack the last batch of the newest snapshot
		for range 2 {
			a.awaitSnapshot(a.Controllers[0])
		}
		a.Kill(a.Controllers...)
		states, rounds := a.adoptionStates(), 1
		if target.Full() {
			rounds = max(len(states[0]), len(states[1]), len(states[2]))
		}
		t.Logf("the voters have %d, %d and %d states", len(states[0]), len(states[1]), len(states[2]))
		for round := range rounds {
			for i, n := range a.Controllers {
				a.check(errors.Join(os.RemoveAll(n.MetadataDir()), os.Mkdir(n.MetadataDir(), 0o700)))
				for name, content := range states[i][(round+(i+1)*len(states[i])/4)%len(states[i])] {
					a.write(filepath.Join(n.MetadataDir(), name), content)
				}
			}
			a.Start(Kafka, a.Controllers...)
			a.awaitEqualLogs()
			a.wantNoFaults()
			a.Kill(a.Controllers...)
		}
	})
}

// awaitEqualLogs waits until all voters have the batch that the leader wrote last.
func (a *adoption) awaitEqualLogs() {
	leader := a.ActiveController()
	a.Eventually("equal logs", func() error {
		const noOp = 72 // bytes
		_, want := a.lastSegment(leader)
		for _, n := range a.Controllers {
			if _, got := a.lastSegment(n); len(want) < noOp || !strings.Contains(string(got), string(want[len(want)-noOp:])) {
				return errors.New(n.String() + " is behind")
			}
		}
		return nil
	})
}

func (a *adoption) awaitSnapshot(n *Node) {
	pattern := filepath.Join(n.MetadataDir(), "*.checkpoint")
	before, err := filepath.Glob(pattern)
	a.check(err)
	a.Eventually("a snapshot", func() error {
		if now, err := filepath.Glob(pattern); err != nil || !slices.Equal(before, now) {
			return err
		}
		return errors.New("there is no new one")
	})
}

// adoptionStates runs the controllers in this process. It returns the distinct contents of
// each metadata folder before its changes, up to its first election.
func (a *adoption) adoptionStates() [][]map[string]string {
	ctx, cancel := context.WithTimeout(a.t.Context(), limit)
	defer cancel()
	states := make([][]map[string]string, len(a.Controllers))
	nodes, errs := make([]*broker.Node, len(states)), make([]error, len(states))
	var starting sync.WaitGroup
	for i, n := range a.Controllers {
		settings := map[string]string{"ottla.http.listener": "none"}
		for _, line := range n.lines {
			key, value, _ := strings.Cut(line, "=")
			settings[key] = value
		}
		cfg, err := config.Load(config.Sources{Flags: settings})
		a.check(err)
		env := broker.OS(slog.New(slog.DiscardHandler))
		env.FS = vfs.NewFault(env.FS, vfs.Rule{Op: vfs.OpChange, Path: n.MetadataDir(), Hook: a.recordStates(n, &states[i])})
		starting.Go(func() { nodes[i], errs[i] = broker.Start(ctx, cfg, env) })
	}
	starting.Wait()
	for i, node := range nodes {
		if node != nil {
			errs[i] = node.Close()
		}
	}
	a.check(errors.Join(errs...))
	return states
}

func (a *adoption) recordStates(n *Node, states *[]map[string]string) func(vfs.Event) {
	var mu sync.Mutex
	var epochs int // the first is that of the adoption
	return func(e vfs.Event) {
		mu.Lock()
		defer mu.Unlock()
		if e.Op == vfs.OpRename && filepath.Base(e.Path) == "quorum-state" {
			epochs++
		}
		if epochs > 1 {
			return
		}
		files, err := folderFiles(n.MetadataDir())
		if vfs.IgnoreNotExist(err) != nil {
			a.t.Error(err)
		}
		for name, content := range files {
			if strings.HasSuffix(name, "index") { // Kafka leaves 10 MiB of zeros
				files[name] = strings.Clone(content[:min(len(content), 24<<10)])
			}
		}
		if !slices.ContainsFunc(*states, func(s map[string]string) bool { return maps.Equal(s, files) }) {
			*states = append(*states, files)
		}
	}
}
