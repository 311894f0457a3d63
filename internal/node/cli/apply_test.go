package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ottla/internal/cli"
	"ottla/internal/manifest"
)

func writeManifest(t *testing.T, dir, text, password string) string {
	t.Helper()
	for name, content := range map[string]string{"cluster.yaml": text, "password": password} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return filepath.Join(dir, "cluster.yaml")
}

// A restart follows the file, but undoes nothing at the cost of records.
func TestServeAppliesAFile(t *testing.T) {
	const text = `
topics: [{name: orders, partitions: 2, configs: {retention.ms: 1 day}}]
users: [{name: alice, passwordFile: password}]
acls: [{principal: alice, topic: orders, allow: [all]}]
schemas: [{subject: orders-value, versions: [{schema: '"string"'}]}]`
	dir, data := t.TempDir(), t.TempDir()
	session := func(password string, commands ...string) (output string) {
		n := startServe(t, "--data", data, "--apply", writeManifest(t, dir, text, password), "--set", "listeners=SASL_PLAINTEXT://127.0.0.1:0",
			"--set", "sasl.enabled.mechanisms=SCRAM-SHA-256", "--set", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")
		for _, command := range commands {
			code, out, errs := call(t, cli.Streams{}, strings.Fields(command+" -b "+n.Bootstrap+
				" -X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=SCRAM-SHA-256 -X sasl.username=alice -X sasl.password="+password)...)
			if output += out; code != 0 {
				t.Errorf("%s: %s", command, errs)
			}
		}
		_, log := n.stop()
		return output + log
	}
	got := session("first", "topic config orders --set retention.ms=30d", "topic add-partitions orders 3") + session("second", "topic config orders --overrides") + session("second")
	for _, want := range []string{"changes=4", "changes=1", "changes=0", "2592000000", "retention.ms stays", "partitions cannot be removed"} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in:\n%s", want, got)
		}
	}
}

func TestDevAppliesAFile(t *testing.T) {
	args := []string{"dev", "-n", "1", "--port", "0", "--set", "ottla.disk.reserve.bytes=0"}
	n := startCommand(t, append(args, "--apply", writeManifest(t, t.TempDir(), "topics: [{name: orders}]", ""))...)
	if _, out, errs := call(t, cli.Streams{}, "topic", "list", "-b", n.Bootstrap); !strings.Contains(out, "orders") {
		t.Error(out, errs)
	}
	for text, want := range map[string]string{"topic: []": "did you mean topics", "topics: [{name: a, replicationFactor: 2}]": "INVALID_REPLICATION_FACTOR"} {
		streams := cli.Streams{ReadFile: os.ReadFile, Env: []string{"OTTLA_APPLY=" + writeManifest(t, t.TempDir(), text, "")}}
		if code, _, errs := call(t, streams, append(args, "--set", "ottla.http.listener=none")...); code == 0 || !strings.Contains(errs, want) {
			t.Errorf("%s: exit %d, want %q in %s", text, code, want, errs)
		}
	}
}

func awaitOutput(t *testing.T, command, text string, present bool) {
	t.Helper()
	// Few calls: cobra keeps the commands of each, and TestPaceCollector needs a small heap.
	for tick, end := time.Tick(time.Second), time.Now().Add(2*time.Minute); ; <-tick {
		_, out, errs := call(t, cli.Streams{ReadFile: os.ReadFile}, strings.Fields(command)...)
		if out != "" && strings.Contains(out, text) == present {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("%s: want %q to be there: %v\n%s%s", command, text, present, out, errs)
		}
	}
}

func TestChangedFileNeedsNoRestart(t *testing.T) {
	const text = "{users: [{name: alice, passwordFile: password}], topics: [%s]}\n...\n"
	dir := t.TempDir()
	n := startServe(t, "--data", t.TempDir(), "--apply-watch", "--apply", writeManifest(t, dir, fmt.Sprintf(text, "{name: orders}"), "first"),
		"--set", "listeners=SASL_PLAINTEXT://127.0.0.1:0", "--set", "sasl.enabled.mechanisms=SCRAM-SHA-256")
	login := " -b " + n.Bootstrap + " -X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=SCRAM-SHA-256 -X sasl.username=alice -X sasl.password=second"
	writeManifest(t, dir, fmt.Sprintf(text, "{name: orders}"), "second")
	awaitOutput(t, "topic list"+login, "orders", true)

	file := writeManifest(t, dir, fmt.Sprintf(text, "{name: clicks}, {name: orders, configs: {retention.ms: 1 hour}}"), "second")
	awaitOutput(t, "cluster health"+login, "retention.ms stays", true)
	awaitOutput(t, "topic list"+login, "clicks", true)
	code, _, errs := call(t, cli.Streams{ReadFile: os.ReadFile}, strings.Fields("apply --unattended --execute -f "+file+login)...)
	if code == 0 || !strings.Contains(errs, "retention.ms stays") {
		t.Errorf("the command of the chart's job exits with %d: %s", code, errs)
	}
}

func TestNoPartOfAWatchedFileIsTaken(t *testing.T) {
	const text = "acls:\n- principal: alice\n  topic: orders\n  allow: [read]\n  host: 10.0.0.7\n..."
	for size := range len(text) + 1 {
		s := startManifest{lastPath: lastPath{file: "cluster.yaml"}, follows: true}
		s.streams.ReadFile = func(string) ([]byte, error) { return []byte(text[:size]), nil }
		s.load(manifest.ParseValidFiles)
		if taken := s.unreadable == nil && len(s.manifest.ACLs) > 0; taken != (size == len(text)) {
			t.Errorf("%q is taken: %t, %v", text[:size], taken, s.unreadable)
		}
	}
}

func TestBadFileStopsNoNodeThatHasData(t *testing.T) {
	dir, data := t.TempDir(), t.TempDir()
	startServe(t, "--data", data).stop()
	file := writeManifest(t, dir, "topics: [", "")
	n := startServe(t, "--data", data, "--apply", file)
	await := func(command, text string, present bool) {
		t.Helper()
		awaitOutput(t, command+" -b "+n.Bootstrap, text, present)
	}
	await("cluster health", "the whole file", true)

	writeManifest(t, dir, "topics: [{name: clicks, replicas: 1}, {name: orders}]", "")
	await("cluster health", "clicks: line 1: unknown field", true)
	await("topic list", "orders", true)

	writeManifest(t, dir, "topics: [{name: clicks}, {name: orders}]", "")
	await("apply --execute -f "+file, "Made 1", true)
	await("cluster health", "--apply", false)
}

func TestServeAppliesAFolder(t *testing.T) {
	const resource = "---\n{apiVersion: kafka.strimzi.io/v1, kind: KafkaTopic, metadata: {name: %s}}\n"
	dir, data := t.TempDir(), t.TempDir()
	session := func(names ...any) string {
		writeManifest(t, dir, fmt.Sprintf(strings.Repeat(resource, len(names)), names...), "")
		n := startServe(t, "--data", data, "--apply", "first.yaml", "--apply", dir)
		_, topics, _ := call(t, cli.Streams{}, "topic", "list", "-b", n.Bootstrap)
		_, log := n.stop()
		return topics + log
	}
	if err := os.WriteFile(filepath.Join(dir, "more.yaml"), []byte("topics: [{name: orders}]"), 0o600); err != nil {
		t.Fatal(err)
	}
	got := session("clicks") + session("orders", "views")
	for _, want := range []string{"changes=2 problems=0", "not read", "first.yaml", "changes=1 problems=1", "orders: it is also in", "\nviews"} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in:\n%s", want, got)
		}
	}
}
