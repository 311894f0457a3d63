package main

import "slices"

// metric is one figure of a load.
type metric struct {
	name string
	of   func(sample) float64
	// higher means that higher values are better; otherwise lower values are.
	higher bool
	// goal describes what Ottla's median must reach; met is the check.
	goal   string
	met    func(kafka, ottla, floor float64) bool
	bounds []bound
	// detail marks a figure that explains others. Markdown has these in a table of their own.
	detail bool
	// only is the one side that has this figure; empty: all have it.
	only kind
}

// The figures.
var (
	cpuPerGB = metric{name: "broker CPU s/GB", of: func(s sample) float64 { return s.cpu / (s.Bytes / 1e9) }}
	cpuPerRq = metric{name: "broker CPU µs/request", of: func(s sample) float64 { return s.cpu / s.Requests * 1e6 }}
	cpuPerRc = metric{name: "broker CPU µs/record", of: func(s sample) float64 { return s.cpu / s.Records * 1e6 }}
	mbPerSec = metric{name: "MB/s", of: func(s sample) float64 { return s.Bytes / 1e6 / s.Seconds }, higher: true}
	rqPerSec = metric{name: "requests/s", of: func(s sample) float64 { return s.Requests / s.Seconds }, higher: true}
	rcPerSec = metric{name: "records/s", of: func(s sample) float64 { return s.Records / s.Seconds }, higher: true}
	p50      = metric{name: "p50 ms", of: func(s sample) float64 { return s.LatencyMs.P50 }}
	p99      = metric{name: "p99 ms", of: func(s sample) float64 { return s.LatencyMs.P99 }}
	peak     = metric{name: "peak resident MB", of: func(s sample) float64 { return s.peakMB }}
)

// named returns a metric under another name.
func (m metric) named(name string) metric {
	m.name = name
	return m
}

// to sets the goal of a metric.
func (m metric) to(goal string, met func(kafka, ottla, floor float64) bool) metric {
	m.goal, m.met = goal, met
	return m
}

func atMost(limit float64) func(k, o, f float64) bool {
	return func(_, o, _ float64) bool { return o <= limit }
}

func atLeast(limit float64) func(k, o, f float64) bool {
	return func(_, o, _ float64) bool { return o >= limit }
}

// share is met when Ottla's figure is at most the given fraction of Kafka's.
func share(of float64) func(k, o, f float64) bool {
	return func(k, o, _ float64) bool { return o <= of*k }
}

// times is met when Ottla's figure is at least n times Kafka's.
func times(n float64) func(k, o, f float64) bool {
	return func(k, o, _ float64) bool { return o >= n*k }
}

// bound is a target for the ratio of Ottla's figure to that of another side in the same round.
type bound struct {
	side  kind
	ratio float64
}

// within adds a target: Ottla's figure is no worse than ratio times that of a side.
func (m metric) within(ratio float64, of kind) metric {
	m.bounds = append(slices.Clone(m.bounds), bound{of, ratio})
	return m
}

// nearFloor adds the target for the CPU of every produce load on one node.
func (m metric) nearFloor() metric { return m.within(1.2, floor) }
