package cli

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// folderWith returns a new folder. A content of "-> PATH" makes a link.
func folderWith(t *testing.T, files map[string]string) string {
	dir := t.TempDir()
	for name, content := range files {
		path := filepath.Join(dir, name)
		err := os.MkdirAll(filepath.Dir(path), 0o700)
		if target, isLink := strings.CutPrefix(content, "-> "); !isLink {
			err = errors.Join(err, os.WriteFile(path, []byte(content), 0o600))
		} else if err := os.Symlink(target, path); err != nil {
			t.Skip(err) // Windows needs a privilege
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func kafkaTopic(metadata, spec string) string {
	return fmt.Sprintf("---\napiVersion: kafka.strimzi.io/v1beta2\nkind: KafkaTopic\nmetadata: {%s}\nspec: {%s}\n", metadata, spec)
}

func TestApplySeveralFiles(t *testing.T) {
	t.Parallel()
	a := openCluster(t)
	dir := folderWith(t, map[string]string{
		"a.yaml":         "topics: [{name: a}]",
		"b.YML":          "{topics: [{name: b}], keep: {topics: [kept]}}",
		"team/c.yaml":    "{topics: [{name: c}], schemas: [{subject: c-value, versions: [{file: c.avsc}]}]}",
		"team/c.avsc":    `"string"`,
		"README.md":      "# Topics",
		".git/stale.yml": "topics: [{name: stale}]",
	})
	a.step("topic create kept old", "", 0, "")
	a.step("apply -f - -f "+filepath.Join(dir, "a.yaml"), "topics: [{name: d}]", 0, "^create topic d create topic a Nothing")
	a.step("apply --execute --prune -f "+dir+" -f "+filepath.Join(dir, "a.yaml"), "", 0, "^create topic a create topic b create topic c create schema c-value .* delete topic old .*Made 5 of 5 changes.$")

	// The topic of a file with a wrong ending must not be pruned.
	for _, name := range []string{"a.ymal", ".a.yaml"} {
		dir = folderWith(t, map[string]string{name: "topics: [{name: a}]", "b.yaml": "topics: [{name: b}]"})
		a.step("apply -f "+dir, "", 0, "not read.*"+name)
		a.step("apply --execute --prune -f "+dir, "", 2, "nothing is pruned.*"+name)
		a.step("apply --prune -f "+dir+" -f "+filepath.Join(dir, name), "", 0, "^delete topic c ")
	}
}

// The kubelet keeps the files in a hidden folder, and links to them.
func TestApplyAConfigMap(t *testing.T) {
	t.Parallel()
	dir := folderWith(t, map[string]string{
		"..2026_01_01/a.yaml": "topics: [{name: a}]", "..2026_01_01/team/b.yaml": "topics: [{name: b}]",
		"..data": "-> ..2026_01_01", "a.yaml": "-> ..data/a.yaml", "team": "-> ..data/team",
	})
	openCluster(t).step("apply --prune -f "+dir, "", 0, "^create topic a create topic b Nothing was changed. Add --execute to run this plan.$")
}

func TestApplyRefusesDoubtfulFolders(t *testing.T) {
	t.Parallel()
	const a = "topics: [{name: a}]"
	nowhere := applying{T: t, flags: " --execute --prune -b " + nobody}
	for want, files := range map[string]map[string]string{
		"has no file that ends in .yaml":           {"a.json": a},
		`2.yaml: topics: a: it is also in \S+1.ya`: {"1.yaml": a, "2.yaml": kafkaTopic("name: b", "topicName: a")},
		"2.yaml: the file is empty":                {"1.yaml": a, "2.yaml": ""},
		"2.yaml: the file has no section":          {"1.yaml": a, "2.yaml": "{}"},
		"team: no such file":                       {"1.yaml": a, "team": "-> gone"},
		"more than 16 folders deep":                {"loop": "-> ."},
	} {
		nowhere.step("apply -f "+folderWith(t, files), "", 2, want)
	}
	nowhere.step("apply -f - -f "+t.TempDir(), a, 2, "has no file")
	nowhere.step("apply -f - -f "+filepath.Join(t.TempDir(), "topcis"), a, 2, "topcis")
	nowhere.step("apply -f a.yaml b.yaml", "", 2, "write -f before b.yaml")
	nowhere.step("apply -f - --prune-prefix=", a, 2, "is empty")
	nowhere.step("apply -f - --prune-prefix --execute", a, 2, "needs a prefix")
	nowhere.step("apply -f - --prune-prefix a.,b.", a, 2, "repeat the flag")
	nowhere.step("apply -f - --prune-prefix a-*", a, 2, "without \\*")
}

func TestApplyKafkaTopics(t *testing.T) {
	t.Parallel()
	a := openCluster(t)
	a.step("topic create theirs old -c retention.ms=-1", "", 0, "")
	resources := kafkaTopic("name: orders, labels: {strimzi.io/cluster: blue}", "topicName: Orders_v1, partitions: 2, replicas: 1, config: {retention.ms: 7200000}") +
		kafkaTopic(`name: theirs, annotations: {strimzi.io/managed: "false"}`, "partitions: 9") +
		kafkaTopic(`name: later, labels: {strimzi.io/cluster: green}, annotations: {strimzi.io/pause-reconciliation: "true"}`, "")
	a.step(prune, resources, 0, "^create topic Orders_v1 partitions: 2 replicationFactor: 1 retention.ms: 2 hours delete topic old .*Made 2 of 2 .*"+
		"blue, green.* theirs is left as it is.* later is left as it is")
}

func TestPrefixOfAnotherFolderIsNotEmptied(t *testing.T) {
	t.Parallel()
	a := openCluster(t)
	a.step("topic create shop.x", "", 0, "")
	a.step(prune+" --prune-prefix shop.", "topics: [{name: other.y}]", 2, "none of the listed topics begins with shop.")
	a.step(prune+" --prune-prefix shop.", "topics: []", 0, "^delete topic shop.x")
}

func TestPruningADenialWarns(t *testing.T) {
	t.Parallel()
	a := securedCluster(t)
	a.step(execute, "acls: [{principal: eve, topic: shop.secret, deny: [read]}]", 0, "Made")
	a.step("apply -f - --prune --prune-prefix shop.", "acls: []", 0, "may give access")
}

func TestPruneByPrefix(t *testing.T) {
	t.Parallel()
	a := securedCluster(t)
	both := func(entry string) string {
		return "[" + strings.ReplaceAll(entry, "@", "kafka-") + ", " + strings.ReplaceAll(entry, "@", "other-") + "]\n"
	}
	const schema = `versions: [{schema: '"int"'}]`
	a.step(execute, "cluster: {configs: {log.retention.ms: unlimited}}\n"+
		"topics: "+both("{name: @old}, {name: @listed, configs: {retention.ms: unlimited}}")+
		"users: "+both("{name: @user, mechanisms: [SCRAM-SHA-256], passwordEnv: OTHER}")+
		"acls: "+both("{principal: kafka-user, topic: @old, allow: [read]}, {principal: @user, cluster: true, allow: [describe]}")+
		"quotas: "+both("{user: @user, clientId: kafka-app, limits: {request_percentage: 1}}, {clientId: @app, limits: {request_percentage: 1}}")+
		"schemas: "+both("{subject: @old, "+schema+"}, {subject: @listed, compatibility: FULL, "+schema+"}"), 0, "Made")
	less := "cluster: {configs: {}}\nusers: []\nacls: []\nquotas: []\ntopics: " + both("{name: @listed}") + "schemas: " + both("{subject: @listed, "+schema+"}")
	const limited = " --prune-prefix none- --prune-prefix kafka-"
	a.step(execute+limited, less, 0, "^Nothing to change. Not in the file, and kept: 8")
	if out := a.step(prune+limited, less, 0, "Made 8 of 8"); strings.Contains(out, "other-") || strings.Contains(out, "cluster") {
		t.Errorf("pruned outside the prefix:\n%s", out)
	}
}
