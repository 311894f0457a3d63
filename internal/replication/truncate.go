package replication

import (
	"context"

	"ottla/internal/replica"
	"ottla/internal/xsync"
)

// truncation removes the end of a log, or all of it.
type truncation struct {
	cursor *cursor
	do     func() error
	err    error
}

// maxTruncations is the number that a fetcher runs at once. After a change of leaders many logs
// diverge. Together they share the writes of their dir, and the commits of its file system.
const maxTruncations = 64

func (f *fetcher) truncateSoon(c *cursor, leader replica.EpochEnd) {
	f.truncations = append(f.truncations, &truncation{cursor: c, do: func() error { return c.Truncate(leader) }})
}

func (f *fetcher) restartSoon(c *cursor, logStart int64) {
	f.truncations = append(f.truncations, &truncation{cursor: c, do: func() error { return c.Restart(logStart) }})
}

// truncate runs the noted truncations, and has the next request name their partitions.
func (f *fetcher) truncate() {
	if len(f.truncations) == 0 {
		return
	}
	_ = xsync.Each(context.Background(), maxTruncations, f.truncations, func(_ context.Context, t *truncation) error {
		t.err = t.do() // an error must not cancel the others
		return nil
	})
	for _, t := range f.truncations {
		f.move(t.cursor)
		if t.err != nil {
			f.fail(t.cursor, t.err)
		}
	}
	f.truncations = nil
}
