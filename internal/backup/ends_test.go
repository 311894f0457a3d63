package backup

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"ottla/internal/group"
	"ottla/internal/tier/extent"
	"ottla/internal/txn"
)

// The partitions of the model. Two exactly-once copiers form the chain input, middle, output. A
// third copies input to plain without transactions.
const (
	input = iota
	middle
	output
	plain
	offsets
	schemas
	shard0
	shard1
)

var modelTopics = []string{"input", "middle", "output", "plain", group.Topic, "_schemas", txn.Topic, txn.Topic}

// entry is a record about the n-th value, written by one copier.
type entry struct {
	kind      string
	copier, n int
}

type modelLog struct {
	entries []entry
	hw      int
	epoch   int32
	deposed *sample // the answer of a former leader that still thinks it leads
	held    bool
}

// model is a cluster in which anything may happen between any two answers.
type model struct {
	*rand.Rand
	logs   [shard1 + 1]modelLog
	actors [4]struct{ n, next int }
	flaw   string
	asked  map[extent.Key]int32
}

type write struct {
	log int
	entry
}

// script returns what an actor waits for before it handles the n-th value, and its writes. Each
// must be committed before the next.
func script(actor, n int) (after write, writes []write) {
	at := func(log int, kind string) write { return write{log, entry{kind, actor, n}} }
	after = write{input, entry{"record", 3, n}}
	switch actor {
	case 3:
		return write{}, []write{at(schemas, "schema"), at(input, "record")}
	case 2:
		return after, []write{at(plain, "record"), at(offsets, "offset")}
	case 1:
		after = write{middle, entry{"marker", 0, n}}
	}
	shard, to := shard0+actor, middle+actor
	return after, []write{
		at(shard, "ongoing"), at(to, "record"), at(offsets, "offset"), at(shard, "prepare"),
		at(to, "marker"), at(offsets, "marker"), at(shard, "complete"),
	}
}

func (m *model) committed(w write) bool {
	return w == write{} || slices.Contains(m.logs[w.log].entries[:m.logs[w.log].hw], w.entry)
}

func (m *model) act(actor int) {
	a := &m.actors[actor]
	after, writes := script(actor, a.n)
	switch w := writes[a.next]; {
	case !m.committed(after), actor == 3 && a.n > m.actors[0].n+1:
	case m.committed(w):
		a.next++
		if a.next == len(writes) {
			a.n, a.next = a.n+1, 0
		}
	case slices.Contains(m.logs[w.log].entries, w.entry):
		m.logs[w.log].hw++
	case !m.logs[w.log].held:
		m.logs[w.log].entries = append(m.logs[w.log].entries, w.entry)
	}
}

// run lets some time pass.
func (m *model) run() {
	for range m.IntN(1 << m.IntN(8)) {
		m.act(m.IntN(len(m.actors)))
	}
	switch l := &m.logs[m.IntN(len(m.logs))]; m.IntN(30) {
	case 0: // the new leader has all committed entries, and perhaps more
		l.deposed = &sample{LeaderEpoch: l.epoch, End: int64(l.hw)}
		l.entries, l.epoch, l.held = l.entries[:l.hw+m.IntN(len(l.entries)-l.hw+1)], l.epoch+1, false
	case 1, 2, 3:
		l.held = false
	}
}

func (m *model) sample(_ context.Context, s step) (map[extent.Key]sample, error) {
	if other, ok := map[string]map[step]step{
		"data before offsets": {stepGroups: stepData, stepData: stepGroups},
		"schemas before data": {stepShares: stepSchemas, stepSchemas: stepShares},
		"offsets before hold": {stepHold: stepGroups, stepGroups: stepHold},
		"release before data": {stepShares: stepRelease, stepRelease: stepShares},
	}[m.flaw][s]; ok {
		s = other
	}
	samples := map[extent.Key]sample{}
	if s == stepRelease && (m.flaw == "no hold" || m.flaw == "expiry is ignored") {
		return samples, nil
	}
	for _, i := range m.Perm(len(m.logs)) {
		if l, k := &m.logs[i], (extent.Key{Partition: int32(i)}); s.asks(modelTopics[i]) {
			m.run()
			samples[k] = m.answer(l, s)
			m.asked[k] = samples[k].LeaderEpoch
		}
	}
	return samples, nil
}

func (m *model) answer(l *modelLog, s step) sample {
	if l.deposed != nil && m.IntN(4) > 0 {
		return *l.deposed
	}
	if l.held = s == stepHold && m.flaw != "no hold"; l.held {
		l.hw = len(l.entries)
	}
	return sample{LeaderEpoch: l.epoch, End: int64(l.hw)}
}

func (m *model) leaderEpochs(context.Context) (map[extent.Key]int32, error) {
	if m.flaw != "old metadata" {
		for i, l := range m.logs {
			m.asked[extent.Key{Partition: int32(i)}] = l.epoch
		}
	}
	return m.asked, nil
}

// check restores the point, and looks at each value.
func (m *model) check(ends map[extent.Key]sample) error {
	for n := range m.actors[3].n + 1 {
		has := func(log int, kind string, copier int) bool {
			return slices.Contains(m.logs[log].entries[:ends[extent.Key{Partition: int32(log)}].End], entry{kind, copier, n})
		}
		visible := has(input, "record", 3)
		switch {
		case visible && !has(schemas, "schema", 3):
			return errors.New("a record lacks its schema")
		case has(offsets, "offset", 2) && (!visible || !has(plain, "record", 2)):
			return errors.New("a committed offset skips a record")
		}
		for c := range 2 {
			marks := has(shard0+c, "prepare", c) && !has(shard0+c, "complete", c)
			copied := has(middle+c, "record", c) && (marks || has(middle+c, "marker", c))
			consumed := has(offsets, "offset", c) && (marks || has(offsets, "marker", c))
			switch {
			case copied != consumed || copied != has(shard0+c, "prepare", c):
				return fmt.Errorf("a transaction of copier %d is torn", c)
			case copied && !visible:
				return fmt.Errorf("copier %d is ahead of its input", c)
			}
			visible = copied
		}
	}
	return nil
}

const modelSeeds = 1000

// search returns how many points were made until the first wrong one.
func search(ctx context.Context, flaw string) (points int, _ error) {
	for seed := range uint64(modelSeeds) {
		m := &model{Rand: rand.New(rand.NewPCG(seed, 0)), flaw: flaw, asked: map[extent.Key]int32{}}
		for range m.IntN(12) {
			m.run()
		}
		if ends, err := consistentEnds(ctx, m); err == nil {
			points++
			if m.check(ends) != nil {
				return points, fmt.Errorf("seed %d: %w", seed, m.check(ends))
			}
		}
	}
	return points, nil
}

func TestEndsAreConsistent(t *testing.T) {
	if points, err := search(t.Context(), ""); err != nil || points < modelSeeds/2 {
		t.Fatalf("%d points of %d attempts: %v", points, modelSeeds, err)
	}
}

func TestEachRuleOfTheEndsIsNeeded(t *testing.T) {
	for _, flaw := range []string{
		"no hold", "expiry is ignored", "old metadata", "data before offsets", "schemas before data", "offsets before hold", "release before data",
	} {
		_, err := search(t.Context(), flaw)
		t.Logf("%s: %v", flaw, err)
		if err == nil {
			t.Errorf("the model finds nothing wrong with %s", flaw)
		}
	}
}
