package main

import (
	"context"
	"slices"
	"time"
)

const (
	// maxWarmupBytes ends the warm-up of a leading case before it fills the disk.
	maxWarmupBytes = 12e9
	// Kafka is warm when its compilers took less than warmShare of a core during the last
	// warmSeconds of load. No fixed time would do: it depends on the cores and the nodes.
	warmShare   = 0.1
	warmSeconds = 15
	// maxWarmups limits the warm-ups of one case.
	maxWarmups = 2
)

// warmUp runs the load once. On Kafka it repeats the load for the time d,
// in a leading case only until Kafka is warm.
func warmUp(ctx context.Context, x *side, c *testCase, d time.Duration) error {
	var loads []sample
	for began, written := time.Now(), 0.0; ; {
		taken, err := x.load(ctx, c.load)
		if loads = append(loads, taken); err != nil || x.kind != kafka || c.defaults && isWarm(loads) {
			return err
		}
		if c.isDefaultsProduce() {
			written += taken.Bytes * float64(c.nodes())
		}
		if time.Since(began) >= d || written >= maxWarmupBytes {
			return nil
		}
	}
}

// isWarm tells whether the last of the loads ran on a warm Kafka.
func isWarm(loads []sample) bool {
	var seconds, compiling float64
	for i := len(loads) - 1; i >= 0 && seconds < warmSeconds; i-- {
		seconds, compiling = seconds+loads[i].Seconds, compiling+loads[i].compiling
	}
	return seconds >= warmSeconds && compiling < warmShare*seconds
}

// kafkaWasCold tells whether the JVM compiled much in most rounds of a leading case.
func (r *result) kafkaWasCold() bool {
	i := slices.IndexFunc(r.testCase.metrics, func(m metric) bool { return m.name == compilers.name })
	return i >= 0 && len(r.values[i][kafka]) > 0 && median(r.values[i][kafka]) > 100*warmShare
}
