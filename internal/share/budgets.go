package share

import (
	"context"

	"ottla/internal/budgets"
)

// Budgets is a budgets.Source.
func (m *Manager) Budgets(u *budgets.Uses) {
	c := m.Coordinator
	u[budgets.ShareStates] = budgets.Use{Used: c.kept(), Limit: c.memory(), Refusals: c.refusals.Load(), Users: budgets.Holders(c.holders).Users("group")}
	u[budgets.ShareMemory] = budgets.Use{
		Used: m.bytes.Load(), Limit: m.memory(), Refusals: m.memoryRefusals.Load(), Users: m.users(sessionBytes, partitionBytes),
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	u[budgets.ShareSessions] = budgets.Use{
		Used: int64(len(m.sessions)), Limit: int64(m.options.Config().ShareGroups.MaxSessions), Refusals: m.sessionRefusals, Users: m.users(1, 0),
	}
}

func (c *Coordinator) holders(ctx context.Context, add func(string, int64)) {
	c.runtime.Visit(ctx, func(m *machine) {
		for key, s := range m.states {
			add(key.Group, s.bytes(key))
		}
	})
}

// users returns budgets.Use.Users for the amounts of a session and of an open partition.
func (m *Manager) users(ofSession, ofPartition int64) func(context.Context, *budgets.Tally) {
	return func(_ context.Context, t *budgets.Tally) {
		m.mu.Lock()
		defer m.mu.Unlock()
		for member := range m.sessions {
			t.AddAlike("group", member.Group, ofSession)
		}
		for key := range m.partitions {
			t.AddAlike("group", key.Group, ofPartition)
		}
	}
}
