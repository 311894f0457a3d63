package restore

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"ottla/internal/config"
	"ottla/internal/metadata"
)

func TestReplicasAreSpreadOverRacks(t *testing.T) {
	for _, racks := range []string{"aaabbbccc", "abcabcabc", "aabbccdd", "aaabbb"} {
		p := placer{Plan: Plan{Racks: strings.Split(racks, "")}}
		for id := range int32(len(racks)) {
			p.Brokers = append(p.Brokers, 10+id)
		}
		if parsed, err := ParsePlan(p.String()); err != nil || !slices.Equal(parsed.Racks, p.Racks) {
			t.Fatalf("%s: the other nodes get %v, %v", racks, parsed.Racks, err)
		}
		for n := range 720 {
			replicas, used := p.replicas(n, 3), map[string]bool{}
			for _, id := range replicas {
				used[p.rack(id)] = true
			}
			if len(slices.Compact(slices.Sorted(slices.Values(replicas)))) != 3 || len(used) != min(3, len(slices.Compact(slices.Sorted(slices.Values(p.Racks))))) {
				t.Fatalf("%s: partition %d is on %v", racks, n, replicas)
			}
		}
		if loads := slices.Sorted(maps.Values(p.load)); len(loads) != len(racks) || loads[len(loads)-1]-loads[0] > 3 {
			t.Errorf("%s: the brokers have %v replicas", racks, loads)
		}
	}
}

func TestRacksMustFitTheBrokers(t *testing.T) {
	p, cfg := Plan{Brokers: []int32{1, 2}}, &config.Broker{NodeID: 2, Rack: new("b")}
	for _, wrong := range []map[int32]string{{1: "a"}, {1: "a", 3: "b"}, {1: "a", 2: "b", 3: "c"}, {1: "b", 2: "a"}} {
		if p.SetRacks(wrong, cfg) == nil {
			t.Errorf("%v is accepted", wrong)
		}
	}
	if err := p.SetRacks(map[int32]string{1: "a", 2: "b"}, cfg); err != nil || !reflect.DeepEqual(p.Racks, []string{"a", "b"}) {
		t.Errorf("%v, %v", p.Racks, err)
	}
}

func TestBrokersHaveTheirRacksBeforeTheyStart(t *testing.T) {
	var r restorer
	r.Plan = Plan{Brokers: []int32{1, 2}, Racks: []string{"a", "b"}}
	r.addBrokers()
	for i, want := range r.Plan.Racks {
		if m := r.records[i].(*metadata.RegisterBrokerRecord); m.Rack == nil || *m.Rack != want {
			t.Errorf("broker %d is registered without the rack %s", m.BrokerID, want)
		}
	}
}
