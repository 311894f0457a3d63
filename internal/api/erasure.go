package api

import (
	"context"
	"encoding/json"
	"fmt"

	"ottla/internal/acl"
	"ottla/internal/protocol"
)

// noteErasure answers protocol.ErasureTag. Its sender needs Write on the topic, as for the tombstones.
func (h *Handler) noteErasure(ctx context.Context, r *Request, text []byte) error {
	if err := r.Meter.Charge(queryFactor * len(text)); err != nil {
		return err
	}
	var e protocol.Erasure
	switch err := json.Unmarshal(text, &e); {
	case err != nil, len(e.Keys) == 0: // without keys, the sender asks whether this release knows erasures
		return err
	case !h.allowsRecords(r, acl.Write, e.Topic):
		return fmt.Errorf("you need Write on the topic %s", e.Topic)
	case !r.park(len(text)):
		return fmt.Errorf("too many requests wait on broker %d", h.Static.NodeID)
	}
	return h.NoteErasure(ctx, e)
}
