package security

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"ottla/internal/config"
)

// verifier checks the signed tokens of an identity provider (KIP-768).
type verifier struct {
	keys        *keySet
	refresh     time.Duration
	issuer      string
	audiences   []string
	anyAudience bool   // counts only without audiences
	subject     string // name of the claim
	node        *Node
	skew        time.Duration
	now         func() time.Time
}

// signatures has only algorithms with public keys. With "none" or HMAC anybody
// could make tokens.
var signatures = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
}

func (l *Listener) newVerifier(s Settings, options map[string]string, read readFile) (*verifier, error) {
	const key = "sasl.oauthbearer.jwks.endpoint.url"
	if s(key) == "" {
		return nil, errors.New("OAUTHBEARER needs " + key + "; Ottla does not accept unsigned tokens")
	}
	source, err := newEndpoint(key, s, options, l.node.env, read)
	if err != nil {
		return nil, err
	}
	if s("sasl.oauthbearer.expected.issuer") == "" && !s.enabled("sasl.oauthbearer.allow.unverified.issuer") {
		return nil, errors.New("OAUTHBEARER needs sasl.oauthbearer.expected.issuer, because a provider may sign for other tenants with the same keys. " +
			"To accept every issuer, set sasl.oauthbearer.allow.unverified.issuer=true")
	}
	keys := &keySet{source: source, turn: make(chan struct{}, 1)}
	if old := l.state.Load(); old != nil && old.bearer != nil { // the URL cannot be altered
		keys.keys.Store(old.bearer.keys.keys.Load())
	} else if source.file != "" { // a provider may be down at the start, a file must be right
		if err := keys.load(context.Background()); err != nil {
			return nil, fmt.Errorf("%s: %w", key, err)
		}
	}
	refresh := s.duration("sasl.oauthbearer.jwks.endpoint.refresh.ms", time.Millisecond)
	if source.file != "" {
		refresh = minRefresh
	}
	return &verifier{
		keys: keys, refresh: refresh, anyAudience: s.enabled("ottla.oauthbearer.allow.any.audience") || s.enabled("sasl.oauthbearer.allow.unverified.audience"),
		issuer: s("sasl.oauthbearer.expected.issuer"), audiences: s.list("sasl.oauthbearer.expected.audience"),
		subject: s("sasl.oauthbearer.sub.claim.name"), skew: s.duration("sasl.oauthbearer.clock.skew.seconds", time.Second), now: l.node.env.Now,
		node: l.node,
	}, nil
}

// signedToken is a JWT with a valid signature.
type signedToken struct {
	jwt.Claims
	all             Claims
	text, mediaType string
}

func (v *verifier) parse(ctx context.Context, text string) (*signedToken, error) {
	token, err := jwt.ParseSigned(text, signatures)
	if err != nil { // its text could quote the token
		return nil, errors.New("the token is opaque, or not a JWT that is signed with RSA, ECDSA or EdDSA")
	}
	header, t := token.Headers[0], &signedToken{text: text}
	t.mediaType, _ = header.ExtraHeaders[jose.HeaderType].(string)
	if v.keys.try(ctx, func(key jose.JSONWebKey) bool {
		fits := (header.KeyID == "" || header.KeyID == key.KeyID) && (key.Algorithm == "" || key.Algorithm == header.Algorithm)
		return fits && token.Claims(key.Key, &t.Claims, &t.all) == nil
	}) {
		return t, nil
	}
	if v.keys.keys.Load() == nil {
		return nil, errors.New("the node cannot load the keys of sasl.oauthbearer.jwks.endpoint.url; its log says why")
	}
	return nil, fmt.Errorf("no key of the identity provider verifies the token (kid %.100q): it may be meant for the provider's own API, or come from another provider", header.KeyID)
}

