package scale

import (
	"context"
	"os"
	"slices"
	"testing"
	"time"

	"ottla/interop/target"
)

func TestMain(m *testing.M) { os.Exit(target.Main(m)) }

func TestOneKillFencesOneBroker(t *testing.T) {
	if !target.Long() {
		t.Skip("100,000 partitions: only with OTTLA_TEST=long")
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	c, err := Fill(ctx, t, target.StartCluster(t, 3, target.Options{}), 100_000)
	must(err)
	for kills, victim := range []string{"the active controller", "another node"} {
		controller, err := c.Controller(ctx)
		must(err)
		node := (controller + kills) % len(c.Nodes)
		c.Nodes[node].Kill()
		must(c.AwaitShrunk(ctx, node))
		must(c.Nodes[node].Up())
		must(c.AwaitInSync(ctx, node))
		if n := c.Fencings(); n != kills+1 {
			t.Fatalf("%d fencings after the kill of %s, want %d:\n%s", n, victim, kills+1, c.log())
		}
	}
	must(c.Nodes[0].Stop())
	must(c.AwaitShrunk(ctx, 0))
	if n := c.Fencings(); n != 2 {
		t.Errorf("%d fencings after a controlled shutdown, want 2:\n%s", n, c.log())
	}
	if n := c.Logged("\n") - c.Logged("event=topic_created"); n > 150 {
		t.Errorf("%d log lines, besides one for each new topic", n)
	}
}

func TestFencingThatTwoControllersLogCountsOnce(t *testing.T) {
	const line = `level=WARN msg="fencing a broker: its session has timed out or its process has ended" `
	got := fencedSessions(line + "broker=2 epoch=7\n" + line + "broker=2 epoch=90\n" + line + "broker=2 epoch=7\n")
	if want := []string{"broker=2 epoch=7", "broker=2 epoch=90"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}
