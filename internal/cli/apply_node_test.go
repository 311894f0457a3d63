package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"ottla/ottlatest"
)

// applying runs commands against one cluster.
type applying struct {
	*testing.T
	flags string
	env   []string
}

// step wants a pattern in the output, whose spaces are made single.
func (a applying) step(line, in string, wantCode int, want string) string {
	a.Helper()
	code, out, errs := run(a.T, Streams{In: strings.NewReader(in), Env: a.env, ReadFile: os.ReadFile}, strings.Fields(line+a.flags)...)
	if code != wantCode || !regexp.MustCompile(want).MatchString(strings.Join(strings.Fields(out+errs), " ")) {
		a.Errorf("%s with %s: exit %d, want %d and %s:\n%s%s", line, in, code, wantCode, want, out, errs)
	}
	return out
}

func securedCluster(t *testing.T) applying {
	c := ottlatest.Start(t, ottlatest.With(map[string]string{
		"listeners": "SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms": "SCRAM-SHA-256", "ottla.http.listener": "127.0.0.1:0",
		"ottla.bootstrap.scram": "SCRAM-SHA-256=[name=admin,password=p],SCRAM-SHA-256=[name=nodes,password=n]", "super.users": "User:admin;User:nodes",
		"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "connection.failed.authentication.delay.ms": "0",
	}))
	return applying{
		t, " -b " + c.Addr() + " -X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=SCRAM-SHA-256 -X sasl.username=admin -X sasl.password=p -X basic.auth.user.info=admin:p",
		[]string{RegistryEnv + "=http://" + c.HTTPAddr(), "BILLING_PASSWORD=hush", "OTHER=secret"},
	}
}

const (
	execute = "apply -f - --execute"
	prune   = execute + " --prune"
)

func TestApplyTheManual(t *testing.T) {
	t.Parallel()
	manual, _ := os.ReadFile("../../docs/apply.md")
	dir, a := t.TempDir(), securedCluster(t)
	file := filepath.Join(dir, "cluster.yaml")
	os.WriteFile(file, regexp.MustCompile("(?s)```yaml\r?\n(.*?)```").FindSubmatch(manual)[1], 0o600)
	os.WriteFile(filepath.Join(dir, "order.avsc"), []byte(`{"type":"record","name":"Order","fields":[]}`), 0o600)

	a.step("apply -f "+file, "", 0, "create topic orders partitions: 6 retention.ms: 30 days .* Nothing was changed")
	a.step("topic describe orders", "", 1, "UNKNOWN_TOPIC")
	a.step("apply --execute --format json -f "+file, "", 0, `"action": "create", "kind": "user", "name": "billing", [^}]* "done": true`)
	a.step("apply --execute --prune -f "+file, "", 0, `^Nothing to change.$`)
	a.step("quota list", "", 0, "billing .* 10485760")
	a.step(prune, a.step("export", "", 0, "retention.ms: 30 days"), 0, `^Nothing to change.$`)

	a.step(execute, "users: [{name: billing, passwordEnv: OTHER}]", 0, "^update user billing password Made 1")
	billing := applying{t, a.flags + " -X sasl.username=billing -X sasl.password=secret", a.env}
	if out := billing.step("export", "", 1, "the ACLs are left out.*AUTHORIZATION_FAILED"); regexp.MustCompile("acls:|users:|quotas:|topics:").MatchString(out) {
		t.Errorf("pruning by this export would delete:\n%s", out)
	}

	a.step(execute, `topics: [{name: new}, {name: orders, partitions: 2}, {name: customers, configs: {segment.bytes: 1}}]
users: [{name: nobody}]
acls: [{principal: a, topic: b, host: example, deny: [all]}]
quotas: [{user: a, limits: {speed: 1}}]
schemas: [{subject: orders-value, versions: [{schema: '"int"'}]}, {subject: b, versions: [{schema: '{"type":"nothing"}'}]}]`, 1, "(REFUSED.*){7}Made 0 of 8")
	a.step("topic describe new", "", 1, "UNKNOWN_TOPIC")

	a.step("topic create _tool connect-offsets", "", 0, "")
	less := "{cluster: {configs: {}}, topics: [{name: orders}], users: [], acls: [], schemas: [], keep: {topics: [connect-*]}}"
	a.step(execute, less, 0, "^Nothing to change. Not in the file, and kept: 9")
	a.step(prune, less, 0, "30 days -> the default WARNING: this may delete records update cluster .* delete topic customers WARNING")
	a.step("export", "", 0, `_tool .* connect-offsets .* orders .*users: - name: admin \S+ \S+ - name: nodes \S+ \S+ acls: \[\] quotas: - .* schemas: \[\]$`)
	a.step(prune, "quotas: []", 0, "^delete quota")
	a.step(execute, "{users: [{name: admin, passwordEnv: OTHER}], topics: [{name: last}]}", 0, "logged in as this user Made 2 of 2")
}

