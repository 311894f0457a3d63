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
		Used: m.bytes.Load(), Limit: m.memory(), Refusals: m.memoryRefusals.Load(), Users: budgets.Holders(m.memoryHolders).Users("group"),
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	u[budgets.ShareSessions] = budgets.Use{
		Used: int64(len(m.sessions)), Limit: int64(m.options.Config().ShareGroups.MaxSessions), Refusals: m.sessionRefusals,
		Users: budgets.Holders(m.sessionHolders).Users("group"),
	}
}

func (c *Coordinator) holders(ctx context.Context, add func(string, int64)) {
	c.runtime.Visit(ctx, func(m *machine) {
		for key, s := range m.states {
			add(key.Group, s.bytes(key))
		}
	})
}

func (m *Manager) sessionHolders(_ context.Context, add func(string, int64)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for member := range m.sessions {
		add(member.Group, 1)
	}
}

func (m *Manager) memoryHolders(_ context.Context, add func(string, int64)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, s := range m.sessions {
		add(s.member.Group, sessionBytes+s.entryBytes.Load())
	}
	for _, p := range m.partitions {
		add(p.key.Group, p.charged.Load())
	}
}
