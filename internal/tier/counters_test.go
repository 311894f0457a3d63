package tier

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/budgets"
	"ottla/internal/config"
	"ottla/internal/health"
	"ottla/internal/testkit/budgettest"
)

func fillCache[T any](c *cache[T]) {
	_, _ = c.get(partKey{}, func() *download[T] { // the error says that it downloads
		d := &download[T]{wake: func() {}, run: func(_ context.Context, deliver func(T)) error {
			deliver(*new(T))
			return nil
		}}
		d.add(partKey{}, c.limit)
		return d
	})
}

func TestFullCachesAreHealthy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Service{ctx: t.Context()}
		s.options.Config = func() *config.Broker { return &config.Broker{Remote: config.Remote{Readers: 1}} }
		s.options.Elapsed = func() time.Duration { return 0 }
		s.openCaches()
		fillCache(s.blocks)
		fillCache(s.indexes)
		synctest.Wait()
		budgettest.Want(t, budgettest.Monitor(s.Budgets), budgets.BucketCache, health.StateOK, "")
		budgettest.Want(t, budgettest.Monitor(s.Budgets), budgets.BucketIndexes, health.StateOK, "")
	})
}
