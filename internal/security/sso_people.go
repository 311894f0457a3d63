package security

import (
	"context"
	"fmt"
	"maps"
	"strings"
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
