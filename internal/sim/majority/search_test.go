package majority

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

// step is something that can happen to a node.
type step struct {
	name     string
	possible func(m model, s *state, n *node) bool
	do       func(m model, s *state, n *node)
}

func always(model, *state, *node) bool { return true }

func mayMove(m model, s *state, _ *node) bool { return s.moves < m.moves }

var steps = []step{
	{"write", func(m model, s *state, n *node) bool { return n.is(leader) && s.writes < m.writes }, func(_ model, s *state, n *node) {
		n.log[n.log.end()] = s.epoch
		s.writes++
	}},
	{"fetch", func(_ model, s *state, _ *node) bool { return s.leader() != nil }, func(_ model, s *state, n *node) { fetch(s, n) }},
	{"flush", always, func(_ model, _ *state, n *node) { n.flushed = n.log.end() }},
	{"fence", always, model.fence},
	{"crash", always, model.crash},
	{"lose the disk", func(m model, s *state, _ *node) bool { return s.lostDisks < m.lostDisks }, model.loseDisk},
	{"propose the same ISR", func(m model, s *state, n *node) bool { return n.is(leader) && m.mayPropose(s) }, func(m model, s *state, _ *node) { m.accept(s) }},
	{"join", func(m model, s *state, n *node) bool { return s.leader() != nil && m.mayJoin(s, n) && m.mayPropose(s) }, func(m model, s *state, n *node) {
		n.role = n.role&^inELR | inISR
		m.accept(s)
	}},
	{"lower the minimum", func(m model, s *state, _ *node) bool { return m.lowers }, func(m model, s *state, _ *node) {
		s.minISR = m.minISR - 1
		s.clear(inELR)
	}},
	{"remove", mayMove, func(m model, s *state, n *node) { m.beginMove(s, n, nil) }},
	{"replace", mayMove, func(m model, s *state, n *node) { m.beginMove(s, n, &s.nodes[m.replicas]) }},
	{"elect", func(m model, s *state, n *node) bool { return s.epoch < m.epochs && m.mayLead(s, n) }, model.elect},
}

// violation says what is wrong with a state, or returns "".
func (m model) violation(s *state) string {
	electable := false
	for i := range s.nodes {
		if n := &s.nodes[i]; m.mayLead(s, n) {
			if electable = true; !n.log.contains(s.committed) {
				return "a clean election can lose a committed record"
			}
		}
	}
	if !electable && s.minISR == m.minISR && s.lostDisks < min(s.minISR, (m.replicas+1)/2) {
		return "no replica can be elected, although too few disks are lost to explain that"
	}
	return ""
}

// visit is a state, and the way to it.
type visit struct {
	state
	step uint8
	from int32
}

// search visits all states, the nearest first. It returns the shortest way to a violation, if there is one.
func (m model) search() (states int, counterexample string) {
	first := state{epoch: 1, minISR: m.minISR}
	for i := range m.replicas {
		first.nodes[i].role = assigned | inISR
	}
	first.nodes[0].role |= leader
	visits, seen, next := []visit{{state: first}}, map[state]bool{first: true}, new(state)
	for at := 0; at < len(visits); at++ {
		s := visits[at].state
		if wrong := m.violation(&s); wrong != "" {
			return len(visits), wrong + ":\n" + way(visits, at)
		}
		for i := range s.nodes {
			if !s.nodes[i].is(assigned) || i > 0 && s.nodes[i] == s.nodes[i-1] {
				continue
			}
			for k, step := range steps {
				if *next = s; !step.possible(m, next, &next.nodes[i]) {
					continue
				}
				step.do(m, next, &next.nodes[i])
				if *next == s {
					continue
				}
				m.commit(next)
				next.sort()
				if !seen[*next] {
					seen[*next], visits = true, append(visits, visit{*next, uint8(k), int32(at)})
				}
			}
		}
	}
	return len(visits), ""
}

func way(visits []visit, at int) string {
	var lines []string
	for ; at > 0; at = int(visits[at].from) {
		lines = append(lines, fmt.Sprintf("%-20s %v", steps[visits[at].step].name, &visits[at].state))
	}
	slices.Reverse(lines)
	return strings.Join(lines, "\n")
}

func TestNoOrderLosesARecord(t *testing.T) {
	models := []model{
		{replicas: 3, minISR: 2, writes: 2, epochs: 4, lostDisks: 2},
		{replicas: 3, minISR: 1, writes: 2, epochs: 4, lostDisks: 1},
		{replicas: 3, minISR: 3, writes: 2, epochs: 3, lostDisks: 1, lowers: true},
		{replicas: 3, minISR: 2, writes: 1, epochs: 3, lostDisks: 1, moves: 1},
		{replicas: 5, minISR: 3, writes: 1, epochs: 2, lostDisks: 2},
	}
	if os.Getenv("OTTLA_TEST") == "full" { // these take many minutes
		models = append(models,
			model{replicas: 3, minISR: 2, writes: 3, epochs: 4, lostDisks: 2},
			model{replicas: 3, minISR: 2, writes: 2, epochs: 3, lostDisks: 1, moves: 1},
			model{replicas: 3, minISR: 1, writes: 2, epochs: 3, lostDisks: 1, moves: 1},
			model{replicas: 5, minISR: 3, writes: 2, epochs: 3, lostDisks: 2},
			model{replicas: 5, minISR: 2, writes: 2, epochs: 3, lostDisks: 1})
	}
	for _, m := range models {
		states, counterexample := m.search()
		t.Logf("%+v has %d states", m, states)
		if counterexample != "" {
			t.Errorf("%+v: %s", m, counterexample)
		}
	}
}

func TestEachGuardIsNeeded(t *testing.T) {
	three := model{replicas: 3, minISR: 2, writes: 2, epochs: 3, lostDisks: 1}
	moving, lax := three, three
	moving.moves, lax.minISR = 1, 1
	whole := model{replicas: 3, minISR: 2, writes: 2, epochs: 3}
	lowered := model{replicas: 5, minISR: 4, writes: 1, epochs: 1, lowers: true}
	for flaw, m := range map[flaw]model{
		crashedLeads: three, oneAnswerTooFew: three, lostLogCounts: three, shrinksBeforeFlush: three, oldEpochCommits: three,
		joinsBeforeFlush: three, receiptsAreNotAsked: three, outsidersCompared: whole,
		minorityCommits: lax, outsiderCommits: lowered, moveEndsAtOnce: moving, moveCountsReceipts: moving,
	} {
		m.flaw = flaw
		if _, counterexample := m.search(); counterexample == "" {
			t.Errorf("nothing is lost if %s", flaw)
		} else {
			t.Logf("If %s, %s", flaw, counterexample)
		}
	}
}
