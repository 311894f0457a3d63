package server

import (
	"testing"
	"testing/synctest"
)

func TestOneUserCannotHoldAllMemoryForRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, giveUp := newBudget(32), make(chan struct{})
		defer close(giveUp)
		// ask returns a share, and whether it has got its bytes by now.
		ask := func(user string, n int64) (*share, func() bool) {
			s, got := &share{budget: b, user: user}, make(chan bool, 1)
			go func() { got <- s.take(n, giveUp) }()
			synctest.Wait()
			return s, func() bool { synctest.Wait(); return len(got) > 0 }
		}
		slow, _ := ask("shop", 32)
		_, shopGoesOn := ask("shop", 1)
		first, bankGoesOn := ask("bank", 8)
		_, bankGoesFurther := ask("bank", 8)
		_, thirdGoesOn := ask("third", 8)
		_, fourthGoesOn := ask("fourth", 1)
		if shopGoesOn() || !bankGoesOn() || bankGoesFurther() || !thirdGoesOn() || fourthGoesOn() {
			t.Fatalf("with %d of the reserve taken, the users hold %v", b.reserved, b.byUser)
		}
		first.give(8)
		if shopGoesOn() || !bankGoesFurther() {
			t.Errorf("after the bank's first request, the users hold %v", b.byUser)
		}
		slow.give(32)
		if !shopGoesOn() || !fourthGoesOn() || b.used != 2 || b.reserved != 16 {
			t.Errorf("after the slow request, %d and %d are taken", b.used, b.reserved)
		}
	})
}
