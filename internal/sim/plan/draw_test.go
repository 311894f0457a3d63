package plan

import (
	"testing"
	"time"
)

// The seed draws a pace of 55 ms, at which the clients write more than its followers can copy.
func TestClientsLeaveTheSlowestFollowersRoomToCatchUp(t *testing.T) {
	p := Draw(327741452021)
	if p.Settings["replica.fetch.max.bytes"] != "500" || p.NapOdds != 30 {
		t.Fatalf("the seed no longer has the slowest followers: %v, and naps at 1 of %d locks", p.Settings, p.NapOdds)
	}
	if p.Pace < 100*time.Millisecond {
		t.Errorf("the pace is %v", p.Pace)
	}
}
