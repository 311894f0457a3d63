package console_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"ottla/internal/client"
	"ottla/internal/console"
	"ottla/internal/security"
	"ottla/internal/testkit/clienttest"
)

// response is a recorder that a live tail can use.
type response struct{ *httptest.ResponseRecorder }

func (response) SetWriteDeadline(time.Time) error { return nil }

// proxied asks by HTTP/1.0, as nginx does by default.
func proxied(ctx context.Context, h http.Handler, method, prefix, path string) response {
	w, r := response{httptest.NewRecorder()}, httptest.NewRequestWithContext(ctx, method, console.Path+path, nil)
	r.ProtoMinor = 0
	r.Header.Set("X-Forwarded-Prefix", prefix)
	h.ServeHTTP(w, r)
	return w
}

func getProxied(ctx context.Context, r *clienttest.Rig, path string) response {
	h := console.New(console.Options{Connect: func(console.User) client.Cluster { return r.Cluster }})
	return proxied(ctx, h, http.MethodGet, "/kafka", path)
}

func TestQuietTailPassesAProxy(t *testing.T) {
	clienttest.OnNodes(t, 1, func(r *clienttest.Rig) {
		r.Create("t", 1)
		ctx, cancel := context.WithTimeout(r.Context(), 40*time.Second)
		defer cancel()
		done := make(chan response)
		go func() { done <- getProxied(ctx, r, "tail?name=t") }()
		clienttest.Elapse(35 * time.Second)
		r.Write(r.Kafka, "t", 0, "k=v")
		got, want := <-done, regexp.MustCompile(`(: keep-alive\n\n){2}event: row\n.*"/kafka/console/download`)
		if got.Header().Get("X-Accel-Buffering") != "no" || !want.Match(got.Body.Bytes()) {
			r.Errorf("%v\n%s", got.Header(), got.Body)
		}
	})
}

func TestDownloadByHTTP10HasALength(t *testing.T) {
	clienttest.OnNodes(t, 1, func(r *clienttest.Rig) {
		r.Create("t", 2)
		r.Write(r.Kafka, "t", 0, "key-a=1", "key-b=22")
		r.Write(r.Kafka, "t", 1, "key-c=333")
		for query, want := range map[string]int{"": 3, "format=csv": 3, "table=csv": 3, "table=jsonl": 3, "key=b": 1, "key=none": 0} {
			got := getProxied(r.Context(), r, "download?name=t&offset=0&"+query)
			if got.Header().Get("Content-Length") != strconv.Itoa(got.Body.Len()) || strings.Count(got.Body.String(), "key-") != want {
				r.Errorf("%s: %v\n%s", query, got.Header(), got.Body)
			}
		}
	})
}

func TestParquetByHTTP10HasALength(t *testing.T) {
	clienttest.OnNodes(t, 1, func(r *clienttest.Rig) {
		const partitions = 300 // a pause for each would exceed the time of a download
		r.Create("t", partitions)
		for p := range int32(partitions) {
			r.Write(r.Kafka, "t", p, "k="+strconv.Itoa(int(p*p)))
		}
		got := getProxied(r.Context(), r, "download?name=t&offset=0&table=parquet")
		if got.Header().Get("Content-Length") != strconv.Itoa(got.Body.Len()) || !strings.HasSuffix(got.Body.String(), "PAR1") {
			r.Errorf("%v\n%.200q", got.Header(), got.Body)
		}
	})
}

func TestURLsOfPagesHaveThePrefix(t *testing.T) {
	clienttest.OnNodes(t, 1, func(r *clienttest.Rig) {
		r.Create("t", 1)
		r.Write(r.Kafka, "t", 0, `k=<a href="/console/x">`)
		for path, want := range map[string]string{"topics": `hx-get="/kafka/console/topics"`, "topic?name=t": `href=&#34;/console/x`} {
			if page := getProxied(r.Context(), r, path).Body.String(); strings.Contains(page, `"/console/`) || !strings.Contains(page, want) {
				r.Errorf("%s: %s", path, page)
			}
		}
	})
}

func TestRedirectsAndCookiesHaveThePrefix(t *testing.T) {
	h := console.New(console.Options{
		Login: func(context.Context, netip.Addr, string, string) (security.Identity, error) {
			return security.Identity{}, nil
		},
		Stamp: func(string) string { return "" },
	})
	for path, h := range map[string]http.Handler{"login": h, "logout": h, "": console.Home()} {
		for prefix, want := range map[string]string{"": "/console/", "/": "/console/", "/a/b.c/": "/a/b.c/console/"} {
			got := proxied(t.Context(), h, http.MethodPost, prefix, path).Header()
			if got.Get("Location") != want || path != "" && !strings.Contains(got.Get("Set-Cookie"), "Path="+want+";") {
				t.Errorf("%s below %q: %v", path, prefix, got)
			}
		}
		for _, prefix := range []string{"kafka", "//other.test", `/\other.test`, "/..", `/a"`, "/a;b", strings.Repeat("/a", 51)} {
			if got := proxied(t.Context(), h, http.MethodPost, prefix, path); got.Code != http.StatusBadRequest {
				t.Errorf("%s below %q: status %d", path, prefix, got.Code)
			}
		}
	}
}
