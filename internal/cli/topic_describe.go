package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/client/display"
)

func (a *App) topicDescribe(l *link) *cobra.Command {
	var lso bool
	cmd := &cobra.Command{
		Use:   "describe TOPIC…",
		Short: "Show partitions, leaders, offsets and configs of topics",
		Long: `Show the configs and the partitions of topics. For each partition, the command shows which
broker leads it, which brokers store it, which of these are in sync (ISR), and at which
offsets its records start and end. It also lists the clients that write and read the topic.` + diagnosisHelp,
		Args:              usageArgs(cobra.MinimumNArgs(1)),
		ValidArgsFunction: a.completeTopics(func() *link { return l }, 0),
		Example:           example("ottla topic describe orders"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return l.do(cmd, func(ctx context.Context, cl *kgo.Client) error {
				return a.describeTopics(ctx, cl, args, lso)
			})
		},
	}
	cmd.Flags().BoolVar(&lso, "lso", false, "also show the open transactions and their clients; read_committed consumers wait at the oldest one")
	return cmd
}

func (a *App) describeTopics(ctx context.Context, cl *kgo.Client, names []string, lso bool) error {
	all, err := client.DescribeAllowed(ctx, cl, names)
	if err != nil {
		return err
	}
	var there []string
	for _, t := range all {
		if t.Error == nil {
			there = append(there, t.Name)
		}
	}
	var open []client.OpenTxn
	if lso && len(there) > 0 {
		if open, err = client.ListOpenTxns(ctx, cl, there); err != nil {
			return err
		}
	}
	failures := &items{app: a, names: client.TopicNames(ctx, cl)}
	for _, t := range all {
		failures.check("topic "+t.Name, t.Error)
	}
	client.Diagnoser{Client: cl}.Topics(ctx, all)
	result := struct {
		Topics []client.Topic   `json:"topics"`
		Open   []client.OpenTxn `json:"open_transactions,omitzero"`
	}{all, open}
	err = a.Print(result, func(w io.Writer) {
		for _, t := range all {
			if t.Error == nil {
				writeTopic(w, t)
			}
		}
		if lso {
			fmt.Fprintln(w, "\nopen transactions")
			writeOpenTxns(w, open)
		}
	})
	if err != nil {
		return err
	}
	for _, t := range all {
		a.explain("topic "+t.Name, len(all), func(w io.Writer) { explainTopic(w, t) })
	}
	return failures.result()
}

func explainTopic(w io.Writer, t client.Topic) {
	if t.ConfigsDenied {
		fmt.Fprintln(w, "\nThe configs are not shown, because you lack DescribeConfigs on the topic.")
	}
	writeTopicClients(w, t)
	writeDiagnosed(w, t.Diagnosed, t.Error)
}

func writeTopic(w io.Writer, t client.Topic) {
	fmt.Fprintf(w, "%s  id %s\n", t.Name, t.ID)
	for _, line := range display.Configs(t.Configs) {
		fmt.Fprintf(w, "  %s\n", line)
	}
	table := newTable("#PARTITION", "#LEADER", "#EPOCH", "REPLICAS", "ISR", "OFFLINE", "#START", "#END", "ERROR")
	for _, p := range t.Partitions {
		var failure string
		if p.Error != nil {
			failure = p.Error.Code
		}
		table.row(p.Partition, cmp.Or(unlessNegative(int64(p.Leader)), "none"), p.LeaderEpoch, display.IDs(p.Replicas), display.IDs(p.ISR), display.IDs(p.Offline),
			unlessNegative(p.StartOffset), unlessNegative(p.EndOffset), failure)
	}
	table.write(w)
	if t.Bucket != nil {
		writeTiers(w, t)
	}
	if t.DelayTarget() != "" {
		fmt.Fprintln(w)
		writeDelays(w, t)
	}
}

func writeTiers(w io.Writer, t client.Topic) {
	fmt.Fprintf(w, "\ntiered: %s\n", display.Bucket(t.Bucket))
	table := newTable("#PARTITION", "#LOCAL-START", "#REMOTE-END", "#LOCAL", "#REMOTE", "#UPLOAD-LAG", "ERROR")
	for _, p := range t.Partitions {
		if b := p.Bucket; b != nil && b.Unknown > 0 {
			table.row(p.Partition, b.LocalStart, "", display.Size(b.LocalBytes), "", "", b.Error)
		} else if b != nil {
			table.row(p.Partition, b.LocalStart, b.RemoteEnd, display.Size(b.LocalBytes), display.Size(b.RemoteBytes), display.UploadLag(b.BucketUse), b.Error)
		}
	}
	table.write(w)
}

func unlessNegative(n int64) string {
	if n < 0 {
		return ""
	}
	return strconv.FormatInt(n, 10)
}
