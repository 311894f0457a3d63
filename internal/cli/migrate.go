package cli

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/client/migration"
	"ottla/internal/health"
)

func (a *App) migrate() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "migrate",
		Short:   "Replace a cluster of Apache Kafka node by node, or go back",
		Args:    usageArgs(cobra.NoArgs),
		RunE:    needCommand,
		Example: example("ottla migrate check -b kafka1:9092"),
	}
	cmd.AddCommand(a.migrateCheck(a.linkFlags(cmd.PersistentFlags())))
	return cmd
}

func (a *App) migrateCheck(l *link) *cobra.Command {
	var to migration.Program
	cmd := &cobra.Command{
		Use:   "check",
		Short: "Tell which nodes run what, the obstacles, and the next safe step",
		Long: `Read a running cluster, and tell which nodes run what, the obstacles, and the next safe step.
It changes nothing. The exit code is 1 if no node should be stopped now.

It needs Describe and DescribeConfigs on the cluster and on all topics.`,
		Args:    usageArgs(cobra.NoArgs),
		Example: example("ottla migrate check -b kafka1:9092\nottla migrate check -b kafka1:9092 --to kafka"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if to != migration.Ottla && to != migration.Kafka {
				return usagef("--to %s: must be ottla or kafka", to)
			}
			return l.do(cmd, func(ctx context.Context, cl *kgo.Client) error {
				r, err := client.CheckMigration(ctx, cl, to)
				if err == nil {
					err = a.Print(r, func(w io.Writer) { writeMigration(w, r) })
				}
				if err == nil && len(r.Obstacles)+len(r.Waits) > 0 {
					return errItems
				}
				return err
			})
		},
	}
	cmd.Flags().StringVar((*string)(&to), "to", string(migration.Ottla), "the `program` that all nodes are to run: ottla or kafka")
	return cmd
}

func writeMigration(w io.Writer, r migration.Report) {
	table := newTable("#NODE", "ROLES", "RUNS", "ADDRESS")
	for _, n := range r.Nodes {
		roles := "broker,controller"
		if !n.Controller {
			roles = "broker"
		} else if !n.Broker {
			roles = "controller"
		}
		table.row(n.ID, roles, n.Program, n.Address)
	}
	table.write(w)
	fmt.Fprintln(w)
	writeFindings(w, "obstacle:", r.Obstacles)
	writeFindings(w, "wait:", r.Waits)
	writeFindings(w, "warning:", r.Warnings)
	fmt.Fprintln(w, "next:", r.Next.Message)
}

func writeFindings(w io.Writer, label string, findings []health.Finding) {
	for _, f := range findings {
		fmt.Fprintln(w, label, f)
	}
}
