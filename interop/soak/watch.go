package main

import (
	"bufio"
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"io/fs"
	"log"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// The figures of a sample. Those of nodes are the sum of all three.
const (
	seconds = iota
	recordRate
	ackMedian
	ackP99
	readMedian
	readP99
	resident
	heap
	goroutines
	descriptors
	cpu
	diskUse
	files
	figureCount
)

var figureNames = [figureCount]string{
	seconds: "seconds", recordRate: "records a second",
	ackMedian: "send to ack, median (ms)", ackP99: "send to ack, p99 (ms)",
	readMedian: "send to read, median (ms)", readP99: "send to read, p99 (ms)",
	resident: "resident memory (MB)", heap: "heap goal (MB)", goroutines: "goroutines", descriptors: "descriptors",
	cpu: "CPU (% of a core)", diskUse: "disk use (MB)", files: "files",
}

// metrics has the figure that each metric of a node adds to, and the factor for its unit.
var metrics = map[string]struct {
	figure int
	factor float64
}{
	"process_resident_memory_bytes": {resident, 1e-6}, "go_memstats_next_gc_bytes": {heap, 1e-6},
	"go_goroutines": {goroutines, 1}, "process_open_fds": {descriptors, 1}, "process_cpu_seconds_total": {cpu, 100},
}

// sample is the figures of one interval. A figure that could not be measured is NaN.
type sample [figureCount]float64

const maxSamples = 10_000

// watch takes samples until the duration is over, ctx ends or a check fails. It writes each to
// a CSV file at once.
func watch(ctx context.Context, c *cluster, l *load, duration time.Duration, path string) (samples []sample, err error) {
	file, err := os.Create(path)
	if err != nil {
		return nil, err
	}
	table := csv.NewWriter(file)
	err = table.Write(figureNames[:])
	ctx, cancel := context.WithTimeout(ctx, duration)
	defer cancel()
	start, still := time.Now(), standstill{}
	totals, logged := measure(c, l, start), start
	interval := max(min(duration/60, 10*time.Second), duration/maxSamples, time.Second)
	err = errors.Join(err, every(ctx, interval, func() error {
		before := totals
		totals = measure(c, l, start)
		s := totals
		for _, counter := range []int{recordRate, cpu} {
			s[counter] = (totals[counter] - before[counter]) / (totals[seconds] - before[seconds])
		}
		samples = append(samples, s)
		if time.Since(logged) >= time.Minute {
			logged = time.Now()
			log.Printf("%v: %d records, p99 of acks %.0f ms, memory %.0f MB, disk %.0f MB",
				time.Since(start).Round(time.Second), l.acked.Load(), s[ackP99], s[resident], s[diskUse])
		}
		return errors.Join(table.WriteAll([][]string{s.texts()}), c.check(), still.check(l.readers, time.Now()), stopAt(l.check()))
	}))
	return samples, errors.Join(err, file.Close())
}

// stopAt leaves the text of the anomalies to the last check of the run.
func stopAt(anomalies error) error {
	if anomalies != nil {
		return errors.New("the run was stopped at the first anomaly")
	}
	return nil
}

func (s sample) texts() (texts []string) {
	for _, value := range s {
		texts = append(texts, strconv.FormatFloat(value, 'f', 2, 64))
	}
	return texts
}

// measure returns a sample in which recordRate and cpu are totals since the start.
func measure(c *cluster, l *load, start time.Time) (s sample) {
	s[seconds], s[recordRate] = time.Since(start).Seconds(), float64(l.acked.Load())
	s[ackMedian], s[ackP99] = l.ackTimes.take()
	s[readMedian], s[readP99] = l.readTimes.take()
	for _, n := range c.nodes {
		if err := n.addMetrics(&s); err != nil {
			l.note("reading the metrics of "+n.name, err)
			for _, m := range metrics {
				s[m.figure] = math.NaN()
			}
		}
		n.addFiles(&s)
	}
	return s
}

func (n *node) addMetrics(s *sample) error {
	response, err := (&http.Client{Timeout: 30 * time.Second}).Get("http://" + n.http + "/metrics")
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }() // it was only read
	found := 0
	lines := bufio.NewScanner(response.Body)
	for lines.Scan() {
		name, text, _ := strings.Cut(lines.Text(), " ")
		if m, wanted := metrics[name]; wanted {
			value, err := strconv.ParseFloat(text, 64)
			if err != nil {
				return err
			}
			s[m.figure] += value * m.factor
			found++
		}
	}
	if found < len(metrics) {
		return errors.Join(fmt.Errorf("the answer (%s) has %d of %d metrics", response.Status, found, len(metrics)), lines.Err())
	}
	return nil
}

// addFiles ignores errors, because the node deletes files meanwhile.
func (n *node) addFiles(s *sample) {
	_ = filepath.WalkDir(n.data, func(_ string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			if info, err := entry.Info(); err == nil {
				s[diskUse] += float64(info.Size()) / 1e6
				s[files]++
			}
		}
		return nil
	})
}

// latencies collects the times of one interval, up to maxLatencies.
type latencies struct {
	mu    sync.Mutex
	times []time.Duration
}

const maxLatencies = 4 << 20

func (l *latencies) add(took time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.times) < maxLatencies {
		l.times = append(l.times, took)
	}
}

// take returns the percentiles in milliseconds, and begins the next interval.
func (l *latencies) take() (median, p99 float64) {
	l.mu.Lock()
	times := l.times
	l.times = nil
	l.mu.Unlock()
	if len(times) == 0 {
		return math.NaN(), math.NaN()
	}
	slices.Sort(times)
	return times[len(times)/2].Seconds() * 1000, times[len(times)*99/100].Seconds() * 1000
}
