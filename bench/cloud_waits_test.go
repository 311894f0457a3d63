package main

import (
	"slices"
	"testing"
	"time"

	"ottla/bench/volume"
)

// TestWaitsKeepTheirVolumes: the unit of the figures is a write of 20 ms, whatever the flags say.
func TestWaitsKeepTheirVolumes(t *testing.T) {
	c := cloudCases(cloudFlags(t, "-cases waits-busy-150 -slow 6 -rate 90"))[0]
	want := volume.Limits{OperationsPerSecond: 150, BytesPerSecond: volume.BytesPerSecond, Latency: slowWrite, Burst: 100 * time.Millisecond}
	if c.limits != want || c.slow != 1 || c.rate != otherRate {
		t.Errorf("%+v, slowed %v times, %v MB/s", c.limits, c.slow, c.rate)
	}
}

func TestWaitsTargets(t *testing.T) {
	const ms = time.Millisecond
	// These are 1.145, 1.2, 2 and 10.1 writes.
	s := sample{cloud: cloudSample{waits: []time.Duration{22900 * time.Microsecond, 24 * ms, 40 * ms, 202 * ms}}}
	for idle, want := range map[bool][]bool{true: {true, false, false, false}, false: {true, true, true, false}} {
		var got []bool
		for _, m := range waitsMetrics(idle)[:len(timedCalls)] {
			got = append(got, m.met(0, m.of(s), 0))
		}
		if !slices.Equal(got, want) {
			t.Errorf("idle %t: met %v, want %v", idle, got, want)
		}
	}
}
