package server

import (
	"fmt"

	"ottla/internal/health"
)

const moreDescriptors = "raise the limit of open files (ulimit -n, LimitNOFILE) and restart the node"

// Warnings returns the findings about the connections of a node.
func (s *Server) Warnings(node int32) []health.Finding {
	all := append(connectionWarnings(node, s.Usage()), refusalWarnings(node, s.Refusals())...)
	for _, l := range s.listeners {
		all = append(all, l.handshakes.Warnings(node, l.config.Name)...)
	}
	return all
}

// connectionWarnings names the listeners on which new clients are not served.
func connectionWarnings(node int32, listeners []Usage) (warnings []health.Finding) {
	named := map[Usage]bool{} // listeners may share a limit
	for _, u := range listeners {
		limit := Usage{Controller: u.Controller, Key: u.Key, Max: u.Max}
		switch {
		case u.AcceptError != nil:
			warnings = append(warnings, health.Finding{
				Code:          health.AcceptFailing,
				Node:          &node,
				Message:       fmt.Sprintf("node %d cannot accept connections on %s: %v", node, u.Listener, u.AcceptError),
				Remedy:        "if it lacks file descriptors, lower max.connections, or " + moreDescriptors,
				RefusesWrites: true,
			})
		case u.Full() && u.Max > 0 && !named[limit]: // 0 closes a listener on purpose
			named[limit] = true
			warnings = append(warnings, outOfConnections(node, u))
		}
	}
	return warnings
}

func outOfConnections(node int32, u Usage) health.Finding {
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
		Code:          health.OutOfConnections,
		Node:          &node,
		Message:       fmt.Sprintf("node %d is out of connections for %s: all %d allowed by %s are open", node, whose, u.Max, limit),
		Detail:        fmt.Sprintf("%d are from %s", u.OfBusiest, u.Busiest),
		Remedy:        "stop the client that leaks connections, or " + raise,
		RefusesWrites: !u.Controller,
	}
}

// refusalWarnings names the first address that is at its own limit. Other hosts are served.
func refusalWarnings(node int32, all []Refusal) []health.Finding {
	if len(all) == 0 {
		return nil
	}
	first := all[0]
	w := health.Finding{
		Code:    health.AddressRefused,
		Node:    &node,
		Message: fmt.Sprintf("node %d refuses an address that has all %d connections allowed by %s", node, first.Max, first.Key),
		Detail:  first.Address.String(),
		Remedy:  "stop the client there that leaks connections, or raise " + first.Key,
	}
	if len(all) > 1 {
		w.Detail += fmt.Sprintf(" and %d more", len(all)-1)
	}
	return []health.Finding{w}
}
