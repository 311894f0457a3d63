package security

import (
	"fmt"
	"slices"
	"strings"

	"ottla/internal/acl"
)

// maxGroupBytes limits the names of a user's groups. They go with each forwarded request.
const maxGroupBytes = 16 << 10

// groupsIn reads the groups from verified claims.
func (n *Node) groupsIn(claims map[string]any) (acl.Groups, error) {
	name := n.static.Security.GroupsClaim
	if name == "" {
		return n.unreadGroups(), nil
	}
	names, ok := texts(findClaim(claims, name))
	if !ok {
		return "", fmt.Errorf("the claim %s must be the name of a group or a list of such names", name)
	}
	groups := acl.NewGroups(names...)
	if len(groups) > maxGroupBytes {
		return "", fmt.Errorf("the claim %s has more than %d bytes: let the identity provider send only the groups that ACLs name", name, maxGroupBytes)
	}
	if leftOut(claims, name) {
		return groups.AndUnknown(), nil
	}
	return groups, nil
}

// TakesTokens reports whether clients can log in with bearer tokens.
func (n *Node) TakesTokens() bool {
	return slices.ContainsFunc(n.listeners, func(l *Listener) bool { return !l.config.Controller && l.state.Load().bearer != nil })
}

// SetClusterUsesGroups tells whether some broker has a claim. It reports a change, after which Publish must run.
func (n *Node) SetClusterUsesGroups(uses bool) (changed bool) {
	return n.clusterUsesGroups.Swap(uses) != uses
}

// unreadGroups are those of a user who may have groups that this login does not show.
func (n *Node) unreadGroups() acl.Groups {
	if n.static.Security.GroupsClaim != "" || n.clusterUsesGroups.Load() {
		return acl.UnknownGroups
	}
	return ""
}

// findClaim also follows a path such as realm_access.roles. Names may have dots too, as URLs do.
func findClaim(claims map[string]any, path string) any {
	if value, ok := claims[path]; ok {
		return value
	}
	for i, c := range path {
		if inner, ok := claims[path[:i]].(map[string]any); ok && c == '.' {
			return findClaim(inner, path[i+1:])
		}
	}
	return nil
}

func texts(claim any) (all []string, ok bool) {
	switch claim := claim.(type) {
	case nil:
		return nil, true
	case string:
		return []string{claim}, true
	case []any:
		for _, item := range claim {
			text, ok := item.(string)
			if !ok {
				return nil, false
			}
			all = append(all, text)
		}
		return all, true
	}
	return nil, false
}

// leftOut reports whether a token says that a claim is elsewhere (OpenID Connect Core, 5.6.2).
// Entra says so of "groups" also if it would have sent them as roles, and has hasgroups as a second way.
func leftOut(claims map[string]any, name string) bool {
	elsewhere, _ := claims["_claim_names"].(map[string]any)
	outer, _, _ := strings.Cut(name, ".")
	if elsewhere[name] != nil || elsewhere[outer] != nil || elsewhere["groups"] != nil {
		return true
	}
	return claims["hasgroups"] == true || claims["hasgroups"] == "true"
}
