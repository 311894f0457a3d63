package objstore

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"time"

	"ottla/internal/config"
	"ottla/internal/textfile"
	"ottla/internal/vfs"
)

// network has the connections of a Bucket.
type network struct {
	transport http.RoundTripper // through the proxy, if there is one
	// direct is for the metadata service: a proxy would see the key, or ask its own machine for one.
	direct *http.Transport
	open   context.Context // ends with close
	close  func()
}

func newNetwork(cfg config.Bucket, o Options) (*network, error) {
	direct, err := newTransport(cfg.CAFile, o)
	if err != nil {
		return nil, fmt.Errorf("ottla.bucket.ca.file: %w", err)
	}
	t := direct.Clone()
	open, cancel := context.WithCancel(context.Background())
	n := &network{transport: t, direct: direct, open: open, close: func() {
		cancel()
		t.CloseIdleConnections()
		direct.CloseIdleConnections()
	}}
	if u := cfg.Proxy(); u != nil {
		p := proxy{t, u.Host}
		t.Proxy, t.OnProxyConnectResponse, n.transport = http.ProxyURL(u), p.checkTunnel, p
	}
	return n, nil
}

func newTransport(caFile string, o Options) (*http.Transport, error) {
	t := &http.Transport{
		DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
			c, err := o.Dial(ctx, network, addr)
			if err != nil {
				return nil, err
			}
			return uploadConn{c}, nil
		},
		TLSClientConfig:     &tls.Config{},
		TLSHandshakeTimeout: StallTimeout,
		MaxIdleConnsPerHost: 64,
		IdleConnTimeout:     15 * time.Second, // before servers close them, which would fail a PUT
		DisableCompression:  true,
	}
	if caFile == "" {
		return t, nil
	}
	pem, err := vfs.ReadFile(o.FS, caFile)
	if err == nil {
		pem, err = textfile.Decode(pem)
	}
	if err != nil {
		return nil, err
	}
	t.TLSClientConfig.RootCAs = x509.NewCertPool()
	if !t.TLSClientConfig.RootCAs.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("%s has no certificate in PEM format", caFile)
	}
	return t, nil
}

var errProxy = errors.New("the proxy")

// proxy tells the failures of a proxy from those of the server behind it.
type proxy struct {
	transport *http.Transport
	host      string
}

func (p proxy) RoundTrip(r *http.Request) (*http.Response, error) {
	answer, err := p.transport.RoundTrip(r)
	if failed, ok := errors.AsType[*net.OpError](err); ok && failed.Op == "proxyconnect" {
		return nil, fmt.Errorf("%w %s cannot be reached: check ottla.bucket.proxy.url, and that it runs (%w)", errProxy, p.host, failed.Err)
	}
	if err == nil && answer.StatusCode == http.StatusProxyAuthRequired { // plain HTTP has no tunnel
		_ = answer.Body.Close()
		return nil, p.refusal(r.URL.Host, answer.StatusCode)
	}
	return answer, err
}

func (p proxy) checkTunnel(_ context.Context, _ *url.URL, connect *http.Request, answer *http.Response) error {
	if answer.StatusCode == http.StatusOK {
		return nil
	}
	return p.refusal(connect.Host, answer.StatusCode)
}

func (p proxy) refusal(target string, status int) error {
	remedy := "check that it allows and can reach this server"
	if status == http.StatusProxyAuthRequired {
		remedy = "correct user and password in ottla.bucket.proxy.url"
	}
	return fmt.Errorf("%w %s does not connect to %s: %s (it says: %d %s)", errProxy, p.host, target, remedy, status, http.StatusText(status))
}

// unanswered explains an error that is not an answer of the server at endpoint.
func unanswered(endpoint string, op Op, err error) error {
	request, isRequest := errors.AsType[*url.Error](err)
	if isRequest {
		err = request.Err // without the URL, which may have a token
	}
	_, isNetwork := errors.AsType[*net.OpError](err)
	switch {
	case errors.Is(err, errNoCredentials), errors.Is(err, errProxy), errors.Is(err, context.Canceled):
		return err
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		// These must not look like the end of the object.
		return fmt.Errorf("the answer of %s broke off: if that lasts, check the server and ottla.bucket.endpoint", endpoint)
	case !isRequest && !isNetwork:
		return err
	}
	remedy := "check ottla.bucket.endpoint, and that the server runs"
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		remedy = "name the authority of its certificate in ottla.bucket.ca.file, and a host of the certificate in ottla.bucket.endpoint"
	} else if op == OpPut {
		// A server that refuses a large body may close the connection before its reason is read.
		remedy += "; 'ottla bucket check' shows whether it refuses uploads"
	}
	return fmt.Errorf("no answer from %s: %s (%w)", endpoint, remedy, err)
}
