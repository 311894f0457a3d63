package security

// This file makes a Person of a bearer token, so that brokers see whom the console sees.

import (
	"context"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"ottla/internal/acl"
	"ottla/internal/config"
)

// tokenSeparator is allowed in a bearer token (RFC 6750), and never part of a JWT.
const tokenSeparator = "~"

// JoinTokens makes one bearer token of a person's two. The ID token logs in, and must pass all checks
// of the listener. The access token, which may be opaque, only supplies the claims that it lacks.
func JoinTokens(id, access string) string { return id + tokenSeparator + access }

// UnverifiedClaims returns nil if a token is no JWT.
func UnverifiedClaims(token string) (claims Claims) {
	if parts := strings.SplitN(token, ".", 3); len(parts) == 3 {
		text, _ := base64.RawURLEncoding.DecodeString(parts[1]) // damaged text is no JSON
		_ = json.Unmarshal(text, &claims)                       // they stay nil
	}
	return claims
}

// namedClient returns to whom a token says that it was given. Providers differ in the claim.
func namedClient(claims Claims) []string {
	for _, name := range []string{"azp", "client_id", "cid", "appid"} {
		if ids, _ := texts(claims[name]); ids != nil {
			return ids
		}
	}
	return nil
}

// clientOf returns the client of single sign-on to which a token was given, or "". An ID token
// may have only its audience. o may be nil.
func (o *SSO) clientOf(claims Claims) string {
	ids := namedClient(claims)
	if ids == nil {
		ids, _ = texts(claims["aud"])
	}
	for _, id := range ids {
		if o != nil && (id == o.ClientID || slices.Contains(o.otherClients, id)) {
			return id
		}
	}
	return ""
}

// Issued tells whether a token is the provider's. Entra's access tokens of version 1 have
// https://sts.windows.net/TENANT/ where its ID tokens have https://login.microsoftonline.com/TENANT/v2.0.
func (o *SSO) Issued(claims Claims) bool {
	issuer, _ := claims["iss"].(string)
	tenant, isEntra := strings.CutSuffix(o.Issuer, "/v2.0")
	return issuer == o.Issuer || isEntra && claims["ver"] == "1.0" && strings.HasSuffix(issuer, "/"+path.Base(tenant)+"/")
}

// identifyPerson takes a token that has passed the checks of the listener, and the access token
// that was joined to it, if any.
func (v *verifier) identifyPerson(ctx context.Context, token *signedToken, access string) (who Identity, err error) {
	o := v.node.SSO
	if !o.Issued(token.all) || token.Issuer != o.Issuer && token.Issuer != v.issuer {
		return who, fmt.Errorf("the token is for a client of single sign-on, but its issuer %.200q is not the one in %s", token.Issuer, config.SSOIssuer)
	}
	p := &Person{Access: token.all, AccessToken: token.text, mayBeID: token.mayBeID(o.clientOf(token.all))}
	if access != "" {
		if p, err = v.joined(ctx, token, access); err != nil {
			return who, err
		}
	}
	if err := o.checkSubject(ctx, token, p); err != nil {
		return who, err
	}
	name, err := o.NameOf(ctx, p)
	if err != nil {
		return who, err
	}
	who.Principal = acl.PersonPrefix + name
	if who.Groups, err = v.node.GroupsOf(ctx, p); p.Unanswered {
		who.Expires = v.now().Add(UnansweredLife)
	}
	return who, err
}

// UnansweredLife limits a login for which the userinfo endpoint has failed. Its groups are then asked again.
const UnansweredLife = 5 * time.Minute

// mayBeID is also true of the access tokens of providers that address them to the client, as Dex does.
func (t *signedToken) mayBeID(client string) bool {
	return t.Audience.Contains(client) && !t.declaresAccess()
}

// declaresAccess knows the types of RFC 9068 and of Keycloak. Both promise the sub of the ID token.
func (t *signedToken) declaresAccess() bool {
	return strings.HasSuffix(strings.ToLower(t.mediaType), "at+jwt") || t.all["typ"] == "Bearer"
}

// joined checks that two tokens belong together. Another client's token could bring other groups.
func (v *verifier) joined(ctx context.Context, id *signedToken, access string) (*Person, error) {
	o := v.node.SSO
	client, claims := o.clientOf(id.all), UnverifiedClaims(access)
	hash, _ := id.all["at_hash"].(string)
	named := namedClient(claims)
	switch {
	case !id.mayBeID(client) || id.Subject == "":
		return nil, errors.New("the first of its two tokens is no ID token")
	case named != nil && !slices.Contains(named, client), hash != "" && !hasHash(access, hash):
		return nil, errors.New("its access token was not issued together with its ID token")
	}
	p := &Person{ID: id.all, Subject: id.Subject, AccessToken: access, mayBeID: true, anyClient: hash == "" && named == nil}
	if o.Issued(claims) && o.clientOf(claims) == client && (hash != "" || claims["sub"] == id.Subject) {
		if signed, err := v.parse(ctx, access); err == nil && v.now().Before(signed.Expiry.Time().Add(v.skew)) {
			p.Access, p.mayBeID = signed.all, signed.mayBeID(client)
		}
	}
	return p, nil
}

// hasHash compares with the claim at_hash, whose length tells the algorithm (OpenID Connect Core, 3.1.3.6).
func hasHash(token, hash string) bool {
	short, middle, long := sha256.Sum256([]byte(token)), sha512.Sum384([]byte(token)), sha512.Sum512([]byte(token))
	return slices.ContainsFunc([][]byte{short[:], middle[:], long[:]}, func(sum []byte) bool {
		return base64.RawURLEncoding.EncodeToString(sum[:len(sum)/2]) == strings.TrimRight(hash, "=")
	})
}

// checkSubject refuses a token that would give a person a second name. OpenID Connect defines the
// claim sub only for ID tokens and userinfo, and lets it differ from one client to the next.
func (o *SSO) checkSubject(ctx context.Context, token *signedToken, p *Person) error {
	client := o.clientOf(token.all)
	switch isID := token.mayBeID(client); {
	case o.nameClaim != "sub", token.all["typ"] == "Bearer", isID && client == o.ClientID:
		return nil
	case token.all["oid"] != nil && token.all["ver"] != nil, client != o.ClientID && o.isPairwise(ctx):
		return fmt.Errorf("the identity provider gives a person another sub for each application: change %s, for Entra to oid", config.SSONameClaim)
	case isID, token.declaresAccess():
		return nil
	}
	info, err := o.userinfoOf(ctx, p)
	if err == nil && info["sub"] != token.Subject {
		err = errors.New("the identity provider's userinfo has a different sub")
	}
	if err != nil {
		return fmt.Errorf("the sub of this access token may not be the person's name in the console (%w): send the ID token, or change %s", err, config.SSONameClaim)
	}
	return nil
}

func (o *SSO) isPairwise(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, userinfoTimeout)
	defer cancel()
	var offered struct {
		Types []string `json:"subject_types_supported"`
	}
	_, _ = o.Discover(ctx) // an older answer will do
	d := o.known.Load()
	return d != nil && d.provider.Claims(&offered) == nil && slices.Equal(offered.Types, []string{"pairwise"})
}
