package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// createPartitions passes CreatePartitions, versions 0–3, to the controller.
//
// Alter on the topic.
func (h *Handler) createPartitions(ctx context.Context, r *Request, req *kmsg.CreatePartitionsRequest) (kmsg.Response, error) {
	return mutate(h.withSender(ctx, r), h, r, req, h.Controller.CreatePartitions), nil
}