// An export rebuilds the state elsewhere, where versions get other numbers.
func TestExportToAnotherCluster(t *testing.T) {
	t.Parallel()
	from, to := securedCluster(t), securedCluster(t)
	from.step(execute, `
topics: [{name: "007", configs: {cleanup.policy: "compact, delete", preallocate: TRUE, min.cleanable.dirty.ratio: 1, retention.ms: unlimited}}]
acls:
- {principal: "User:CN=a, O=b", group: "g*", literal: true, allow: [read], deny: [describe-configs], host: 10.0.0.1}
- {principal: "*", group: "g**", allow: [read, read]}
- {principal: a, cluster: true, allow: [idempotent-write]}
quotas: [{user: <default>, clientId: "null", limits: {request_percentage: 0.5}}, {ip: <default>, limits: {connection_creation_rate: 1000}}]
schemas:
- subject: invoice
  versions: [{schema: 'syntax="proto3"; import "m"; message I { M m = 1; }', references: [{name: m, subject: a/money, version: 2}]}]
- subject: a/money
  versions: [{schema: 'syntax="proto3"; message M {}'}, {schema: 'syntax="proto3"; message M { int64 cents = 1; }'}]`, 0, "Made 10 of 10")
	from.step("schema delete a/money --version 1", "", 0, "")
	exported := from.step("export", "", 0, "version: 2")
	to.step(execute, exported, 0, "Made 9 of 9")
	to.step(prune, exported, 0, "^Nothing to change. ottla: topic 007: preallocate has no effect in Ottla$")
	if again := to.step("export", "", 0, ""); again != strings.ReplaceAll(exported, "version: 2", "version: 1") {
		t.Errorf("exported\n%s\nand then\n%s", exported, again)
	}
	to.step(prune, "schemas: []", 0, "^delete subject invoice delete subject a/money Made 2")
}

func TestApplyChangesReplicas(t *testing.T) {
	t.Parallel()
	a := applying{T: t, flags: " -b " + ottlatest.Start(t, ottlatest.Nodes(3)).Addr()}
	a.step(execute, "topics: [{name: orders, partitions: 1, replicationFactor: 1}]", 0, "Made 1")
	a.step("produce orders", "kept\n", 0, "")
	a.step(execute, "topics: [{name: orders, replicationFactor: 4}]", 1, "REFUSED")
	a.step(execute, "topics: [{name: orders, partitions: 2, replicationFactor: 3, configs: {min.insync.replicas: 2}}]", 0, "1 -> 3 .* min.insync.replicas.* 1 -> 2 .*Made 3")
	a.step("consume orders -p 0 -c 1", "", 0, "^kept")
}

func openCluster(t *testing.T) applying {
	c := ottlatest.Start(t, ottlatest.With(map[string]string{"ottla.http.listener": "127.0.0.1:0"}))
	return applying{t, " -b " + c.Addr(), []string{RegistryEnv + "=http://" + c.HTTPAddr(), "OTHER=secret"}}
}

func TestApplyExplains(t *testing.T) {
	t.Parallel()
	a := openCluster(t)
	const plan = "apply -f -"
	a.step(prune, "acls: []", 0, "^Nothing to change")
	a.step(plan, "acls: [{principal: a, topic: b, allow: [read]}]", 1, "set authorizer.class.name")
	a.step(plan, `topics: [{name: "a\e[2J\nb", configs: {"\e": x}}]`, 1, `^create topic a\\x1b\[2J\\nb [^\x1b]*$`)
	a.step(execute, "cluster: {configs: {retention.ms: 1 day}}", 1, "REFUSED: .*write log.retention.ms")
	a.step(plan, "cluster: {configs: {log.retension.ms: 1}}", 0, "do not know log.retension.ms")
	a.step(plan, "cluster: {configs: {log.retention.ms: 8 days, log.cleanup.policy: delete}}", 0, "8 days Nothing")
	a.step(plan, "cluster: {configs: {log.retention.ms: 6 days}}", 0, "may delete records")
	a.step(execute, "cluster: {configs: {ottla.retention.paused: true}}", 0, "true Made 1")
	a.step(plan, "cluster: {configs: {ottla.retention.paused: false}}", 0, "may delete records")
}

