package manifest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"ottla/internal/testkit/textforms"
)

const strimzi = "apiVersion: kafka.strimzi.io/v1beta2\nkind: KafkaTopic\n"

func filesOf(texts ...string) (files []File) {
	for i, text := range texts {
		files = append(files, File{Name: fmt.Sprint(i+1, ".yaml"), Content: []byte(text)})
	}
	return files
}

func TestFormsOfKafkaTopics(t *testing.T) {
	const text = "---\n# Source: empty.yaml\n---\n" + strimzi + `metadata:
  name: a
  annotations:
    owner: zoë
spec:
  topicName: 007
  partitions: 2
  replicas: 3
  config:
    retention.ms: 9007199254740993
---
apiVersion: v1
kind: List
items:
- apiVersion: kafka.strimzi.io/v1
  kind: KafkaTopic
  metadata: {name: b, generation: 1, creationTimestamp: null, managedFields: [{fieldsV1: {}}]}
  spec:
    config:
  status: {topicName: b, conditions: [{type: Ready}]}
`
	textforms.Check(t, text, "[{007 2 3 map[retention.ms:9007199254740993]  } {b 0 0 map[]  }]", func(content []byte) (any, error) {
		m, err := ParseFiles(filesOf(string(content)), noSources)
		if err != nil {
			return nil, err
		}
		return m.Topics, nil
	})
}

func TestMistakesInKafkaTopics(t *testing.T) {
	const a = strimzi + "metadata: {name: a}\n"
	for text, want := range map[string]string{
		a + "spec: {partitons: 3}":                  "line 4: unknown field \"partitons\"; did you mean partitions",
		a + "spec: {replicas: 0}":                   "replicas must be a plain number",
		a + "spec: {topicName: }":                   "topicName must be one text",
		a + "spec: {topicName: __consumer_offsets}": "the cluster manages",
		a + "config: {retention.ms: -1}":            `unknown field "config"`,
		a + "status: {topicName: A}":                "cannot be renamed",
		a + "spec: {}\nspec: {}":                    "already defined",
		a + "spec: &s {config: *s}":                 "contains itself",
		a + "---\n" + a:                             "a: it is also in 1.yaml",
		a + "---\ntopics: []":                       "line 5: this document is not a Kubernetes resource",
		a + "---\n[":                                "yaml: line 5",
		a + "---\nkind: ConfigMap":                  `line 5: the kind "ConfigMap" is not read`,
		strimzi:                                     "name is missing",
		strimzi + "metadata: {name: a, spec: {}}":   `unknown field "spec"`,
		strimzi + "metadata: {name: a, annotations: {strimzi.io/managed: no}}": "must be true or false",
		"kind: KafkaUser": "users, acls and quotas",
		"{kind: KafkaTopic, apiVersion: example.com/v1}": "only one of kafka.strimzi.io",
		"{kind: List, items: []}":                        "no items",
		"&l {kind: List, items: [*l]}":                   `the kind "List" is not read`,
		"{kind: cluster, topics: []}":                    `unknown field "kind"`,
	} {
		if _, err := ParseFiles(filesOf(text), noSources); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

func TestEntryInTwoFiles(t *testing.T) {
	for _, text := range []string{
		"topics: [{name: a}]", "users: [{name: a}]", "quotas: [{user: a, limits: {}}]", "schemas: [{subject: a, versions: [{schema: b}]}]",
		"cluster: {configs: {a: 1}}", "cluster: {schemaCompatibility: FULL}",
	} {
		files := filesOf(text, text, text)
		if _, err := ParseFiles(files, noSources); !strings.Contains(fmt.Sprint(err), "it is also in 1.yaml") {
			t.Errorf("%s: %v", text, err)
		}
		m, err := ParseValidFiles(files, noSources)
		if err != nil || len(m.Topics)+len(m.Users)+len(m.Quotas)+len(m.Schemas)+len(m.Cluster.Configs)+len(m.Cluster.SchemaCompatibility) > 0 {
			t.Errorf("%s: a start would apply %+v, %v", text, m, err)
		}
	}
}

// Pruning works in a section that is empty, and not in one that is missing.
func TestFilesKeepEmptySections(t *testing.T) {
	m, err := ParseFiles(filesOf("topics: []", "{acls: [], keep: {users: []}}", strimzi+"metadata: {name: a}"), noSources)
	if err != nil || len(m.Topics) != 1 || m.ACLs == nil || m.Keep.Users == nil || m.Users != nil || m.Quotas != nil || m.Schemas != nil || m.Cluster.Configs != nil {
		t.Errorf("%+v, %v", m, err)
	}
}

// A start holds the topics, and the permissions, that depend on a bad entry of any file.
func TestStartKnowsTheBadEntriesOfAllFiles(t *testing.T) {
	m, err := ParseValidFiles(filesOf(
		strimzi+"metadata: {name: a}\nspec: {topicName: bad, confg: {}}", "topics: [{name: twice}, {name: good}]",
		"{topics: [{name: twice}], acls: [{principal: p, deny: [all]}]}",
	), noSources)
	if err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(m.TopicNames(), len(m.Topics), m.rejected.denials, m.rejected.acls); got != "[bad twice good] 1 [User:p] true" {
		t.Error(got)
	}
	if m, err = ParseValidFiles(filesOf("topics: []", "acls: ["), noSources); err != nil || !slices.Equal(m.rejected.denials, []string{"User:*"}) {
		t.Errorf("an unreadable file may have any denial: %+v, %v", m, err)
	}
}

func TestListsAndExponentsInKafkaTopics(t *testing.T) {
	m, err := ParseFiles(filesOf(strimzi+"metadata: {name: a}\nspec: {config: {cleanup.policy: [compact, delete], retention.ms: 2.592e+09, min.cleanable.dirty.ratio: 1e-1}}"), noSources)
	if err != nil || fmt.Sprint(m.Topics[0].Configs) != "map[cleanup.policy:compact,delete min.cleanable.dirty.ratio:1e-1 retention.ms:2592000000]" {
		t.Errorf("%+v, %v", m, err)
	}
}
