package security

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"ottla/internal/acl"
	"ottla/internal/config"
)

// GroupsOf returns unknown groups if the provider does not say in which groups a person is.
func (n *Node) GroupsOf(ctx context.Context, p *Person) (acl.Groups, error) {
	name := n.static.Security.GroupsClaim
	if name == "" {
		return n.unreadGroups(), nil
	}
	warn := func(reason string) {
		n.env.Log.Warn("a person's groups are unknown, so the denials of all groups apply", "sub", merged(p.Access, p.ID)["sub"], "reason", reason)
	}
	claims, err := n.claimsOfGroups(ctx, p, name)
	if err != nil {
		warn(fmt.Sprintf("the tokens lack the claim %s, and %v: see docs/single-sign-on.md#groups", name, err))
		return acl.UnknownGroups, nil
	}
	if leftOut(claims, name) {
		warn("the provider has left them out, as Entra does above 200: let it send only the groups that are assigned to the application")
	}
	return n.groupsIn(claims)
}

// claimsOfGroups returns claims that list a person's groups, or whose silence means that there are none.
func (n *Node) claimsOfGroups(ctx context.Context, p *Person, name string) (Claims, error) {
	o, claims := n.SSO, merged(p.Access, p.ID)
	client := cmp.Or(o.clientOf(claims), o.ClientID) // a renewal in the console may bring no signed token
	stated := func(claims Claims) bool { return findClaim(claims, name) != nil || leftOut(claims, name) }
	// By ottla.sso.groups.sources, these tokens mean "no group". The setting may be wrong, so it decides last.
	silent := map[string]Claims{inIDToken: p.ID, inAccessToken: p.Access}
	maps.DeleteFunc(silent, func(source string, token Claims) bool { return token == nil || stated(token) || !o.listsGroups(source) })

	found, err := claims, error(nil)
	if !stated(claims) {
		found, err = o.userinfoOf(ctx, p)
	}
	for source, token := range silent {
		if HasGroups(claims, name) || HasGroups(found, name) && o.isFresh(token) {
			o.wrongSources.Store(source, true)
			n.env.Log.Warn(config.SSOGroupsSources+" lists a kind of token that came without the groups of a person who has groups, so this node ignores that entry of the setting", "token", source, "client", client)
		}
	}
	// The sender chooses its tokens, and must not gain by keeping one back.
	keptBack := o.listsGroups(inAccessToken) && p.mayBeID
	switch {
	case stated(found):
		if len(silent) == 0 {
			o.history.add(loginKind(client, claims), true, o.Now())
		}
		return found, nil
	case len(silent) > 0 && !keptBack:
		p.Unanswered = false // some endpoints, such as Entra's, refuse every token that is meant for the cluster
	case err != nil:
		return nil, err
	case !o.listsGroups(inUserinfo):
		return nil, errors.New("neither the tokens nor the userinfo endpoint have the claim with the groups")
	}
	o.history.add(loginKind(client, claims), false, o.Now())
	return claims, nil
}

// isFresh tells whether userinfo should agree with a token. An older token rightly lacks
// the group that its person has joined since.
func (o *SSO) isFresh(token Claims) bool {
	issued, _ := token["iat"].(float64)
	return o.Now().Sub(time.Unix(int64(issued), 0)).Abs() < 5*time.Second
}

// HasGroups tells whether some claims name at least one group.
func HasGroups(claims Claims, name string) bool {
	groups, _ := texts(findClaim(claims, name))
	return len(groups) > 0
}

// listsGroups believes the setting until a login contradicts it.
func (o *SSO) listsGroups(source string) bool {
	return slices.Contains(o.groupsSources, source) && !o.isWrong(source)
}

func (o *SSO) isWrong(source string) bool {
	_, wrong := o.wrongSources.Load(source)
	return wrong
}
