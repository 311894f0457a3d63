package main

import (
	"fmt"
	"math"
	"strings"

	"ottla/bench/volume"
)

// cloudSample is the part of a sample that only a cloudCase has.
type cloudSample struct {
	maxMs float64
	// round are the operations of each volume in the measured time.
	round []volume.Counters
	// whole are those from the first record until nothing is dirty, so they include the
	// writes that a broker leaves to the kernel. wholeBytes were acknowledged in wholeSeconds.
	whole                    []volume.Counters
	wholeBytes, wholeSeconds float64
	background               progress
}

// busiest returns the largest value among the volumes.
func busiest(volumes []volume.Counters, of func(volume.Counters) float64) (most float64) {
	for _, c := range volumes {
		most = max(most, of(c))
	}
	return most
}

// The figures of a cloudCase. Those of the disk are of the volume where they are highest.
var (
	maxLatency = metric{name: "max ms", of: func(s sample) float64 { return s.cloud.maxMs }}
	// The page cache takes gigabytes faster than the volume does, but only once.
	sustained = metric{name: "sustained MB/s", higher: true, of: func(s sample) float64 {
		return min(mbPerSec.of(s), s.cloud.wholeBytes/1e6/busiest(s.cloud.whole, volume.Counters.BusySeconds))
	}}
	volumeWrites = metric{name: "disk writes/s", of: func(s sample) float64 {
		return busiest(s.cloud.whole, func(c volume.Counters) float64 { return c.Writes }) / s.cloud.wholeSeconds
	}}
	amplification = metric{name: "bytes written/byte", of: func(s sample) float64 {
		return busiest(s.cloud.whole, func(c volume.Counters) float64 { return c.BytesWritten }) / max(s.cloud.wholeBytes, keyedRecordBytes)
	}}
	volumeReads = metric{name: "MB/s read", detail: true, of: func(s sample) float64 {
		return busiest(s.cloud.round, func(c volume.Counters) float64 { return c.BytesRead }) / 1e6 / s.Seconds
	}}
	volumeUsed = metric{name: "disk used %", detail: true, of: func(s sample) float64 {
		return 100 * busiest(s.cloud.round, volume.Counters.BusySeconds) / s.Seconds
	}}
	backgroundRate = metric{name: "background MB/s", higher: true, of: func(s sample) float64 {
		return s.cloud.background.bytes / 1e6 / s.cloud.background.seconds
	}}
	backgroundDone = metric{name: "background done %", detail: true, of: func(s sample) float64 { return 100 * s.cloud.background.share }}
	slowdown       = metric{name: "p99 ÷ p99 alone", detail: true, of: func(s sample) float64 {
		if s.base == nil {
			return math.NaN()
		}
		return s.LatencyMs.P99 / s.base.LatencyMs.P99
	}}
	brokerCPU = metric{name: "broker CPU, % of a core", of: func(s sample) float64 { return 100 * s.cpu / s.Seconds }}
)

// summary is a sample in one line.
func (c *cloudCase) summary(k kind, s sample) string {
	var figures []string
	for _, m := range c.result.testCase.metrics {
		if v := m.of(s); !math.IsNaN(v) && (m.only == "" || m.only == k) {
			figures = append(figures, m.name+" "+figure(v))
		}
	}
	return fmt.Sprintf("%s %s: %s", c.name, k, strings.Join(figures, "; "))
}
