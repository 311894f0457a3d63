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

// All is Each for items that do not depend on each other: an error cancels nothing. It returns the first error.
func All[T any](ctx context.Context, limit int, items []T, work func(context.Context, T) error) error {
	var group errgroup.Group
	group.SetLimit(limit)
	for _, item := range items {
		group.Go(func() error { return work(ctx, item) })
	}
	return group.Wait()
}
