package budgets

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strings"
	"sync"
	"time"

	"ottla/internal/health"
)

const (
	// nearlyFull is the ratio from which health warns.
	nearlyFull = 0.8
	// A refusal is a problem for keepRefusal. Clients retry much sooner.
	keepRefusal = time.Minute
	// A queue is a warning when it has been nearly full for slowQueue.
	slowQueue = time.Minute
	// The search for the largest users takes at most usersTimeout, and its result is used for keepUsers.
	usersTimeout, keepUsers = 500 * time.Millisecond, 30 * time.Second
)

// Monitor judges the budgets of a node. It only watches: no decision of the node depends on it.
// Any goroutine may call its methods.
type Monitor struct {
	node      int32
	memoryMax int64
	elapsed   func() time.Duration

	mu      sync.Mutex
	sources []Source
	history [Count]history
}

// history is what earlier readings have shown of a budget. Its times are those of elapsed.
type history struct {
	refusals      int64
	refusingUntil time.Duration
	roomAt        time.Duration // the last reading below nearlyFull
	largest       string
	largestUntil  time.Duration
}

// NewMonitor returns a monitor without sources. memoryMax is ottla.memory.max.
func NewMonitor(node int32, memoryMax int64, elapsed func() time.Duration) *Monitor {
	m := &Monitor{node: node, memoryMax: cmp.Or(memoryMax, math.MaxInt64), elapsed: elapsed}
	for b := range m.history {
		m.history[b].roomAt = elapsed()
	}
	return m
}

// Watch adds sources.
func (m *Monitor) Watch(sources ...Source) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sources = append(m.sources, sources...)
}

// Status is a reading of a budget.
type Status struct {
	Budget
	Use
	// State is health.StateOK, StateWarning or StateProblem.
	State health.State
}

// Key returns what sets the limit.
func (s Status) Key() string { return cmp.Or(s.SetBy, s.Row().Key) }

// Read returns the budgets that the node has. It must also be called every few seconds, because
// a refusal counts from the reading that first sees it.
func (m *Monitor) Read() []Status {
	m.mu.Lock()
	sources := m.sources
	m.mu.Unlock()
	var uses Uses
	for _, report := range sources {
		report(&uses)
	}
	uses[Memory] = sum(&uses, m.memoryMax)

	m.mu.Lock()
	defer m.mu.Unlock()
	all, now := make([]Status, 0, Count), m.elapsed()
	for b := range Count {
		if state := m.history[b].judge(table[b].kind, uses[b], now); uses[b].Limit > 0 {
			all = append(all, Status{b, uses[b], state})
		}
	}
	return all
}

// sum returns the use of Memory.
func sum(uses *Uses, limit int64) Use {
	all, largest := Use{Limit: limit}, Memory
	for b := range Memory {
		if table[b].Unit != Bytes || table[b].notHeld {
			continue
		}
		if all.Used += uses[b].Used; uses[b].Used > uses[largest].Used {
			largest = b
		}
	}
	amount := uses[largest].Used
	all.Users = func(_ context.Context, t *Tally) { t.Add("budget", table[largest].Name, amount) }
	return all
}

func (h *history) judge(k kind, u Use, now time.Duration) health.State {
	if u.Refusals > h.refusals {
		h.refusals, h.refusingUntil = u.Refusals, now+keepRefusal
	}
	hasRoom := u.Ratio() < nearlyFull
	if hasRoom {
		h.roomAt = now
	}
	switch {
	case now < h.refusingUntil:
		return health.StateProblem
	case hasRoom, k == cache, k == queue && now-h.roomAt < slowQueue:
		return health.StateOK
	}
	return health.StateWarning
}

// Findings returns one for each budget that needs an operator.
func (m *Monitor) Findings() (findings []health.Finding) {
	ctx, cancel := context.WithTimeout(context.Background(), usersTimeout)
	defer cancel()
	for _, s := range m.Read() {
		if s.State == health.StateOK || s.Row().kind == limitWithFinding && s.Used >= s.Limit {
			continue
		}
		f := s.finding(m.node)
		f.Detail = m.largest(ctx, s)
		findings = append(findings, f)
	}
	return findings
}

func (s Status) finding(node int32) health.Finding {
	row := s.Row()
	use := fmt.Sprintf("%s of %s", row.Amount(s.Used), row.Amount(s.Limit))
	f := health.Finding{
		Code:    health.BudgetNearlyFull,
		Node:    &node,
		Message: fmt.Sprintf("node %d uses %s of its budget %s. At the limit, %s", node, use, row.Name, row.AtLimit),
		Remedy:  row.advice,
	}
	if !row.capped {
		f.Remedy += ", or raise " + s.Key()
	}
	if !row.capped && (s.Budget != Connections || !strings.HasSuffix(s.Key(), row.Key)) { // only that one is dynamic
		f.Remedy += " and restart the node"
	}
	if s.State == health.StateProblem {
		f.Code, f.RefusesWrites = health.BudgetExhausted, true
		f.Message = fmt.Sprintf("node %d refuses clients at the limit of its budget %s, and now uses %s. At the limit, %s", node, row.Name, use, row.AtLimit)
	}
	return f
}

// largest describes the largest user. The search visits all users, so callers share its result.
func (m *Monitor) largest(ctx context.Context, s Status) string {
	h := &m.history[s.Budget]
	m.mu.Lock()
	text, fresh := h.largest, m.elapsed() < h.largestUntil
	m.mu.Unlock()
	if fresh || s.Users == nil {
		return text
	}
	var t Tally
	s.Users(ctx, &t)
	text = t.Largest(s.Row())
	m.mu.Lock()
	defer m.mu.Unlock()
	h.largest, h.largestUntil = text, m.elapsed()+keepUsers
	return text
}
