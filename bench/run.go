package main

import (
	"cmp"
	"context"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"ottla/interop/target"
)

// result holds the values of a case: one per metric, side and round.
type result struct {
	testCase *testCase
	values   []map[kind][]float64 // by metric
}

func newResult(c *testCase) *result {
	r := &result{testCase: c}
	for range c.metrics {
		r.values = append(r.values, map[kind][]float64{})
	}
	return r
}

// runCase runs one case in its own scope.
func runCase(ctx context.Context, c *testCase, o *options) (*result, error) {
	r := newResult(c)
	if !c.sharesKafka() {
		o.shared.stop()
	}
	s := &scope{name: c.name}
	err := s.run(func() error {
		if c.own != nil {
			return runOwn(ctx, s, c, o, r)
		}
		return runLoads(ctx, s, c, o, r)
	})
	if err != nil {
		o.shared.stop() // it may be the cause
	}
	return r, err
}

// wanted are the sides selected by the case and the flags.
func (o *options) wanted(c *testCase) []kind {
	return slices.DeleteFunc(slices.Clone(o.sides), func(k kind) bool {
		if c.own != nil {
			return k != kafka && k != ottla
		}
		return k.program() == floor && !c.floor || (k == ottlaCached || k == floorCached) && !c.cached
	})
}

func (c *testCase) settings(k kind) []string {
	switch k {
	case kafka:
		return append(slices.Clone(c.set), c.setKafka...)
	case ottla, ottlaBefore, ottlaAgain:
		return append(slices.Clone(c.set), c.setOttla...)
	case ottlaCached:
		return append(c.settings(ottla), pageCache...)
	case floorCached:
		return nil
	}
	return c.setFloor
}

// runLoads starts the sides, prepares them and warms them up, and then runs the rounds.
// A JVM that seemed warm may begin to compile again. Then no side's rounds count.
func runLoads(ctx context.Context, s *scope, c *testCase, o *options, r *result) error {
	var sides []*side
	for _, k := range o.wanted(c) {
		x, err := c.start(ctx, s, k, o)
		if err != nil {
			return err
		}
		sides = append(sides, x)
	}
	at := slices.IndexFunc(sides, func(x *side) bool { return x.kind == kafka })
	for attempt := 1; ; attempt++ {
		if err := runRounds(ctx, sides, c, o, r); err != nil || !r.kafkaWasCold() {
			return err
		}
		if attempt == maxWarmups || o.sharedWarmup == 0 {
			s.Logf("Kafka was not warm; see the row %q, and -warmup", compilers.name)
			return nil
		}
		s.Logf("Kafka's JVM compiled during the rounds; repeating them after another warm-up")
		for _, values := range r.values {
			clear(values)
		}
		if err := warmUp(ctx, sides[at], c, o.sharedWarmup); err != nil {
			return err
		}
	}
}

// runRounds runs the load on each side in turn. Each round begins with another side, or has a random order.
func runRounds(ctx context.Context, sides []*side, c *testCase, o *options, r *result) error {
	for round := range o.rounds {
		first := round % max(1, len(sides))
		order := slices.Concat(sides[first:], sides[:first])
		if o.cost {
			rand.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
		}
		for _, x := range order {
			taken, err := takeTurn(ctx, x, sides, c, &o.shared)
			if err != nil {
				return err
			}
			r.add(x.kind, taken)
		}
	}
	return nil
}

// takeTurn measures one of the sides while the others rest. The shared Kafka is paused
// for that, because the compilers of three JVMs can take most of a core for minutes.
func takeTurn(ctx context.Context, x *side, sides []*side, c *testCase, shared *sharedKafka) (taken sample, err error) {
	if shared.side != nil && x.kind != kafka {
		if err := shared.signal("-STOP"); err != nil {
			return taken, err
		}
		defer func() { err = cmp.Or(err, shared.signal("-CONT")) }()
	}
	awaitIdle(sides)
	if c.leadIn != nil {
		if _, err := x.load(ctx, c.leadIn); err != nil {
			return taken, err
		}
	}
	began, before := time.Now(), besides(x, sides)
	taken, err = measure(ctx, x, c)
	taken.others = (besides(x, sides) - before) / time.Since(began).Seconds()
	taken.machine -= taken.others * taken.Seconds
	return taken, err
}

func (r *result) add(k kind, taken sample) {
	for i, m := range r.testCase.metrics {
		if v := m.of(taken); !math.IsNaN(v) && cmp.Or(m.only, k) == k {
			r.values[i][k] = append(r.values[i][k], v)
		}
	}
}

func (c *testCase) nodes() int {
	if c.cluster {
		return clusterNodes
	}
	return 1
}

// start starts a side and warms it up.
func (c *testCase) start(ctx context.Context, s *scope, k kind, o *options) (x *side, err error) {
	how, warmup := setup{kind: k, nodes: c.nodes(), set: c.settings(k), tls: c.tls}, o.warmup
	if k == ottlaBefore {
		how.binary = o.before
	}
	if k == kafka && c.sharesKafka() {
		warmup = o.sharedWarmup
		x, err = o.shared.get(ctx, how, c.load[topicArg])
	} else {
		x, err = how.start(s)
	}
	if err != nil {
		return nil, err
	}
	if c.tls {
		x = x.withTLS()
	}
	for _, args := range c.prepare {
		if _, err := x.load(ctx, args); err != nil {
			return nil, err
		}
	}
	if err = warmUp(ctx, x, c, warmup); err == nil && c.base != nil {
		x.base, err = c.base.start(ctx, s, k, o)
	}
	return x, err
}

// isDefaultsProduce reports whether the case is one of defaultsProduce.
func (c *testCase) isDefaultsProduce() bool { return c.defaults && c.load[0] == "produce" }

// measure runs the load of a case on a side, and concurrently the load
// c.beside. Then it measures c.base.
func measure(ctx context.Context, x *side, c *testCase) (sample, error) {
	settle()
	if c.isDefaultsProduce() {
		x.freePages(c.load[topicArg])
	}
	if c.cold {
		if err := x.cold(); err != nil {
			return sample{}, err
		}
	}
	for _, pid := range x.pids() {
		if err := forgetPeak(pid); err != nil {
			return sample{}, err
		}
	}
	var beside sync.WaitGroup
	var failed error
	if c.beside != nil {
		beside.Go(func() { _, failed = x.load(ctx, c.beside) })
	}
	load := x.load
	if c.counted {
		load = x.countedLoad
	}
	taken, err := load(ctx, c.load)
	beside.Wait()
	if err = cmp.Or(err, failed); err != nil || c.base == nil {
		return taken, err
	}
	base, err := measure(ctx, x.base, c.base)
	taken.base = &base
	return taken, err
}

// ownCase is the argument of a case with its own measurement code.
type ownCase struct {
	ctx     context.Context
	scope   *scope
	kinds   []kind
	options *options
}

// runOwn runs a case with its own measurement code, in a new scope for each
// round.
func runOwn(ctx context.Context, s *scope, c *testCase, o *options, r *result) error {
	if _, err := target.Binary(); err != nil {
		return err
	}
	for range o.rounds {
		round := &scope{name: s.name}
		err := round.run(func() error {
			values, err := c.own(&ownCase{ctx, round, o.wanted(c), o})
			for i := range values {
				for k, v := range values[i] {
					r.values[i][k] = append(r.values[i][k], v)
				}
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// column adds the figures of a side to those of a round.
func column(values []map[kind]float64, k kind, figures ...float64) []map[kind]float64 {
	for i, v := range figures {
		if i == len(values) {
			values = append(values, map[kind]float64{})
		}
		values[i][k] = v
	}
	return values
}
