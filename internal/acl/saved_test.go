package acl

import (
	"slices"
	"testing"
)

func TestSavedTopicNeedsTheRightToItsOriginal(t *testing.T) {
	const saved = "_saved.orders.unmirrored-1"
	right := func(permission Permission, name string) Binding {
		return Binding{Type: Topic, Name: name, Pattern: Literal, Principal: "User:ann", Host: Wildcard, Operation: All, Permission: permission}
	}
	for name, c := range map[string]struct {
		acls []Binding
		want bool
	}{
		"both":              {[]Binding{right(Allow, saved), right(Allow, "orders")}, true},
		"revoked":           {[]Binding{right(Allow, saved)}, false},
		"denied later":      {[]Binding{right(Allow, Wildcard), right(Deny, "orders")}, false},
		"only the original": {[]Binding{right(Allow, "orders")}, false},
	} {
		var a Authorizer
		a.Load(slices.Values(c.acls))
		for _, op := range []Operation{Read, Delete} {
			if got := a.Probe(Caller{Principal: "User:ann"}, op, Topic, saved); got != c.want {
				t.Errorf("%s: %v is allowed: %t", name, op, got)
			}
		}
	}
}
