package acl

import (
	"net/netip"
	"slices"
	"testing"
)

func TestNetworks(t *testing.T) {
	for _, c := range []struct {
		network, client string
		contains        bool
	}{
		{"127.0.0.0/8", "127.0.0.1", true},
		{"10.0.0.0/24", "10.0.0.0", true},
		{"10.0.0.0/24", "10.0.0.255", true},
		{"10.0.0.0/24", "10.0.1.0", false},
		{"10.0.0.77/24", "10.0.0.1", true},
		{"10.0.0.0/8", "::ffff:10.1.2.3", true},
		{"010.000.0.0/08", "10.1.2.3", true},
		{"010.000.0.01", "10.0.0.1", true},
		{"0.0.0.0/0", "203.0.113.9", true},
		{"0.0.0.0/0", "::1", false},
		{"::/0", "10.0.0.1", false},
		{"2001:db8::/32", "2001:db8:ffff::1", true},
		{"2001:db8::/32", "2001:db9::1", false},
		{"[2001:DB8::]/32", "2001:db8::1", true},
		{"fe80::/10", "fe80::1%eth0", true},
		{"::1/128", "::1", true},
	} {
		caller := Caller{Principal: "User:a", Host: netip.MustParseAddr(c.client)}
		allowed, denied := new(Authorizer), new(Authorizer)
		allowed.Load(slices.Values([]Binding{{Topic, "t", Literal, Everyone, c.network, Write, Allow}}))
		denied.Load(slices.Values([]Binding{{Topic, "t", Literal, Everyone, Wildcard, Write, Allow}, {Topic, "t", Prefixed, Everyone, c.network, All, Deny}}))
		for a, want := range map[*Authorizer]bool{allowed: c.contains, denied: !c.contains} {
			// An idempotent producer needs Write on any topic.
			if one, some := a.Authorize(caller, Write, Topic, "t"), a.ProbeAny(caller, Write, Topic); one != want || some != want {
				t.Errorf("%s in %s, denied %t: the topic %t, any topic %t", c.client, c.network, a == denied, one, some)
			}
		}
	}
}

func TestInvalidHosts(t *testing.T) {
	for _, host := range []string{"", "/", "/8", "localhost", "example.com/8", "10.0.0.0/", "10.0.0.0/33", "10.0.0.0/-1", "10.0.0/8", "10.0.0.256/8", "10.0.0.0/8/8", "::/129", "::ffff:10.0.0.0/104"} {
		if ValidHost(host) {
			t.Errorf("%q is the network %v", host, Network(host))
		}
	}
}
