package controller

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// RegisterController records the endpoints and supported features of a controller
// incarnation (KIP-919).
func (c *Controller) RegisterController(ctx context.Context, req *kmsg.ControllerRegistrationRequest) *kmsg.ControllerRegistrationResponse {
	resp, err := submit(ctx, c, func(*view) (outcome[*kmsg.ControllerRegistrationResponse], error) {
		return outcome[*kmsg.ControllerRegistrationResponse]{
			records: []metadata.Message{controllerRecord(req)},
			reply:   req.ResponseKind().(*kmsg.ControllerRegistrationResponse),
		}, nil
	})
	if err != nil {
		resp = req.ResponseKind().(*kmsg.ControllerRegistrationResponse)
		resp.ErrorCode, resp.ErrorMessage = code(err), text(err)
	}
	return resp
}

// UnregisterController removes the registration of a controller (KIP-1312). One that still
// runs registers again.
func (c *Controller) UnregisterController(ctx context.Context, req *kmsg.UnregisterControllerRequest) (kmsg.Response, error) {
	return submit(ctx, c, func(v *view) (outcome[kmsg.Response], error) {
		records, err := unregisterController(v, req.ControllerID)
		return outcome[kmsg.Response]{records: records, reply: req.ResponseKind()}, err
	})
}

func unregisterController(v *view, id int32) ([]metadata.Message, error) {
	switch level := v.img.MetadataVersion(); {
	case id == v.nodeID:
		return nil, protocol.Errorf(protocol.InvalidRequest, "Controller cannot unregister itself while it is active.")
	case level < metadata.UnregisterControllerLevel:
		return nil, tooOld("Unregistering a controller", metadata.UnregisterControllerLevel, level)
	case v.img.Controller(id) == nil:
		return nil, protocol.Errorf(protocol.ControllerIDNotRegistered, "Controller ID %d is not currently registered.", id)
	case v.voters != nil && slices.Contains(v.voters(), id): // a feature could then be raised beyond its release (KAFKA-20865)
		return nil, protocol.Errorf(protocol.InvalidRequest, "Controller %d is a voter. Remove it from the quorum first.", id)
	}
	return []metadata.Message{&metadata.UnregisterControllerRecord{ControllerID: id}}, nil
}

func controllerRecord(req *kmsg.ControllerRegistrationRequest) *metadata.RegisterControllerRecord {
	m := &metadata.RegisterControllerRecord{ControllerID: req.ControllerID, IncarnationID: req.IncarnationID}
	for _, l := range req.Listeners {
		m.EndPoints = append(m.EndPoints, metadata.ControllerEndpoint{Name: l.Name, Host: l.Host, Port: l.Port, SecurityProtocol: l.SecurityProtocol})
	}
	for _, f := range req.Features {
		m.Features = append(m.Features, metadata.ControllerFeature{Name: f.Name, MinSupportedVersion: f.MinSupportedVersion, MaxSupportedVersion: f.MaxSupportedVersion})
	}
	return m
}
