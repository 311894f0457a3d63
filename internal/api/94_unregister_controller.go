package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// unregisterController passes UnregisterController, version 0 (KIP-1312), to the controller.
//
// Alter on the cluster.
func (h *Handler) unregisterController(ctx context.Context, r *Request, req *kmsg.UnregisterControllerRequest) (kmsg.Response, error) {
	return decided(ctx, r, req, h.Controller.UnregisterController), nil
}
