package iceberg

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/signer"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"
)

const requestTimeout = time.Minute

// Login is the way to a catalog. At most one of its fields is set.
type Login struct {
	Token string
	OAuth *clientcredentials.Config
	SigV4 *SigV4
}

// SigV4 is the login of AWS.
type SigV4 struct {
	Service, Region string
	Key             func() (credentials.Value, error)
}

// Client returns a client for Connect. It follows no redirect, which would take the login along.
func (l Login) Client(base http.RoundTripper) *http.Client {
	plain := http.Client{
		Transport: base, Timeout: requestTimeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	client := plain
	switch {
	case l.Token != "":
		client.Transport = &bearerTransport{base: base, token: &oauth2.Token{AccessToken: l.Token}}
	case l.OAuth != nil:
		client.Transport = &bearerTransport{base: base, fetch: func(ctx context.Context) (*oauth2.Token, error) {
			return l.OAuth.Token(context.WithValue(ctx, oauth2.HTTPClient, &plain))
		}}
	case l.SigV4 != nil:
		client.Transport = signingTransport{l.SigV4, base}
	}
	return &client
}

// StatusTokenExpired is what some catalogs answer in place of 401.
const StatusTokenExpired = 419

// ErrNoToken means that the OAuth server has failed or refused.
var ErrNoToken = errors.New("the OAuth server gives no token")

// bearerTransport repeats a request once with a new token if the catalog refuses the old one,
// which it may do long before the expiry. A refused request has had no effect.
type bearerTransport struct {
	base  http.RoundTripper
	fetch func(context.Context) (*oauth2.Token, error) // nil for a fixed token

	mu    sync.Mutex
	token *oauth2.Token
}

func (b *bearerTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	if req.Header.Get("Authorization") != "" { // the token of a table
		return b.base.RoundTrip(req)
	}
	resp, err := b.send(req, false)
	if err != nil || b.fetch == nil || !refusesToken(resp.StatusCode) {
		return resp, err
	}
	_ = resp.Body.Close()
	return b.send(req, true)
}

func refusesToken(status int) bool {
	return status == http.StatusUnauthorized || status == http.StatusForbidden || status == StatusTokenExpired
}

func (b *bearerTransport) send(req *http.Request, renew bool) (*http.Response, error) {
	token, err := b.validToken(req.Context(), renew)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoToken, err)
	}
	req = req.Clone(req.Context())
	if req.Body, err = req.GetBody(); err != nil {
		return nil, err
	}
	token.SetAuthHeader(req)
	return b.base.RoundTrip(req)
}

func (b *bearerTransport) validToken(ctx context.Context, renew bool) (_ *oauth2.Token, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if renew || !b.token.Valid() {
		b.token, err = b.fetch(ctx)
	}
	return b.token, err
}

type signingTransport struct {
	*SigV4
	base http.RoundTripper
}

func (s signingTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	body, err := io.ReadAll(req.Body)
	if err := errors.Join(err, req.Body.Close()); err != nil {
		return nil, err
	}
	key, err := s.Key()
	if err != nil {
		return nil, err
	}
	signed, sum := req.Clone(req.Context()), sha256.Sum256(body)
	if len(body) > 0 {
		signed.Body = io.NopCloser(bytes.NewReader(body))
	}
	signed.Header.Set("X-Amz-Content-Sha256", hex.EncodeToString(sum[:]))
	// All services but S3 sign a path that is escaped twice. The prefix of S3 Tables is an escaped ARN.
	signed.URL.Path = req.URL.EscapedPath()
	signed = signer.SignV4WithServiceType(*signed, key.AccessKeyID, key.SecretAccessKey, key.SessionToken, s.Region, s.Service)
	signed.URL.Path = req.URL.Path
	return s.base.RoundTrip(signed)
}
