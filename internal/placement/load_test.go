package placement

import (
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
)

// loaded is random with sizes and traffic that differ by a factor of 100 and more.
func loaded(r *rand.Rand, brokers, used, racks, partitions int) Cluster {
	c := random(r, brokers, used, racks, partitions, 3)
	for i := range c.Brokers {
		c.Brokers[i].Room = 1 << 50
	}
	for i := range c.Partitions {
		c.Partitions[i].Load = Load{Bytes: int64(math.Exp(r.NormFloat64()) * (1 << 30)), Traffic: int64(math.Exp(r.NormFloat64()) * (1 << 20))}
	}
	return c
}

// take applies steps, and returns the bytes that each broker receives.
func take(t testing.TB, c Cluster, steps []Step) (_ Cluster, received map[int32]int64) {
	c.Partitions, received = slices.Clone(c.Partitions), map[int32]int64{}
	for _, s := range steps {
		p := &c.Partitions[s.Index]
		if p.Load.Fixed || len(slices.Compact(slices.Sorted(slices.Values(s.Replicas)))) != len(p.Replicas) {
			t.Fatalf("%+v becomes %+v", p, s)
		}
		p.Replicas = s.Replicas
		for _, id := range s.Added() {
			received[id] += p.Load.Bytes
		}
	}
	return c, received
}

func weigh(c Cluster) (bytes, traffic []float64) {
	bytes, traffic = make([]float64, len(c.Brokers)), make([]float64, len(c.Brokers))
	for _, p := range c.Partitions {
		traffic[p.Replicas[0]] += float64(p.Load.Traffic)
		for _, id := range p.Replicas {
			bytes[id] += float64(p.Load.Bytes)
		}
	}
	return bytes, traffic
}

func mean(values []float64) (m float64) {
	for _, v := range values {
		m += v / float64(len(values))
	}
	return m
}

func spreadOf(values []float64) float64 {
	return (slices.Max(values) - slices.Min(values)) / mean(values)
}

// leastBytes is what any plan must copy to bring each broker within 5 % of the mean.
func leastBytes(bytes []float64) float64 {
	var over, under float64
	for _, b := range bytes {
		over, under = over+max(0, b-1.05*mean(bytes)), under+max(0, 0.95*mean(bytes)-b)
	}
	return max(over, under)
}

func TestEvenCopiesLittleAndEnds(t *testing.T) {
	var worstSpread, worstCopies, worstTraffic float64
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 0))
		used := 3 + r.IntN(10)
		brokers := used + 1 + r.IntN(4)
		c := loaded(r, brokers, used, 1, brokers*(20+r.IntN(60)))
		steps := c.Even()
		if !reflect.DeepEqual(steps, c.Even()) {
			t.Fatalf("seed %d: two plans differ", seed)
		}
		even, received := take(t, c, steps)
		var copied float64
		for _, bytes := range received {
			copied += float64(bytes)
		}
		before, _ := weigh(c)
		bytes, traffic := weigh(even)
		copies := copied / leastBytes(before)
		hottest := slices.MaxFunc(c.Partitions, func(a, b Partition) int { return int(a.Load.Traffic - b.Load.Traffic) })
		busiest := slices.Max(traffic) / max(mean(traffic), float64(hottest.Load.Traffic))
		if spreadOf(bytes) > 0.101 || copies > 1.3 || busiest > 1.25 {
			t.Errorf("seed %d: bytes differ by %.3f for %.2f times the least copies; the busiest leader has %.2f of the least", seed, spreadOf(bytes), copies, busiest)
		}
		worstSpread, worstCopies, worstTraffic = max(worstSpread, spreadOf(bytes)), max(worstCopies, copies), max(worstTraffic, busiest)
		for i := range even.Partitions {
			even.Partitions[i].Load.Bytes += even.Partitions[i].Load.Bytes / 100 * r.Int64N(5)
		}
		if again := even.Even(); len(again) > 0 {
			t.Errorf("seed %d: a little growth causes %+v", seed, again[0])
		}
	}
	t.Logf("at worst, bytes differ by %.4f for %.2f times the least copies; the busiest leader has %.2f of the least", worstSpread, worstCopies, worstTraffic)
}

func TestEvenRespectsRacksRoomCordonsAndFixedPartitions(t *testing.T) {
	for seed := range uint64(50) {
		r := rand.New(rand.NewPCG(seed, 0))
		c := loaded(r, 9, 6, 3, 200)
		c.Brokers[7].Room, c.Brokers[8].Cordoned = 5<<30, true
		for i := range 20 {
			c.Partitions[i].Load.Fixed = true
		}
		even, received := take(t, c, c.Even())
		if received[6] == 0 || received[7] > 5<<30 || received[8] > 0 {
			t.Fatalf("seed %d: the brokers receive %v", seed, received)
		}
		even.Partitions = even.Partitions[20:]
		checkRacks(t, even, 3)
	}
}

