package security

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"
	"unicode"

	"ottla/internal/acl"
	"ottla/internal/config"
)

// Claims are those of a token, or of the userinfo endpoint.
type Claims = map[string]any

// Person is what a login has shown of a person. Each way in makes one, and gets the name from
// SSO.NameOf and the groups from Node.GroupsOf. A claim is taken from the ID token, else from the
// access token, else from the userinfo endpoint.
type Person struct {
	// ID and Access are the verified claims of those tokens. Each may be nil.
	ID, Access Claims
	// AccessToken asks the userinfo endpoint. The answer must be about Subject, if that is set.
	AccessToken, Subject string
	// Unanswered is set when that has failed.
	Unanswered bool

	// mayBeID means that the sender has shown no signed access token: Access is nil, or could be an ID token.
	mayBeID bool
	// anyClient means that nothing shows to which client AccessToken was given.
	anyClient bool
}

// merged lets later claims replace earlier ones. A verification counts only for its own address.
func merged(sources ...Claims) Claims {
	all := Claims{}
	for _, claims := range sources {
		if email, ok := claims["email"].(string); ok && all["email"] != nil && all["email"] != email {
			delete(all, "email_verified")
		}
		maps.Copy(all, claims)
	}
	return all
}

const maxPersonName = 320 // bytes, as an email address

// NameOf returns what follows acl.PersonPrefix in the principal of a person.
func (o *SSO) NameOf(ctx context.Context, p *Person) (string, error) {
	name, lacking := o.nameIn(merged(p.Access, p.ID))
	if lacking == nil {
		return name, nil
	}
	info, err := o.userinfoOf(ctx, p)
	if err != nil {
		return "", fmt.Errorf("%w (%w)", lacking, err)
	}
	return o.nameIn(merged(info, p.Access, p.ID))
}

func (o *SSO) nameIn(claims Claims) (string, error) {
	name, _ := findClaim(claims, o.nameClaim).(string)
	if name == "" {
		return "", fmt.Errorf("the identity provider has sent no claim %s: let it send one, or change %s", o.nameClaim, config.SSONameClaim)
	}
	invisible := func(r rune) bool { return !unicode.IsPrint(r) }
	if len(name) > maxPersonName || strings.TrimSpace(name) != name || strings.ContainsFunc(name, invisible) {
		return "", fmt.Errorf("the name %.100q is too long, or has characters that cannot be seen", name)
	}
	email, _ := claims["email"].(string)
	verified, stated := claims["email_verified"]
	isEmail := o.nameClaim == "email" || stated && strings.EqualFold(name, email)
	if isEmail && verified != true && verified != "true" {
		return "", fmt.Errorf("the identity provider has not verified the address %q: verify it there, or change %s", name, config.SSONameClaim)
	}
	return name, nil
}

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
			n.env.Log.Warn(config.SSOGroupsSources+" names a token that lacks the groups, so this node ignores that entry", "token", source, "client", o.clientOf(claims))
		}
	}
	// The sender chooses its tokens, and must not gain by keeping one back.
	keptBack := o.listsGroups(inAccessToken) && p.mayBeID
	switch {
	case stated(found):
	case len(silent) > 0 && !keptBack:
		p.Unanswered = false // some endpoints, such as Entra's, refuse every token that is meant for the cluster
		return claims, nil
	case err == nil && !o.listsGroups(inUserinfo):
		err = errors.New("the userinfo endpoint lacks it too")
	}
	return found, err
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

// checkNoPerson refuses a person's principal for another kind of login. o may be nil.
func (o *SSO) checkNoPerson(principal string) error {
	if o != nil && strings.HasPrefix(principal, acl.PersonPrefix) {
		return fmt.Errorf("%.100q is reserved for the people of single sign-on", principal)
	}
	return nil
}

// withoutPeople applies checkNoPerson to a login.
func (o *SSO) withoutPeople(next Exchange) Exchange {
	return func(ctx context.Context, message []byte) ([]byte, *Identity, error) {
		answer, who, err := next(ctx, message)
		if who != nil {
			if err := o.checkNoPerson(who.Principal); err != nil {
				return nil, nil, err
			}
		}
		return answer, who, err
	}
}
