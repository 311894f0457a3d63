package security

import (
	"cmp"
	"context"
	"crypto/rsa"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"

	"ottla/internal/textfile"
)

// keySet caches the public keys of an identity provider (RFC 7517).
//
//  1. Node.Run loads them at the start and after each refresh interval.
//  2. A token that no key verifies loads them at once, so a new key works at its
//     first use. All clients of a listener together cause one load per minRefresh.
//  3. After a failed load the old keys stay, also across a reload of the listener.
//     A valid token of a known key never waits.
type keySet struct {
	source *endpoint
	keys   atomic.Pointer[[]jose.JSONWebKey]

	turn          chan struct{} // a lock whose wait ends with a context
	tried, loaded time.Time
	skipped       string // the keys of the last warning
}

const (
	minRefresh = 10 * time.Second
	// minRSABits is required by RFC 7518, section 3.3.
	minRSABits = 2048
)

// try reports whether verifies accepts one of the keys (step 2).
func (k *keySet) try(ctx context.Context, verifies func(jose.JSONWebKey) bool) bool {
	known := k.keys.Load()
	if known != nil && slices.ContainsFunc(*known, verifies) {
		return true
	}
	// The load does not end with the client. Otherwise any client could spoil every
	// load by hanging up, and a withdrawn key would stay valid.
	k.refresh(context.WithoutCancel(ctx), ctx.Done(), 0)
	loaded := k.keys.Load()
	return loaded != known && slices.ContainsFunc(*loaded, verifies)
}

// refresh loads the keys if they are at least as old as age. giveUp ends the wait for
// another load.
func (k *keySet) refresh(ctx context.Context, giveUp <-chan struct{}, age time.Duration) {
	select {
	case k.turn <- struct{}{}:
		defer func() { <-k.turn }()
	case <-giveUp:
		return
	}
	env := &k.source.env
	if now := env.Now(); now.Sub(k.tried).Abs() < minRefresh || now.Sub(k.loaded).Abs() < age {
		return
	}
	err := k.load(ctx)
	if k.tried = env.Now(); err == nil {
		k.loaded = k.tried
	} else if ctx.Err() == nil {
		env.Log.Warn("cannot load the keys of sasl.oauthbearer.jwks.endpoint.url", "error", err)
	}
}

func (k *keySet) load(ctx context.Context) error {
	text, err := k.source.fetch(ctx, http.MethodGet, "", nil)
	if err != nil {
		return err
	}
	var set struct{ Keys []json.RawMessage }
	if json.Unmarshal(text, &set) != nil || set.Keys == nil {
		return errors.New("the content is not a JSON Web Key Set")
	}
	var keys []jose.JSONWebKey
	var skipped []string
	for _, raw := range set.Keys { // one key of an unknown type must not hide the others
		if key, err := parseKey(raw); err == nil {
			keys = append(keys, key)
		} else if !errors.Is(err, errOtherUse) {
			skipped = append(skipped, fmt.Sprintf("kid %.100q: %v", key.KeyID, err))
		}
	}
	before := k.skipped
	if k.skipped = strings.Join(skipped, "; "); k.skipped != before && k.skipped != "" {
		k.source.env.Log.Warn("keys of sasl.oauthbearer.jwks.endpoint.url are skipped", "keys", k.skipped)
	}
	k.keys.Store(&keys)
	if len(keys) == 0 { // the old keys are withdrawn all the same
		return errors.New("the key set has no public key for signatures: ECDSA, Ed25519, or RSA of at least 2048 bits")
	}
	return nil
}

var errOtherUse = errors.New("the key is not for signatures")

