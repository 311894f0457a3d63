package runas

import (
	"slices"
	"testing"

	"ottla/internal/acl"
	"ottla/internal/metadata"
)

func TestPartialOwner(t *testing.T) {
	var bindings []acl.Binding
	for prefix, principal := range map[string]string{"shop": "Group:shop", "bank": "Group:bank", "own": "User:ann", "open": acl.Everyone} {
		for _, kind := range []acl.ResourceType{acl.Topic, acl.Group} {
			bindings = append(bindings, acl.Binding{
				Type: kind, Name: prefix, Pattern: acl.Prefixed, Principal: principal, Host: acl.Wildcard, Operation: acl.All, Permission: acl.Allow,
			})
		}
	}
	var a acl.Authorizer
	a.Load(slices.Values(bindings))
	ann := acl.Caller{Principal: "User:ann", Groups: acl.NewGroups("shop", "bank", "choir")}
	for _, c := range []struct{ source, target, want string }{
		{"shop", "shop", ""},
		{"shop", "open", ""},
		{"own", "own", ""},
		{"open", "own", ""},
		{"bank", "shop", "Group:bank"},
		{"shop", "own", "Group:shop"},
		{"own", "shop", "User:ann"},
		{"open", "shop", "User:ann"},
	} {
		for kind := range storedAs {
			s := Setting{At: metadata.ConfigResource{Type: kind, Name: c.source + ".source"}, Target: c.target, User: ann.Text()}
			if got := s.PartialOwner(&a); got != c.want {
				t.Errorf("%s: got %q, want %q", s.describe(), got, c.want)
			}
		}
	}
}
