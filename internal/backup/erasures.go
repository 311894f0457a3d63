package backup

import (
	"context"
	"encoding/json"
	"slices"

	"ottla/internal/backup/point"
	"ottla/internal/controller"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/service"
)

// A restore point has the values of a key that is erased later. The key's tombstone cannot keep a restore
// from bringing them back: compaction removes it, and it looks like any deletion that a restore is meant
// to undo. So the metadata notes each erasure for as long as an earlier point exists, and a restore leaves
// those keys out (point.Erased).

// erasureChange is a request to the controller. It follows the zero topic id, as JSON.
type erasureChange struct {
	Add    protocol.Erasure   `json:"add"`
	Forget []metadata.Erasure `json:"forget"`
}

// maxForgotten keeps a request below its frame limit.
const maxForgotten = 1000

// NoteErasure has the controller store an erasure. It needs no bucket.
func NoteErasure(ctx context.Context, router *service.Router, e protocol.Erasure) error {
	if router.Image().TopicByName(metadata.TierTopic) == nil {
		return nil // the controller may be Apache Kafka's
	}
	return changeErasures(ctx, router, erasureChange{Add: e})
}

func changeErasures(ctx context.Context, router *service.Router, change erasureChange) error {
	text, err := json.Marshal(change)
	if err == nil {
		_, err = router.AskController(ctx, toController, append(make([]byte, len(metadata.UUID{})), text...))
	}
	return err
}

func serveErasures(ctx context.Context, c *controller.Controller, text []byte) error {
	var change erasureChange
	if err := json.Unmarshal(text, &change); err != nil {
		return err
	}
	return c.ChangeErasures(ctx, change.Add, change.Forget)
}

// forgetErasures removes the erasures that no point precedes. It asks the oldest point, and no clock.
func (e *expiry) forgetErasures(ctx context.Context) error {
	img := e.o.Image()
	if e.o.Elapsed() < e.nextForget || img.CountErasures() == 0 {
		return nil
	}
	e.nextForget = e.o.Elapsed() + e.o.Config.Bucket.CheckInterval
	names, err := point.List(ctx, e.catalog.Store)
	if err != nil || len(names) == 0 && controller.BackupEnabled(img) { // the first point may be under way
		return err
	}
	done := slices.Collect(img.Erasures())
	if len(names) > 0 {
		oldest, err := point.Read(ctx, e.catalog.Store, names, names[0])
		if err != nil {
			return err
		}
		done = slices.DeleteFunc(done, oldest.Precedes)
	}
	for some := range slices.Chunk(done, maxForgotten) {
		if err := changeErasures(ctx, e.o.Router, erasureChange{Forget: some}); err != nil {
			return err
		}
	}
	return nil
}
