package main

import (
	"math"
	"slices"
	"testing"
	"time"
)

// TestMarkdown: a loss is called one, and a target is judged by the ratios of the rounds,
// only against sides that ran.
func TestMarkdown(t *testing.T) {
	got := markdown(rows([]*result{{
		testCase: &testCase{name: "x", about: "small", defaults: true, metrics: []metric{
			rcPerSec.within(0.5, ottlaCached), cpuPerGB.within(1.8, ottlaCached).nearFloor(), perBatch[3], compilers,
		}},
		values: []map[kind][]float64{
			{kafka: {2000, 4000, 12000}, ottla: {1000, 2000, 3000}, ottlaCached: {1000, 8000, 5000}},
			{kafka: {6, 6, 6}, ottla: {2, 2, 2}, ottlaCached: {1, 1, 1}},
			{ottla: {0.5}},
			{},
		},
	}}))
	const want = `| load | figure | Kafka | Ottla | Ottla is (range of rounds) | Ottla, page cache |
| --- | --- | --- | --- | --- | --- |
| small | records/s | 4,000 | 2,000 | 2.00 × worse (2.00–4.00) | 5,000 |
|  | broker CPU s/GB | 6.00 | 2.00 | 3.00 × better (3.00–3.00) | 1.00 |

| load | figure | Ottla |
| --- | --- | --- |
| small | disk flushes/batch | 0.50 |

| case | figure | target |
| --- | --- | --- |
| x | records/s | 0.60 × Ottla, page cache (0.25–1.00) ≥ 0.5: yes |
|  | broker CPU s/GB | 2.00 × Ottla, page cache (2.00–2.00) ≤ 1.8: no |
`
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

// TestDefaults: the leading cases can share Kafka, and only the page-cache sides do not flush.
func TestDefaults(t *testing.T) {
	for _, nodes := range []int{1, clusterNodes} {
		list := defaultsCases(nodes, time.Second)
		for _, c := range list {
			if !slices.Equal(c.settings(kafka), list[0].settings(kafka)) || c.load[topicArg] != c.name {
				t.Errorf("%s: Kafka has %v, the load is %v", c.name, c.settings(kafka), c.load)
			}
			has := func(k kind, setting string) bool { return slices.Contains(c.settings(k), setting) }
			if has(ottla, pageCache[0]) || !has(ottlaCached, pageCache[0]) || !has(floor, floorFlush) || has(floorCached, floorFlush) {
				t.Errorf("%s: a side has the wrong durability", c.name)
			}
		}
	}
}

func TestUnknownSide(t *testing.T) {
	if _, err := parseFlags([]string{"-sides", "ottla,kafak"}); err == nil {
		t.Error("a misspelt side was accepted")
	}
}

func TestParseDiskStat(t *testing.T) {
	if writes, flushes := parseDiskStat(" 62203 10466 2031898 15934 9852 38311 2751896 55002 0 13824 73464 3396 47 193616 722 402 1806\n"); writes != 9852 || flushes != 402 {
		t.Errorf("%v writes, %v flushes", writes, flushes)
	}
	if _, flushes := parseDiskStat("1 2 3 4 5 6 7 8 9 10 11"); !math.IsNaN(flushes) {
		t.Errorf("%v flushes on a kernel that counts none", flushes)
	}
}
