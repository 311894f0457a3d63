package config

import (
	"net"
	"slices"
	"strconv"
	"strings"
)

// checkQuorum checks process.roles against the configured controllers.
func (v *values) checkQuorum(r roles, quorum []Voter) *Error {
	const key = "controller.quorum.voters"
	id, ids := v.int32("node.id"), map[int32]bool{}
	for _, voter := range quorum {
		ids[voter.ID] = true
	}
	node, set := strconv.Itoa(int(id)), " be included in the set of voters "+key+"="+strings.Join(v.list(key), ",")
	switch {
	case len(ids) < len(quorum):
		return refusal(key, key+" has a node id twice")
	case r.controller && len(quorum) > 0 && !ids[id]:
		return refusal(key, "If process.roles contains the 'controller' role, the node id "+node+" must"+set)
	case !r.controller && ids[id]:
		return refusal(key, "If process.roles contains just the 'broker' role, the node id "+node+" must not"+set)
	case !r.controller && len(v.controllers(quorum)) == 0:
		return refusal("process.roles", "process.roles=broker needs controllers: set controller.quorum.bootstrap.servers or "+key)
	}
	return nil
}

// controllers returns Broker.Controllers.
func (v *values) controllers(quorum []Voter) (addrs []string) {
	if len(quorum) == 0 {
		return v.list("controller.quorum.bootstrap.servers")
	}
	for _, voter := range quorum {
		addrs = append(addrs, voter.addr())
	}
	return addrs
}

func (v Voter) addr() string { return net.JoinHostPort(v.Host, strconv.Itoa(int(v.Port))) }

// boundListeners returns the entries of listeners. One of several voters that has
// no controller listener gets one at its address in controller.quorum.voters.
func (v *values) boundListeners(r roles) []string {
	entries := slices.Clone(v.list("listeners"))
	quorum, _ := parseVoters("", v.list("controller.quorum.voters"))
	own := slices.IndexFunc(quorum, func(voter Voter) bool { return voter.ID == v.int32("node.id") })
	if own < 0 || r.broker && len(quorum) == 1 || v.isSet("controller.listener.names") || slices.ContainsFunc(entries, isCalledController) {
		return entries
	}
	if !r.broker && !v.isSet("listeners") {
		entries = nil
	}
	return append(entries, "CONTROLLER://"+quorum[own].addr())
}

// checkRoles checks process.roles against the listeners.
func (b *Broker) checkRoles() *Error {
	controllers := len(slices.DeleteFunc(slices.Clone(b.Listeners), func(l Listener) bool { return !l.Controller }))
	switch {
	case !b.ControllerRole && controllers > 0:
		return refusal("listeners", "listeners must not contain a controller listener when process.roles=broker")
	case !b.BrokerRole && controllers < len(b.Listeners):
		return refusal("listeners", "listeners must contain only controller listeners when process.roles=controller")
	case b.ControllerRole && controllers == 0 && !b.Standalone():
		return refusal("listeners", "a controller of a cluster needs a controller listener: add CONTROLLER://:9093 to listeners")
	}
	return nil
}

// BootstrapPeers is the key that names the nodes that a lone voter asks before it founds a cluster.
const BootstrapPeers = "ottla.bootstrap.peers"

// BootstrapPeers returns the entries of that key, each host:port.
func (b *Broker) BootstrapPeers() []string { return b.values.list(BootstrapPeers) }

// MayExpectPeers tells whether the node is a controller that was given addresses, unlike one
// that runs on a laptop or in a test.
func (b *Broker) MayExpectPeers() bool {
	return b.ControllerRole && (len(b.Controllers) > 0 || slices.ContainsFunc(b.Listeners, func(l Listener) bool { return l.Port != 0 && b.values.isSet("listeners") }))
}

// Standalone tells whether the node is a controller whose configuration names no
// other controller. It starts without waiting for another node.
func (b *Broker) Standalone() bool {
	switch {
	case !b.ControllerRole || len(b.Controllers) > 1:
		return false
	case len(b.Controllers) == 0 || len(b.Voters) == 1:
		return true
	}
	host, port, _ := splitHostPort(b.Controllers[0])
	local := host == "localhost" || host == "127.0.0.1" || host == "::1"
	return local && len(b.ControllerListenerNames) == 0 || slices.ContainsFunc(slices.Concat(b.Listeners, b.AdvertisedControllers), func(l Listener) bool {
		return l.Controller && strconv.Itoa(int(l.Port)) == port && (local || l.Host == host)
	})
}
