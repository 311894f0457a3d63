package main

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"ottla/bench/volume"
)

// cloudCase is a load on modelled volumes, one for each node. It is a keyedLoad unless perfTest is set.
type cloudCase struct {
	name, about           string
	partitions, producers int
	readAheadKiB          int
	fileSystem            volume.FileSystem
	// rates are offered in MB/s before -slow, each in a case of its own; 0: unpaced.
	rates []float64
	// topic are the configs of the load's topic.
	topic map[string]string
	// beside prepares the background work; nil: there is none.
	beside func(*cloudBroker) (*background, error)
	// shape or event disturb the round; nil: not. restarts is set if the event ends processes.
	shape    *shape
	event    event
	restarts bool
	// pauses lets each volume pause now and then.
	pauses bool
	// consumers read what is produced.
	consumers bool
	// style is that of the producers. The evaluators' loads also have a group with as many consumers.
	style style
	// p99 has the target of the case.
	p99 metric
	// cluster needs three nodes. bucket needs MinIO, for which Kafka has no plugin.
	cluster, bucket bool
	// waits times single calls beside the load. idle ends the load when the measured time begins.
	waits, idle bool
	// leadIn replaces the time that follows from the length of the round; 0: it does not.
	leadIn time.Duration
	// perfTest runs Kafka's producer test as the load.
	perfTest bool

	// cloudCases sets these.
	nodes  int
	rate   float64
	slow   float64
	limits volume.Limits
	result *result
}

const (
	cloudPartitions, cloudProducers = 100, 8
	smallReadAhead, largeReadAhead  = 128, 4096
	// quarterRate is about a quarter of a volume's bandwidth, in MB/s.
	quarterRate = 30
)

// cloudLoads lists the loads. The first is the base of those with background work.
func cloudLoads(o *cloudOptions) []cloudCase {
	manyName, many := fmt.Sprint(o.partitions, "p"), strings.Split(figure(float64(o.partitions)), ".")[0]+" partitions"
	const backlog = "beside four readers of an uncached backlog, read-ahead "
	low, both := []float64{10}, []float64{10, quarterRate}
	alone, reading := p99.within(1.2, kafka), p99.within(0.3, kafka)
	return []cloudCase{
		{name: "100p", about: "100 partitions", rates: []float64{10, quarterRate, 90, 0}, p99: alone},
		{name: manyName, about: many, partitions: o.partitions, rates: both, p99: alone},
		{name: "50-producers", about: "50 producers", producers: 50, rates: []float64{quarterRate}, p99: alone},
		{name: "backlog-128k", about: backlog + "128 KiB", rates: both, beside: readBacklog, p99: reading},
		{name: "backlog-4m", about: backlog + "4 MiB", readAheadKiB: largeReadAhead, rates: both, beside: readBacklog, p99: reading},
		{name: "retention", about: "at the retention limit", rates: low, topic: retentionConfigs, beside: deleteSegments, p99: p99},
		{name: "compaction", about: "beside compaction", rates: low, beside: compactBacklog, p99: p99},
		{name: "catch-up", about: "beside a follower that catches up", rates: low, beside: replicateBacklog, p99: p99, cluster: true},
		{name: "upload", about: "beside an upload to the bucket", rates: low, beside: uploadBacklog, p99: p99, bucket: true},
		{name: "ext4-" + manyName, about: "ext4, " + many, fileSystem: volume.Ext4, partitions: o.partitions, rates: low, p99: alone},
		{name: "ext4-backlog-4m", about: "ext4, " + backlog + "4 MiB", fileSystem: volume.Ext4, readAheadKiB: largeReadAhead, rates: low, beside: readBacklog, p99: reading},
		{name: "consumers", about: "four consumers, " + many, partitions: o.partitions, rates: low, consumers: true, p99: p99},
		{name: "burst", about: "a pause and a burst, " + many, partitions: o.partitions, rates: low, shape: pauseAndBurst, p99: p99},
		{name: "overload", about: "an overload, " + many, partitions: o.partitions, rates: low, shape: rampAndOverload, p99: p99},
		{name: "new-topic", about: "a new topic, " + many, partitions: o.partitions, rates: low, event: addTopic, p99: p99},
		{name: "crash", about: "kill -9 and a start, " + many, partitions: o.partitions, rates: low, event: crash, restarts: true, p99: p99},
		{name: "roll", about: "a rolling restart, " + many, partitions: o.partitions, rates: low, event: roll, restarts: true, p99: p99, cluster: true},
		{name: "kill", about: "kill -9 of the controller, " + many, partitions: o.partitions, rates: low, event: killController, restarts: true, p99: p99, cluster: true},
	}
}

