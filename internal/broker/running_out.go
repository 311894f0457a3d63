package broker

import (
	"fmt"
	"slices"

	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/health"
	"ottla/internal/server"
)

const moreDescriptors = "raise the limit of open files (ulimit -n, LimitNOFILE) and restart the node"

// connectionWarnings names the listeners on which new clients are not served.
func (n *Node) connectionWarnings() (warnings []health.Finding) {
	for _, u := range n.server.Usage() {
		switch {
		case u.AcceptError != nil:
			warnings = append(warnings, health.Finding{
				Message:       fmt.Sprintf("node %d cannot accept connections on %s: %v", n.static.NodeID, u.Listener, u.AcceptError),
				Remedy:        "if it lacks file descriptors, lower max.connections, or " + moreDescriptors,
				RefusesWrites: true,
			})
		case u.Full() && u.Max > 0: // 0 closes a listener on purpose
			warnings = append(warnings, outOfConnections(n.static.NodeID, u))
		}
	}
	return slices.CompactFunc(warnings, func(a, b health.Finding) bool { return a.Message == b.Message })
}

func outOfConnections(node int32, u server.Usage) health.Finding {
	whose, limit, raise := "clients", u.Key, "raise "+u.Key
	if u.Key == "" {
		limit, raise = "its file descriptors", moreDescriptors
	} else if u.Controller {
		raise += " in the node's file and restart it"
	}
	if u.Controller {
		whose = "its controller listener"
	}
	return health.Finding{
		Message:       fmt.Sprintf("node %d is out of connections for %s: all %d allowed by %s are open", node, whose, u.Max, limit),
		Detail:        fmt.Sprintf("%d are from %s", u.OfBusiest, u.Busiest),
		Remedy:        "stop the client that leaks connections, or " + raise,
		RefusesWrites: !u.Controller,
	}
}

// refusalWarnings names the first address that is at its own limit. Other hosts are served.
func (n *Node) refusalWarnings() []health.Finding {
	all := n.server.Refusals()
	if len(all) == 0 {
		return nil
	}
	first := all[0]
	w := health.Finding{
		Message: fmt.Sprintf("node %d refuses an address that has all %d connections allowed by %s", n.static.NodeID, first.Max, first.Key),
		Detail:  first.Address.String(),
		Remedy:  "stop the client there that leaks connections, or raise " + first.Key,
	}
	if len(all) > 1 {
		w.Detail += fmt.Sprintf(" and %d more", len(all)-1)
	}
	return []health.Finding{w}
}

// connectionsUsed returns the highest ratio of any listener.
func (n *Node) connectionsUsed() (ratio float64) {
	for _, u := range n.server.Usage() {
		if u.Max > 0 {
			ratio = max(ratio, u.Ratio())
		}
	}
	return ratio
}

// memoryWarnings tells when partitions take memory that the other shares count on.
func (n *Node) memoryWarnings() []health.Finding {
	img, limit := n.controller.Image(), n.static.Ottla.MemoryMax
	need, share := controller.PartitionMemory(img.NumPartitions(), img.ReplicasOn(n.static.NodeID).All), config.MemoryForPartitions(limit)
	if need <= share {
		return nil
	}
	return []health.Finding{{
		Message: fmt.Sprintf("the partitions of node %d need %d MiB, but have %d MiB of its ottla.memory.max, so under full load it can exceed that limit", n.static.NodeID, need>>20, share>>20),
		Remedy:  "raise ottla.memory.max and restart the node, delete topics, or move replicas to other brokers",
	}}
}