// verify takes one token, or those of JoinTokens. Its sender may read the error, which quotes no setting's value.
func (v *verifier) verify(ctx context.Context, text string) (who Identity, _ error) {
	text, access, _ := strings.Cut(text, tokenSeparator)
	token, err := v.parse(ctx, text)
	if err != nil {
		return who, err
	}
	name, _ := token.all[v.subject].(string)
	isPerson := v.node.SSO.clientOf(token.all) != ""
	if strings.TrimSpace(name) == "" && !isPerson || token.Expiry == nil || token.IssuedAt == nil {
		return who, fmt.Errorf("the token needs the claims exp, iat and %s", v.subject)
	}
	switch err = v.check(token); {
	case err != nil:
	case isPerson:
		who, err = v.identifyPerson(ctx, token, access)
	case access != "":
		err = errors.New("the client that it was issued to is not listed in " + config.SSOOtherClients)
	default:
		who.Principal = userType + name
		who.Groups, err = v.node.groupsIn(token.all)
		err = cmp.Or(err, v.node.SSO.checkNoPerson(who.Principal))
	}
	if err != nil {
		return Identity{}, fmt.Errorf("the token of %.100q: %w", cmp.Or(name, token.Subject), err)
	}
	end := token.Expiry.Time()
	if !end.After(v.now()) { // valid only because of the skew
		end = end.Add(v.skew)
	}
	if who.Expires.IsZero() || end.Before(who.Expires) {
		who.Expires = end
	}
	return who, nil
}

// check compares audience, issuer and times.
func (v *verifier) check(t *signedToken) error {
	const expected = "sasl.oauthbearer.expected."
	audience, now := strings.Join(t.Audience, ","), v.now()
	if len(v.audiences) == 0 && t.all["aud"] != nil && !v.anyAudience {
		return fmt.Errorf("it is for the audience %.100q, but %saudience is not set", audience, expected)
	}
	switch err := t.ValidateWithLeeway(jwt.Expected{Issuer: v.issuer, AnyAudience: v.audiences, Time: now}, v.skew); {
	case err == nil:
		return nil
	case errors.Is(err, jwt.ErrInvalidIssuer):
		return fmt.Errorf("its issuer %.200q is not the node's %sissuer", t.Issuer, expected)
	case errors.Is(err, jwt.ErrInvalidAudience):
		return fmt.Errorf("its audience %.200q is not in the node's %saudience", audience, expected)
	case errors.Is(err, jwt.ErrExpired):
		return fmt.Errorf("it expired %s ago by the node's clock", config.FormatDuration(now.Sub(t.Expiry.Time()).Round(time.Second)))
	}
	return fmt.Errorf("it is not valid yet by the node's clock, which shows %s", now.UTC().Format(time.RFC3339))
}

// begin returns the Exchange of OAUTHBEARER (RFC 7628). A bad token is answered
// with a status. The login fails when the client has acknowledged that.
func (v *verifier) begin() Exchange {
	var refused error
	return func(ctx context.Context, message []byte) ([]byte, *Identity, error) {
		if refused != nil {
			return nil, nil, refused
		}
		authzid, token, ok := parseBearer(string(message))
		if !ok {
			return nil, nil, errors.New("malformed OAUTHBEARER message")
		}
		var who Identity
		switch who, refused = v.verify(ctx, token); {
		case refused != nil:
			return []byte(InvalidToken), nil, Pending{refused}
		case authzid != "" && userType+authzid != who.Principal:
			return nil, nil, errImpersonation
		}
		return nil, &who, nil
	}
}

// InvalidToken is what Kafka answers to a refused token.
const InvalidToken = `{"status":"invalid_token"}`

// Pending is the error of an Exchange that has failed, but that sends its answer
// and takes one more message. Many clients disconnect instead of sending it.
type Pending struct{ error }

// parseBearer reads: GS2 header, 0x01, pairs of key=value 0x01, 0x01. Extensions
// (KIP-342) are ignored.
func parseBearer(message string) (authzid, token string, ok bool) {
	authzid, pairs, ok := cutHeader(message)
	_, auth, found := strings.Cut(pairs, "\x01auth=")
	auth, _, _ = strings.Cut(auth, "\x01")
	scheme, token, _ := strings.Cut(auth, " ")
	return authzid, strings.TrimSpace(token), ok && found && strings.EqualFold(scheme, "bearer") && strings.HasSuffix(pairs, "\x01\x01")
}
