package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"ottla/bench/volume"
)

// A case with an event divides its round into sixths. The first shows the normal latency. A change
// of the rate ends before the last ones, which show how soon that latency is back.
const sixths = 6

// shape changes the offered rate during a round.
type shape struct {
	// rate returns the MB/s after so many sixths.
	rate func(at, normal float64) float64
	// end is the number of sixths after which the rate is normal again.
	end float64
}

// pauseAndBurst lets a broker become idle, and then offers three times the rate.
var pauseAndBurst = &shape{end: 3, rate: func(at, normal float64) float64 {
	if at < 2 {
		return 0
	}
	return 3 * normal
}}

// rampAndOverload raises the rate to the bandwidth of a volume, which finds the highest rate. Then it offers twice that bandwidth.
var rampAndOverload = &shape{end: 3, rate: func(at, normal float64) float64 {
	const bandwidth = volume.BytesPerSecond / 1e6
	if at < 2 {
		return normal + (at-1)*(bandwidth-normal)
	}
	return 2 * bandwidth
}}

// event changes the cluster during a round, which ends b.ctx.
type event func(b *cloudBroker, c *cloudCase) error

// run starts the event after the first sixth of the measured time, and returns the seconds that it took.
// One that outlasts the round counts with the whole round.
func (e event) run(measured context.Context, b cloudBroker, c *cloudCase) (float64, error) {
	b.ctx = measured
	err := rest(measured, b.options.duration/sixths)
	began := time.Now()
	if err == nil {
		err = e(&b, c)
	}
	if measured.Err() != nil {
		fmt.Fprintf(os.Stderr, "%s: the event has outlasted the round (%v); raise -duration\n", c.name, err)
		return b.options.duration.Seconds(), nil //nolint:nilerr // the end of the round is a result
	}
	return time.Since(began).Seconds(), err
}

// addTopic ends when each partition of a second topic has a record.
func addTopic(b *cloudBroker, c *cloudCase) error {
	return b.createKeyedTopic(backlogTopic, c.partitions, nil)
}

// crash kills the first node and starts it at once. It ends when each partition has taken a record.
func crash(b *cloudBroker, c *cloudCase) error {
	node := b.processes()[0]
	node.Kill()
	if err := node.Up(); err != nil {
		return err
	}
	return cmp.Or(b.awaitInSync(), b.fill(keyedTopic, c.partitions, 1, keyedRecordBytes))
}

// roll restarts each node when the one before it is back in all ISRs.
func roll(b *cloudBroker, _ *cloudCase) (err error) {
	for _, node := range b.nodes {
		if err = cmp.Or(err, b.ctx.Err()); err == nil {
			err = cmp.Or(node.Stop(), node.Up(), b.awaitInSync())
		}
	}
	return err
}

// killController kills the node that is missed most, and starts it again after a sixth of the round.
func killController(b *cloudBroker, _ *cloudCase) error {
	controller := b.observed().controller()
	if controller < 0 {
		return errors.New("no controller is known")
	}
	b.nodes[controller].Kill()
	return cmp.Or(rest(b.ctx, b.options.duration/sixths), b.nodes[controller].Up(), b.awaitInSync())
}

func (b *cloudBroker) observed() *observed {
	return &observed{b.side, &ownCase{ctx: b.ctx}, b.client}
}

// awaitInSync asks all nodes, because one may have old metadata. It asks rarely, because the answers are large.
func (b *cloudBroker) awaitInSync() error {
	for node := range b.nodes {
		for !b.observed().all(node, inSync) {
			if err := rest(b.ctx, 250*time.Millisecond); err != nil {
				return err
			}
		}
	}
	return nil
}

// The figures of the cases with a shape or an event.
var (
	eventTime   = metric{name: "s until the event has ended", of: func(s sample) float64 { return s.cloud.eventSeconds }}
	latencyBack = metric{name: "s until latency is back", of: func(s sample) float64 { return secondsUntilBack(s.cloud.seconds, s.cloud.eventSeconds) }}
	highestRate = metric{name: "highest MB/s", higher: true, of: func(s sample) float64 {
		n := len(s.cloud.seconds)
		return bestRate(s.cloud.seconds[n/sixths:n*3/sixths], n/sixths/2)
	}}
	rateKept = metric{name: "% of it kept in overload", higher: true, of: func(s sample) float64 {
		n := len(s.cloud.seconds)
		return 100 * bestRate(s.cloud.seconds[n*2/sixths:n*3/sixths], n/sixths) / highestRate.of(s)
	}}.to("≥ 80", atLeast(80))
)

// bestRate returns the most MB/s that were acknowledged in a window of seconds.
func bestRate(seconds []keyedSecond, window int) (best float64) {
	window = max(1, window)
	for ; len(seconds) >= window; seconds = seconds[1:] {
		sum := 0.0
		for _, s := range seconds[:window] {
			sum += s.bytes
		}
		best = max(best, sum/1e6/float64(window))
	}
	return best
}

// calmSeconds in a row show that latency is back. A later checkpoint is then no part of the event.
const calmSeconds = 5

// secondsUntilBack counts from the end of an event to the first calm seconds. In these no record waits more
// than twice as long as the slowest one of a usual second before the event. Without any it is the whole round.
func secondsUntilBack(seconds []keyedSecond, eventSeconds float64) float64 {
	var before []float64
	for _, s := range seconds[:len(seconds)/sixths] {
		before = append(before, s.maxMs)
	}
	limit, end := 2*median(before), len(before)+int(eventSeconds)
	for at := end; at+calmSeconds <= len(seconds); at++ {
		// A second without records is one in which the producers were blocked.
		if !slices.ContainsFunc(seconds[at:at+calmSeconds], func(s keyedSecond) bool { return s.maxMs == 0 || s.maxMs > limit }) {
			return float64(at - end)
		}
	}
	return float64(len(seconds))
}
