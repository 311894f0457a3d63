package cli

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
)

// deletedOffset is the result of deleting one committed offset.
type deletedOffset struct {
	Topic     string          `json:"topic"`
	Partition int32           `json:"partition"`
	Deleted   bool            `json:"deleted"`
	Error     *client.Problem `json:"error,omitempty"`
}

func (a *App) groupDeleteOffsets(l *link) *cobra.Command {
	var topics []string
	var dryRun bool
	cmd := &cobra.Command{
		Use:               "delete-offsets GROUP --topic TOPIC",
		Short:             "Delete the committed offsets of a group for topics that no member reads",
		Args:              usageArgs(cobra.ExactArgs(1)),
		ValidArgsFunction: a.completeGroups(l, 1),
		Example:           example("ottla group delete-offsets billing --topic orders --topic payments:0,3"),
		RunE: func(cmd *cobra.Command, args []string) error {
			some, err := client.ParseTopics(topics)
			if err != nil {
				return usagef("--topic %w", err)
			}
			if len(some) == 0 {
				return usagef("--topic is missing")
			}
			return l.do(cmd, func(ctx context.Context, cl *kgo.Client) error {
				return a.deleteOffsets(ctx, cl, args[0], some, dryRun)
			})
		},
	}
	cmd.Flags().StringArrayVarP(&topics, "topic", "t", nil, "a topic, or `TOPIC:0,3` for some partitions (repeatable)")
	dryRunFlag(cmd, &dryRun)
	a.mustComplete(cmd, "topic", a.completeTopics(func() *link { return l }, 0))
	return cmd
}

func (a *App) deleteOffsets(ctx context.Context, cl *kgo.Client, group string, topics map[string][]int32, dryRun bool) error {
	groups, err := client.DescribeGroups(ctx, cl, []string{group})
	if err != nil {
		return err
	}
	share := groups[0].Type == client.ShareGroup
	committed, _, err := client.GroupOffsets(ctx, cl, group, share)
	if err != nil {
		return err
	}
	set := kadm.TopicsSet{}
	for topic, numbers := range topics {
		if share && numbers != nil {
			return usagef("a share group deletes only the offsets of whole topics")
		}
		if numbers == nil {
			for number := range committed[topic] {
				numbers = append(numbers, number)
			}
		}
		if len(numbers) == 0 {
			return fmt.Errorf("group %s has committed nothing for topic %s", group, topic)
		}
		for _, number := range numbers {
			if _, has := committed[topic][number]; !has {
				a.noteNoEffect(fmt.Sprintf("group %s has committed nothing for %s [%d], so no offset is deleted there", group, topic, number))
			}
		}
		set.Add(topic, numbers...)
	}
	a.Warn(client.Proposal{DeletedOffsets: map[string]kadm.TopicsSet{group: set}}.Warnings(ctx, cl))
	if dryRun {
		return a.printDryRun()
	}
	answer, err := client.DeleteOffsets(ctx, cl, group, share, set)
	if err != nil {
		return fmt.Errorf("group %s: %s", group, client.NewProblem(err, ""))
	}
	return a.printDeletedOffsets(answer, set)
}

func (a *App) printDeletedOffsets(answer kadm.DeleteOffsetsResponses, asked kadm.TopicsSet) error {
	failures := &items{app: a}
	offsets := []deletedOffset{}
	for _, t := range client.SortedPartitions(asked) {
		for _, number := range t.Partitions {
			err, ok := answer.Lookup(t.Topic, number)
			if !ok {
				err = kerr.UnknownServerError
			}
			d := deletedOffset{Topic: t.Topic, Partition: number, Deleted: err == nil, Error: client.NewProblem(err, "")}
			failures.check(fmt.Sprintf("%s [%d]", t.Topic, number), d.Error)
			offsets = append(offsets, d)
		}
	}
	result := struct {
		Offsets []deletedOffset `json:"offsets"`
	}{offsets}
	err := a.Print(result, func(w io.Writer) {
		for _, d := range slices.DeleteFunc(slices.Clone(offsets), func(d deletedOffset) bool { return !d.Deleted }) {
			fmt.Fprintf(w, "deleted the offset of %s [%d]\n", d.Topic, d.Partition)
		}
	})
	if err != nil {
		return err
	}
	return failures.result()
}
