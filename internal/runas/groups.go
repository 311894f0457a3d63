package runas

import (
	"slices"

	"ottla/internal/acl"
	"ottla/internal/metadata"
)

// PartialOwner returns the user, or one of its groups, that controls the topic or group of a setting
// but may not write to the target. It returns "" if there is none.
//
// The cluster does not learn that a user has left a group. So a setting that joins the rights of
// two groups would let a former member of one reach that group's records.
func (s Setting) PartialOwner(a *acl.Authorizer) string {
	user := s.Caller()
	writes := func(c acl.Caller) bool { return a.Probe(c, acl.Write, acl.Topic, s.Target) }
	alone := acl.Caller{Principal: user.Principal, Host: user.Host}
	if user.Groups == "" || s.controlledBy(a, alone) && writes(alone) {
		return ""
	}
	parts := []acl.Caller{alone}
	for name := range user.Groups.Names() {
		parts = append(parts, acl.Caller{Principal: acl.GroupType + name, Groups: acl.NewGroups(name), Host: user.Host})
	}
	if i := slices.IndexFunc(parts, func(c acl.Caller) bool { return s.controlledBy(a, c) && !writes(c) }); i >= 0 {
		return parts[i].Principal
	}
	return ""
}

func (s Setting) controlledBy(a *acl.Authorizer, c acl.Caller) bool {
	if s.At.Type == metadata.ResourceGroup {
		return a.Probe(c, acl.AlterConfigs, acl.Group, s.At.Name)
	}
	return a.Probe(c, acl.Write, acl.Topic, s.At.Name)
}
