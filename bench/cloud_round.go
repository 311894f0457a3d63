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
func leadIn(round time.Duration) time.Duration { return max(2*time.Second, round/6) }

// measure prepares a case and runs one round of it.
func (b *cloudBroker) measure(c *cloudCase, k kind) (sample, error) {
	b.flush = k == kafkaFlush
	work, err := b.prepare(c)
	if err != nil {
		return sample{}, err
	}
	before, err := b.operations(nil)
	if err = cmp.Or(err, b.limit(true)); err != nil {
		return sample{}, err
	}
	s, err := b.round(c, k, work)
	if err = cmp.Or(err, b.limit(false)); err != nil {
		return s, err
	}
	if err := b.eachVolume(syncVolume); err != nil {
		return s, err
	}
	s.cloud.whole, err = b.operations(before)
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
	d := b.options.duration
	from := time.Now().Add(leadIn(d))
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
		seen, err = keyedLoad{b.addr, c.producers, c.rate, from, from.Add(d)}.run(ctx)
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
	err = group.Wait()
	s.loaded = loaded{Seconds: d.Seconds(), Bytes: seen.measured, LatencyMs: percentiles{P50: seen.quantile(0.5), P99: seen.quantile(0.99)}}
	s.cloud.maxMs, s.cloud.wholeBytes, s.cloud.wholeSeconds = seen.quantile(1), seen.total, (leadIn(d) + d).Seconds()
	return s, err
}

// observe measures the CPU and the volumes until ctx ends.
func (b *cloudBroker) observe(ctx context.Context, s *sample) error {
	compiled := b.compiling()
	cpu, _, err1 := b.usage()
	operations, err2 := b.operations(nil)
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	<-ctx.Done()
	s.cloud.round, err1 = b.operations(operations)
	s.cpu, _, err2 = b.usage()
	s.compiling = max(0, b.compiling()-compiled)
	s.cpu -= cpu + s.compiling
	return errors.Join(err1, err2)
}

// profile saves a CPU profile of the first node.
func (b *cloudBroker) profile(ctx context.Context, file string, d time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, d+time.Minute)
	defer cancel()
	node := b.broker
	if node == nil {
		node = b.nodes[0]
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprintf("%s/debug/pprof/profile?seconds=%d", node.HTTP, max(1, d/time.Second)), nil)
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
