package rest

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"ottla/interop/clients"
	"ottla/interop/target"
)

func TestMain(m *testing.M) { os.Exit(target.Main(m)) }

const patience = 10 * time.Minute

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func start(t *testing.T) *target.Broker {
	b := target.Start(t, target.Options{Kind: target.Ottla, HTTP: true, Set: []string{"group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=1"}})
	if target.LoginAt(b.Addr) != nil {
		t.Skip("internal/rest tests logins")
	}
	return b
}

// send returns a successful response. It waits while the node starts.
func send(t *testing.T, method, url, format, body string) string {
	t.Helper()
	for tick, end := time.Tick(20*time.Millisecond), time.Now().Add(time.Minute); ; <-tick {
		r, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
		check(t, err)
		r.Header.Set("Content-Type", "application/vnd.kafka."+format+".v2+json")
		resp, err := http.DefaultClient.Do(r)
		check(t, err)
		text, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		check(t, err)
		if resp.StatusCode < http.StatusMultipleChoices {
			return string(text)
		}
		if resp.StatusCode != http.StatusServiceUnavailable || time.Now().After(end) {
			t.Fatalf("%s %s: %s", method, url, text)
		}
	}
}

func run(t *testing.T, dir string, c clients.Command, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, c.Argv[0], slices.Concat(c.Argv[1:], args)...)
	cmd.Dir, cmd.Env, cmd.Stderr = dir, append(os.Environ(), c.Env...), &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v\n%s%s", err, out, &stderr)
	}
	return string(out)
}

// TestSerializers: Confluent's serializers for Python and HTTP read each other's records.
func TestSerializers(t *testing.T) {
	python, b := clients.Python(t, "schemas.py"), start(t)
	const link = "message Link { string description = 1; string url = 2; }"
	languages := []struct{ topic, format, schema, url string }{
		{"avro", "avro", `{"type":"record","name":"Link","fields":[{"name":"description","type":"string"},{"name":"url","type":"string"}]}`, `{"string":"ü"}`},
		{"json", "jsonschema", `{"type":"object","title":"Link","required":["url"]}`, `"ü"`},
		{"protobuf", "protobuf", `syntax = "proto3"; ` + link, `"ü"`},
	}
	send(t, "PUT", b.HTTP+"/config/protobuf-value", "json", `{"compatibility":"NONE"}`) // Python's Link is nested
	for _, l := range languages {
		send(t, "POST", b.HTTP+"/topics/"+l.topic, l.format, fmt.Sprintf(`{"value_schema":%q,"records":[{"value":{"description":"http","url":"ü"}}]}`, l.schema))
	}
	if got := run(t, "", python, b.Addr, b.HTTP); got != "avro http\navro python\njson http\njson python\nprotobuf http\nprotobuf python\n" {
		t.Errorf("Python has read\n%s", got)
	}
	for _, l := range languages {
		group := b.HTTP + "/consumers/" + l.topic
		send(t, "POST", group, l.format, `{"name":"a","auto.offset.reset":"earliest","format":"`+l.format+`"}`)
		send(t, "POST", group+"/instances/a/subscription", l.format, `{"topics":["`+l.topic+`"]}`)
		got := send(t, "GET", group+"/instances/a/records?timeout=60000", l.format, "")
		if !strings.Contains(strings.ReplaceAll(got, `\u00fc`, "ü"), `"value":{"description":"python","url":`+l.url+"}") {
			t.Errorf("HTTP has read %s", got)
		}
	}
}

// TestSchemathesis sends valid and invalid requests made from the OpenAPI file, for
// resources that exist. No response may be a server error or differ from the file.
func TestSchemathesis(t *testing.T) {
	if !target.Long() {
		t.Skip("needs OTTLA_TEST=long")
	}
	program, b, dir := target.Installed(t, "schemathesis", "bin", "schemathesis"), start(t), t.TempDir()
	send(t, "POST", b.HTTP+"/topics/t", "json", `{"records":[{"value":1},{"key":"k"}]}`)
	for _, group := range []string{"g", "members"} {
		url := b.HTTP + "/consumers/" + group
		send(t, "POST", url, "json", `{"name":"a","auto.offset.reset":"earliest"}`)
		send(t, "POST", url+"/instances/a/subscription", "json", `{"topics":["t"]}`)
		send(t, "POST", url+"/instances/a/offsets", "json", `{"offsets":[{"topic":"t","partition":0,"offset":0}]}`)
	}
	var members struct {
		Data []struct {
			Cluster string `json:"cluster_id"`
			ID      string `json:"consumer_id"`
		}
	}
	check(t, json.Unmarshal([]byte(send(t, "GET", b.HTTP+"/v3/clusters", "json", "")), &members))
	check(t, json.Unmarshal([]byte(send(t, "GET", b.HTTP+"/v3/clusters/"+members.Data[0].Cluster+"/consumer-groups/g/consumers", "json", "")), &members))
	config, err := filepath.Abs("schemathesis.toml")
	check(t, err)
	c := clients.Command{Argv: []string{program}, Env: []string{"CLUSTER=" + members.Data[0].Cluster, "CONSUMER=" + members.Data[0].ID}}
	t.Log(run(t, dir, c, "--config-file", config, "run", b.HTTP+"/openapi.yaml", "--url", b.HTTP, "--seed", "1", "--max-examples", "15",
		"--phases", "coverage,fuzzing", "--max-redirects", "0", "--request-timeout", "90", "--suppress-health-check", "all", "--no-shrink", "--no-color",
		"--checks", "not_a_server_error,status_code_conformance,content_type_conformance,response_schema_conformance,unsupported_method"))
}
