package budgets

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

const testLimit = 1000

// fullBudget has the teams shop and bank.
type fullBudget struct {
	reserve *Reserve
	held    map[string]int64
	now     time.Duration
	counts  int
}

func (b *fullBudget) restart() {
	b.reserve = &Reserve{
		Prefixes: func() []string { return []string{"shop.a", "shop.", "bank.", "shop."} },
		Elapsed:  func() time.Duration { return b.now },
	}
}

// take asks for 10 bytes until it is refused twice, and returns how many it got.
func (b *fullBudget) take(name string) (got int64) {
	for refused := 0; refused < 2; synctest.Wait() {
		var used int64
		for _, bytes := range b.held {
			used += bytes
		}
		admitted := b.reserve.Admit(name, 10, used, testLimit, func(_ context.Context, add func(string, int64)) {
			b.counts++
			for name, bytes := range b.held {
				add(name, bytes)
			}
		})
		synctest.Wait()
		if admitted {
			b.held[name], got = b.held[name]+10, got+10
		} else {
			refused++
		}
	}
	return got
}

func TestReserveIsForTheTeamsThatHaveNotFilledTheBudget(t *testing.T) {
	for _, c := range []struct{ shop, bankGets int64 }{{testLimit, 500}, {2 * testLimit, 250}, {5 * testLimit, 250}} {
		synctest.Test(t, func(t *testing.T) {
			b := &fullBudget{held: map[string]int64{"shop.1": c.shop}}
			b.restart()
			for _, name := range []string{"shop.2", "shop.a", "shop.", "shop", "a", "bank", "z"} {
				if got := b.take(name); got != 0 {
					t.Errorf("shop has %d: %s gets %d", c.shop, name, got)
				}
			}
			if got := b.take("bank.1"); got != c.bankGets || b.counts != 1 {
				t.Errorf("shop has %d: the bank gets %d after %d counts, want %d after one", c.shop, got, b.counts, c.bankGets)
			}
			b.restart()
			if got := b.take("shop.2") + b.take("bank.2"); got != 0 {
				t.Errorf("a restart gives %d more", got)
			}
			delete(b.held, "bank.1")
			b.now += countEvery
			if got := b.take("bank.2"); got < c.bankGets {
				t.Errorf("the bank gets back %d of %d", got, c.bankGets)
			}
		})
	}
}
