package table

import (
	"context"
	"net/http"

	"ottla/internal/client"
	"ottla/internal/export/iceberg"
)

const (
	// expiryKey is the property that lets writers expire snapshots.
	expiryKey = "ottla.expire-snapshots"
	// expiryStep is the number of snapshots between two expiries, each of which loads all snapshots twice.
	expiryStep = 100
	// maxExpiryRounds lets a writer return to its records while it works off a long history.
	maxExpiryRounds = 10
)

// expiry says when a writer expires snapshots next.
type expiry struct {
	enabled bool
	// The table's sequence number, as last seen and when the next expiry is due.
	sequence, due int64
}

func (e *expiry) observe(enabled bool, sequence int64) { e.enabled, e.sequence = enabled, sequence }

func (v version) expires() bool { return v.enabled(expiryKey) }

func (w *writer) expires(v version) bool {
	if w.ExpireSnapshots != nil {
		return *w.ExpireSnapshots
	}
	return v.expires()
}

// expire removes old snapshots if that is due. A failure stops no writer: the rows matter more.
func (w *writer) expire(ctx context.Context) {
	e := &w.expiry
	for round := 0; round < maxExpiryRounds && e.enabled && e.sequence >= max(e.due, 1); round++ {
		v, err := load(ctx, w.Catalog, w.Table, iceberg.AllSnapshots)
		if err == nil && v.foreign() { // the next commit needs the history, to rule out a rollback
			return
		}
		count := 0
		if err == nil && w.expires(v) {
			count, err = v.Expire(ctx, w.Storage, w.Now())
		}
		if count > 0 {
			w.Notef("expired %s", client.CountOf(count, "snapshot"))
		}
		if iceberg.HasStatus(err, http.StatusConflict) {
			continue
		}
		if err != nil {
			w.Notef("ottla: expiring snapshots: %s", client.Explain(err))
		}
		if err != nil || count < iceberg.MaxExpired {
			e.due = e.sequence + expiryStep
		}
	}
}
