package share

import (
	"testing"
	"time"
)

// At no time may two leaders serve a member, and a gap lies between their slots. Each leader has one slot in a round.
func TestSlotsDoNotOverlap(t *testing.T) {
	for leaders := 2; leaders <= 7; leaders++ {
		begin, served := time.Unix(1_800_000_000, 0), make([]time.Duration, leaders)
		last, lastAt := -1, -time.Hour
		for at := time.Duration(0); at < time.Duration(leaders)*slotTime; at += time.Millisecond {
			for leader := range leaders {
				start := slotStart("member", leader, leaders, begin.Add(at))
				if start > 0 {
					if then := slotStart("member", leader, leaders, begin.Add(at+start)); then != 0 {
						t.Fatalf("a slot that begins after %v then begins after %v", start, then)
					}
					continue
				}
				if leader != last && at-lastAt < slotTime-slotUsed {
					t.Fatalf("of %d leaders, %d serves %v after %d", leaders, leader, at-lastAt, last)
				}
				last, lastAt = leader, at
				served[leader] += time.Millisecond
			}
		}
		for leader, d := range served {
			if d != slotUsed {
				t.Errorf("of %d leaders, %d serves for %v", leaders, leader, d)
			}
		}
	}
}
