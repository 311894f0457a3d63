package api

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/mirror/link"
	"ottla/internal/protocol"
)

// mirrorCommand carries out a command of 'ottla mirror'. Its sender has Alter on the cluster.
func (h *Handler) mirrorCommand(ctx context.Context, r *Request, text []byte) *link.Result {
	var command link.Command
	if json.Unmarshal(text, &command) != nil { // the error may quote a secret
		return &link.Result{Error: fmt.Sprintf("broker %d cannot read the command: use the same release for both", h.Static.NodeID)}
	}
	if !r.park(len(text)) {
		return &link.Result{Error: fmt.Sprintf("too many requests wait on broker %d", h.Static.NodeID)}
	}
	result, err := h.MirrorCommand(ctx, &command)
	if err != nil {
		return &link.Result{Error: err.Error()}
	}
	return result
}

func setMirrorTag(r *Request, tags *kmsg.Tags, value any) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	tags.Set(protocol.MirrorTag, text)
	return r.Meter.Charge(len(text))
}
