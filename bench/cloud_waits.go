package main

import (
	"fmt"
	"math"
	"slices"
	"time"

	"ottla/bench/volume"
)

const (
	// slowWrite is the latency of the volumes in the cases that count writes. The CPU and the network
	// take little time beside it, so the time of a call tells for how many writes in a row it has waited.
	slowWrite = 20 * time.Millisecond
	// slowLeadIn lets Ottla finish its journal before the first call. At the rate of the other producers that takes about 25 seconds.
	slowLeadIn = 28 * time.Second
	// The other producers offer few bytes, but so many requests that each node is nearly always flushing.
	otherProducers, otherPartitions, otherRate = 16, 30, 0.3
)

// waitsCases count the writes for which each of timedCalls waits. Their names end in the operations that
// a volume allows in a second. At the higher limit, writes hardly ever queue. The lower one allows three
// in flight, as a real volume does, so there a write that a call does not need can delay it.
func waitsCases(o *cloudOptions) (list []*cloudCase) {
	for _, operations := range []float64{volume.OperationsPerSecond, 150} {
		limits := volume.Slowed(1)
		limits.Latency, limits.OperationsPerSecond = slowWrite, operations
		for _, idle := range []bool{true, false} {
			name, about := "busy", "beside other producers"
			if idle {
				name, about = "idle", "on an idle cluster"
			}
			c := cloudCase{
				name:  fmt.Sprintf("%dn-waits-%s-%g", clusterNodes, name, operations),
				about: fmt.Sprintf("single calls %s, %v a write, %g operations a second", about, slowWrite, operations),
				nodes: clusterNodes, limits: limits, slow: 1, leadIn: slowLeadIn, waits: true, idle: idle,
				producers: otherProducers, partitions: otherPartitions, rate: otherRate,
			}
			list = append(list, c.complete(o, testCase{metrics: waitsMetrics(idle)}))
		}
	}
	return list
}

func waitsMetrics(idle bool) (list []metric) {
	for i, call := range timedCalls {
		target := call.busyTarget
		if idle {
			target = call.idleTarget
		}
		writes := metric{name: "writes to " + call.name, of: func(s sample) float64 { return inWrites(s.cloud.waits[i]) }}
		list = append(list, writes.to(fmt.Sprint("≤ ", target), atMost(target)))
	}
	if !idle {
		list = append(list, mbPerSec.named("MB/s of the other producers"), failedRecords)
	}
	return slices.Concat(list, []metric{demotions, isrChanges, leaderChanges}, ofEachVolume(clusterNodes), []metric{idleCPU})
}

// inWrites rounds to tenths, as the targets are: the digits beyond measure the CPU.
func inWrites(d time.Duration) float64 { return math.Round(10*d.Seconds()/slowWrite.Seconds()) / 10 }
