package security_test

import (
	"fmt"
	"maps"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"

	"ottla/internal/acl"
	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/security"
	"ottla/internal/testkit/securitytest"
)

type Claims = security.Claims

// tokenCase is a login of ann. Without id she sends the access token alone, and without access an opaque one.
type tokenCase struct {
	set                  string
	id, access, userinfo Claims
	// onlyID sends the ID token alone. With noUserinfo that endpoint refuses the access token.
	onlyID, noUserinfo bool
	// want is the caller as text, or a part of the error.
	want string
}

func (c tokenCase) prepare(t *testing.T) (_ *security.Node, _ *securitytest.OpenID, bearer string) {
	idp := securitytest.NewOpenID("")
	server := httptest.NewServer(idp)
	t.Cleanup(server.Close)
	set := map[string]string{
		config.SSOIssuer: server.URL, config.GroupsClaim: "groups", "listeners": "SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms": security.OAuthBearer,
		"sasl.oauthbearer.jwks.endpoint.url": server.URL + "/keys", "sasl.oauthbearer.expected.audience": "kafka,cli,console",
		"sasl.oauthbearer.allow.unverified.issuer": "true",
		config.SSOUserinfoSame:                     "true",
	}
	for setting := range strings.FieldsSeq(c.set) {
		key, value, _ := strings.Cut(setting, "=")
		set[key] = value
	}
	n, err := security.NodeWithSSO(set)
	if err != nil {
		t.Fatal(err)
	}
	sign := func(claims, changes Claims) string {
		claims["iss"], claims["exp"] = server.URL, time.Now().Add(time.Hour).Unix()
		maps.Copy(claims, changes)
		return idp.Token("ann", claims)
	}
	id, access := sign(Claims{"aud": "cli"}, c.id), "opaque"
	if c.access != nil {
		access = sign(Claims{"aud": "kafka", "azp": "cli", "email": "ann@example.com", "email_verified": true}, c.access)
	}
	idp.With(func(s *securitytest.OpenIDState) { s.Userinfo = c.userinfo })
	if !c.noUserinfo {
		idp.Accept(access, "ann")
	}
	switch {
	case c.onlyID:
		return n, idp, id
	case c.id == nil:
		return n, idp, access
	}
	return n, idp, security.JoinTokens(id, access)
}

func runTokenCases(t *testing.T, cases map[string]tokenCase) {
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			n, _, bearer := c.prepare(t)
			who, err := n.Login(t.Context(), netip.Addr{}, "", bearer)
			if got := who.At(netip.Addr{}).Text(); got != c.want && !strings.Contains(fmt.Sprint(err), c.want) {
				t.Errorf("got %q, %v; want %q", got, err, c.want)
			}
		})
	}
}

const (
	ann, unknown, inRed = "User:sso/ann@example.com", ";more-groups", ";group=red"
	sources             = config.SSOGroupsSources + "="
)

