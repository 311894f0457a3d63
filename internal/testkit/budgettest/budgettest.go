// Package budgettest checks what health says of a budget that a test has filled.
//
// Start reading at Want.
package budgettest

import (
	"slices"
	"strings"
	"testing"
	"time"

	"ottla/internal/budgets"
	"ottla/internal/health"
)

// Monitor returns a monitor that has watched a source for a minute.
func Monitor(source budgets.Source) *budgets.Monitor {
	var now time.Duration
	m := budgets.NewMonitor(1, 0, func() time.Duration { return now })
	m.Watch(source)
	now = time.Minute
	return m
}

// Want checks that a budget is filled and has a state. Unless user is empty, its finding must name that user.
func Want(t testing.TB, m *budgets.Monitor, b budgets.Budget, state health.State, user string) {
	t.Helper()
	all, name := m.Read(), b.Row().Name
	i := slices.IndexFunc(all, func(s budgets.Status) bool { return s.Budget == b })
	if i < 0 {
		t.Fatalf("nobody reports the budget %s", name)
	}
	if s := all[i]; s.State != state || s.Ratio() < 0.8 && state != health.StateProblem {
		t.Fatalf("the budget %s has %d of %d and the state %s, want it filled and %s", name, s.Used, s.Limit, s.State, state)
	}
	if user == "" {
		return
	}
	findings := m.Findings()
	if !slices.ContainsFunc(findings, func(f health.Finding) bool {
		return strings.Contains(f.Message, "budget "+name) && strings.Contains(f.Detail, user)
	}) {
		t.Errorf("no finding of the budget %s names %s: %v", name, user, findings)
	}
}
