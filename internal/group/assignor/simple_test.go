package assignor

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
)

// TestSimple follows random groups through changes. Every partition has a reader,
// every member has work, equal members have about equal work, and nothing moves
// without a reason.
func TestSimple(t *testing.T) {
	for seed := range uint64(300) {
		r, homogeneous := rand.New(rand.NewPCG(seed, 9)), seed%2 == 0
		g := randomGroup(r, 1+r.IntN(20), 1+r.IntN(4), homogeneous)
		for round := 0; round < 5 && len(g.Topics) > 0; round++ {
			got, loads, unread := Simple(g), make([]int, len(g.Members)), map[Topic]bool{}
			for _, topic := range g.Topics {
				for p := range topic.Partitions {
					unread[Topic{topic.ID, p}] = true
				}
			}
			for m, member := range g.Members {
				for _, tp := range got[m] {
					if !slices.ContainsFunc(member.Topics, func(i int) bool { return g.Topics[i].ID == tp.TopicID }) || len(slices.Compact(slices.Clone(tp.Partitions))) != len(tp.Partitions) {
						t.Fatalf("seed %d: member %d gets %v", seed, m, tp)
					}
					for _, p := range tp.Partitions {
						delete(unread, Topic{tp.TopicID, p})
						loads[m]++
					}
				}
				if g.Members[m].Owned = got[m]; loads[m] == 0 && len(member.Topics) > 0 {
					t.Fatalf("seed %d: member %d has no work", seed, m)
				}
			}
			if len(unread) > 0 || homogeneous && slices.Max(loads)-slices.Min(loads) > 2 {
				t.Fatalf("seed %d: unread %v, loads %v", seed, unread, loads)
			}
			if homogeneous && slices.Max(loads)-slices.Min(loads) <= 1 && !reflect.DeepEqual(Simple(g), got) {
				t.Fatalf("seed %d: an even assignment changes by itself", seed)
			}
			g = change(r, g, got, homogeneous)
		}
	}
}

// TestWide lets members join one by one, as they do in a group.
func TestWide(t *testing.T) {
	for _, c := range []struct{ members, partitions, readers int }{
		{1, 8, 1}, {8, 8, 8}, {8, 24, 8}, {64, 24, 16}, {100, 2, 50}, {20, 1000, 4}, {3, 5000, 1},
	} {
		g := &Group{Topics: []Topic{{Partitions: int32(c.partitions)}}}
		for range c.members {
			g.Members = append(g.Members, Member{Topics: []int{0}})
			for m, assigned := range Wide(g) {
				g.Members[m].Owned = assigned
			}
		}
		readers, loads := make([]int, c.partitions), make([]int, c.members)
		for m, member := range g.Members {
			for _, p := range slices.Compact(member.Owned[0].Partitions) {
				readers[p]++
				loads[m]++
			}
		}
		if slices.Min(readers) != c.readers || slices.Max(readers) != c.readers || slices.Max(loads)-slices.Min(loads) > 2 {
			t.Errorf("%+v: readers %v, loads %v", c, readers, loads)
		}
	}
}