func TestReplaceTakesTheEmptiestBrokerWithRoom(t *testing.T) {
	c := Cluster{Brokers: []Broker{{ID: 1, Room: 1 << 40}, {ID: 2, Room: 1 << 40}, {ID: 3, Room: 1 << 40}, {ID: 4, Room: 3 << 30}}}
	for i, replicas := range [][]int32{{9, 1}, {9, 1}, {9, 1}, {9, 1, 2, 3}, {9, 1, 2, 3}, {2, 1}} {
		c.Partitions = append(c.Partitions, Partition{Index: int32(i), Replicas: replicas, Load: Load{Bytes: 2 << 30, Fixed: i == 2}})
	}
	var got [][]int32
	for _, s := range c.Replace(9) {
		got = append(got, s.Replicas)
	}
	if want := [][]int32{{1, 3}, {1, 2}, {1, 2, 3, 4}}; !reflect.DeepEqual(got, want) { // 4 is small
		t.Errorf("got %v, want %v", got, want)
	}
}

// onDisks gives each broker the Room that its replicas leave of a capacity.
func onDisks(c Cluster, capacities ...float64) Cluster {
	c.Brokers = slices.Clone(c.Brokers)
	bytes, _ := weigh(c)
	for i, capacity := range capacities {
		c.Brokers[i].Room = int64(capacity - bytes[i])
	}
	return c
}

func TestEvenFillsUnequalDisksAlike(t *testing.T) {
	for seed := range uint64(30) {
		r := rand.New(rand.NewPCG(seed, 0))
		c, capacities := loaded(r, 8, 6, 1, 600), make([]float64, 8)
		for i := range capacities {
			capacities[i] = (1 + 3*r.Float64()) * (1 << 40)
		}
		capacities[7] /= 8
		c = onDisks(c, capacities...)
		even, _ := take(t, c, c.Even())
		levels, _ := weigh(even)
		for i := range levels {
			levels[i] /= capacities[i]
		}
		if again := onDisks(even, capacities...).Even(); spreadOf(levels) > 0.11 || len(again) > 0 {
			t.Errorf("seed %d: the disks are filled to %.2f, and %d moves follow", seed, levels, len(again))
		}
	}
}

// sized has three brokers in the racks a, b and a. Each partition has that many GiB on the first two.
func sized(gib ...int64) Cluster {
	c := Cluster{Brokers: []Broker{{ID: 0, Rack: "b"}, {ID: 1, Rack: "a"}, {ID: 2, Rack: "a"}}}
	for i, size := range gib {
		c.Partitions = append(c.Partitions, Partition{Index: int32(i), Replicas: []int32{0, 1}, Load: Load{Bytes: size << 30}})
	}
	return c
}

func TestRelieveCopiesLittleAndIsNotUndone(t *testing.T) {
	c := onDisks(sized(50, 0, 9, 20, 3, 18), 89<<30, 200<<30, 200<<30)
	steps := c.Relieve()
	after, received := take(t, c, steps)
	if len(steps) != 2 || steps[0].Reason != DiskLimit || received[2] != (9+3)<<30 {
		t.Fatalf("for 11 GiB too much it plans %+v", steps)
	}
	for _, s := range onDisks(after, 92<<30, 200<<30, 200<<30).Even() {
		if slices.Contains(s.Added(), 0) {
			t.Errorf("with a little room, the rack gets %+v back", s)
		}
	}
}

func TestRelieveNeedsAFullBrokerAndOneWithRoom(t *testing.T) {
	for name, c := range map[string]struct{ room, spare, other int64 }{
		"at the limit": {0, 0, 1 << 40}, "its other disk has room": {-1 << 30, 2 << 30, 1 << 40}, "no room elsewhere": {-1 << 30, 0, 4 << 30},
	} {
		cluster := sized(5, 5)
		cluster.Brokers[0].Room, cluster.Brokers[0].Spare, cluster.Brokers[2].Room = c.room, c.spare, c.other
		if steps := cluster.Relieve(); len(steps) > 0 {
			t.Errorf("%s: it plans %+v", name, steps)
		}
	}
}

func BenchmarkEven(b *testing.B) {
	for _, shape := range []struct {
		name        string
		used, racks int
	}{{"even", 100, 1}, {"10 new brokers", 90, 1}, {"50 new brokers", 50, 1}, {"crowded racks", 90, 3}} {
		c := loaded(rand.New(rand.NewPCG(1, 0)), 100, shape.used, shape.racks, 100_000)
		b.Run(shape.name, func(b *testing.B) {
			for b.Loop() {
				b.ReportMetric(float64(len(c.Even())), "moves")
			}
		})
	}
}