// cloudCases returns the cases that the flags select. Their names are like 1n-100p-30: nodes, load, MB/s.
func cloudCases(o *options) (list []*cloudCase) {
	for _, nodes := range o.cloud.nodes {
		for _, load := range slices.Concat(cloudLoads(&o.cloud), evaluatorLoads()) {
			if load.cluster && nodes == 1 || load.fileSystem != "" && o.cloud.fileSystem != "" {
				continue
			}
			if o.cloud.rates != nil {
				load.rates = o.cloud.rates
			}
			for _, rate := range load.rates {
				if rate == 0 && load.shape != nil {
					continue // it has no normal rate
				}
				c := load.at(nodes, rate, &o.cloud)
				if o.match.MatchString(c.name) && !slices.ContainsFunc(list, func(other *cloudCase) bool { return other.name == c.name }) {
					list = append(list, c)
				}
			}
		}
	}
	for _, c := range slices.Concat(perfTestCases(&o.cloud), waitsCases(&o.cloud)) {
		if o.match.MatchString(c.name) && slices.Contains(o.cloud.nodes, c.nodes) {
			list = append(list, c)
		}
	}
	return list
}

// runsOn leaves Kafka out of the cases that count writes, because it answers before it writes.
func (c *cloudCase) runsOn(program kind) bool { return program != kafka || !c.bucket && !c.waits }

// at makes a case of a load.
func (c cloudCase) at(nodes int, rate float64, o *cloudOptions) *cloudCase {
	c.nodes, c.rate = nodes, rate
	load := fmt.Sprintf("%dn-%s", nodes, c.name)
	if rate > 0 {
		c.name, c.about = fmt.Sprintf("%s-%g", load, rate), fmt.Sprintf("%g MB/s, %s", math.Round(100*rate/o.slow)/100, c.about)
	} else {
		c.name, c.about = load+"-max", "the highest rate, "+c.about
	}
	return c.complete(o, testCase{metrics: c.metrics()})
}

// complete fills in what a case leaves to the flags and the defaults, and gives it a result with those figures.
func (c cloudCase) complete(o *cloudOptions, figures testCase) *cloudCase {
	c.partitions, c.producers = cmp.Or(c.partitions, cloudPartitions), cmp.Or(c.producers, cloudProducers)
	c.readAheadKiB, c.fileSystem = cmp.Or(c.readAheadKiB, smallReadAhead), cmp.Or(c.fileSystem, o.fileSystem, volume.XFS)
	c.slow = cmp.Or(c.slow, o.slow)
	c.limits = cmp.Or(c.limits, volume.Slowed(c.slow))
	if c.pauses || o.pauses {
		c.limits = c.limits.Pausing()
	}
	if o.fileSystem != "" {
		c.about += ", " + string(o.fileSystem)
	}
	if c.slow != 1 {
		c.about += fmt.Sprintf(", slowed %g times", c.slow)
	}
	figures.name, figures.about = c.name, c.about
	c.result = newResult(&figures)
	return &c
}

func (c *cloudCase) metrics() []metric {
	list := []metric{mbPerSec}
	if c.rate == 0 || c.rate > quarterRate {
		c.p99 = p99 // the targets are for a disk with room to spare
	}
	if c.rate == 0 {
		list = append(list, sustained.within(0.85, kafka))
	}
	list = append(list, p50, c.p99, maxLatency, failedRecords, unansweredRecords)
	list = append(list, c.ownMetrics()...)
	if c.nodes > 1 {
		list = append(list, demotions, isrChanges, leaderChanges)
	}
	list = slices.Concat(list, []metric{volumeWrites, amplification, volumeReads, volumeUsed}, ofEachVolume(c.nodes))
	if c.beside != nil && c.style != byDefault {
		list = append(list, backgroundRate, backgroundDone, backgroundTime)
	} else if c.beside != nil {
		list = append(list, backgroundRate, backgroundDone, slowdown)
	}
	if c.restarts {
		return append(list, idleCPU) // the CPU time of a process ends with it
	}
	return append(list, brokerCPU, peak, idleCPU, compilers)
}

// ownMetrics are those of the consumers, the shape or the event.
func (c *cloudCase) ownMetrics() []metric {
	switch {
	case c.consumers || c.style != byDefault:
		return endToEnd
	case c.shape == rampAndOverload:
		return []metric{highestRate, rateKept, latencyBack}
	case c.shape != nil:
		return []metric{latencyBack}
	case c.event != nil:
		return []metric{eventTime, latencyBack}
	}
	return nil
}

// baseName names the case that has the same rate and no background work.
func (c *cloudCase) baseName(o *cloudOptions) string {
	return cloudLoads(o)[0].at(c.nodes, c.rate, o).name
}
