package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/coordinator"
	"ottla/internal/meter"
	"ottla/internal/protocol"
)

// findCoordinator answers FindCoordinator, versions 0–6. The coordinator is the leader
// of the internal topic's partition that the key maps to. From version 4 a request can
// have several keys (KIP-699).
//
// The topic is created on first use, before the response is sent. Kafka returns
// COORDINATOR_NOT_AVAILABLE and lets the client retry.
//
// Describe on the group or the transactional id; ClusterAction for a share partition.
func (h *Handler) findCoordinator(ctx context.Context, r *Request, req *kmsg.FindCoordinatorRequest) (kmsg.Response, error) {
	if h.staleness() >= Stale {
		return nil, ErrStale
	}
	resp := kmsg.NewPtrFindCoordinatorResponse()
	keys := req.CoordinatorKeys
	if r.Header.Version < 4 {
		keys = []string{req.CoordinatorKey}
	}
	valid := func(key string) bool {
		return refuseCoordinator(req.CoordinatorType, r.Header.Version, key) == protocol.None
	}
	if slices.ContainsFunc(keys, valid) {
		h.CreateInternalTopic(ctx, coordinatorTopics[req.CoordinatorType])
	}
	view := clusterView{img: h.Controller.Image(), listener: r.Listener}
	for _, key := range keys {
		if err := r.Meter.Charge(meter.Lookup + meter.Size[kmsg.FindCoordinatorResponseCoordinator]()); err != nil {
			return nil, err
		}
		c := view.coordinator(req.CoordinatorType, r.Header.Version, key)
		if req.CoordinatorType < coordinatesGroups || req.CoordinatorType > coordinatesShares {
			text := protocol.InvalidRequest.Message()
			c.ErrorMessage = &text
		}
		resp.Coordinators = append(resp.Coordinators, c)
	}
	if r.Header.Version < 4 {
		only := resp.Coordinators[0]
		resp.ErrorCode, resp.NodeID, resp.Host, resp.Port = only.ErrorCode, only.NodeID, only.Host, only.Port
		text := protocol.Code(only.ErrorCode).Message()
		if only.ErrorCode == 0 {
			text = "NONE"
		}
		resp.ErrorMessage, resp.Coordinators = &text, nil
	}
	return resp, nil
}

// refuseCoordinator tells why a key cannot have a coordinator.
func refuseCoordinator(kind int8, version int16, key string) protocol.Code {
	if kind < 0 || int(kind) >= len(coordinatorTopics) {
		return protocol.InvalidRequest
	}
	if kind == coordinatesShares {
		return refuseShareKey(version, key)
	}
	return protocol.None
}

// coordinator returns the result for one key.
func (v clusterView) coordinator(kind int8, version int16, key string) kmsg.FindCoordinatorResponseCoordinator {
	c := kmsg.NewFindCoordinatorResponseCoordinator()
	c.Key, c.NodeID, c.Port, c.ErrorMessage = key, -1, -1, new(string)
	if c.ErrorCode = int16(refuseCoordinator(kind, version, key)); c.ErrorCode != 0 {
		return c
	}
	if p := coordinator.Locate(v.img, coordinatorTopics[kind], key); p != nil {
		if endpoint, ok := v.alive(p.Leader); ok {
			c.NodeID, c.Host, c.Port = p.Leader, endpoint.Host, int32(endpoint.Port)
			return c
		}
	}
	c.ErrorCode = int16(protocol.CoordinatorNotAvailable)
	return c
}
