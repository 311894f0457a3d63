package cli

import (
	"slices"
	"strings"
)

// ChangingCommands returns the commands with which an operator may change a cluster.
func ChangingCommands() (names []string) {
	var others []string
	for _, reason := range []string{
		"it changes nothing in a cluster", "it prints what Kafka's tool of that name does", "it runs a server", "it is an ordinary producer or consumer",
	} {
		others = append(others, splitList(excusedCommands[reason])...)
	}
	for _, cmd := range allCommands() {
		if name := strings.TrimPrefix(cmd.CommandPath(), "ottla "); !cmd.HasSubCommands() && !slices.Contains(others, name) {
			names = append(names, name)
		}
	}
	return names
}
