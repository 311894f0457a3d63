package txn

import (
	"context"

	"ottla/internal/budgets"
)

// Budgets is a budgets.Source.
func (c *Coordinator) Budgets(u *budgets.Uses) {
	u[budgets.TransactionalIDs] = budgets.Use{
		Used: c.Metrics().Bytes, Limit: c.memory(), Refusals: c.refusals.Load(), Users: budgets.Holders(c.holders).Users("transactional id"),
	}
}

// holders estimates, because a shard takes no request meanwhile and may have a million ids.
func (c *Coordinator) holders(ctx context.Context, add func(string, int64)) {
	c.runtime.Visit(ctx, func(m *Machine) {
		for id, bytes := range m.ids.sample {
			add(id, int64(bytes))
		}
	})
}
