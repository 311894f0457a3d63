package monitoring

import (
	"strconv"
	"testing"
	"time"

	"ottla/internal/facts"
)

func TestLagHistoriesHideOtherTopics(t *testing.T) {
	var h LagHistories
	h.add(time.Unix(10, 0), facts.LagInterval, []Group{{ID: "g", Partitions: []GroupLag{{Topic: "mine", End: 1}, {Topic: "theirs", End: 7}}}}, 0)
	if got := h.Of("g", func(topic string) bool { return topic == "mine" }); len(got.Partitions) != 1 || got.Lag != nil {
		t.Errorf("with one visible topic: %+v", got)
	}
	if got := h.Of("g", func(string) bool { return true }); len(got.Partitions) != 2 || got.Lag[0].Lag != 8 {
		t.Errorf("with both topics: %+v", got)
	}
}

func TestLagHistoriesAreBounded(t *testing.T) {
	groups := make([]Group, 3000)
	for i := range groups {
		groups[i] = Group{ID: strconv.Itoa(i), Members: 1, Partitions: []GroupLag{{Topic: "t"}}}
	}
	var h LagHistories
	now, pause := time.Unix(0, 0), facts.LagInterval
	for ; now.Unix() < 7200; now = now.Add(pause) {
		for _, g := range groups {
			g.Partitions[0].End++
		}
		pause = h.add(now, pause, groups, 0)
	}
	if points := len(groups) * len(h.groups["0"].Lag); points > 100_000 {
		t.Errorf("the histories have %d points", points)
	}
	for range missedSamples + 1 {
		pause = h.add(now, pause, nil, 1)
	}
	if total := h.Total(); len(h.groups) > 0 || pause != facts.LagInterval || total[len(total)-1].Lag != facts.Unknown {
		t.Errorf("with only an omitted group: %d histories, a pause of %v, and the total %v", len(h.groups), pause, total[len(total)-1])
	}
}
