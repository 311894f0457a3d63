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
	"sync"
	"syscall"
	"time"

	"ottla/internal/dial"
	"ottla/internal/xsync"
)

// prober, as the kubelet's probes, sends nothing secret and verifies no certificate.
func prober() *http.Client {
	transport := &http.Transport{DialContext: dial.System, DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	return &http.Client{Timeout: 10 * time.Second, Transport: transport}
}

// AwaitStop returns when the node with the HTTP listener at url may stop, or with the
// reason against it when ctx ends.
//
// It does not wait for a node that is not ready, which may need the restart. Nor does it
// wait once lookUpOthers finds no such name: then no node stays that could take over.
func AwaitStop(ctx context.Context, url string, lookUpOthers func() error) error {
	cl := prober()
	return await(ctx, func() error {
		err := get(ctx, cl, url+"/readyz?safe")
		if err == nil || servesNobody(get(ctx, cl, url+"/readyz")) || nameIsGone(lookUpOthers()) {
			return nil
		}
		return err
	})
}

// AwaitRoll returns when the nodes with these HTTP listeners may restart, the last one first.
// A roll waits for each node that it reaches. So the last nodes may be down: the roll may be their remedy.
func AwaitRoll(ctx context.Context, urls []string) error {
	cl := prober()
	return await(ctx, func() error {
		errs := make([]error, len(urls))
		var probes sync.WaitGroup
		for i, url := range urls {
			probes.Go(func() { errs[i] = get(ctx, cl, url+"/readyz") })
		}
		probes.Wait()
		for i := 1; i < len(urls); i++ {
			if errs[i] == nil && errs[i-1] != nil {
				return fmt.Errorf("a roll would stop a second node while %s is down: %w", urls[i-1], errs[i-1])
			}
		}
		return ctx.Err() // all probes fail after its end
	})
}

// await repeats check until it passes, and otherwise returns its last error from before the end of ctx.
func await(ctx context.Context, check func() error) (reason error) {
	for {
		err := check()
		if err == nil {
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
	return nameIsGone(readiness) || errors.Is(readiness, errUnavailable) || errors.Is(readiness, syscall.ECONNREFUSED)
}

func nameIsGone(err error) bool {
	lookup, ok := errors.AsType[*net.DNSError](err)
	return ok && lookup.IsNotFound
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
