package config

import (
	"net/netip"
	"strings"
)

const proxyNetworks = "ottla.proxy.protocol.networks"

// ProxyNetworksKey is the key that sets the ProxyNetworks of a listener.
func ProxyNetworksKey(listener string) string {
	return "listener.name." + strings.ToLower(listener) + "." + proxyNetworks
}

// ProxyNetworks returns the networks whose connections to a listener begin with a header of the PROXY protocol.
func (b *Broker) ProxyNetworks(listener string) (all []netip.Prefix) {
	if b.values != nil {
		for _, entry := range commaList(b.values.show(ProxyNetworksKey(listener))) {
			all = append(all, parseNetwork(entry))
		}
	}
	return all
}

// checkProxyNetworks keeps the PROXY protocol away from listeners for which it was not meant. Nodes send no header.
func (b *Broker) checkProxyNetworks(v *values) *Error {
	if len(v.list(proxyNetworks)) > 0 {
		return refusal(proxyNetworks, proxyNetworks+" needs the name of the listener behind the balancer, as in "+ProxyNetworksKey("outside"))
	}
	for _, name := range b.ControllerListenerNames {
		if key := ProxyNetworksKey(name); len(b.ProxyNetworks(name)) > 0 {
			return refusal(key, "A controller listener does not accept the PROXY protocol. Remove "+key+", and let the nodes connect directly")
		}
	}
	return nil
}
