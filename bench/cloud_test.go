package main

import (
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"ottla/bench/volume"
	"ottla/internal/metadata"
	"ottla/interop/target"
)

func cloudFlags(t *testing.T, args string) *options {
	t.Helper()
	o, err := parseFlags(strings.Fields("-cloud " + args))
	if err != nil {
		t.Fatal(err)
	}
	return o
}

func TestCloudSelection(t *testing.T) {
	for args, want := range map[string]string{
		"-cases 1n-100p":                            "1n-100p-10 1n-100p-30 1n-100p-90 1n-100p-max",
		"-cases roll|burst -rate 0,10":              "1n-burst-10 3n-burst-10 3n-roll-max 3n-roll-10",
		"-cases perf-test|waits -nodes 1 -rate 5":   "1n-perf-test-1p 1n-perf-test-6p",
		"-cases perf-test|waits -nodes 3":           "3n-waits-idle-3000 3n-waits-busy-3000 3n-waits-idle-150 3n-waits-busy-150",
		"-cases omb":                                "3n-omb-4-16 3n-omb-50-16 3n-omb-50-keys-16 3n-omb-drain-16 3n-omb-retention-16 3n-omb-pauses-16",
		"-cases catch-up":                           "3n-catch-up-10",
		"-cases ext4 -nodes 3":                      "3n-ext4-1000p-10 3n-ext4-backlog-4m-10",
		"-cases n-1000p -nodes 1 -rate 60,0,20":     "1n-1000p-max 1n-1000p-20 1n-1000p-60",
		"-cases 1000p-10 -nodes 3 -fs ext4 -slow 6": "3n-1000p-10",
		"-cases 3n-[0-9]+p-30 -partitions 3000":     "3n-100p-30 3n-3000p-30",
		"-cases 3n-[0-9]+p-30 -partitions 100":      "3n-100p-30",
	} {
		var got []string
		for _, c := range cloudCases(cloudFlags(t, args)) {
			got = append(got, c.name)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: %v, want %s", args, got, want)
		}
	}
}

func TestCloudFlags(t *testing.T) {
	if o := cloudFlags(t, "-rounds 2"); o.rounds != 2 || o.duration != time.Minute || !slices.Contains(o.sides, kafkaFlush) {
		t.Errorf("%d rounds of %v on %v", o.rounds, o.duration, o.sides)
	}
	for _, args := range []string{"-cloud -sides floor", "-sides kafka-flush", "-cloud -nodes 2", "-cloud -rate -1", "-cloud -rate NaN", "-cloud -slow 0", "-cloud -slow NaN", "-cloud -fs zfs", "-cloud -partitions 0"} {
		if _, err := parseFlags(strings.Fields(args)); err == nil {
			t.Errorf("%s is accepted", args)
		}
	}
}

// TestSustained: what is still in the page cache at the end does not count as sustained.
func TestSustained(t *testing.T) {
	const bytes = 20 * volume.BytesPerSecond
	s := sample{loaded: loaded{Seconds: 10, Bytes: bytes}, cloud: cloudSample{slow: 1, wholeBytes: bytes, whole: []volume.Counters{{}, {BytesWritten: bytes}}}}
	if got := figure(sustained.of(s)); got != "131" {
		t.Errorf("%s MB/s", got)
	}
}

func TestSecondsUntilBack(t *testing.T) {
	for waits, want := range map[string]float64{
		"111 999 111111111111": 0,
		"111 999 993222221119": 3,
		"111 999 111191111111": 5,
		"111 999 000000111111": 6,
		"111 999 999999991111": 18,
	} {
		var seconds []keyedSecond
		for _, digit := range strings.ReplaceAll(waits, " ", "") {
			seconds = append(seconds, keyedSecond{maxMs: float64(digit - '0')})
		}
		if got := secondsUntilBack(seconds, 3); got != want {
			t.Errorf("%s: %v s, want %v", waits, got, want)
		}
	}
}

func TestRateKept(t *testing.T) {
	var s sample
	for _, mb := range []float64{1, 1, 4, 8, 3, 1, 9, 9, 1, 1, 1, 1} {
		s.cloud.seconds = append(s.cloud.seconds, keyedSecond{bytes: mb * 1e6})
	}
	if highest, kept := highestRate.of(s), rateKept.of(s); highest != 8 || kept != 25 {
		t.Errorf("%v %% of %v MB/s", kept, highest)
	}
}

// TestShape counts the records that are due in each sixth of a round.
func TestShape(t *testing.T) {
	from := time.Now().Add(time.Hour)
	l := keyedLoad{producers: 1, rate: 1, slow: 10, shape: pauseAndBurst, from: from, to: from.Add(sixths * time.Second)}
	var got [sixths]int
	for due := from; due.Before(l.to); due = l.after(due) {
		got[due.Sub(from)/time.Second]++
	}
	if want := [...]int{100, 0, 301, 100, 100, 100}; got != want {
		t.Errorf("%v, want %v", got, want)
	}
}

func TestCountChanges(t *testing.T) {
	verdict := func(s metadata.Sickness) metadata.Message { return (&metadata.Broker{ID: 1}).WithSickness(s) }
	shrink, election := metadata.NewPartitionChangeRecord(), metadata.NewPartitionChangeRecord()
	shrink.ISR, election.Leader = []int32{2, 3}, 2
	demoted := verdict(metadata.Sickness{Cause: metadata.SlowDisk, Demoted: true})
	records := []metadata.Message{demoted, demoted, shrink, shrink, shrink, election, verdict(metadata.Sickness{}), demoted}
	if got := countChanges(records); got != (changes{demotions: 2, isrs: 3, leaders: 1}) {
		t.Errorf("%+v", got)
	}
}

// TestKeyedLoadOnStalledBroker: the load ends, and every record that was due counts as late.
func TestKeyedLoadOnStalledBroker(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	now := time.Now()
	seen, err := keyedLoad{addr: silent.Addr().String(), producers: 1, rate: 200, slow: 1, from: now, to: now.Add(500 * time.Millisecond)}.run(t.Context())
	if err != nil || seen.total != 0 || seen.failed != 0 || seen.unanswered < 50_000 || len(seen.latenciesMs) <= 50_000 || seen.quantile(0) < float64(keyedGrace.Milliseconds()) {
		t.Errorf("%v bytes acknowledged, %d latencies from %v ms (%v)", seen.total, len(seen.latenciesMs), seen.quantile(0), err)
	}
}

// TestCloudRound: the readers and the producers both reach the volume, and nothing stays mounted.
func TestCloudRound(t *testing.T) {
	if err := volume.Check(volume.XFS); err != nil {
		target.Missing(t, err.Error())
	}
	if _, err := target.Binary(); err != nil {
		t.Fatal(err)
	}
	temp := t.TempDir()
	t.Setenv("TMPDIR", temp)
	results, err := runCloud(t.Context(), cloudFlags(t, "-sides ottla -duration 2s -rate 1 -cases 1n-backlog-128k"))
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]float64{}
	for _, r := range rows(results) {
		got[r.Metric] = r.Median[ottla]
	}
	if got[amplification.name] < 1 || got[volumeReads.name] == 0 || got[volumeUsed.name] > 120 {
		t.Errorf("figures: %v", got)
	}
	if left, err := os.ReadDir(temp); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v (%v)", left, err)
	}
}
