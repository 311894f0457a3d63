package api

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// alterConfigs passes AlterConfigs, versions 0–2, to the controller. It replaces all
// configs of a resource. Current clients use IncrementalAlterConfigs instead.
//
// AlterConfigs on the topic or the cluster.
func (h *Handler) alterConfigs(ctx context.Context, r *Request, req *kmsg.AlterConfigsRequest) (kmsg.Response, error) {
	resp := &kmsg.AlterConfigsResponse{Resources: make([]kmsg.AlterConfigsResponseResource, len(req.Resources))}
	forward := *req
	forward.Resources = nil
	var places []int // response indexes of the forwarded resources
	brokers := h.newBrokerCheck(r)
	checking, cancel := context.WithTimeout(ctx, brokerCheckTimeout)
	defer cancel()
	for i := range req.Resources {
		resource, result := &req.Resources[i], &resp.Resources[i]
		if err := cmp.Or(brokers.check(checking, brokers.asIncremental(resource)), h.checkOmittedConfigs(resource)); err != nil {
			result.ResourceType, result.ResourceName = resource.ResourceType, resource.ResourceName
			result.ErrorCode, result.ErrorMessage = r.errorCode(err), message(err)
			continue
		}
		forward.Resources = append(forward.Resources, *resource)
		places = append(places, i)
	}
	if len(places) == 0 {
		return resp, nil
	}
	answer, err := decide(h.withSender(ctx, r), h, r, &forward, h.Controller.AlterConfigs)
	if err != nil {
		return nil, err
	}
	for i, decided := range answer.Resources[:min(len(answer.Resources), len(places))] {
		resp.Resources[places[i]] = decided
	}
	return resp, nil
}
