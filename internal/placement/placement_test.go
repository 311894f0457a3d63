package placement

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// random spreads partitions over the first brokers. The others are empty.
func random(r *rand.Rand, brokers, used, racks, partitions, replicas int) (c Cluster) {
	for id := range brokers {
		c.Brokers = append(c.Brokers, Broker{ID: int32(id), Rack: fmt.Sprint(id % racks)})
	}
	for i := range partitions {
		p := Partition{Topic: fmt.Sprint("t", i%3), Index: int32(i)}
		for _, id := range r.Perm(used)[:replicas] {
			p.Replicas = append(p.Replicas, int32(id))
		}
		c.Partitions = append(c.Partitions, p)
	}
	return c
}

// after applies moves, which must each have that many distinct replicas.
func after(t *testing.T, c Cluster, moves []Move, replicas int) (_ Cluster, copies int) {
	t.Helper()
	c.Partitions = slices.Clone(c.Partitions)
	for _, m := range moves {
		if len(m.Replicas) != replicas || len(slices.Compact(slices.Sorted(slices.Values(m.Replicas)))) != replicas {
			t.Fatalf("%v, want %d distinct replicas", m, replicas)
		}
		c.Partitions[m.Index] = m.Partition
		copies += len(m.Added())
	}
	return c, copies
}

func loads(c Cluster) (replicas, leaders []int) {
	replicas, leaders = make([]int, len(c.Brokers)), make([]int, len(c.Brokers))
	for _, p := range c.Partitions {
		leaders[p.Replicas[0]]++
		for _, id := range p.Replicas {
			replicas[id]++
		}
	}
	return replicas, leaders
}

func checkRacks(t *testing.T, c Cluster, racks int) {
	t.Helper()
	for _, p := range c.Partitions {
		used := map[string]bool{}
		for _, id := range p.Replicas {
			used[c.Brokers[id].Rack] = true
		}
		if len(used) != min(racks, len(p.Replicas)) {
			t.Fatalf("%v is in %d of %d racks", p, len(used), racks)
		}
	}
}

// fewestCopies is the lower bound for even loads: the fullest keep the remainder.
func fewestCopies(load []int, total int) (copies int) {
	for i, n := range slices.Sorted(slices.Values(load)) {
		copies += max(0, n-(total+i)/len(load))
	}
	return copies
}

func TestPlans(t *testing.T) {
	for seed := range uint64(200) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 0))
			racks, replicas, partitions := 1+r.IntN(3), 1+r.IntN(3), r.IntN(80)
			start := random(r, 6, 3+r.IntN(4), racks, partitions, replicas)

			c, copies := after(t, start, start.Balance(), replicas)
			load, leaders := loads(c)
			checkRacks(t, c, racks)
			if slices.Max(load)-slices.Min(load) > 1 || slices.Max(leaders)-slices.Min(leaders) > 1 {
				t.Errorf("replicas %v, leaders %v", load, leaders)
			}
			if before, _ := loads(start); racks == 1 && copies != fewestCopies(before, partitions*replicas) {
				t.Errorf("%d copies from %v to %v", copies, before, load)
			}
			if again := c.Balance(); len(again) > 0 {
				t.Errorf("a balanced cluster moves %v", again)
			}
			for _, m := range start.Balance(5) {
				if added := m.Added(); len(added) > 0 && !slices.Equal(added, []int32{5}) {
					t.Errorf("adding broker 5 moves %v", m)
				}
			}

			moves, err := c.Drain(0)
			drained, copies := after(t, c, moves, replicas)
			checkRacks(t, drained, racks)
			if left, _ := loads(drained); err != nil || left[0] > 0 || copies != load[0] || len(moves) != load[0] {
				t.Errorf("draining: %d copies from %v to %v: %v", copies, load, left, err)
			}

			wanted := 1 + r.IntN(5)
			moves, err = c.Resize(wanted, "t0")
			resized, copies := after(t, c, moves, wanted)
			checkRacks(t, resized, racks)
			if _, now := loads(resized); err != nil || copies != (partitions+2)/3*max(0, wanted-replicas) || !slices.Equal(now, leaders) {
				t.Errorf("resizing to %d: %d copies, leaders %v: %v", wanted, copies, now, err)
			}
		})
	}
}

func TestOfflineBroker(t *testing.T) {
	c := Cluster{[]Broker{{ID: 1}, {ID: 2}}, []Partition{{Topic: "a", Index: 0, Replicas: []int32{9, 1}}, {Topic: "b", Index: 0, Replicas: []int32{1, 9}}}}
	for _, c := range [][2]string{
		{fmt.Sprint(c.Balance()), "[]"},
		{fmt.Sprint(c.Drain(9)), "[{{a 0 [2 1] {0 0 false}} [9 1]} {{b 0 [1 2] {0 0 false}} [1 9]}] <nil>"},
		{fmt.Sprint(c.Drain(9, 2)), "[] a [0] needs a broker for each replica (2), but only 1 can take one"},
		{fmt.Sprint(c.Resize(1, "a")), "[{{a 0 [1] {0 0 false}} [9 1]}] <nil>"},
	} {
		if c[0] != c[1] {
			t.Errorf("%s, want %s", c[0], c[1])
		}
	}
}

// TestNewBrokerSharesEveryTopic: equal counts are of no use if the busy topic stays.
func TestNewBrokerSharesEveryTopic(t *testing.T) {
	moved := map[string]int{}
	c := random(rand.New(rand.NewPCG(0, 0)), 2, 1, 1, 12, 1)
	slices.SortFunc(c.Partitions, func(a, b Partition) int { return int(a.Index%3 - b.Index%3) })
	for _, m := range c.Balance() {
		moved[m.Topic]++
	}
	if fmt.Sprint(moved) != "map[t0:2 t1:2 t2:2]" {
		t.Error(moved)
	}
}

func BenchmarkBalance(b *testing.B) {
	c := random(rand.New(rand.NewPCG(0, 0)), 12, 9, 3, 20_000, 3)
	for b.Loop() {
		c.Balance()
	}
}