func TestPrincipalsOfTokens(t *testing.T) {
	const bySub = config.SSONameClaim + "=sub"
	const entra = config.SSOIssuer + "=https://login.test/one/v2.0 sasl.oauthbearer.expected.issuer="
	version1 := func(issuer string) Claims { return Claims{"iss": issuer, "ver": "1.0", "groups": "red"} }
	runTokenCases(t, map[string]tokenCase{
		"client in cid":           {access: Claims{"azp": nil, "cid": "cli"}, want: ann + unknown},
		"client in aud":           {access: Claims{"azp": nil, "aud": "console"}, want: ann + unknown},
		"service":                 {access: Claims{"azp": "shop", "aud": "console"}, want: "User:ann"},
		"service as a person":     {access: Claims{"azp": "shop", "sub": "sso/ann"}, want: "reserved"},
		"other issuer":            {access: Claims{"iss": "https://other.test"}, want: "not the one in ottla.sso.issuer"},
		"name at userinfo":        {access: Claims{"email": nil, "email_verified": nil}, want: ann + unknown},
		"name nowhere":            {access: Claims{"email": nil}, noUserinfo: true, want: "no claim email"},
		"verified at userinfo":    {access: Claims{"email_verified": nil}, want: ann + unknown},
		"another one is verified": {access: Claims{"email_verified": nil, "email": "bob@example.com"}, want: "not verified"},
		"not verified":            {access: Claims{"email_verified": false}, want: "not verified"},
		"invisible":               {access: Claims{"email": "ann\u200b"}, want: "cannot be seen"},

		"sub":                  {set: bySub, access: Claims{"email_verified": false}, want: "User:sso/ann" + unknown},
		"sub is an address":    {set: bySub, access: Claims{"typ": "Bearer", "email_verified": false, "sub": "ann@example.com"}, want: "not verified"},
		"sub of Keycloak":      {set: bySub, access: Claims{"typ": "Bearer"}, noUserinfo: true, want: "User:sso/ann" + unknown},
		"sub is not confirmed": {set: bySub, access: Claims{}, noUserinfo: true, want: "send the ID token"},
		"sub differs":          {set: bySub, access: Claims{"sub": "login"}, want: "the identity provider's userinfo has a different sub"},
		"sub of the ID token":  {set: bySub, id: Claims{}, access: Claims{"sub": "login"}, want: "User:sso/ann" + unknown},
		"sub of Entra":         {set: bySub, id: Claims{"oid": "1", "ver": "2.0"}, want: "for Entra to oid"},

		"version 1":               {set: entra + "https://sts.test/one/", access: version1("https://sts.test/one/"), want: ann + inRed},
		"version 1, not expected": {set: entra, access: version1("https://sts.test/one/"), want: "not the one in ottla.sso.issuer"},
		"version 1, other tenant": {set: entra + "https://sts.test/two/", access: version1("https://sts.test/two/"), want: "not the one in ottla.sso.issuer"},
	})
}

func TestJoinedTokensAreCheckedAsStrictly(t *testing.T) {
	red := Claims{"groups": "red"}
	runTokenCases(t, map[string]tokenCase{
		"opaque alone":         {want: "is opaque"},
		"joined":               {id: Claims{}, userinfo: red, want: ann + inRed},
		"audience":             {set: "sasl.oauthbearer.expected.audience=kafka", id: Claims{}, want: `audience "cli" is not`},
		"issuer":               {set: "sasl.oauthbearer.expected.issuer=https://other.test", id: Claims{}, want: "expected.issuer"},
		"expired":              {id: Claims{"exp": 1}, want: "ago by the node's clock"},
		"unlisted client":      {id: Claims{"azp": "shop"}, want: config.SSOOtherClients},
		"no ID token":          {id: Claims{"aud": "kafka", "azp": "cli"}, want: "no ID token"},
		"another's userinfo":   {id: Claims{"sub": "bob"}, want: "another person"},
		"another's claims":     {id: Claims{"sub": "bob"}, access: red, want: "another person"},
		"another client's":     {id: Claims{}, access: Claims{"azp": "shop"}, want: "not issued together"},
		"wrong hash":           {id: Claims{"at_hash": "AAAAAAAAAAAAAAAAAAAAAA"}, want: "not issued together"},
		"right hash":           {id: Claims{"at_hash": "bSKYhMEmi7CrMtjaMV0P5Q"}, want: ann + unknown},
		"signed access token":  {id: Claims{}, access: red, noUserinfo: true, want: ann + inRed},
		"expired access token": {id: Claims{}, access: Claims{"groups": "red", "exp": 1}, want: ann + unknown},
	})
}

