package main

import (
	"slices"
	"time"
)

// clusterDefaults are the leading cases of three nodes.
func clusterDefaults(d time.Duration) []*testCase {
	produce := func(name, about string, partitions, recordBytes int) *testCase {
		return &testCase{
			name: "cluster-defaults-" + name, about: about, cluster: true, floor: true, defaults: true,
			set: replicas(clusterNodes), setFloor: []string{floorReplicate, floorFlush},
			load:    produceArgs(partitions, clusterNodes, 5, 10, recordBytes, "all", "--duration", d.String()),
			metrics: slices.Concat([]metric{rcPerSec.within(0.5, ottlaCached), cpuPerGB.within(1.8, ottlaCached).nearFloor(), p99}, perBatch),
		}
	}
	return []*testCase{
		produce("small", "batches of 10 × 100 B, 6 partitions", 6, 100),
		produce("300p", "batches of 10 × 1 KiB, 300 partitions", 300, 1024),
	}
}