func TestPruneWithUnknownSuperUsers(t *testing.T) {
	t.Parallel()
	a := securedCluster(t)
	a.step(execute, `
users: [{name: ops, passwordEnv: OTHER}, {name: old, passwordEnv: OTHER}]
acls: [{principal: ops, cluster: true, allow: [alter]}, {principal: nodes, cluster: true, allow: [cluster-action]}]`, 0, "Made 4")
	a.step("apply -f - --prune", "acls: []", 0, `CLUSTER_ACTION \S+ WARNING: a broker`)
	ops := applying{t, a.flags + " -X sasl.username=ops -X sasl.password=secret", a.env}
	ops.step(prune, "users: []", 1, `delete user nodes \S+ \S+ REFUSED: .*keep`)
	ops.step(prune, "{users: [], keep: {users: [admin, nodes]}}", 0, "^delete user old .*Made 2 of 2")
}

func TestPruneKeepsReferencedSubjects(t *testing.T) {
	t.Parallel()
	a := openCluster(t)
	const top = `{subject: top, versions: [{schema: '["B"]', references: [{name: B, subject: b, version: 1}]}]}`
	a.step(execute, `
schemas:
- {subject: a, versions: [{schema: '{"type":"fixed","name":"A","size":1}'}]}
- {subject: b, versions: [{schema: '{"type":"record","name":"B","fields":[{"name":"a","type":"A"}]}', references: [{name: A, subject: a, version: 1}]}]}`, 0, "Made 2")
	a.step(prune, "schemas: ["+top+"]", 0, "Made 1 of 1")
	a.step(prune, "{schemas: [], keep: {subjects: [top]}}", 0, "^Nothing to change.$")
}

func TestExportOfAnIncompatibleHistory(t *testing.T) {
	t.Parallel()
	from, to := openCluster(t), openCluster(t)
	const history = `schemas: [{subject: a, %s versions: [{schema: '"int"'}, {schema: '"string"'}, {schema: '"bytes"'}]}]`
	from.step(execute, fmt.Sprintf(history, "compatibility: NONE,"), 0, "Made 4")
	from.step(prune, fmt.Sprintf(history, ""), 0, "NONE -> not set WARNING: .*other settings")
	exported := from.step("export", "", 0, "")
	to.step(execute, exported, 0, "Made 3 of 3")
	if again := to.step("export", "", 0, ""); again != exported || strings.Count(again, "unchecked") != 1 {
		t.Errorf("exported\n%s\nand then\n%s", exported, again)
	}
	to.step(execute, fmt.Sprintf(history, "compatibility: NONE,"), 0, "Made 1") // as a killed run leaves it
	to.step(execute, exported, 0, "NONE -> not set")

	registry, _ := sr.NewClient(sr.URLs(strings.TrimPrefix(from.env[0], RegistryEnv+"=")))
	if _, err := registry.CreateSchema(t.Context(), "b", sr.Schema{Schema: `"int"`, SchemaMetadata: &sr.SchemaMetadata{Properties: map[string]string{"a": "b"}}}); err != nil {
		t.Fatal(err)
	}
	from.step("export", "", 0, `rule sets of subject "b" are left out`)
}

func TestFirstACLOfTheCluster(t *testing.T) {
	t.Parallel()
	c := ottlatest.Start(t, ottlatest.With(map[string]string{
		"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found": "true",
	}))
	a := applying{T: t, flags: " -b " + c.Addr()}
	a.step("apply -f -", "acls: [{principal: a, cluster: true, allow: [describe]}]", 0, "closes it")
	a.step("apply -f -", "acls: [{principal: a, topic: b, allow: [describe]}]", 0, "this plan.$")
}
