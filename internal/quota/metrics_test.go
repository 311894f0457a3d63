package quota

import (
	"slices"
	"testing"
	"time"
)

func TestSeriesFollowTheClientsThatRun(t *testing.T) {
	n := newNode(t)
	n.set("client-id", Produce, 1e9) // so that most uses read no clock
	n.set("client-id=named", Produce, 1000)
	want := func(ids ...string) {
		t.Helper()
		var got []string
		for _, m := range n.Metrics() {
			got = append(got, m.ID)
		}
		if !slices.Equal(got, ids) {
			t.Errorf("after %v the series are %v, want %v", n.now, got, ids)
		}
	}
	for _, id := range []string{"running", "named", "gone", "running"} {
		n.now += time.Minute
		n.charge(Produce, Client{ID: id}, 10)
	}
	want("running", "gone", "named")
	n.now += accountLife
	n.charge(Produce, Client{ID: "running"}, 10)
	want("running", "named")
	n.now += accountLife
	want("named")
	n.charge(Produce, Client{ID: "running"}, 10) // by the connection that had the dropped account
	want("running", "named")
}
