package plan

import (
	"math"
	"math/rand/v2"
	"slices"
	"time"
)

// Values of process.roles.
const (
	combined   = "broker,controller"
	broker     = "broker"
	controller = "controller"
)

// shapes are the clusters. The usual one is listed more often.
var shapes = [][]string{
	{combined},
	{combined, combined, combined},
	{combined, combined, combined},
	{combined, combined, combined},
	{combined, combined, combined},
	{combined, combined, combined, broker},
	{combined, combined, combined, broker},
	{combined, combined, combined, combined, combined},
	{controller, controller, controller, broker, broker, broker},
}

// WriteBuffer is the key of the write buffer. One of less than 1 MiB is on with any number of partitions.
const WriteBuffer = "ottla.write.buffer.bytes"

// knobs are keys with values that make rare events frequent. A plan sets about
// half of them.
var knobs = [][]string{
	{"ottla.durability", "fsync", "fsync", "page-cache"},
	{"ottla.flush.method", "fdatasync", "syncfs"},
	{"ottla.journal.bytes", "0", "65536"},
	{"ottla.scrub.interval.ms", "20000", "200000"},
	{"log.dirs", "/data", "/data,/more"},
	{"controller.quorum.auto.join.enable", "true"},
	{"log.roll.ms", "2000", "10000"},
	{"metadata.log.max.record.bytes.between.snapshots", "500", "4000"},
	{"metadata.log.segment.ms", "1000", "3000"},
	{"metadata.max.retention.ms", "1", "2000"},
	{"replica.lag.time.max.ms", "1000", "4000"},
	{"replica.fetch.max.bytes", smallestFetch, "4000"},
	{"replica.fetch.response.max.bytes", smallestResponse, "8000"},
	{"replica.high.watermark.checkpoint.interval.ms", "500", "60000"},
	{"replica.selector.class", "org.apache.kafka.common.replica.RackAwareReplicaSelector"},
	{"leader.imbalance.check.interval.seconds", "2", "10"},
}

// Draw returns the plan of a seed. Each plan has its own subset of faults,
// clients and settings (swarm testing). Rejected: all of them in every run. Then
// frequent faults hide the bugs that need a long sequence of one kind.
func Draw(seed uint64) Plan {
	r := rand.New(rand.NewPCG(seed, 1))
	p := Plan{
		Seed: seed, Roles: slices.Clone(pick(r, shapes...)), Settings: map[string]string{},
		Clients:     []string{"producer", "reader"},
		Pace:        between(r, 50*time.Millisecond, 400*time.Millisecond),
		NetLatency:  between(r, 100*time.Microsecond, 5*time.Millisecond),
		SyncLatency: between(r, 200*time.Microsecond, 10*time.Millisecond),
		NapOdds:     pick[uint64](r, 0, frequentNaps, 300),
		Early:       r.IntN(8) == 0,
		Duration:    40 * time.Second,
	}
	p.Lossy = 1 + r.IntN(len(p.Roles))
	for _, knob := range subset(r, knobs, 0.6) {
		p.Settings[knob[0]] = pick(r, knob[1:]...)
	}
	p.Settings[WriteBuffer] = []string{"0", "8192", "65536", "262144"}[seed%4] // no draw, so each seed keeps its faults
	p.leaveRoomToCatchUp()
	p.Clients = append(p.Clients, slices.Concat(subset(r, [][]string{
		{"plain-producer"}, {"churner"}, {"committer"}, {"watcher"}, {"admin"}, {"recreator"}, {"mover"}, {"sharer"}, {"compactor"},
		{"member", "member"}, {"transactor", "transactor"}, {"copier", "copier"},
	}, 0.5)...)...)
	p.drawShareConfigs()
	p.drawFaults(r)
	if r.IntN(5) == 0 {
		p.drawLull(r)
	}
	if r.IntN(3) == 0 && !p.Early {
		p.drawOperations(r)
	}
	if r.IntN(6) == 0 && len(p.Roles) > 1 {
		p.drawUnclean(r)
	}
	if r.IntN(3) == 0 {
		p.DrawMistakes()
	}
	if !p.Durable() && r.IntN(2) == 0 {
		p.Clients, p.Settings["ottla.durability"] = append(p.Clients, durabilityChanger), pick(r, "fsync", "page-cache")
	}
	return p
}

