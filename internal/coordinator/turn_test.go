package coordinator

import (
	"bytes"
	"os"
	"os/exec"
	"runtime/debug"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
)

func TestIdleShardServesInTheCaller(t *testing.T) {
	bubble(t, func(w *world) {
		w.lead(self)
		synctest.Wait()
		var stack []byte
		_, err := w.do(func(_ *toy, _ Moment, to Ticket) Output {
			stack = debug.Stack()
			return write(to, "a")
		})
		w.must(err)
		if !bytes.Contains(stack, []byte("(*world).do")) {
			t.Errorf("the step ran in\n%s", stack)
		}
	})
}

func TestDoNeverOvertakes(t *testing.T) {
	bubble(t, func(w *world) {
		w.lead(self)
		var want []string
		for i := range 100 {
			synctest.Wait()
			first, second := "queued"+strconv.Itoa(i), "done"+strconv.Itoa(i)
			w.runtime.Begin(t.Context(), 0, func(_ *toy, _ Moment, to Ticket) Output { return write(to, first) })
			w.must(w.write(second))
			want = append(want, first, second)
		}
		w.wantValues(want...)
	})
}

// TestOneStepAtATime: callers and the shard's goroutine take turns. The count needs no lock.
func TestOneStepAtATime(t *testing.T) {
	bubble(t, func(w *world) {
		w.lead(self)
		synctest.Wait()
		const callers, each = 8, 200
		steps := 0
		var all sync.WaitGroup
		for range callers {
			all.Go(func() {
				for range each {
					_, err := w.do(func(_ *toy, _ Moment, to Ticket) Output {
						steps++
						return write(to, "a")
					})
					w.want(err, nil, "a write beside others")
				}
			})
		}
		all.Wait()
		if n, err := w.read(); err != nil || n != callers*each || steps != n {
			t.Errorf("%d values from %d steps (%v), want %d", n, steps, err, callers*each)
		}
	})
}

// TestCallerFillsTheParkedMemory: the bound also holds if the shard's goroutine has slept since
// the memory was free.
func TestCallerFillsTheParkedMemory(t *testing.T) {
	bubble(t, func(w *world) {
		w.lead(self)
		w.disk.change(func() { w.disk.lag = true })
		answers := make(chan error, 2)
		ask := func(value string, size int) {
			synctest.Wait()
			go func() {
				_, err := w.do(func(_ *toy, _ Moment, to Ticket) Output {
					out := write(to, value)
					out.Replies[0].Response = count(size)
					return out
				})
				answers <- err
			}()
		}
		ask("huge", maxParked+1)
		ask("next", 0)
		w.wantValues("huge")
		w.disk.catchUp()
		w.wantValues("huge", "next")
		w.disk.catchUp()
		w.must(<-answers)
		w.must(<-answers)
	})
}

// TestPanicOfAStepEndsTheProcess: a caller that recovers, as connections do, cannot hide it.
func TestPanicOfAStepEndsTheProcess(t *testing.T) {
	const child = "OTTLA_TEST_PANIC"
	if os.Getenv(child) != "" {
		bubble(t, func(w *world) {
			w.lead(self)
			synctest.Wait()
			defer func() { _ = recover() }()
			var once sync.Once
			_, _ = w.do(func(_ *toy, _ Moment, to Ticket) Output {
				once.Do(func() { panic("a half-changed machine") })
				return Answer(to, count(0))
			})
			select {} // until the process ends, or the bubble reports a deadlock
		})
		return
	}
	t.Setenv(child, "1")
	out, err := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$").CombinedOutput()
	if err == nil || !bytes.Contains(out, []byte("panic: a half-changed machine")) {
		t.Errorf("the process ended with %v:\n%s", err, out)
	}
}
