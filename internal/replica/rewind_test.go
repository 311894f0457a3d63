package replica

import (
	"testing"

	"ottla/internal/metadata"
)

func TestWhichLeaderMayLackMarkers(t *testing.T) {
	img, _, err := metadata.Empty().Apply([]metadata.Message{&metadata.FeatureLevelRecord{Name: metadata.FeatureELRVersion, FeatureLevel: 1}}, 0, 0)
	if err != nil {
		t.Fatal(err)
	}
	lastLedBy := func(id int32) *metadata.Partition {
		return &metadata.Partition{Leader: metadata.NoLeader, LastKnownELR: []int32{id}}
	}
	elected := &metadata.Partition{Leader: self, Recovering: true}
	for _, row := range []struct {
		name               string
		was, now           *metadata.Partition
		pageCache, setBack bool
		want               bool
	}{
		{name: "a clean election", was: led(other, 0), now: led(self, 1), setBack: true},
		{name: "the controller says so", now: &metadata.Partition{Leader: self, Recovering: true, LastKnownELR: []int32{other}}, want: true},
		{name: "the last leader", was: lastLedBy(self), now: elected},
		{name: "the last leader on an older disk", was: lastLedBy(self), now: elected, setBack: true, want: true},
		{name: "an older controller, after a time without a leader", was: lastLedBy(other), now: elected, want: true},
		{name: "an older controller, at once", was: led(other, 0), now: elected, want: true},
		{name: "the longest log", was: lastLedBy(other), now: elected, pageCache: true},
	} {
		p := newTestPartition(t, !row.pageCache)
		p.options.image, p.options.SetBack = func() *metadata.Image { return img }, func() bool { return row.setBack }
		if got := p.mayLackMarkers(row.was, row.now); got != row.want {
			t.Errorf("%s: %t", row.name, got)
		}
	}
}

// Commits wait while the metadata says that a partition recovers, and a mirror may be promoted.
func TestMirrorEndsItsRecoveryWithoutAFollower(t *testing.T) {
	l, c, elected := newLeader(t, self), topicConfig(), led(self, 4, self)
	l.options.rewind = func(*Partition, int32) { t.Error("a mirror rewinds") }
	c.Mirror, elected.Recovering, elected.LastKnownELR = "standby", true, []int32{other}
	l.apply(elected, &c)
	l.want(10, "[{1 -1}]", "after the election")
}
