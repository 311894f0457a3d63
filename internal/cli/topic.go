package cli

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"ottla/internal/client"
)

// topic is the parent of the commands about topics.
func (a *App) topic() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "topic",
		Short: "List, create, describe, configure, extend, export, trim and delete topics",
		Args:  usageArgs(cobra.NoArgs),
		RunE:  needCommand,
		Example: example(`
ottla topic create orders -p 6
ottla topic describe orders`),
	}
	l := a.linkFlags(cmd.PersistentFlags())
	cmd.AddCommand(a.topicList(l), a.topicCreate(l), a.topicDescribe(l), a.topicDelete(l), a.topicConfig(l), a.topicAddPartitions(l), a.topicTrim(l), a.topicEraseKey(l),
		a.topicProducers(l), a.topicAlter(l), a.topicExport(l))
	return cmd
}

// needCommand is the action of a command that only has subcommands.
func needCommand(cmd *cobra.Command, _ []string) error {
	return usagef("%s needs a command", cmd.CommandPath())
}

// assignments reads "name=value" arguments of a flag.
func assignments(flag string, list []string) (map[string]string, error) {
	m, err := client.ParseConfigs(list)
	if err != nil {
		return nil, usagef("--%s %w", flag, err)
	}
	return m, nil
}

// parseReplicas reads "1:2,2:3": the brokers of partition 0, then of partition
// 1, as kafka-topics takes them.
func parseReplicas(text string) ([][]int32, error) {
	var all [][]int32
	for _, part := range strings.Split(text, ",") {
		var brokers []int32
		for _, b := range strings.Split(part, ":") {
			n, err := strconv.ParseInt(strings.TrimSpace(b), 10, 32)
			if err != nil || n < 0 {
				return nil, fmt.Errorf("%q is not a list of brokers such as 1:2,2:3", text)
			}
			brokers = append(brokers, int32(n))
		}
		all = append(all, brokers)
	}
	return all, nil
}

// list replaces nil with an empty slice, so that JSON prints [].
func list[T any](items []T) []T {
	if items == nil {
		return []T{}
	}
	return items
}
