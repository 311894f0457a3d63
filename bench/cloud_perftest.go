package main

import (
	"context"
	"fmt"
	"regexp"
	"strconv"

	"golang.org/x/sync/errgroup"

	"ottla/interop/target"
)

// perfTestRate, in records a second, turns -duration into the number of records that the tool needs.
// It is near the rates that the brokers reach, so a round takes about that long.
const perfTestRate = 50_000

// perfTestCases run kafka-producer-perf-test, the first benchmark that most users try. It is one
// producer with five requests in flight, so the latency of an acknowledgement sets its rate.
func perfTestCases(o *cloudOptions) (list []*cloudCase) {
	// The tool prints this figure as MB/sec.
	rate := metric{name: "MiB/s", higher: true, of: func(s sample) float64 { return s.Bytes / (1 << 20) / s.Seconds }}
	for _, load := range []struct {
		partitions int
		about      string
	}{{1, "one partition"}, {6, "six partitions"}} {
		c := cloudCase{
			name: fmt.Sprintf("1n-perf-test-%dp", load.partitions), about: "kafka-producer-perf-test, " + load.about,
			nodes: 1, partitions: load.partitions, perfTest: true,
		}
		metrics := []metric{rate, p50, p99, volumeWrites, amplification, volumeUsed, brokerCPU, peak, idleCPU, compilers}
		list = append(list, c.complete(o, testCase{metrics: metrics}))
	}
	return list
}

// perfTestRound measures for as long as the tool runs.
func (b *cloudBroker) perfTestRound(c *cloudCase, k kind, work task) (s sample, err error) {
	jars := target.Jars(b.scope)
	records := max(1, int(b.options.duration.Seconds()*perfTestRate/c.slow))
	if k == kafkaFlush {
		records = max(1, records/10) // its rate is about a tenth of the others'
	}
	args := []string{"--bootstrap-server", b.addr, "--topic", keyedTopic, "--num-records", strconv.Itoa(records), "--record-size", strconv.Itoa(keyedRecordBytes), "--throughput", "-1"}
	if c.slow != 1 {
		args = append(args, "--command-property", fmt.Sprintf("linger.ms=%.0f", c.slow*float64(keyedLinger.Milliseconds())))
	}
	group, ctx := errgroup.WithContext(b.ctx)
	measured, cancel := context.WithCancel(ctx)
	defer cancel()
	for _, do := range b.tasks(measured, c, k, work, &s) {
		group.Go(do)
	}
	b.addWriteBack(measured, group)
	var out string
	group.Go(func() (err error) {
		defer cancel()
		out, err = kafkaTool(ctx, jars, "ProducerPerformance", args...)
		return err
	})
	if err := group.Wait(); err != nil {
		return s, err
	}
	s.loaded, err = parsePerfTest(out, records)
	s.cloud.slow, s.cloud.wholeBytes, s.cloud.wholeSeconds = c.slow, s.Bytes, s.Seconds
	return s, err
}

// perfTestSummary matches the tool's last line. The lines of its progress have no percentiles.
var perfTestSummary = regexp.MustCompile(`(\d+) records sent, ([0-9.]+) records/sec .* (\d+) ms 50th, .* (\d+) ms 99th,`)

// parsePerfTest checks the number of records, because the tool exits with 0 even if some have failed.
func parsePerfTest(out string, records int) (l loaded, err error) {
	match := perfTestSummary.FindStringSubmatch(out)
	if match == nil || match[1] != strconv.Itoa(records) {
		return l, fmt.Errorf("ProducerPerformance has not sent %d records: %s", records, out[max(0, len(out)-2000):])
	}
	var perSecond float64
	for i, field := range []*float64{&l.Records, &perSecond, &l.LatencyMs.P50, &l.LatencyMs.P99} {
		if *field, err = strconv.ParseFloat(match[1+i], 64); err != nil {
			return l, err
		}
	}
	l.Bytes, l.Seconds = l.Records*keyedRecordBytes, l.Records/perSecond
	return l, nil
}
