package cli

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/ottlatest"
)

// onWrite is an output that calls a function.
type onWrite func()

func (f onWrite) Write(p []byte) (int, error) {
	f()
	return len(p), nil
}

func TestAReadThatEndsEarlySaysSo(t *testing.T) {
	t.Parallel()
	node := ottlatest.Start(t)
	ottla := func(ctx context.Context, line string, printed onWrite, wantCode int, wantNote string) {
		t.Helper()
		var notes strings.Builder
		streams := Streams{Env: []string{BootstrapEnv + "=" + node.Addr()}, In: strings.NewReader("a\n"), Out: printed, Err: &notes}
		if code := New(streams).Execute(ctx, strings.Fields(line)); code != wantCode || !strings.Contains(notes.String(), wantNote) {
			t.Errorf("%s: exit %d, %q", line, code, &notes)
		}
	}
	do := func(line string) { ottla(t.Context(), line, func() {}, 0, "") }
	do("topic create t u")
	do("produce t")
	do("group config s --set share.auto.offset.reset=earliest")
	for line, code := range map[string]int{"consume t": 0, "consume t -e": ExitFailed, "consume t -e -g g": ExitFailed, "consume t -e --share-group s": ExitFailed} {
		ctx, interrupt := context.WithCancel(t.Context())
		ottla(ctx, line, onWrite(interrupt), code, "")
	}

	do("produce u")
	do("topic trim u --before 1 --execute")
	ottla(t.Context(), "consume u -e -o 0", func() {}, 0, "begins at offset 1")
	do("produce u")
	ottla(t.Context(), "consume u -e --share-group s", func() { do("topic delete u") }, ExitFailed, "UNKNOWN_TOPIC")

	cl, err := kgo.NewClient(kgo.SeedBrokers(node.Addr()), kgo.TransactionalID("x"), kgo.DefaultProduceTopic("t"))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	if err := errors.Join(cl.BeginTransaction(), cl.ProduceSync(t.Context(), kgo.StringRecord("b")).FirstErr()); err != nil {
		t.Fatal(err)
	}
	ottla(t.Context(), "consume t -e --isolation-level read_committed", func() {}, 0, "ends at offset 1, not 2: a transaction is open")
}

// onNote is a standard error that calls a function with each text.
type onNote func(string)

func (f onNote) Write(p []byte) (int, error) {
	f(string(p))
	return len(p), nil
}

func TestACommitWaitsForItsCoordinator(t *testing.T) {
	t.Parallel()
	node := ottlatest.Start(t, ottlatest.Nodes(1))
	restart := sync.OnceFunc(func() { node.Restart(1) })
	ottla := func(line string, printed onWrite) {
		t.Helper()
		streams := Streams{Env: []string{BootstrapEnv + "=" + node.Addr()}, In: strings.NewReader("a\n"), Out: printed, Err: onNote(func(note string) {
			t.Log(note)
			if strings.Contains(note, "waiting for its coordinator") {
				restart()
			}
		})}
		if code := New(streams).Execute(t.Context(), strings.Fields(line+" --timeout 5m")); code != 0 {
			t.Fatalf("%s: exit %d", line, code)
		}
	}
	ottla("topic create t", func() {})
	ottla("produce t", func() {})
	ottla("consume t -e -g g", sync.OnceFunc(func() { node.Kill(1) }))
	ottla("consume t -e -g g", func() { t.Error("the record is not committed") })
}
