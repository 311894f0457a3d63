package main

import (
	"cmp"
	"context"
	"fmt"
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
	if err = cmp.Or(err, b.limit(c.limits)); err != nil {
		return sample{}, err
	}
	round := b.round
	if c.perfTest {
		round = b.perfTestRound
	}
	s, err := round(c, k, work)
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

// task is work of the measured time, with which its context ends. It fills in its own part of the sample.
type task func(measured context.Context, s *cloudSample) error

// prepare leaves nothing dirty, so that a round pays only for its own writes.
func (b *cloudBroker) prepare(c *cloudCase) (work task, err error) {
	if err := b.eachVolume(func(v *volume.Volume) error { return v.SetReadAhead(c.readAheadKiB) }); err != nil {
		return nil, err
	}
	if err := b.createKeyedTopic(keyedTopic, c.partitions, c.topic); err != nil {
		return nil, err
	}
	switch {
	case c.beside != nil:
		work, err = b.prepareBackground(c)
	case c.waits:
		work, err = b.prepareCalls()
	}
	if err != nil {
		return nil, err
	}
	return work, b.eachVolume(syncVolume)
}

func (b *cloudBroker) prepareBackground(c *cloudCase) (task, error) {
	work, err := c.beside(b)
	return func(measured context.Context, s *cloudSample) (err error) {
		s.background, err = work.run(measured)
		return err
	}, err
}

// round runs the load, and beside it all that belongs to the measured time.
func (b *cloudBroker) round(c *cloudCase, k kind, work task) (s sample, err error) {
	began, d := time.Now(), b.options.duration
	from := began.Add(cmp.Or(c.leadIn, leadIn(d)))
	to := from.Add(d)
	load := keyedLoad{addr: b.addr, producers: c.producers, rate: c.rate, shape: c.shape, slow: c.slow, style: c.style, from: from, to: to}
	if c.idle {
		load.to = from
	}
	group, ctx := errgroup.WithContext(b.ctx)
	measured, cancel := context.WithDeadline(ctx, to)
	defer cancel()
	var seen keyedResult
	group.Go(func() (err error) {
		seen, err = load.run(ctx)
		return err
	})
	if c.consumers || c.style != byDefault {
		group.Go(func() (err error) {
			s.cloud.reads, err = load.consume(ctx, c.partitions)
			return err
		})
	}
	for _, do := range b.tasks(measured, c, k, work, &s) {
		group.Go(func() error {
			if err := rest(ctx, time.Until(from)); err != nil {
				return err
			}
			return do()
		})
	}
	b.addWriteBack(measured, group)
	if err := group.Wait(); err != nil {
		return s, err
	}
	if seen.failure != nil {
		fmt.Fprintf(os.Stderr, "%s %s: a record failed: %v\n", c.name, k, seen.failure)
	}
	if c.shape != nil {
		s.cloud.eventSeconds = (c.shape.end - 1) * d.Seconds() / sixths
	}
	s.loaded = loaded{Seconds: d.Seconds(), Bytes: seen.measured, LatencyMs: seen.percentiles()}
	s.cloud.maxMs, s.cloud.wholeBytes, s.cloud.wholeSeconds = seen.quantile(1), seen.total, to.Sub(began).Seconds()
	s.cloud.slow, s.cloud.keyedCounts = load.slow, seen.keyedCounts
	s.cloud.changes, err = changesIn(b.dirs, began, to)
	return s, err
}

// addWriteBack runs writeBack for each volume until ctx ends, if the kernel would begin too late.
func (b *cloudBroker) addWriteBack(ctx context.Context, group *errgroup.Group) {
	if writeBackIsLate() {
		for _, v := range b.volumes {
			group.Go(func() error { return writeBack(ctx, v.Dir) })
		}
	}
}

// tasks returns what begins with the measured time. Each fills in its own part of s.
func (b *cloudBroker) tasks(measured context.Context, c *cloudCase, k kind, work task, s *sample) []func() error {
	list := []func() error{func() error { return b.observeMachine(measured, &s.cloud) }}
	if !c.restarts {
		list = append(list, func() error { return b.observeCPU(measured, s) })
	}
	if work != nil {
		list = append(list, func() error { return work(measured, &s.cloud) })
	}
	if c.event != nil {
		list = append(list, func() (err error) {
			s.cloud.eventSeconds, err = c.event.run(measured, *b, c)
			return err
		})
	}
	if dir := b.options.cloud.profile; dir != "" && k.program() == ottla && !c.restarts {
		list = append(list, func() error {
			data, err := cpuProfile(b.ctx, b.processes()[0], b.options.duration)
			if err != nil {
				return err
			}
			return saveProfile(filepath.Join(dir, fmt.Sprintf("%s-%s.pprof", c.name, k)), data)
		})
	}
	return list
}

// observeCPU measures the broker's CPU until ctx ends, and the peak of its memory.
func (b *cloudBroker) observeCPU(ctx context.Context, s *sample) error {
	compiled := b.compiling()
	cpu, _, err := b.usage()
	for _, pid := range b.pids() {
		err = cmp.Or(err, forgetPeak(pid)) // Kafka has run the earlier cases, too
	}
	if err != nil {
		return err
	}
	<-ctx.Done()
	s.cpu, s.peakMB, err = b.usage()
	s.compiling = max(0, b.compiling()-compiled)
	s.cpu -= cpu + s.compiling
	return err
}

// observeMachine measures the volumes and the idle CPU until ctx ends.
func (b *cloudBroker) observeMachine(ctx context.Context, s *cloudSample) (err error) {
	idle, all := machineTicks()
	if s.readings, err = b.readEachSecond(ctx); err != nil {
		return err
	}
	idleNow, allNow := machineTicks()
	s.round, s.idle = since(s.readings[0], s.readings[len(s.readings)-1]), (idleNow-idle)/(allNow-all)
	return nil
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
