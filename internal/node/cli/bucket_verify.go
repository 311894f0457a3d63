package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/spf13/cobra"

	"ottla/internal/backup/point"
	"ottla/internal/backup/restore"
	"ottla/internal/broker"
	"ottla/internal/cli"
	"ottla/internal/client/display"
)

func bucketVerify(app *cli.App) *cobra.Command {
	f, cluster := &serveFlags{}, ""
	cmd := &cobra.Command{
		Use:   "verify [URL]",
		Short: "Read all objects in a bucket, and name damaged, missing and foreign ones",
		Long: `Download and check all that the restore points need, and all other records of tiered
topics. The cluster may be running. Without points, a missing object shows only as a gap
between the offsets of others.

` + bucketURLHelp + `

Exit code 0: all is intact; 1: it is not, or could not be read; 2: invalid arguments.`,
		Args:    cli.UsageArgs(cobra.MaximumNArgs(1)),
		Example: "  ottla bucket verify -c server.properties",
		RunE: func(cmd *cobra.Command, args []string) error {
			bucket, closeBucket, err := openBucket(app, broker.OS, f, strings.Join(args, ""))
			if err != nil {
				return err
			}
			defer closeBucket()
			clusters, err := findClusters(cmd.Context(), bucket, cluster)
			if err != nil {
				return err
			}
			return verifyClusters(cmd.Context(), app, clusters)
		},
	}
	f.Add(cmd.Flags())
	clusterFlag(cmd, &cluster)
	return cmd
}

type verifiedCluster struct {
	Name string `json:"name"`
	*restore.Verified
	weakened // of the newest point that can be restored
}

func verifyClusters(ctx context.Context, app *cli.App, clusters []storedCluster) error {
	if len(clusters) == 0 {
		return errors.New(noCluster)
	}
	var results []verifiedCluster
	for _, c := range clusters {
		var done atomic.Int64
		stop := showProgress(app, func() string { return display.Size(done.Load()) + " verified" })
		v, err := restore.Verify(ctx, c.root, &done)
		stop()
		if err != nil {
			return fmt.Errorf("cluster %s: %w", c.Name, err)
		}
		newest, _ := point.ParseName(v.Newest)
		weak, err := c.weakenedAt(ctx, newest)
		if err != nil {
			return fmt.Errorf("cluster %s: %w", c.Name, err)
		}
		results = append(results, verifiedCluster{c.Name, v, weak})
	}
	intact := !slices.ContainsFunc(results, func(c verifiedCluster) bool { return len(c.Problems) > 0 })
	err := app.Print(map[string]any{"intact": intact, "clusters": results}, func(w io.Writer) {
		for _, c := range results {
			c.write(w)
		}
	})
	if err != nil || intact {
		return err
	}
	return cli.ErrItems
}

func (c verifiedCluster) write(w io.Writer) {
	fmt.Fprintf(w, "%s  read: %s, points: %d, extents and pages: %d, problems: %d\n", c.Name, display.Size(c.Bytes), c.Points, c.Objects, len(c.Problems))
	for _, problem := range c.Problems {
		fmt.Fprintf(w, "  %s\n", problem)
	}
	if len(c.Problems) > 0 {
		fmt.Fprintln(w, "  If the cluster is running, 'ottla bucket repair OBJECT…' makes it upload again what its disks still have.")
	}
	switch newest, some := point.ParseName(c.Newest); {
	case c.Restorable == c.Points:
	case some:
		fmt.Fprintf(w, "  %d of the points can be restored, the newest with --at %s\n", c.Restorable, pointTime(newest.Time))
	default:
		fmt.Fprintln(w, "  No point can be restored whole. 'ottla restore' can select topics with --only, or go past the faults with --allow-loss.")
	}
	writeWeakened(w, "  ", c.Stale, c.Warnings)
}
