package api

import (
	"fmt"
	"slices"

	"ottla/internal/protocol"
	"ottla/internal/replica"
)

// withEndpoint adds the address of a leader to the NodeEndpoints of a response,
// once. The client can then go there without asking for metadata (KIP-951).
func (h *Handler) withEndpoint(nodes []protocol.NodeEndpoint, leader *protocol.LeaderIDAndEpoch, listener string) []protocol.NodeEndpoint {
	if leader == nil || slices.ContainsFunc(nodes, func(n protocol.NodeEndpoint) bool { return n.NodeID == leader.LeaderID }) {
		return nodes
	}
	b := h.Controller.Image().Broker(leader.LeaderID)
	if b == nil {
		return nodes
	}
	l, ok := b.Listener(listener)
	if !ok {
		return nodes
	}
	return append(nodes, protocol.NodeEndpoint{NodeID: b.ID, Host: l.Host, Port: int32(l.Port), Rack: b.Rack})
}

// errMaybeReplaced is NOT_LEADER_OR_FOLLOWER without a leader.
var errMaybeReplaced = fmt.Errorf("the metadata of this broker may be outdated: %w", replica.ErrNotLeader)

// unlessReplaced is called before a leader says that it lacks an offset, an epoch or a
// sequence. A consumer then gives up its position, and a producer sends its records again as
// new ones. But a newer leader may have what is missing. So a broker that is not sure that
// it still leads returns errMaybeReplaced instead of err.
func (h *Handler) unlessReplaced(err error) error {
	if h.Outdated != nil && h.Outdated() {
		return errMaybeReplaced
	}
	return err
}
