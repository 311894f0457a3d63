package main

import "testing"

func TestParsePerfTest(t *testing.T) {
	const (
		progress = "1000 records sent, 200.0 records/sec (0.19 MB/sec), 900.1 ms avg latency, 1500.0 ms max latency.\n"
		summary  = "5000 records sent, 2500.000000 records/sec (2.38 MB/sec), 701.25 ms avg latency, 1500.00 ms max latency, 690 ms 50th, 1200 ms 95th, 1400 ms 99th, 1490 ms 99.9th.\n"
	)
	want := loaded{Seconds: 2, Records: 5000, Bytes: 5e6, LatencyMs: percentiles{P50: 690, P99: 1400}}
	if got, err := parsePerfTest(progress+summary, 5000); got != want || err != nil {
		t.Errorf("%+v (%v), want %+v", got, err, want)
	}
	if _, err := parsePerfTest(progress+summary, 5001); err == nil {
		t.Error("a run in which a record has failed is accepted")
	}
	if _, err := parsePerfTest(progress, 1000); err == nil {
		t.Error("a run without a summary is accepted")
	}
}
