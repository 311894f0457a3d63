package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"ottla/bench/volume"
)

// leadIn is the load before a round. In it the producers connect, and Ottla makes its journal.
func leadIn(round time.Duration) time.Duration {
	return min(max(2*time.Second, round/6), 10*time.Second)
}

// measure prepares a case and runs one round of it.
func (b *cloudBroker) measure(c *cloudCase, k kind) (sample, error) {
	b.flush = k == kafkaFlush
	work, err := b.prepare(c)
	if err != nil {
		return sample{}, err
	}
	before, err := b.operations()
	if err = cmp.Or(err, b.limit(b.options.cloud.slow)); err != nil {
		return sample{}, err
	}
	s, err := b.round(c, k, work)
	if err = cmp.Or(err, b.limit(volume.Lifted)); err != nil {
		return s, err
	}
	if err := b.eachVolume(syncVolume); err != nil {
		return s, err
	}
	after, err := b.operations()
	s.cloud.whole = since(before, after)
	return s, err
}

// prepare leaves nothing dirty, so that a round pays only for its own writes.
func (b *cloudBroker) prepare(c *cloudCase) (work *background, err error) {
	if err := b.eachVolume(func(v *volume.Volume) error { return v.SetReadAhead(c.readAheadKiB) }); err != nil {
		return nil, err
	}
	if err := b.createKeyedTopic(c.partitions, c.topic); err != nil {
		return nil, err
	}
	if c.beside != nil {
		if work, err = c.beside(b); err != nil {
			return nil, err
		}
	}
	return work, b.eachVolume(syncVolume)
}

// round runs the load, and beside it all that belongs to the measured time.
func (b *cloudBroker) round(c *cloudCase, k kind, work *background) (s sample, err error) {
	began, d := time.Now(), b.options.duration
	from := began.Add(leadIn(d))
	load := keyedLoad{addr: b.addr, producers: c.producers, rate: c.rate, slow: b.options.cloud.slow, from: from, to: from.Add(d)}
	group, ctx := errgroup.WithContext(b.ctx)
	measured, cancel := context.WithDeadline(ctx, from.Add(d))
	defer cancel()
	afterLeadIn := func(do func() error) {
		group.Go(func() error {
			if err := rest(ctx, time.Until(from)); err != nil {
				return err
			}
			return do()
		})
	}
	var seen keyedResult
	group.Go(func() (err error) {
		seen, err = load.run(ctx)
		return err
	})
	afterLeadIn(func() error { return b.observe(measured, &s) })
	if work != nil {
		afterLeadIn(func() (err error) {
			s.cloud.background, err = work.run(measured)
			return err
		})
	}
	if dir := b.options.cloud.profile; dir != "" && k.program() == ottla {
		afterLeadIn(func() error { return b.profile(ctx, filepath.Join(dir, fmt.Sprintf("%s-%s.pprof", c.name, k)), d) })
	}
	if writeBackIsLate() {
		for _, v := range b.volumes {
			group.Go(func() error { return writeBack(measured, v.Dir) })
		}
	}
	if err := group.Wait(); err != nil {
		return s, err
	}
	if seen.failure != nil {
		fmt.Fprintf(os.Stderr, "%s %s: a record failed: %v\n", c.name, k, seen.failure)
	}
	s.loaded = loaded{Seconds: d.Seconds(), Bytes: seen.measured, LatencyMs: percentiles{P50: seen.quantile(0.5), P99: seen.quantile(0.99)}}
	s.cloud.maxMs, s.cloud.wholeBytes, s.cloud.wholeSeconds = seen.quantile(1), seen.total, (leadIn(d) + d).Seconds()
	s.cloud.slow, s.cloud.keyedCounts = load.slow, seen.keyedCounts
	s.cloud.changes, err = changesIn(b.dirs, began, load.to)
	return s, err
}

// observe measures the CPU and the volumes until ctx ends.
func (b *cloudBroker) observe(ctx context.Context, s *sample) error {
	compiled := b.compiling()
	idle, all := machineTicks()
	cpu, _, err := b.usage()
	if err != nil {
		return err
	}
	readings, err1 := b.readEachSecond(ctx)
	s.cloud.readings, s.cloud.round = readings, since(readings[0], readings[len(readings)-1])
	idleNow, allNow := machineTicks()
	s.cloud.idle = (idleNow - idle) / (allNow - all)
	var err2 error
	s.cpu, _, err2 = b.usage()
	s.compiling = max(0, b.compiling()-compiled)
	s.cpu -= cpu + s.compiling
	return errors.Join(err1, err2)
}

// readEachSecond reads the counters of the volumes at once, each second, and when ctx ends.
func (b *cloudBroker) readEachSecond(ctx context.Context) (readings [][]volume.Counters, _ error) {
	for began := time.Now(); ; {
		last := ctx.Err() != nil
		reading, err := b.operations()
		if readings = append(readings, reading); err != nil || last {
			return readings, err
		}
		_ = rest(ctx, time.Until(began.Add(time.Duration(len(readings))*time.Second))) // the next reading is the last
	}
}

// profile saves a CPU profile of the first node.
func (b *cloudBroker) profile(ctx context.Context, file string, d time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, d+time.Minute)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprintf("%s/debug/pprof/profile?seconds=%d", b.processes()[0].HTTP, max(1, d/time.Second)), nil)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	body, err := io.ReadAll(response.Body)
	if err = cmp.Or(err, response.Body.Close(), os.MkdirAll(filepath.Dir(file), 0o755)); err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("CPU profile: %s: %s", response.Status, body)
	}
	return os.WriteFile(file, body, 0o644)
}
