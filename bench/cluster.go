package main

import (
	"fmt"
	"slices"
	"strconv"
	"time"
)

const clusterNodes = 3

// clusterCases are the cases of `make bench-cluster`. CPU is the sum of all nodes,
// memory that of the largest.
func clusterCases(d time.Duration) []*testCase {
	load := func(name, about string, factor int, setOttla, args []string, metrics ...metric) *testCase {
		return &testCase{
			name: "cluster-" + name, about: fmt.Sprintf("%s, acks=all, %d replicas", about, factor), cluster: true,
			set: replicas(factor), setOttla: setOttla, load: slices.Concat(args, []string{"--duration", d.String()}), metrics: metrics,
		}
	}
	large, memory := produceArgs(6, 3, 5, 100, 1000, "all"), peak.to("≤ 60 MB", atMost(60))
	spread := func(partitions int) []string { return produceArgs(partitions, 6, 5, 10, 1000, "all") }
	list := []*testCase{
		load("100KB", "100 KB batches, 6 partitions, page cache", 3, pageCache, large, cpuPerGB, mbPerSec, p99, memory),
		load("1KB", "1 KB batches, 6 partitions, page cache", 3, pageCache, produceArgs(6, 6, 5, 1, 1000, "all"), cpuPerGB, mbPerSec, p99, memory),
		load("300p", "10 KB batches, 300 partitions, page cache", 3, pageCache, spread(300), cpuPerGB, mbPerSec, p99, memory),
		load("durable", "100 KB batches, 6 partitions, only Ottla flushes", 3, nil, large, cpuPerGB, mbPerSec, p99, memory),
		load("e2e", "1,000 records/s through a client, page cache", 3, pageCache, []string{"e2e", "ping", "--rate", "1000"}, p50, p99, cpuPerRc),
	}
	for _, shape := range []loadShape{{"100KB", 6, 3, 100, 600e6}, {"1KB", 6, 6, 1, 60e6}, {"300p", 300, 6, 10, 180e6}} {
		list = append(list, costOfReplicas(shape))
		shape.connections = 48 // so that a follower gets many batches with each fetch
		list = append(list, costOfReplicas(shape))
	}
	for factor := 1; factor <= clusterNodes; factor++ {
		c := load(fmt.Sprint("replicas-", factor), "100 KB batches, 6 partitions, page cache", factor, pageCache, large, cpuPerGB, mbPerSec)
		c.cold = true // see costOfReplicas
		list = append(list, c)
	}
	for _, n := range []int{6, 100, 1000} {
		c := load(fmt.Sprint("partitions-", n), fmt.Sprintf("10 KB batches, %d partitions, page cache", n), 3, pageCache, spread(n), cpuPerGB, mbPerSec)
		// Kafka needs longer than a load to create the logs of 1,000 partitions.
		c.prepare = [][]string{produceArgs(n, 3, 10, 1, 100, "all", "--records", strconv.Itoa(n), "--duration", "0")}
		list = append(list, c)
	}
	return slices.Concat(defaultsCases(clusterNodes, d), list, outages(d))
}

func replicas(factor int) []string {
	return []string{fmt.Sprint("default.replication.factor=", factor), fmt.Sprint("min.insync.replicas=", min(factor, 2))}
}

// loadShape is a raw load with records of 1,000 bytes and five requests in flight.
type loadShape struct {
	name                              string
	partitions, connections, perBatch int
	written                           int // bytes of all replicas together
}

// costOfReplicas compares the CPU of three replicas with that of one. The two loads
// alternate and write the same number of bytes.
//
// Each load gets the pages that the last one used. A virtual machine may have to ask
// its host for other pages. That can triple the cost of a write, and so hides the cost
// of replication.
func costOfReplicas(l loadShape) *testCase {
	with := func(factor int) *testCase {
		return &testCase{
			cluster: true, cold: true, set: replicas(factor), setOttla: pageCache,
			load: produceArgs(l.partitions, l.connections, 5, l.perBatch, 1000, "all", "--bytes", strconv.Itoa(l.written/factor), "--duration", "0"),
		}
	}
	c := with(clusterNodes)
	c.name = fmt.Sprintf("cluster-ratio-%s-%d", l.name, l.connections)
	c.about = fmt.Sprintf("%d KB batches, %d partitions, %d connections, acks=all, page cache, 3 replicas and 1 in turn", l.perBatch, l.partitions, l.connections)
	c.base = with(1)
	one := metric{name: "CPU s/GB, 1 replica", of: func(s sample) float64 { return cpuPerGB.of(*s.base) }}
	ratio := metric{name: "CPU of 3 ÷ CPU of 1", of: func(s sample) float64 { return cpuPerGB.of(s) / one.of(s) }}
	c.metrics = []metric{one, cpuPerGB.named("CPU s/GB, 3 replicas"), ratio}
	return c
}
