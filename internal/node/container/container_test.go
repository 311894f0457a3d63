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
		others          error
	}{
		{"safe later", true, false, 2, nil}, {"never safe", true, true, 2, nil}, {"not ready", false, false, 1, nil},
		{"no node stays", true, false, 1, &net.DNSError{IsNotFound: true}}, {"DNS is silent", true, true, 2, &net.DNSError{IsTimeout: true}},
	} {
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
		err := AwaitStop(ctx, node.URL, func() error { return c.others })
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

func TestAwaitRoll(t *testing.T) {
	for states, allowed := range map[string]bool{"up up up": true, "up up down": true, "down down down": true, "down up up": false, "up down up": false, "down up down": false} {
		ctx, cancel := context.WithCancel(t.Context())
		var asks atomic.Int32
		nodes := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if asks.Add(1) > 3 {
				cancel()
			}
			if r.URL.Path != "/up/readyz" {
				http.Error(w, "no quorum", http.StatusServiceUnavailable)
			}
		}))
		var urls []string
		for state := range strings.FieldsSeq(states) {
			urls = append(urls, nodes.URL+"/"+state)
		}
		if err := AwaitRoll(ctx, urls); (err == nil) != allowed || err != nil && !strings.Contains(err.Error(), "/down is down: the node says: no quorum") {
			t.Errorf("%s: %v", states, err)
		}
		cancel()
		nodes.Close()
	}
}
