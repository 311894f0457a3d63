package xsync

import (
	"context"

	"golang.org/x/sync/errgroup"
)

// Each calls work for all items, at most limit at once. The first error cancels the rest.
func Each[T any](ctx context.Context, limit int, items []T, work func(context.Context, T) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(limit)
	for _, item := range items {
		group.Go(func() error {
			if err := ctx.Err(); err != nil {
				return err
			}
			return work(ctx, item)
		})
	}
	return group.Wait()
}
