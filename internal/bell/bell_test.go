package bell

import (
	"runtime"
	"sync"
	"testing"
)

func TestNoRingIsLost(t *testing.T) {
	for _, polled := range []bool{false, true} {
		there, back := New(polled), New(polled)
		if _, plain := there.(channel); plain == (polled && runtime.GOOS == "linux") {
			t.Fatalf("polled: %t, and the bell is a %T", polled, there)
		}
		const rounds = 20_000
		sent, received := 0, 0
		var running sync.WaitGroup
		running.Go(func() {
			for range rounds {
				there.Wait()
				received = sent
				back.Ring()
			}
		})
		for range rounds {
			sent++
			there.Ring()
			back.Wait()
			if received != sent {
				t.Fatalf("a wait has ended in round %d without a ring", sent)
			}
		}
		running.Wait()
		there.Close()
		back.Close()
		there.Ring()
	}
}
