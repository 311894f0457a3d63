package container

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/fstest"

	"ottla/internal/config"
)

func TestMounts(t *testing.T) {
	defaults, err := os.ReadFile("../../../docker/server.properties")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ files, env, want string }{
		{"", "", dataDir},
		{"/tmp/kafka-logs/meta.properties " + mountedFile, "", "/tmp/kafka-logs"},
		{"/tmp/kraft-combined-logs", "", "/tmp/kraft-combined-logs"},
		{"/tmp/kafka-logs " + dataDir + "/meta.properties", "", dataDir},
		{"/tmp/kafka-logs", "KAFKA_LOG_DIRS=/data", "/data"},
		{"", "KAFKA_LOG_DIR=/data", "/data"},
	} {
		root := fstest.MapFS{}
		for name := range strings.FieldsSeq(c.files) {
			root[name[1:]] = &fstest.MapFile{}
		}
		cfg, err := config.Load(config.Sources{Defaults: Defaults(root, string(defaults)), Env: []string{c.env}})
		if err != nil {
			t.Fatal(err)
		}
		if args := ServeArgs(root); cfg.LogDirs[0] != c.want || slices.Contains(args, mountedFile) != strings.Contains(c.files, mountedFile) {
			t.Errorf("%+v: log dirs %q, flags %q", c, cfg.LogDirs, args)
		}
	}
}

func TestAwaitStop(t *testing.T) {
	for _, c := range []struct {
		name            string
		ready, timesOut bool
		asks            int32
	}{{"safe later", true, false, 2}, {"never safe", true, true, 2}, {"not ready", false, false, 1}} {
		ctx, cancel := context.WithCancel(t.Context())
		var asks atomic.Int32
		node := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch safe := r.URL.Query().Has("safe"); {
			case safe && asks.Add(1) == 1, !c.ready:
				http.Error(w, "waiting for broker 2", http.StatusServiceUnavailable)
			case safe && c.timesOut:
				cancel()
				w.WriteHeader(http.StatusServiceUnavailable)
			}
		}))
		err := AwaitStop(ctx, node.URL)
		if asks.Load() != c.asks || (err != nil) != c.timesOut || err != nil && !strings.Contains(err.Error(), "broker 2") {
			t.Errorf("%s: %v after %d questions", c.name, err, asks.Load())
		}
		cancel()
		node.Close()
	}
	if !servesNobody(&net.DNSError{IsNotFound: true}) || servesNobody(&net.DNSError{IsTimeout: true}) {
		t.Error("only a name that is gone may end the wait")
	}
}