// parseKey is as lenient as Kafka: certificates and thumbprints do not count, numbers may
// be in any base64, and alg may name the type. The key has its id even after an error.
func parseKey(raw []byte) (key jose.JSONWebKey, err error) {
	var members map[string]any
	if err := json.Unmarshal(raw, &members); err != nil {
		return key, err
	}
	key.KeyID, _ = members["kid"].(string)
	use, _ := members["use"].(string)
	if operations, limited := members["key_ops"].([]any); cmp.Or(use, "sig") != "sig" || limited && !slices.Contains(operations, "verify") {
		return key, errOtherUse
	}
	for name, value := range members {
		switch text, _ := value.(string); {
		case strings.HasPrefix(name, "x5"), name == "alg" && members["kty"] == text:
			delete(members, name)
		case name == "n", name == "e", name == "x", name == "y":
			members[name] = strings.NewReplacer("=", "", "+", "-", "/", "_").Replace(text)
		}
	}
	raw, _ = json.Marshal(members) // it was JSON
	if err := key.UnmarshalJSON(raw); err != nil {
		return key, err
	}
	switch public, isRSA := key.Key.(*rsa.PublicKey); {
	case !key.IsPublic() || !key.Valid():
		return key, errors.New("not a public key")
	case isRSA && public.N.BitLen() < minRSABits:
		return key, fmt.Errorf("an RSA key needs %d bits", minRSABits)
	case key.Algorithm != "" && !slices.Contains(signatures, jose.SignatureAlgorithm(key.Algorithm)):
		return key, fmt.Errorf("alg %.20q is not an algorithm for signatures", key.Algorithm)
	}
	return key, nil
}

// endpoint is a URL of an identity provider, or a file in its place.
type endpoint struct {
	env       Env
	url, file string
	transport http.RoundTripper
}

// The limits of a request to an identity provider.
const (
	fetchTimeout  = 10 * time.Second
	maxFetchBytes = 1 << 20
	maxRedirects  = 5
)

// newEndpoint checks the URL of a key. As in Kafka, the ssl.* options of the login
// module say which authorities the provider's certificate may have. read reads
// those files.
func newEndpoint(key string, s Settings, options map[string]string, env Env, read readFile) (*endpoint, error) {
	u, err := url.Parse(s(key))
	switch {
	case err != nil:
		return nil, errors.New(key + " is not a URL")
	case u.Scheme == "file" && u.Path+u.Opaque != "":
		return &endpoint{env: env, file: cmp.Or(u.Path, u.Opaque)}, nil
	case u.Scheme == "https":
	case u.Scheme != "http":
		return nil, errors.New(key + " must be an https or a file URL")
	case !isLoopback(u.Hostname()) && !s.enabled("ottla.oauthbearer.allow.http"):
		return nil, errors.New(key + " is not protected against forgery: use https, or set ottla.oauthbearer.allow.http=true")
	}
	trust, err := clientTLS(SettingsOf(options), read, env.Now)
	if err != nil {
		return nil, fmt.Errorf("sasl.jaas.config: %w", err)
	}
	return &endpoint{env: env, url: s(key), transport: newProxyTransport(env, trust)}, nil
}

// checkRedirect lets a request for keys move to https, or within a host that was reached
// by http. A request with credentials stays where it was sent.
func checkRedirect(to *http.Request, via []*http.Request) error {
	from := via[len(via)-1]
	safe := to.URL.Scheme == "https" || from.URL.Scheme == "http" && to.URL.Hostname() == from.URL.Hostname()
	if !safe || from.Method != http.MethodGet || len(via) > maxRedirects {
		return errors.New("this redirect is not followed; configure the final URL")
	}
	return nil
}

func (e *endpoint) fetch(ctx context.Context, method, body string, headers map[string]string) ([]byte, error) {
	if e.file != "" {
		content, err := e.env.ReadFile(e.file)
		if err != nil {
			return nil, err
		}
		return textfile.Decode(content)
	}
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, e.url, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Accept", "application/json")
	for name, value := range headers {
		req.Header.Set(name, value)
	}
	resp, err := (&http.Client{Transport: e.transport, CheckRedirect: checkRedirect}).Do(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }() // it was only read
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s answers with status %d", req.URL.Host, resp.StatusCode)
	}
	return io.ReadAll(io.LimitReader(resp.Body, maxFetchBytes))
}
