package security

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptrace"
	"slices"
	"sync/atomic"
	"time"
)

// proxyTransport reaches an identity provider by the proxy that HTTPS_PROXY, HTTP_PROXY and NO_PROXY
// select. If the proxy does not connect, it goes directly: a node may have the variables for
// its bucket, and a provider in the company's own network.
type proxyTransport struct{ proxied, direct *http.Transport }

func newProxyTransport(env Env, trust *tls.Config) proxyTransport {
	direct := &http.Transport{DialContext: env.Dial, TLSClientConfig: trust, DisableKeepAlives: true, TLSHandshakeTimeout: fetchTimeout}
	proxied := direct.Clone()
	proxied.Proxy = http.ProxyFromEnvironment
	return proxyTransport{proxied, direct}
}

func (t proxyTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	proxy, _ := t.proxied.Proxy(r) // a variable that is no URL names no proxy
	if proxy == nil {
		return t.direct.RoundTrip(r)
	}
	resp, sent, failure := t.tryProxy(r)
	if sent {
		return resp, failure
	}
	var err error
	if r = r.Clone(r.Context()); r.GetBody != nil {
		r.Body, err = r.GetBody()
	}
	if err == nil {
		resp, err = t.direct.RoundTrip(r)
	}
	if err != nil {
		return nil, fmt.Errorf("by the proxy %s: %w; directly: %w", proxy.Host, failure, err)
	}
	return resp, nil
}

// proxyRefusals are how a proxy refuses a request without TLS, for which it makes no tunnel.
var proxyRefusals = []int{http.StatusForbidden, http.StatusProxyAuthRequired, http.StatusBadGateway, http.StatusServiceUnavailable}

// tryProxy tells whether the provider may have got the request. A refresh token must not be sent twice.
func (t proxyTransport) tryProxy(r *http.Request) (_ *http.Response, sent bool, _ error) {
	ctx, cancel := context.WithCancelCause(r.Context())
	limit := time.AfterFunc(fetchTimeout/2, func() { cancel(errors.New("no connection in time")) })
	defer limit.Stop()
	var connected atomic.Bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) {
		connected.Store(true)
		limit.Stop()
	}})
	resp, err := t.proxied.RoundTrip(r.WithContext(ctx))
	if err == nil && r.URL.Scheme == "http" && slices.Contains(proxyRefusals, resp.StatusCode) {
		return nil, false, errors.Join(errors.New(resp.Status), resp.Body.Close())
	}
	return resp, connected.Load(), err
}