// The values that slow a follower most.
const (
	smallestFetch    = "500"
	smallestResponse = "1000"
	frequentNaps     = 30
)

// leaveRoomToCatchUp slows the clients of a plan with the slowest followers. Such a follower copies about 35
// records of a partition in a second. The fastest clients write as many, so it would never join the ISR again.
func (p *Plan) leaveRoomToCatchUp() {
	small := p.Settings["replica.fetch.max.bytes"] == smallestFetch || p.Settings["replica.fetch.response.max.bytes"] == smallestResponse
	if small && p.NapOdds == frequentNaps {
		p.Pace = max(p.Pace, 100*time.Millisecond)
	}
}

// durabilityChanger is the client that gives a topic a durability of its own, and changes it.
const durabilityChanger = "durability-changer"

// drawShareConfigs has random numbers of its own, so that it changes nothing else in a seed's plan.
func (p *Plan) drawShareConfigs() {
	if !slices.Contains(p.Clients, "sharer") {
		return
	}
	r := rand.New(rand.NewPCG(p.Seed, 20))
	if r.IntN(2) == 0 {
		p.Backoff = between(r, 10*time.Millisecond, 500*time.Millisecond)
	}
	if r.IntN(2) == 0 {
		p.Clients = append(p.Clients, "key-worker", "key-worker", "key-worker")
	}
}

func (p *Plan) drawFaults(r *rand.Rand) {
	kinds := append(subset(r, Kinds, pick(r, 0.1, 0.3, 0.6)), pick(r, Kill, PowerLoss, Isolate, Pause))
	// Four in five of the plans that allow liveness mode have it. That is half of all.
	// Without fsync, the failed node may be the only one known to have all records.
	lasting := len(p.Roles) > 1 && !p.Early && p.Durable() && r.IntN(5) > 0
	if lasting {
		// A lost or damaged disk would use up the one failure that the cluster tolerates.
		kinds = slices.DeleteFunc(kinds, func(k Kind) bool { return k == Wipe || k == BitFlip })
	} else if p.Durable() {
		kinds = append(kinds, pick(r, Wipe, BitFlip))
	}
	target := func() int {
		node := 1 + r.IntN(len(p.Roles))
		return pick(r, node, node, Controller, Leader)
	}
	// Gaps of all orders of magnitude give bursts of faults and calm times.
	longest := pick(r, 4*time.Second, 12*time.Second)
	gap := func() time.Duration { return between(r, 20*time.Millisecond, longest) }
	for at := gap(); at < p.Duration; at += gap() {
		p.Faults = append(p.Faults, Fault{
			Kind: pick(r, kinds...), At: at, For: between(r, 50*time.Millisecond, 15*time.Second),
			Node: target(), Peer: target(), Seed: uint64(r.Uint32()),
		})
	}
	if lasting {
		p.Lasting = &Fault{Kind: pick(r, Kill, Pause, Isolate), Node: target()}
	}
}

// drawLull puts some minutes between two faults. Only then do the slow timers of a node
// fire: checkpoints, the removal of deleted files, idle connections and sessions. The
// fault before the lull may last through it.
func (p *Plan) drawLull(r *rand.Rand) {
	i, lull := r.IntN(len(p.Faults)), between(r, 4*time.Minute, 24*time.Minute)
	p.Faults[i].For += pick(r, 0, lull)
	p.insertLull(i, lull)
}

func (p *Plan) insertLull(i int, lull time.Duration) {
	p.Duration += lull
	for later := i + 1; later < len(p.Faults); later++ {
		p.Faults[later].At += lull
	}
	p.Faults = slices.Insert(p.Faults, i+1, Fault{Kind: Lull, At: p.Faults[i].At, For: lull})
}

func pick[T any](r *rand.Rand, of ...T) T { return of[r.IntN(len(of))] }

func subset[T any](r *rand.Rand, of []T, chance float64) []T {
	return slices.DeleteFunc(slices.Clone(of), func(T) bool { return r.Float64() >= chance })
}

// between draws a time whose logarithm is uniform.
func between(r *rand.Rand, low, high time.Duration) time.Duration {
	return time.Duration(float64(low) * math.Pow(float64(high)/float64(low), r.Float64())).Round(low / 10)
}