func TestMissingGroupsAreUnknown(t *testing.T) {
	named := Claims{"email": "ann@example.com", "email_verified": true}
	runTokenCases(t, map[string]tokenCase{
		"missing":                {access: Claims{}, want: ann + unknown},
		"empty":                  {access: Claims{"groups": []string{}}, want: ann},
		"at userinfo":            {access: Claims{}, userinfo: Claims{"groups": "red"}, want: ann + inRed},
		"none by the token":      {set: sources + "access_token", access: Claims{}, noUserinfo: true, want: ann},
		"wrong source":           {set: sources + "access_token", access: Claims{}, userinfo: Claims{"groups": "red"}, want: ann + inRed},
		"left out":               {set: sources + "access_token", access: Claims{"hasgroups": true}, want: ann + unknown},
		"none by the ID token":   {set: sources + "id_token", id: Claims{}, want: ann},
		"none by userinfo":       {set: sources + "userinfo", access: Claims{}, want: ann},
		"userinfo fails":         {set: sources + "userinfo", access: Claims{}, noUserinfo: true, want: ann + unknown},
		"ID token withheld":      {set: sources + "id_token", access: Claims{}, want: ann + unknown},
		"access token withheld":  {set: sources + "access_token", id: named, onlyID: true, want: ann + unknown},
		"one of both withheld":   {set: sources + "access_token,id_token", id: named, onlyID: true, want: ann + unknown},
		"one of both replaced":   {set: sources + "access_token,id_token", id: named, want: ann + unknown},
		"none by both":           {set: sources + "access_token,id_token", id: named, access: Claims{}, want: ann},
		"ID token is sent twice": {set: sources + "access_token", id: named, access: Claims{"aud": "cli"}, want: ann + unknown},
	})
}

func TestTokenOfAnUnknownClientSuppliesNoClaims(t *testing.T) {
	const set = config.SSOUserinfoSame + "=false"
	red := Claims{"groups": "red"}
	runTokenCases(t, map[string]tokenCase{
		"no name":      {set: set, id: Claims{}, want: config.SSOUserinfoSame},
		"no groups":    {set: set, id: Claims{"email": "ann@example.com", "email_verified": true}, userinfo: red, want: ann + unknown},
		"hash":         {set: set, id: Claims{"at_hash": "bSKYhMEmi7CrMtjaMV0P5Q"}, userinfo: red, want: ann + inRed},
		"named client": {set: set, id: Claims{}, access: Claims{}, userinfo: red, want: ann + inRed},
	})
}

func TestContradictedSourceOfGroupsIsIgnored(t *testing.T) {
	n, _, both := tokenCase{set: sources + "access_token,id_token", id: Claims{"groups": "red"}, access: Claims{}}.prepare(t)
	_, access, _ := strings.Cut(both, "~")
	for _, step := range [][2]string{{both, ann + inRed}, {access, ann + unknown}} {
		who, err := n.Login(t.Context(), netip.Addr{}, "", step[0])
		if got := who.At(netip.Addr{}).Text(); got != step[1] {
			t.Errorf("got %q, %v; want %q", got, err, step[1])
		}
	}
	if found := n.PeopleFindings(withDeniedGroup(t), nil); len(found) != 1 || !strings.Contains(found[0].Message, "names access_token") {
		t.Errorf("health has %+v", found)
	}
}

func withDeniedGroup(t *testing.T) *metadata.Image {
	denial := &metadata.AccessControlEntryRecord{Principal: "Group:red", PermissionType: int8(acl.Deny)}
	img, _, err := metadata.Empty().Apply([]metadata.Message{denial}, 0, 0)
	if err != nil {
		t.Fatal(err)
	}
	return img
}

