package cli

import (
	"archive/zip"
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"path"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"ottla/ottlatest"
)

// operator runs commands, and matches "output exit N" with single spaces.
type operator struct {
	*testing.T
	streams Streams
}

func newOperator(t *testing.T, addrs ...string) *operator {
	return &operator{t, Streams{Env: []string{BootstrapEnv + "=" + strings.Join(addrs, ",")}}}
}

func (o *operator) try(line, want string) error {
	code, out, errs := run(o.T, o.streams, strings.Fields(line)...)
	if got := strings.Join(strings.Fields(fmt.Sprint(out, errs, "exit ", code)), " "); !regexp.MustCompile(want).MatchString(got) {
		return fmt.Errorf("%s: %s, want %s", line, got, want)
	}
	return nil
}

func (o *operator) want(line, want string) {
	o.Helper()
	if err := o.try(line, want); err != nil {
		o.Fatal(err)
	}
}

func (o *operator) await(line, want string) {
	o.Helper()
	if err := pollCluster(o.Context(), time.Minute, func() (bool, error) { return true, o.try(line, want) }); err != nil {
		o.Fatal(err)
	}
}

// noteWatcher interrupts a command when it has written a text.
type noteWatcher struct {
	text, seen string
	interrupt  func()
}

func (w *noteWatcher) Write(p []byte) (int, error) {
	if w.seen += string(p); strings.Contains(w.seen, w.text) {
		w.interrupt()
	}
	return len(p), nil
}

// wantNotes runs commands at the same time, each until it says what it waits for.
func (o *operator) wantNotes(notes map[string]string) {
	var all sync.WaitGroup
	for line, note := range notes {
		all.Go(func() {
			ctx, cancel := context.WithTimeout(o.Context(), time.Minute)
			defer cancel()
			w := &noteWatcher{text: note, interrupt: cancel}
			New(Streams{Env: o.streams.Env, In: strings.NewReader("x\n"), Out: io.Discard, Err: w}).Execute(ctx, strings.Fields(line))
			if !strings.Contains(w.seen, note) {
				o.Errorf("%s: %q, want %q", line, w.seen, note)
			}
		})
	}
	all.Wait()
}

func TestHealthAndWaitsWithABrokerDown(t *testing.T) {
	t.Parallel()
	cluster := ottlatest.Start(t, ottlatest.Nodes(3), ottlatest.With(map[string]string{
		"offsets.topic.replication.factor": "4",
		"broker.session.timeout.ms":        "30000", // on a busy machine only the killed broker may be fenced
	}))
	o := newOperator(t, cluster.Addrs()...)
	o.want("topic create pair --replica-assignment 3:1 -c min.insync.replicas=2", "exit 0")
	o.want("topic create _schemas --replica-assignment 3", "exit 0")
	o.await("cluster health", `is healthy, but stopping a node interrupts.* internal data \(_schemas\)\. Run 'ottla topic alter .* exit 0`)
	o.want("cluster health --node 7", `no node 7 \[check_failed\] exit 1`)
	o.want("quorum add 2", "voter already.* exit 0")
	o.want("quorum remove 2", "exit 0")
	o.await("cluster health --node 1", "only 2 of the 3 .* exit 1")
	for _, change := range []string{"add", "remove", "add"} {
		o.want("quorum "+change+" 2 --timeout 1m", "exit 0")
	}
	o.want("cluster health --node 3 --wait-timeout 1m --format json", `"healthy": true, "may_stop": false.* exit 0`)

	cluster.Kill(3)
	o.want("cluster health --node 1 --wait-timeout 1ms", "Node 1 may not stop.* gave up.* exit 1")
	o.await("cluster elect --unclean --execute", "_schemas 0 none none .*ELIGIBLE_LEADERS_NOT_AVAILABLE.* exit 1")
	o.wantNotes(map[string]string{
		"cluster health --wait":                   "waiting: the quorum waits for voter 3",
		"produce pair --timeout 3s":               "waiting for 2 replicas of pair [0] in sync",
		"consume _schemas -g g":                   "waiting for a leader of _schemas [0]",
		"consume none -g g":                       "waiting for the creation of topic none",
		"consume pair -g g":                       "offsets.topic.replication.factor",
		"quorum add 7":                            "waiting: node 7 is not an observer",
		"cluster reassign _schemas:0=1 --execute": "1 blocked, waiting for a leader of _schemas [0]",
	})
	o.await("cluster reassign --wait --timeout 150ms", "no move can continue without a leader.* exit 1")
	o.await("cluster elect --unclean", "_schemas 0 none 1 .* Nothing was changed.* exit 0")
	o.want("cluster elect --unclean --topic _schemas --execute", "_schemas 0 none 1 .* exit 0")
	o.await("cluster elect --unclean", "No partition")

	cluster.Restart(3)
	o.want("cluster health --node 1 --wait-timeout 1m", "exit 0")
	o.await("cluster health", `not healthy.* cannot create the internal topic __consumer_offsets.* \[internal_topic_refused\].* exit 1`)
	o.await("cluster elect -t pair --execute", "exit 0")
	o.await("cluster elect", "No partition")
}

