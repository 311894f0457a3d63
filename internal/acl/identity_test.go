package acl

import (
	"slices"
	"testing"
)

func TestIdentityHasOnlyWhatTheCallerMayKnow(t *testing.T) {
	of := func(principal string, permission Permission, op Operation, name string) Binding {
		return Binding{Type: Topic, Name: name, Pattern: Prefixed, Principal: principal, Host: Wildcard, Operation: op, Permission: permission}
	}
	shown := []Binding{of("User:ann", Deny, Write, "shop.pay"), of("Group:shop", Allow, All, "shop.")}
	elsewhere := of("User:ann", Allow, All, "office.")
	elsewhere.Host = "10.0.0.1"
	a := new(Authorizer)
	a.Load(slices.Values(append([]Binding{elsewhere, of("Group:bank", Allow, All, "bank."), of("Group:shop", Deny, All, "shop.secret")}, shown...)))
	if who := a.Identify(Caller{Principal: "User:ann", Groups: NewGroups("shop").AndUnknown()}); !slices.Equal(who.ACLs, shown) || who.HiddenACLs != 1 {
		t.Errorf("%+v", who)
	}
}
