package main

import (
	"fmt"
	"slices"
	"strconv"
)

// shareNeeds lets a single Kafka create __share_group_state.
var shareNeeds = []string{"share.coordinator.state.topic.replication.factor=1", "share.coordinator.state.topic.min.isr=1"}

// warmShares takes all records of the topic "single", one a request. Kafka's JVM compiles code
// after thousands of calls, and a cold one answers only some hundreds in a short round.
var warmShares = []string{"share", "single", "--members", "16", "--max-records", "1", "--max-bytes", "200", "--records", "50000", "--duration", "0"}

// shares are the cases of share groups. Both brokers acknowledge from the page cache.
// The clients have their default fetch.max.bytes. Kafka's cost grows with the bytes that a
// request allows, so the rows "tuned" and "singly" allow only what they need.
func shares(with func(...string) []string) []*testCase {
	perSecond := metric{name: "records/s", of: func(s sample) float64 { return s.Records / s.Seconds }, higher: true}
	cpu := cpuPerRc.to("a third of Kafka's", share(1.0/3))
	var bulk, single []*testCase
	for _, partitions := range []string{"1", "100"} {
		for _, members := range []string{"1", "10", "100"} {
			bulk = append(bulk, &testCase{
				name: fmt.Sprintf("%s on %sp", members, partitions), load: with("share", "p"+partitions, "--members", members), metrics: []metric{cpu, perSecond},
			})
		}
	}
	for _, n := range []string{"1", "100"} {
		bulk = append(bulk, &testCase{
			name: fmt.Sprintf("%s on %[1]sp, tuned", n), load: with("share", "p"+n, "--members", n, "--max-bytes", "65536"), metrics: []metric{cpuPerRc, perSecond},
		})
	}
	for _, members := range []string{"1", "16"} {
		single = append(single, &testCase{
			name: members + " singly", load: with("share", "single", "--members", members, "--max-records", "1", "--max-bytes", "200"), metrics: []metric{cpu, perSecond},
		})
	}
	latency := &testCase{name: "e2e", load: with("e2e", "ping", "--share", "--rate", "1000"), metrics: []metric{p50, p99.to("half of Kafka's", share(0.5))}}
	return []*testCase{
		inSeries(&testCase{
			name: "share-speed", about: "N members accept 500 records of 100 B a request on P partitions, or one; then 1,000 records/s from a producer to a member",
			setOttla: pageCache, setKafka: shareNeeds,
			prepare: [][]string{fillQueue("p1", 1, 100, 4_000_000), fillQueue("p100", 100, 100, 4_000_000), fillQueue("single", 1, 1, 50_000), warmShares},
		}, append(slices.Concat(single, bulk), latency)),
		{
			name: "share-memory", about: "2,000 records in flight in each of 1,000 partitions",
			setOttla: pageCache, setKafka: shareNeeds, prepare: [][]string{fillQueue("load", 1000, 100, 2_000_000)},
			load:    []string{"share", "load", "--members", "10", "--hold", "--duration", "25s"},
			metrics: []metric{peak, {name: "records held", of: func(s sample) float64 { return s.Records }, higher: true}},
		},
	}
}

// fillQueue is the load that writes records of 100 B to a topic.
func fillQueue(topic string, partitions, perBatch, records int) []string {
	args := produceArgs(partitions, 1, 5, perBatch, 100, "1", "--records", strconv.Itoa(records), "--duration", "0")
	args[1] = topic
	return args
}

// inSeries makes c run the loads of its steps on one broker of each side. All run once
// before the first is measured, so that Kafka's JVM is warm.
func inSeries(c *testCase, steps []*testCase) *testCase {
	for _, step := range steps {
		c.prepare = append(c.prepare, step.load)
		for _, m := range step.metrics {
			m.name = step.name + ": " + m.name
			c.metrics = append(c.metrics, m)
		}
	}
	c.own = func(own *ownCase) ([]map[kind]float64, error) {
		values := make([]map[kind]float64, len(c.metrics))
		for i := range values {
			values[i] = map[kind]float64{}
		}
		for _, k := range own.kinds {
			figures, err := runSeries(own, k, c, steps)
			if err != nil {
				return nil, err
			}
			for i, figure := range figures {
				values[i][k] = figure
			}
		}
		return values, nil
	}
	return c
}

func runSeries(own *ownCase, k kind, c *testCase, steps []*testCase) (figures []float64, err error) {
	x, err := startSide(own.scope, k, c.settings(k))
	if err != nil {
		return nil, err
	}
	defer x.broker.Kill()
	for _, args := range c.prepare {
		if _, err := x.load(own.ctx, args); err != nil {
			return nil, err
		}
	}
	for _, step := range steps {
		taken, err := measure(own.ctx, x, step)
		if err != nil {
			return nil, err
		}
		for _, m := range step.metrics {
			figures = append(figures, m.of(taken))
		}
	}
	return figures, nil
}
