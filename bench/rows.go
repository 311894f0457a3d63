package main

import (
	"maps"
	"math"
	"slices"
)

// row is one figure of one case.
type row struct {
	Case   string             `json:"case"`
	About  string             `json:"about"`
	Load   string             `json:"load"`
	Metric string             `json:"metric"`
	Median map[kind]float64   `json:"median"`
	Rounds map[kind][]float64 `json:"rounds"`
	// Ratio says how many times better Ottla is. It is Kafka's figure divided
	// by Ottla's if lower is better, otherwise Ottla's divided by Kafka's.
	// Ratio is the median of the rounds; RatioLow and RatioHigh are the
	// extremes.
	Ratio, RatioLow, RatioHigh float64
	Goal                       string    `json:"goal,omitempty"`
	Met                        *bool     `json:"met,omitempty"`
	Targets                    []verdict `json:"targets,omitempty"`

	higher, detail, defaults bool
}

func rows(results []*result) (list []row) {
	for _, r := range results {
		for i, m := range r.testCase.metrics {
			if len(r.values[i]) == 0 {
				continue
			}
			x := row{
				Case: r.testCase.name, About: r.testCase.about, Load: r.testCase.describe(), Metric: m.name,
				Median: map[kind]float64{}, Rounds: r.values[i], Goal: m.goal,
				higher: m.higher, detail: m.detail, defaults: r.testCase.defaults,
			}
			for k, values := range r.values[i] {
				x.Median[k] = median(values)
			}
			x.compare(m)
			x.judge(m)
			list = append(list, x)
		}
	}
	return list
}

// judge sets Met, unless the verdict depends on a side that did not run.
func (x *row) judge(m metric) {
	if m.met == nil {
		return
	}
	met := func(absent float64) bool {
		all := map[kind]float64{kafka: absent, ottla: absent, floor: absent}
		maps.Copy(all, x.Median)
		return m.met(all[kafka], all[ottla], all[floor])
	}
	if verdict := met(0); verdict == met(math.Inf(1)) {
		x.Met = &verdict
	}
}

// spread is the median and the extremes of the rounds.
type spread struct {
	Median float64 `json:"median"`
	Low    float64 `json:"low"`
	High   float64 `json:"high"`
}

// ratio divides the figures of two sides, round by round. It is zero if one did not run.
func (x *row) ratio(of, to kind) spread {
	var ratios []float64
	for i := range min(len(x.Rounds[of]), len(x.Rounds[to])) {
		if a, b := x.Rounds[of][i], x.Rounds[to][i]; a != 0 && b != 0 {
			ratios = append(ratios, a/b)
		}
	}
	if len(ratios) == 0 {
		return spread{}
	}
	return spread{median(ratios), slices.Min(ratios), slices.Max(ratios)}
}

// verdict is the result of a bound.
type verdict struct {
	Side   kind    `json:"side"`
	Ratio  spread  `json:"ratio"` // Ottla's figure divided by the side's
	Target float64 `json:"target"`
	Met    bool    `json:"met"`
}

// compare sets the ratio to Kafka, and the verdicts on the sides that ran.
func (x *row) compare(m metric) {
	better := x.ratio(kafka, ottla)
	if m.higher {
		better = x.ratio(ottla, kafka)
	}
	x.Ratio, x.RatioLow, x.RatioHigh = better.Median, better.Low, better.High
	for _, b := range m.bounds {
		if r := x.ratio(ottla, b.side); r.Median > 0 {
			x.Targets = append(x.Targets, verdict{b.side, r, b.ratio, r.Median == b.ratio || r.Median > b.ratio == m.higher})
		}
	}
}

func median(values []float64) float64 {
	if len(values) == 0 {
		return 0
	}
	sorted := slices.Sorted(slices.Values(values))
	n := len(sorted)
	return (sorted[(n-1)/2] + sorted[n/2]) / 2
}
