package link

import (
	"slices"
	"strings"
	"testing"
)

func TestSelection(t *testing.T) {
	topics := []string{"__consumer_offsets", "_own", "_schemas", "aba", "orders", "orders.eu", "ordersXeu"}
	for want, s := range map[string]Settings{
		"_schemas aba orders orders.eu ordersXeu": {},
		"_schemas orders.eu":                      {Topics: []string{"orders.*"}},
		"orders":                                  {Topics: []string{"orders"}, NoSchemas: true},
		"aba orders":                              {Topics: []string{"*"}, Exclude: []string{"*eu", "_*"}},
		"_own _schemas":                           {Topics: []string{"_*", "ab*ba"}},
	} {
		if got := strings.Join(slices.DeleteFunc(slices.Clone(topics), func(name string) bool { return !s.SelectsTopic(name) }), " "); got != want {
			t.Errorf("%+v selects %s", s, got)
		}
	}
}

func TestMergeBelievesTheNewestLeader(t *testing.T) {
	part := func(version int64, epoch int32) Status {
		return Status{Name: "m", Version: version, Topics: []Topic{{Name: "t", Count: 2, Partitions: []Partition{{Leader: epoch, LeaderEpoch: epoch}}}}}
	}
	all := Merge([]Status{part(1, 4), part(2, 3)})
	if got := all[0].Topics[0].Partitions; len(all) != 1 || all[0].Version != 2 || got[0].Leader != 4 || got[1].Leader != -1 || len(all[0].Problems()) != 1 {
		t.Errorf("got %+v", all)
	}
}
