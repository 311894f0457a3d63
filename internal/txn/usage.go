package txn

import (
	"context"

	"ottla/internal/budgets"
	"ottla/internal/config"
)

// roomForID is the memory of a new id with a long name.
const roomForID = idBytes + 256

// Budgets is a budgets.Source.
func (c *Coordinator) Budgets(u *budgets.Uses) {
	used, limit := c.Metrics().Bytes, config.MemoryTransactions.Of(c.options.Config().Ottla.MemoryMax)
	u[budgets.TransactionalIDs] = budgets.Use{Used: used, Limit: limit, Refusing: used+roomForID > limit, Users: c.users}
}

func (c *Coordinator) users(ctx context.Context, t *budgets.Tally) {
	c.runtime.Visit(ctx, func(m *Machine) {
		mean := m.gauges.bytes.Load() / max(m.gauges.ids.Load(), 1)
		for id := range m.ids.all {
			t.AddAlike("transactional id", string(id), mean)
		}
	})
}
