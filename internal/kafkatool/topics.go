package kafkatool

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/cli"
	"ottla/internal/client"
)

type topicsTool struct {
	*tool
	topic                     string
	configs                   []string
	newTopics                 client.NewTopics
	ifExists, excludeInternal bool
}

// topicAction is an action of kafka-topics with the options that it takes.
type topicAction struct {
	name       string
	run        func(context.Context, *kgo.Client) error
	needsTopic bool
	options    []string
}

func topics(app *cli.App) *cobra.Command {
	t := &topicsTool{tool: newTool(app, "kafka-topics", "topic")}
	actions := []topicAction{
		{"list", t.list, false, []string{"exclude-internal"}},
		{"describe", t.describe, false, []string{"exclude-internal", "if-exists"}},
		{"create", t.create, true, []string{"partitions", "replication-factor", "config", "if-not-exists"}},
		{"delete", t.delete, true, []string{"if-exists"}},
	}
	f := t.Flags()
	for _, a := range actions {
		f.Bool(a.name, false, a.name+" topics")
	}
	f.Func("topic", "`name` of a new topic, otherwise a regular expression", once(&t.topic))
	f.Int32Var(&t.newTopics.Partitions, "partitions", -1, "partitions of a new topic")
	f.Int16Var(&t.newTopics.ReplicationFactor, "replication-factor", -1, "replicas of each partition")
	f.StringArrayVar(&t.configs, "config", nil, "config `name=value` of a new topic (repeatable)")
	f.BoolVar(&t.newTopics.IfNotExists, "if-not-exists", false, "a topic that exists is no error")
	f.BoolVar(&t.ifExists, "if-exists", false, "a missing topic is no error")
	f.BoolVar(&t.excludeInternal, "exclude-internal", false, "leave out internal topics")
	t.RunE = func(*cobra.Command, []string) error {
		for _, a := range actions {
			if chosen, _ := f.GetBool(a.name); chosen { // defined above
				return t.run(a)
			}
		}
		return cli.Usagef("give one of --list, --describe, --create and --delete")
	}
	return t.Command
}

// once sets an option that must not be repeated, because only the last value would count.
func once(option *string) func(string) error {
	return func(value string) error {
		if *option != "" {
			return errors.New("give it only once")
		}
		*option = value
		return nil
	}
}

func (t *topicsTool) run(a topicAction) (err error) {
	if a.needsTopic && t.topic == "" {
		return cli.Usagef("--%s needs --topic", a.name)
	}
	allowed := append([]string{a.name, "topic", "bootstrap-server", "command-config"}, a.options...)
	t.Flags().Visit(func(f *pflag.Flag) {
		if !slices.Contains(allowed, f.Name) {
			err = t.unsupported("--" + f.Name + " with --" + a.name)
		}
	})
	if err != nil {
		return err
	}
	return t.request(adminTimeout, a.run)
}

// matching returns the topics of --topic, in which a comma separates alternatives.
func (t *topicsTool) matching(ctx context.Context, cl *kgo.Client, required bool) (names []string, err error) {
	pattern, err := regexp.Compile("^(?:" + strings.NewReplacer(",", "|", " ", "").Replace(t.topic) + ")$")
	if err != nil {
		return nil, cli.Usagef("--topic: %w", err)
	}
	all, err := client.ListTopics(ctx, cl, !t.excludeInternal)
	for _, topic := range all {
		if t.topic == "" || pattern.MatchString(topic.Name) {
			names = append(names, topic.Name)
		}
	}
	if err == nil && required && t.topic != "" && len(names) == 0 {
		err = fmt.Errorf("topic '%s' does not exist", t.topic)
	}
	return names, err
}

func (t *topicsTool) list(ctx context.Context, cl *kgo.Client) error {
	names, err := t.matching(ctx, cl, false)
	if err == nil {
		fmt.Fprintln(t.app.Out, strings.Join(names, "\n"))
	}
	return err
}

func (t *topicsTool) create(ctx context.Context, cl *kgo.Client) error {
	n := t.newTopics
	n.Names, n.Configs, n.Timeout = []string{t.topic}, map[string]string{}, adminTimeout
	for _, config := range t.configs {
		name, value, ok := strings.Cut(config, "=")
		if !ok {
			return cli.Usagef("--config %s is not name=value", config)
		}
		n.Configs[strings.TrimSpace(name)] = strings.TrimSpace(value)
	}
	results, err := client.CreateTopics(ctx, cl, n)
	for _, r := range results {
		if r.Created {
			fmt.Fprintf(t.app.Out, "Created topic %s.\n", r.Name)
		}
		err = errors.Join(err, topicError(r.Name, r.Error))
	}
	return err
}

func (t *topicsTool) delete(ctx context.Context, cl *kgo.Client) error {
	t.excludeInternal = true // a pattern must not take the offsets of all groups
	names, err := t.matching(ctx, cl, !t.ifExists)
	if len(names) == 0 {
		return err
	}
	problems, err := client.DeleteTopics(ctx, cl, names, false)
	for _, name := range names {
		err = errors.Join(err, topicError(name, problems[name]))
	}
	return err
}

func (t *topicsTool) describe(ctx context.Context, cl *kgo.Client) error {
	names, err := t.matching(ctx, cl, !t.ifExists)
	if len(names) == 0 {
		return err
	}
	described, err := client.DescribeTopics(ctx, cl, names)
	for _, topic := range described {
		if len(topic.Partitions) > 0 {
			writeTopic(t.app.Out, topic)
		}
		err = errors.Join(err, topicError(topic.Name, topic.Error))
	}
	return err
}

func topicError(name string, p *client.Problem) error {
	if p == nil {
		return nil
	}
	return fmt.Errorf("topic %s: %s", name, p.String())
}

func writeTopic(w io.Writer, t client.Topic) {
	var configs []string
	for _, name := range slices.Sorted(maps.Keys(t.Configs)) {
		configs = append(configs, name+"="+t.Configs[name])
	}
	fmt.Fprintf(w, "Topic: %s\tTopicId: %s\tPartitionCount: %d\tReplicationFactor: %d\tConfigs: %s\n",
		t.Name, t.ID, len(t.Partitions), len(t.Partitions[0].Replicas), strings.Join(configs, ","))
	ids := func(ids ...int32) string { return strings.ReplaceAll(strings.Trim(fmt.Sprint(ids), "[]"), " ", ",") }
	for _, p := range t.Partitions {
		leader := "none"
		if p.Leader >= 0 {
			leader = ids(p.Leader)
		}
		fmt.Fprintf(w, "\tTopic: %s\tPartition: %d\tLeader: %s\tReplicas: %s\tIsr: %s\n", t.Name, p.Partition, leader, ids(p.Replicas...), ids(p.ISR...))
	}
}