// unzip returns the files of an archive, with profiles decompressed.
func unzip(t *testing.T, content []byte) map[string]string {
	archive, err := zip.NewReader(bytes.NewReader(content), int64(len(content)))
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{}
	for _, f := range archive.File {
		r, err := f.Open()
		if err == nil && strings.HasSuffix(f.Name, ".pprof") {
			r, err = gzip.NewReader(r)
		}
		if err == nil {
			content, err = io.ReadAll(r)
		}
		if err != nil {
			t.Fatal(f.Name, err)
		}
		files[path.Base(f.Name)] = string(content)
	}
	return files
}

func TestDebugBundle(t *testing.T) {
	t.Parallel()
	const secret = "hunter2"
	settings := map[string]string{
		"ottla.http.listener": "127.0.0.1:0", "ssl.key.password": secret, "delegation.token.secret.key": secret, "plugin.token": secret, secret: "",
		"sasl.oauthbearer.token.endpoint.url": "https://me:" + secret + "@idp.invalid/token?key=" + secret,
	}
	node := ottlatest.Start(t, ottlatest.Nodes(1), ottlatest.With(settings))
	var files map[string]string
	o := newOperator(t, node.Addr())
	o.streams.In = strings.NewReader(secret + "\n")
	o.streams.ReadFile = func(string) (file []byte, _ error) {
		for name, value := range settings {
			file = fmt.Appendf(file, "%s=%s\n", name, value)
		}
		return file, nil
	}
	o.streams.WriteFile = func(_ string, content []byte) error {
		files = unzip(t, content)
		for name, text := range files {
			if strings.Contains(text, secret) {
				t.Errorf("%s has the secret", name)
			}
		}
		return nil
	}
	o.want("produce orders -k "+secret+" -H h="+secret, "exit 0")
	bundle := "debug bundle -c file --cpu-profile 1s --http http://me:" + secret + "@" + node.HTTPAddr()
	o.want(bundle, " 0 not collected.* exit 0")
	for name, want := range map[string]string{
		"node.json": "idp.invalid", "broker-1.json": "idp.invalid", "partitions.json": "orders", "health.json": "one replica", "quorum.json": "voters",
		"metrics.txt": "kafka_server", "heap.pprof": "inuse_space", "cpu.pprof": "nanoseconds", "goroutines.txt": "broker", "safe.txt": "one replica",
	} {
		if !strings.Contains(files[name], want) {
			t.Errorf("%s lacks %s", name, want)
		}
	}
	node.Pause(1)
	o.want(bundle+" --timeout 200ms", "not collected: metadata.* exit 0")
	if files["node.json"] == "" || !strings.Contains(files["manifest.json"], "metadata, health") {
		t.Errorf("of a node that hangs: %s", files["manifest.json"])
	}
	node.Resume(1)
}

func TestMigrateCheck(t *testing.T) {
	t.Parallel()
	o := newOperator(t, ottlatest.Start(t).Addr())
	o.want("migrate check", `1 broker,controller ottla 127\S+ .*all nodes run Ottla. exit 0`)
	o.want("migrate check --to kafka", `next: Stop node 1. .* exit 0`)
	o.want("topic create t -c confluent.value.schema.validation=true", "exit 0")
	o.want("migrate check --to kafka", `obstacle: Apache Kafka does not have confluent.value.schema.validation \(t\).* exit 1`)
	o.want("migrate check --to java", "must be ottla or kafka.* exit 2")
}
