package datadir

import (
	"iter"
	"slices"
	"strings"

	"ottla/internal/config"
	"ottla/internal/metadata"
)

// Ignored is something in the metadata that a node keeps and does not act on.
type Ignored struct {
	Count int
	// Name is the machine-readable name.
	Name string
	// What is a description in the plural. Effect is the consequence of ignoring it.
	What, Effect string
}

// IgnoredIn lists what the metadata has and the default configuration does not use.
func IgnoredIn(img *metadata.Image) (list []Ignored) {
	for _, one := range []Ignored{
		{count(img.ACLs()), "acls", "ACLs", "without authorizer.class.name whoever reaches a listener may do everything"},
		{count(img.SCRAMCredentials()), "scramCredentials", "SCRAM credentials", "without a SASL listener nobody can log in with them"},
		{count(img.DelegationTokens()), "delegationTokens", "delegation tokens", "without delegation.token.secret.key nobody can log in with them"},
	} {
		if one.Count > 0 {
			list = append(list, one)
		}
	}
	return list
}

// UsedWith reports whether a node with a configuration acts on it.
func (i Ignored) UsedWith(cfg *config.Broker) bool {
	switch i.Name {
	case "acls":
		return cfg.Security.Authorizer
	case "scramCredentials":
		return slices.ContainsFunc(cfg.Listeners, func(l config.Listener) bool { return strings.HasPrefix(l.Protocol, "SASL") })
	case "delegationTokens":
		return cfg.Security.TokenKey != ""
	}
	return false
}

func count[V any](all iter.Seq[V]) (n int) {
	for range all {
		n++
	}
	return n
}
