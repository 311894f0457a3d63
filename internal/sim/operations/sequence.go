package operations

import (
	"math/rand/v2"
	"slices"

	"ottla/internal/sim/shrink"
)

// Sequence is the input of a run.
type Sequence struct {
	Seed uint64
	// TwoSites gives the cluster a standby.
	TwoSites bool
	// Writers names the kinds of records that the application writes.
	Writers []string
	// Quotas names the tight quotas.
	Quotas []string
	Steps  []Step
	// Slips begin an incident after the steps. They need two sites.
	Slips []Slip
}

// Step is one action. Its choices do not depend on the steps before it, so that these can be removed.
type Step struct {
	action action
	// topic is the one to which the action applies, if it takes one.
	topic string
	seed  uint64
}

// choice is what an action gets of its step.
type choice struct {
	*rand.Rand
	topic string
}

func (s Step) choice() choice { return choice{rand.New(rand.NewPCG(s.seed, 0)), s.topic} }

func pick[T any](r *rand.Rand, among []T) T { return among[r.IntN(len(among))] }

// drawnSteps leaves out the last ones, which are always the same.
const drawnSteps = 6

// maxRevocations is the number of steps that may come between the drawn ones, and take a right.
const maxRevocations = 2

// Draw returns the sequence of a seed.
//
// Most of its steps concern one part of the application, because actions on different parts rarely
// meet. It ends with the remedies and a redrive, which show what has waited.
// With two sites a reversal comes before those, and shows what the standby has.
func Draw(seed uint64, twoSites bool) Sequence {
	r := rand.New(rand.NewPCG(seed, 1))
	s := Sequence{Seed: seed, TwoSites: twoSites}
	for _, w := range writers {
		if r.IntN(100) < w.percent {
			s.Writers = append(s.Writers, w.name)
		}
	}
	part := pick(r, topics).part
	near := slices.DeleteFunc(slices.Clone(topics), func(t topicSpec) bool { return t.part != part })
	add := func(a action, among []topicSpec) {
		s.Steps = append(s.Steps, Step{a, pick(r, among).name, r.Uint64()})
	}
	for range drawnSteps {
		if r.IntN(5) > 0 {
			add(drawAction(r, twoSites), near)
		} else {
			add(drawAction(r, twoSites), topics)
		}
	}
	if twoSites {
		add(actionNamed("reverse"), near)
	}
	add(actionNamed("remedy"), near)
	add(actionNamed("redrive"), near)
	for range maxRevocations {
		if r.IntN(5) == 0 {
			s.Steps = slices.Insert(s.Steps, r.IntN(drawnSteps), Step{actionNamed("revoke"), pick(r, near).name, r.Uint64()})
		}
	}
	s.Quotas = drawQuotas(r) // a new draw comes last, so that a seed keeps its steps
	if twoSites {
		s.drawMistakes(r)
	}
	return s
}

// drawMistakes adds false alarms and slips. It mostly drops the last steps, so that the incident meets a mirror in any state.
func (s *Sequence) drawMistakes(r *rand.Rand) {
	const lastSteps, maxFalseAlarms = 3, 2
	if r.IntN(5) < 3 {
		s.Steps = s.Steps[:len(s.Steps)-lastSteps]
	}
	for range maxFalseAlarms {
		if r.IntN(5) == 0 {
			s.Steps = slices.Insert(s.Steps, r.IntN(drawnSteps), Step{action: actionNamed("false-alarm"), seed: r.Uint64()})
		}
	}
	s.Slips = drawSlips(r)
}

func drawAction(r *rand.Rand, twoSites bool) action {
	var weighted []action
	for _, a := range actionsFor(twoSites) {
		weighted = append(weighted, slices.Repeat([]action{a}, a.weight)...)
	}
	return pick(r, weighted)
}

// Shrink removes steps, slips, writers and quotas from a failed sequence, while run gives the same failure.
func Shrink(s Sequence, result Result, run func(Sequence) Result) (Sequence, Result) {
	fails := func(smaller Sequence) bool {
		next := run(smaller)
		if !result.Failure.Is(next.Failure) {
			return false
		}
		s, result = smaller, next
		return true
	}
	shrink.List(s.Steps, func(steps []Step) bool {
		return fails(Sequence{s.Seed, s.TwoSites, s.Writers, s.Quotas, steps, s.Slips})
	})
	for i := range s.Steps { // many steps are only needed for the round that follows them
		steps := slices.Clone(s.Steps)
		steps[i].action = idle
		fails(Sequence{s.Seed, s.TwoSites, s.Writers, s.Quotas, steps, s.Slips})
	}
	shrink.List(s.Slips, func(left []Slip) bool { return fails(Sequence{s.Seed, s.TwoSites, s.Writers, s.Quotas, s.Steps, left}) })
	shrink.List(s.Writers, func(names []string) bool {
		return fails(Sequence{s.Seed, s.TwoSites, names, s.Quotas, s.Steps, s.Slips})
	})
	shrink.List(s.Quotas, func(names []string) bool {
		return fails(Sequence{s.Seed, s.TwoSites, s.Writers, names, s.Steps, s.Slips})
	})
	return s, result
}
