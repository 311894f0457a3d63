package container

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"syscall"
	"time"

	"ottla/internal/xsync"
)

// AwaitStop returns when the node with the HTTP listener at url may stop, or with the
// reason against it when ctx ends.
//
// It does not wait for a node that is not ready, which may need the restart. Nor does it
// wait once the host of url has no address: the whole cluster is being removed.
func AwaitStop(ctx context.Context, url string) error {
	// As the kubelet's probes, it sends nothing secret and verifies no certificate.
	cl := &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	var reason error
	for {
		err := get(ctx, cl, url+"/readyz?safe")
		if err == nil || servesNobody(get(ctx, cl, url+"/readyz")) {
			return nil
		}
		if reason == nil || ctx.Err() == nil {
			reason = err
		}
		if !xsync.Sleep(ctx, 500*time.Millisecond) {
			return reason
		}
	}
}

var errUnavailable = errors.New("the node says")

func servesNobody(readiness error) bool {
	lookup, ok := errors.AsType[*net.DNSError](readiness)
	return ok && lookup.IsNotFound || errors.Is(readiness, errUnavailable) || errors.Is(readiness, syscall.ECONNREFUSED)
}

func get(ctx context.Context, cl *http.Client, url string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	resp, err := cl.Do(req)
	if err != nil {
		return err
	}
	body, _ := io.ReadAll(io.LimitReader(resp.Body, 4<<10)) // the status decides
	_ = resp.Body.Close()
	switch resp.StatusCode {
	case http.StatusOK:
		return nil
	case http.StatusServiceUnavailable:
		return fmt.Errorf("%w: %s", errUnavailable, strings.TrimSpace(string(body)))
	}
	return fmt.Errorf("%s: %s", url, resp.Status)
}
