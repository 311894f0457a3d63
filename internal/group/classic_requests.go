package group

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/coordinator"
	"ottla/internal/protocol"
)

// JoinGroup answers JoinGroup, versions 0–9, when its rebalance ends.
func (c *Coordinator) JoinGroup(ctx context.Context, client Client, req *kmsg.JoinGroupRequest) *kmsg.JoinGroupResponse {
	fail := func(code protocol.Code, memberID string) *kmsg.JoinGroupResponse {
		resp := kmsg.NewPtrJoinGroupResponse()
		resp.ErrorCode, resp.MemberID = int16(code), memberID
		return resp
	}
	if req.Group == "" {
		return fail(protocol.InvalidGroupID, req.MemberID)
	}
	resp, err := ask[*kmsg.JoinGroupResponse](ctx, c, req.Group, func(m *Machine, at coordinator.Moment, to coordinator.Ticket) coordinator.Output {
		return m.JoinGroup(at, to, client, req)
	})
	if err != nil {
		return fail(c.options.Code(err), "")
	}
	return resp
}

// SyncGroup answers SyncGroup, versions 0–5, once the leader has sent the assignment.
// Since version 5 the request must name the protocol.
func (c *Coordinator) SyncGroup(ctx context.Context, req *kmsg.SyncGroupRequest) *kmsg.SyncGroupResponse {
	fail := func(code protocol.Code) *kmsg.SyncGroupResponse {
		resp := kmsg.NewPtrSyncGroupResponse()
		resp.ErrorCode = int16(code)
		return resp
	}
	switch {
	case req.Version >= 5 && (req.ProtocolType == nil || req.Protocol == nil):
		return fail(protocol.InconsistentGroupProtocol)
	case req.Group == "":
		return fail(protocol.InvalidGroupID)
	}
	resp, err := ask[*kmsg.SyncGroupResponse](ctx, c, req.Group, func(m *Machine, at coordinator.Moment, to coordinator.Ticket) coordinator.Output {
		return m.SyncGroup(at, to, req)
	})
	if err != nil {
		resp = fail(c.options.Code(err))
	}
	if protocol.Code(resp.ErrorCode) == protocol.CoordinatorLoadInProgress { // Java's consumer would throw an exception
		return fail(protocol.RebalanceInProgress)
	}
	return resp
}

// Heartbeat answers Heartbeat, versions 0–4. Heartbeats succeed while the group loads.
// A later heartbeat tells the member what to do.
func (c *Coordinator) Heartbeat(ctx context.Context, req *kmsg.HeartbeatRequest) *kmsg.HeartbeatResponse {
	fail := func(code protocol.Code) *kmsg.HeartbeatResponse {
		resp := kmsg.NewPtrHeartbeatResponse()
		resp.ErrorCode = int16(code)
		return resp
	}
	if req.Group == "" {
		return fail(protocol.InvalidGroupID)
	}
	resp, err := ask[*kmsg.HeartbeatResponse](ctx, c, req.Group, func(m *Machine, at coordinator.Moment, to coordinator.Ticket) coordinator.Output {
		return m.Heartbeat(at, to, req)
	})
	switch code := c.options.Code(err); {
	case err == nil:
		return resp
	case code == protocol.CoordinatorLoadInProgress:
		return fail(protocol.None)
	default:
		return fail(code)
	}
}

// LeaveGroup answers LeaveGroup, versions 0–5.
func (c *Coordinator) LeaveGroup(ctx context.Context, req *kmsg.LeaveGroupRequest) *kmsg.LeaveGroupResponse {
	fail := func(code protocol.Code) *kmsg.LeaveGroupResponse {
		resp := kmsg.NewPtrLeaveGroupResponse()
		resp.ErrorCode = int16(code)
		return resp
	}
	if req.Group == "" {
		return fail(protocol.InvalidGroupID)
	}
	resp, err := ask[*kmsg.LeaveGroupResponse](ctx, c, req.Group, func(m *Machine, at coordinator.Moment, to coordinator.Ticket) coordinator.Output {
		return m.LeaveGroup(at, to, req)
	})
	if err != nil {
		return fail(c.options.Code(err))
	}
	return resp
}
