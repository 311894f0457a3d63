package interop

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"ottla/interop/target"
)

// TestApplyOnKafka applies a file to Apache Kafka, and its export to Ottla.
func TestApplyOnKafka(t *testing.T) {
	const file = `
cluster: {configs: {message.max.bytes: 4 MiB}}
topics: [{name: orders, partitions: 2, configs: {retention.ms: 30 days, cleanup.policy: "compact, delete", min.cleanable.dirty.ratio: 1}}]
acls: [{principal: billing, group: billing-*, allow: [read], deny: [delete]}]
quotas: [{user: <default>, clientId: a, limits: {producer_byte_rate: 10 MiB}}, {ip: 10.0.0.1, limits: {connection_creation_rate: 5}}]`
	if target.LoginMechanism() != "" {
		t.Skip("the test has its own security settings")
	}
	set := []string{"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS"}
	kafka, own := target.Start(t, target.Options{Kind: target.Kafka, Set: set}), target.Start(t, target.Options{Kind: target.Ottla, Set: set})
	binary, _ := target.Binary()
	ottla := func(on *target.Broker, line, in, want string) string {
		t.Helper()
		var errs strings.Builder
		cmd := exec.CommandContext(t.Context(), binary, append(strings.Fields(line), "-b", on.Addr, "--timeout", "1m")...)
		cmd.Stdin, cmd.Stderr, cmd.Env = strings.NewReader(in), &errs, []string{"PASSWORD=hush"}
		out, err := cmd.Output()
		if err != nil || !strings.Contains(string(out)+errs.String(), want) {
			t.Fatalf("%s on %s: %v, want %q:\n%s%s", line, on.Kind, err, want, out, &errs)
		}
		return string(out)
	}
	const apply = "apply -f - --execute --prune"
	ottla(kafka, apply, file, "Made 6 of 6")
	ottla(kafka, apply, file, "Nothing to change")
	exported := ottla(kafka, "export", "", "the schemas are left out")
	ottla(own, apply, exported, "Made")
	ottla(own, "export", "", exported)

	old := strings.Repeat(fmt.Sprintf(`{"key":"k","payload":"v","ts":%d}`+"\n", time.Now().AddDate(0, 0, -10).UnixMilli()), 5)
	ottla(kafka, "produce orders -J", old, "")
	ottla(kafka, "topic config orders --dry-run --delete retention.ms", "", " B): they are older than retention.ms of 7 days")
	ottla(kafka, "topic config orders --dry-run --set retention.bytes=0", "", "orders will lose about 5 records")
	const defaults = "{cluster: {configs: {log.retention.ms: 1 day}}, topics: [{name: orders}]}"
	ottla(kafka, "apply -f - --prune", defaults, "older than retention.ms of 1 day")
	ottla(kafka, "apply -f -", "{cluster: {configs: {log.cleanup.policy: compact}}, topics: [{name: new}]}", "none, while the topics change")

	const user = "users: [{name: billing, passwordEnv: PASSWORD}]"
	ottla(kafka, apply, user, "create user billing")
	ottla(kafka, apply, user, "the password of billing was not compared")
	ottla(kafka, apply, "topics: [{name: orders, partitions: 3}]", "Made 2 of 2")
	ottla(kafka, apply, "{cluster: {configs: {}}, topics: [], users: [], acls: [], quotas: [], keep: {users: []}}", "Made 8 of 8")
	ottla(kafka, "export", "", "topics: []\nusers: []\nacls: []\nquotas: []\n")
}
