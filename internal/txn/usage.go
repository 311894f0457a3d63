package txn

import (
	"context"

	"ottla/internal/budgets"
)

// Budgets is a budgets.Source.
func (c *Coordinator) Budgets(u *budgets.Uses) {
	u[budgets.TransactionalIDs] = budgets.Use{Used: c.Metrics().Bytes, Limit: c.memory(), Refusals: c.refusals.Load(), Users: c.users}
}

// users estimates, because a shard takes no request meanwhile and may have a million ids.
func (c *Coordinator) users(ctx context.Context, t *budgets.Tally) {
	c.runtime.Visit(ctx, func(m *Machine) {
		for id, bytes := range m.ids.sample {
			t.AddAlike("transactional id", id, int64(bytes))
		}
	})
}
