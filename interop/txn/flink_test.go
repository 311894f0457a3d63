package txn

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"ottla/interop/clients"
	"ottla/interop/target"
)

// flinkJob is flink/Copy.java. Each start restores the last checkpoint of the one before.
type flinkJob struct {
	t           *testing.T
	program     clients.Command
	checkpoints string
	kill        func()
}

func (j *flinkJob) start() {
	args := []string{j.t.TempDir()}
	if j.checkpoints != "" {
		complete, _ := filepath.Glob(filepath.Join(j.checkpoints, "chk-*", "_metadata"))
		slices.SortStableFunc(complete, func(a, b string) int { return len(a) - len(b) })
		args = append(args, complete[len(complete)-1])
	}
	j.checkpoints, j.kill = args[0], spawn(j.t, j.program, args...)
}

// killBeforeCommit leaves records that only the commit of the restored job can make visible.
func (j *flinkJob) killBeforeCommit() {
	must(j.t, os.WriteFile(filepath.Join(j.checkpoints, "stall"), nil, 0o644))
	await(j.t, func() error { _, err := os.Stat(filepath.Join(j.checkpoints, "stalled")); return err })
	j.kill()
}

// TestFlink runs an exactly-once sink. After a restore it commits the transactions of its
// checkpoint by their producer ids, and aborts later ones, which it probes for or lists.
func TestFlink(t *testing.T) {
	if !target.Full() {
		t.Skip("full form only")
	}
	classes := t.TempDir()
	path := classes + string(os.PathListSeparator) + filepath.Join(filepath.Dir(target.Installed(t, "flink", ".stamp")), "*")
	run(t, clients.Command{Argv: []string{"javac", "-proc:none", "-cp", path, "-d", classes, "flink/Copy.java"}})
	for _, naming := range []string{"INCREMENTING", "POOLING"} {
		t.Run(naming, func(t *testing.T) {
			c := target.StartCluster(t, 3, target.Options{Kind: target.Default(), Set: replicated})
			createReplicated(t, c[0].Addr, 2, 3, "in", "out")
			job := &flinkJob{t: t, program: java(path, "Copy", strings.Join(c.Addrs(), ","), naming)}
			job.start()
			pipeline{broker: c[0], out: "out", feed: feedExisting(t, c[0].Addr)}.checkRounds(t,
				func() { c[1].Kill() },
				func() { job.killBeforeCommit(); replace(t, c[1], c[2]); job.start() },
				func() { job.kill(); replace(t, c[2], c[0]); job.start() },
			)
		})
	}
}
