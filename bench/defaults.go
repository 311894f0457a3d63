package main

import (
	"fmt"
	"slices"
	"strconv"
	"time"
)

// defaultsCases are the leading cases, of one node or of three. Each broker has its
// defaults: Ottla flushes before it answers, and Kafka does not.
//
// They share Kafka's processes. The cases at full speed come first, because they warm
// the JVM most. That of many partitions is last, so that Kafka need not delete them.
func defaultsCases(nodes int, d time.Duration) []*testCase {
	small, large, many := defaultsProduce(nodes, d)
	list := append([]*testCase{small, large}, mixedCases(nodes, d)...)
	list = append(list, &testCase{
		name: "e2e", about: "from producer to consumer, 1,000 records/s", cached: true,
		prepare: [][]string{{"e2e", "", "--records", "1000", "--duration", "0"}},
		load:    []string{"e2e", "", "--rate", "1000", "--duration", d.String()}, metrics: []metric{p50, p99, cpuPerRc},
	})
	if nodes == 1 {
		list = append(list, &testCase{
			name: "fetch", about: "one reader, from the page cache", floor: true,
			prepare: [][]string{produceArgs(6, 2, 5, 100, 1000, "all", "--bytes", strconv.Itoa(maxLoadBytes), "--duration", "0")},
			load:    []string{"consume", "", "--raw", "--duration", d.String()}, metrics: []metric{mbPerSec, cpuPerGB},
		})
	}
	list = append(list, many)
	for _, c := range list {
		c.name, c.defaults, c.cluster = "defaults-"+c.name, true, nodes > 1
		// Without a delay, no idle seconds count for a load with groups.
		c.set, c.setKafka = append(replicas(nodes), "group.initial.rebalance.delay.ms=0"), sharedSettings
		c.setFloor = []string{floorFlush}
		if c.cluster {
			c.name = "cluster-" + c.name
		}
		for _, args := range append(c.prepare, c.load) {
			args[topicArg] = c.name
		}
		c.metrics = append(c.metrics, compilers, otherSides)
	}
	return list
}

// maxLoadBytes limits what one load writes to all replicas, so that a case fits on a disk.
const maxLoadBytes = 1_000_000_000

// defaultsProduce have one connection to each leader, with five requests in flight.
func defaultsProduce(nodes int, d time.Duration) (small, large, many *testCase) {
	produce := func(name, about string, partitions, records, recordBytes int, metrics ...metric) *testCase {
		return &testCase{
			name: name, about: about, floor: nodes == 1, cached: true, metrics: slices.Concat(metrics, perBatch),
			// A new Kafka may need longer than a load for its first answer.
			prepare: [][]string{produceArgs(partitions, nodes, 5, 1, 100, "all", "--records", strconv.Itoa(3*partitions), "--duration", "0")},
			load:    produceArgs(partitions, nodes, 5, records, recordBytes, "all", "--duration", d.String(), "--bytes", strconv.Itoa(maxLoadBytes/nodes)),
		}
	}
	rate, cpu, largeCPU := rcPerSec, cpuPerGB.nearFloor(), cpuPerGB.nearFloor()
	if nodes > 1 {
		rate, cpu, largeCPU = rate.within(0.5, ottlaCached), cpuPerGB.within(1.8, ottlaCached), cpuPerGB
	}
	small = produce("small", "batches of 10 × 100 B, 6 partitions", 6, 10, 100, rate, cpu, p99)
	many = produce("300p", "batches of 10 × 1 KiB, 300 partitions", 300, 10, 1024, rate, cpu, p99, peak)
	large = produce("large", "batches of 100 KB, 6 partitions", 6, 100, 1000, mbPerSec, largeCPU, p99)
	return small, large, many
}

// mixedCases end when the groups have read a fixed number of records, so all sides do
// the same work. At full speed, batches share flushes and fetches. At a rate, few do.
func mixedCases(nodes int, d time.Duration) []*testCase {
	const about, recordsPerBatch = "lz4 and zstd JSON over TLS, 3 groups read", 100
	load := func(rate, batchesPerSecond int) []string {
		records := recordsPerBatch * max(1, int(float64(batchesPerSecond)*d.Seconds()))
		return []string{"mixed", "", "--rate", strconv.Itoa(rate), "--records", strconv.Itoa(records), "--duration", "0"}
	}
	rate, cpu := 600/nodes, cpuPerRc.within(0.4, kafka)
	return []*testCase{
		{name: "mixed", about: about, tls: true, cached: true, load: load(0, 3*rate), metrics: slices.Concat([]metric{rcPerSec, cpu}, perBatch)},
		{
			name: "mixed-paced", about: fmt.Sprintf("%s, %s records/s", about, figure(float64(rate*recordsPerBatch))),
			tls: true, cached: true, load: load(rate, rate), metrics: slices.Concat([]metric{cpu, p99}, perBatch),
		},
	}
}