func TestLoginsThatNeverListGroupsAreReported(t *testing.T) {
	n, _, _ := tokenCase{set: sources + "access_token"}.prepare(t)
	now, img := time.Now(), withDeniedGroup(t)
	n.SSO.Now = func() time.Time { return now }
	login := func(token Claims, reported string) {
		t.Helper()
		if _, err := n.GroupsOf(t.Context(), &security.Person{Access: token, AccessToken: "refused"}); err != nil {
			t.Fatal(err)
		}
		if found := n.PeopleFindings(img, nil); (found == nil) != (reported == "") || found != nil && !strings.Contains(found[0].Message, reported) {
			t.Errorf("health has %+v, want %q", found, reported)
		}
		if found := n.PeopleFindings(metadata.Empty(), nil); found != nil {
			t.Errorf("without a denial health has %+v", found)
		}
	}
	login(Claims{"azp": "cli"}, "through cli has")
	login(Claims{"azp": "console", "groups": "red"}, "through cli has")
	login(Claims{"azp": "cli", "groups": "red"}, "")
	login(Claims{"azp": "cli"}, "")

	now = now.Add(2 * time.Hour) // the provider may have stopped sending groups
	login(Claims{"azp": "cli"}, "through cli has")

	now = now.Add(25 * time.Hour)
	login(Claims{"azp": "cli", "scope": "email groups", "groups": "red"}, "")
	login(Claims{"azp": "cli", "scp": []any{"groups", "email"}}, "")
	login(Claims{"azp": "cli", "scope": "email"}, `scopes "email"`)

	now = now.Add(25 * time.Hour)
	for i := range 100 {
		login(Claims{"azp": "cli", "scope": fmt.Sprint("scope", i), "groups": "red"}, "")
	}
	login(Claims{"azp": "cli", "scope": "email"}, "yet other scopes")
}

func TestUserinfoContradictsOnlyAFreshToken(t *testing.T) {
	for age, want := range map[time.Duration]string{time.Second: ann + unknown, time.Minute: ann} {
		now := time.Now()
		n, idp, bearer := tokenCase{set: sources + "access_token", access: Claims{"iat": now.Add(-age).Unix()}, userinfo: Claims{"groups": "red"}}.prepare(t)
		n.SSO.Now = func() time.Time { return now }
		for _, want := range []string{ann + inRed, want} {
			_, who, err := n.Listener("SASL_PLAINTEXT").Begin(security.OAuthBearer)(t.Context(), []byte("n,,\x01auth=Bearer "+bearer+"\x01\x01"))
			if err != nil || who.At(netip.Addr{}).Text() != want {
				t.Errorf("at the age of %v: got %+v, %v; want %q", age, who, err, want)
			}
			idp.With(func(s *securitytest.OpenIDState) { s.Userinfo = nil })
			now = now.Add(time.Minute)
		}
	}
}

func TestLoginThatNeedsNoUserinfoKeepsItsLife(t *testing.T) {
	n, _, bearer := tokenCase{set: sources + "access_token", access: Claims{}, noUserinfo: true}.prepare(t)
	login := n.Listener("SASL_PLAINTEXT").Begin(security.OAuthBearer)
	if _, who, err := login(t.Context(), []byte("n,,\x01auth=Bearer "+bearer+"\x01\x01")); err != nil || time.Until(who.Expires) <= security.UnansweredLife {
		t.Errorf("got %+v, %v", who, err)
	}
}

func TestUserinfoIsAskedOnceForManyLogins(t *testing.T) {
	for _, fails := range []bool{false, true} {
		n, idp, bearer := tokenCase{access: Claims{}, noUserinfo: fails}.prepare(t)
		now := time.Now()
		n.SSO.Now = func() time.Time { return now }
		for _, step := range []time.Duration{0, 0, 0, time.Minute} {
			now = now.Add(step)
			login := n.Listener("SASL_PLAINTEXT").Begin(security.OAuthBearer)
			if _, who, err := login(t.Context(), []byte("n,,\x01auth=Bearer "+bearer+"\x01\x01")); err != nil || time.Until(who.Expires) <= security.UnansweredLife != fails {
				t.Errorf("fails %v: %+v, %v", fails, who, err)
			}
		}
		idp.With(func(s *securitytest.OpenIDState) {
			if s.UserinfoCalls != 2 {
				t.Errorf("fails %v: %d calls", fails, s.UserinfoCalls)
			}
		})
	}
}
