package config

import (
	"maps"
	"slices"
	"strings"
)

const rollbackPreface = `
## Keys that Apache Kafka lacks

The cluster stores these keys, so they outlast [the way back to Kafka](upgrading.md#before-you-go-back).

| unknown to | set on | keys |
|---|---|---|
`

// rollbackMarkdown lists the keys whose values the metadata can hold, and that some Kafka does not know.
func rollbackMarkdown() string {
	rows := map[string][]string{}
	for scope, entities := range map[Scope]string{ScopeBroker: "brokers", ScopeTopic: "topics", ScopeGroup: "groups"} {
		for _, k := range Keys(scope) {
			if lacking := k.unknownTo(); lacking != "" && (scope != ScopeBroker || k.Dynamic != ReadOnly) {
				row := "| " + lacking + " | " + entities + " | "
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

func (k *Key) unknownTo() string {
	switch {
	case k.Since44:
		return "Kafka before 4.4"
	case k.Extension || strings.HasPrefix(k.Name, "ottla."):
		return "any Kafka"
	}
	return ""
}
