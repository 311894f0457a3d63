package securitytest

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"maps"
	"net/http"
	"net/url"
	"sync"
	"time"
)

// OpenID is a Provider with OpenID Connect. Its issuer is the http URL at which it is
// asked. It logs Person in without a question. Codes and refresh tokens work once.
type OpenID struct {
	*Provider

	mu     sync.Mutex
	state  OpenIDState
	grants map[string]url.Values // the request that began a login, by code or token
}

// OpenIDState is what a test can change and read.
type OpenIDState struct {
	// Person is the subject. The email address is that at example.com.
	Person string
	// ReturnAddress is the only redirect_uri that is accepted, unless it is empty.
	ReturnAddress string
	// Claims replace those of both tokens, and IDClaims then those of the ID token. nil removes one.
	Claims, IDClaims map[string]any
	// Userinfo replaces the claims of the userinfo endpoint, which are sub, email and email_verified.
	Userinfo map[string]any
	// Opaque concerns access tokens. With NoRefreshedID only a login brings an ID token.
	Opaque, NoRefreshedID, NoDeviceFlow bool
	// Request has the parameters of the last authorization request.
	Request url.Values
	// Ahead is added to the clock.
	Ahead        time.Duration
	NoRevocation bool
	// Refreshes counts the requests with a refresh token, and UserinfoCalls those at that endpoint.
	Refreshes, UserinfoCalls int
}

// TokenLife is how long the tokens of OpenID are valid.
const TokenLife = 4 * time.Minute

// NewOpenID returns a provider at which ann is logged in.
func NewOpenID(returnAddress string) *OpenID {
	return &OpenID{Provider: NewProvider(), state: OpenIDState{Person: "ann", ReturnAddress: returnAddress}, grants: map[string]url.Values{}}
}

// With runs use between two requests.
func (p *OpenID) With(use func(*OpenIDState)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	use(&p.state)
}

// Now is the provider's clock.
func (p *OpenID) Now() (now time.Time) {
	p.With(func(s *OpenIDState) { now = time.Now().Add(s.Ahead) })
	return now
}

func (p *OpenID) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	issuer := "http://" + r.Host
	switch path := r.URL.Path; {
	case p.Down.Load(), path == "/keys":
		p.Provider.ServeHTTP(w, r)
	case path == "/.well-known/openid-configuration":
		sendJSON(w, http.StatusOK, p.discovery(issuer))
	case path == "/authorize" && (r.FormValue("redirect_uri") == p.state.ReturnAddress || p.state.ReturnAddress == ""):
		back := url.Values{"code": {p.begin(r.Form)}, "state": r.Form["state"], "iss": {issuer}}
		http.Redirect(w, r, r.FormValue("redirect_uri")+"?"+back.Encode(), http.StatusFound)
	case path == "/device" && r.FormValue("client_id") != "":
		sendJSON(w, http.StatusOK, map[string]any{
			"device_code": p.begin(r.Form), "user_code": "ABCD", "verification_uri": issuer + "/confirm", "interval": 1, "expires_in": 600,
		})
	case path == "/token":
		p.serveTokens(w, r, issuer)
	case path == "/userinfo":
		p.serveUserinfo(w, r)
	case path == "/revoke":
		delete(p.grants, r.FormValue("token"))
	default:
		sendJSON(w, http.StatusBadRequest, map[string]any{"error": "invalid_request"})
	}
}

func (p *OpenID) discovery(issuer string) map[string]any {
	all := map[string]any{
		"issuer": issuer, "jwks_uri": issuer + "/keys", "id_token_signing_alg_values_supported": []string{"ES256"},
		"authorization_endpoint": issuer + "/authorize", "userinfo_endpoint": issuer + "/userinfo",
		"token_endpoint": issuer + "/token", "end_session_endpoint": issuer + "/logout",
	}
	if !p.state.NoDeviceFlow {
		all["device_authorization_endpoint"] = issuer + "/device"
	}
	if !p.state.NoRevocation {
		all["revocation_endpoint"] = issuer + "/revoke"
	}
	return all
}

func (p *OpenID) begin(login url.Values) (code string) {
	login.Set("person", p.state.Person)
	p.state.Request = login
	return p.grant(login)
}

func (p *OpenID) grant(login url.Values) string {
	secret := rand.Text()
	p.grants[secret] = login
	return secret
}

func (p *OpenID) serveTokens(w http.ResponseWriter, r *http.Request, issuer string) {
	secret := r.FormValue("code") + r.FormValue("device_code") + r.FormValue("refresh_token")
	login, valid := p.grants[secret]
	delete(p.grants, secret)
	if r.Form.Has("refresh_token") {
		p.state.Refreshes++
	} else {
		proof := sha256.Sum256([]byte(r.FormValue("code_verifier")))
		valid = login.Get("code_challenge") == base64.RawURLEncoding.EncodeToString(proof[:]) && login.Get("redirect_uri") == r.FormValue("redirect_uri")
	}
	if !valid {
		sendJSON(w, http.StatusBadRequest, map[string]any{"error": "invalid_grant", "error_description": "no such grant"})
		return
	}
	person, now := login.Get("person"), time.Now().Add(p.state.Ahead)
	claims := map[string]any{
		"iss": issuer, "azp": login.Get("client_id"), "iat": now.Unix(), "exp": now.Add(TokenLife).Unix(),
		"email": person + "@example.com", "email_verified": true,
	}
	maps.Copy(claims, p.state.Claims)
	access := p.Token(person, claims)
	if p.state.Opaque {
		access = rand.Text()
	}
	p.grants["Bearer "+access] = login
	claims["aud"], claims["nonce"] = login.Get("client_id"), login.Get("nonce")
	maps.Copy(claims, p.state.IDClaims)
	answer := map[string]any{"access_token": access, "refresh_token": p.grant(login), "token_type": "Bearer", "expires_in": TokenLife.Seconds()}
	if !p.state.NoRefreshedID || !r.Form.Has("refresh_token") {
		answer["id_token"] = p.Token(person, claims)
	}
	sendJSON(w, http.StatusOK, answer)
}

// Accept lets the userinfo endpoint take an access token as that of a person.
func (p *OpenID) Accept(token, person string) {
	p.With(func(*OpenIDState) { p.grants["Bearer "+token] = url.Values{"person": {person}} })
}

func (p *OpenID) serveUserinfo(w http.ResponseWriter, r *http.Request) {
	p.state.UserinfoCalls++
	person := p.grants[r.Header.Get("Authorization")].Get("person")
	if person == "" {
		sendJSON(w, http.StatusUnauthorized, map[string]any{"error": "invalid_token"})
		return
	}
	claims := map[string]any{"sub": person, "email": person + "@example.com", "email_verified": true}
	maps.Copy(claims, p.state.Userinfo)
	sendJSON(w, http.StatusOK, claims)
}

func sendJSON(w http.ResponseWriter, status int, value map[string]any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(value) // the client notices
}
