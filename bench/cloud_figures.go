package main

import (
	"fmt"
	"io"
	"math"
	"strings"
	"time"

	"ottla/bench/volume"
)

// cloudSample is the part of a sample that only a cloudCase has.
type cloudSample struct {
	slow, maxMs float64
	idle        float64 // the share of the machine's CPU
	keyedCounts
	changes
	reads keyedReads
	// eventSeconds is the length of the event, or of the change of the rate.
	eventSeconds float64
	// round are the operations of each volume in the measured time.
	round []volume.Counters
	// readings are the operations so far, at its start and after each of its seconds.
	readings [][]volume.Counters
	// whole are those from the first record until nothing is dirty, so they include the
	// writes that a broker leaves to the kernel. wholeBytes were acknowledged in wholeSeconds.
	whole                    []volume.Counters
	wholeBytes, wholeSeconds float64
	background               progress
	// waits has the median time of each of timedCalls.
	waits []time.Duration
}

// busiest returns the largest value among the volumes.
func busiest(volumes []volume.Counters, of func(volume.Counters) float64) (most float64) {
	for _, c := range volumes {
		most = max(most, of(c))
	}
	return most
}

// busySeconds is the least time in which the busiest volume can do its operations.
func (s cloudSample) busySeconds(volumes []volume.Counters) float64 {
	return s.slow * busiest(volumes, volume.Counters.BusySeconds)
}

// The figures of a cloudCase. Those of the disk are of the volume where they are highest.
var (
	maxLatency = metric{name: "max ms", of: func(s sample) float64 { return s.cloud.maxMs }}
	// The page cache takes gigabytes faster than the volume does, but only once.
	sustained = metric{name: "sustained MB/s", higher: true, of: func(s sample) float64 {
		return min(mbPerSec.of(s), s.cloud.wholeBytes/1e6/s.cloud.busySeconds(s.cloud.whole))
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
		return 100 * s.cloud.busySeconds(s.cloud.round) / s.Seconds
	}}
	backgroundRate = metric{name: "background MB/s", higher: true, of: func(s sample) float64 {
		return s.cloud.background.bytes / 1e6 / s.cloud.background.seconds
	}}
	backgroundDone = metric{name: "background done %", detail: true, of: func(s sample) float64 { return 100 * s.cloud.background.share }}
	backgroundTime = metric{name: "background s", detail: true, of: func(s sample) float64 { return s.cloud.background.seconds }}
	slowdown       = metric{name: "p99 ÷ p99 alone", detail: true, of: func(s sample) float64 {
		if s.base == nil {
			return math.NaN()
		}
		return s.LatencyMs.P99 / s.base.LatencyMs.P99
	}}
	brokerCPU = metric{name: "broker CPU, % of a core", of: func(s sample) float64 { return 100 * s.cpu / s.Seconds }}
	idleCPU   = metric{name: "idle CPU, % of the machine", higher: true, detail: true, of: func(s sample) float64 { return 100 * s.cloud.idle }}
)

// These count from the first record on. They are details because a ratio of them means nothing.
var (
	failedRecords     = metric{name: "failed records", detail: true, of: func(s sample) float64 { return s.cloud.failed }}.to("0", atMost(0))
	unansweredRecords = metric{name: "records unanswered at the end", detail: true, of: func(s sample) float64 { return s.cloud.unanswered }}
	demotions         = metric{name: "demotions", detail: true, of: func(s sample) float64 { return s.cloud.demotions }}.to("0", atMost(0))
	isrChanges        = metric{name: "ISR changes", detail: true, of: func(s sample) float64 { return s.cloud.isrs }}
	leaderChanges     = metric{name: "leader changes", detail: true, of: func(s sample) float64 { return s.cloud.leaders }}
)

func operationsOf(c volume.Counters) float64 { return c.Reads + c.Writes }
func megabytesOf(c volume.Counters) float64  { return (c.BytesRead + c.BytesWritten) / 1e6 }

// ofEachVolume are the reads and writes in the measured time.
func ofEachVolume(nodes int) (list []metric) {
	for i := range nodes {
		rate := func(unit string, of func(volume.Counters) float64) metric {
			return metric{name: fmt.Sprintf("volume %d, %s/s", i+1, unit), detail: true, of: func(s sample) float64 { return of(s.cloud.round[i]) / s.Seconds }}
		}
		list = append(list, rate("operations", operationsOf), rate("MB", megabytesOf))
	}
	return list
}

// printTimeline prints a line for each second of the measured time.
func (s cloudSample) printTimeline(w io.Writer) {
	fmt.Fprintln(w, "second  max ms  acked MB  then operations and MB of each volume")
	for i := range min(len(s.seconds), len(s.readings)-1) {
		fmt.Fprintf(w, "%6d %7.0f %9.2f", i, s.seconds[i].maxMs, s.seconds[i].bytes/1e6)
		for _, c := range since(s.readings[i], s.readings[i+1]) {
			fmt.Fprintf(w, "  %5.0f %5.1f", operationsOf(c), megabytesOf(c))
		}
		fmt.Fprintln(w)
	}
}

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
