package config

import (
	"maps"
	"slices"
	"strings"
)

const rollbackPreface = `
## Keys that older releases lack

The cluster stores these keys, so they outlast [a rollback](operations.md#upgrade-and-rollback). A release before the one in the
first column ignores them. Apache Kafka knows only those that are marked as its own, from 4.4 on.

| since | set on | keys |
|---|---|---|
`

// kafka44Release is the first release that knows the keys of Kafka 4.4.
const kafka44Release = "0.4.0"

// stored tells whether the metadata can hold a value of the key.
func (k *Key) stored() bool { return k.Scope != ScopeBroker || k.Dynamic != ReadOnly }

// rollbackMarkdown lists the stored keys by their release, the newest first.
func rollbackMarkdown() string {
	rows := map[string][]string{}
	for scope, entities := range map[Scope]string{ScopeBroker: "brokers", ScopeTopic: "topics", ScopeGroup: "groups"} {
		for _, k := range Keys(scope) {
			if k.Since44 && k.stored() {
				k.Since = kafka44Release + ", Kafka's own"
			}
			if row := "| " + k.Since + " | " + entities + " | "; k.Since != "" {
				rows[row] = append(rows[row], "`"+k.Name+"`")
			}
		}
	}
	var out strings.Builder
	for _, row := range slices.Backward(slices.Sorted(maps.Keys(rows))) {
		out.WriteString(row + strings.Join(rows[row], ", ") + " |\n")
	}
	return rollbackPreface + out.String()
}
