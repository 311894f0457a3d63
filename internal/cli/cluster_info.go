package cli

import (
	"context"
	"fmt"
	"io"
	"net"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/client/display"
)

func (a *App) clusterInfo(l *link) *cobra.Command {
	return &cobra.Command{
		Use:     "info",
		Short:   "Show brokers, controller, quorum and features",
		Args:    usageArgs(cobra.NoArgs),
		Example: example("ottla cluster info -b localhost:9092"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return l.do(cmd, func(ctx context.Context, cl *kgo.Client) error {
				info, err := client.DescribeCluster(ctx, cl)
				if err != nil {
					return err
				}
				return a.Print(info, func(w io.Writer) { writeCluster(w, info) })
			})
		},
	}
}

func writeCluster(w io.Writer, c *client.ClusterInfo) {
	levels := map[string]string{}
	for name, level := range c.Features {
		levels[name] = strconv.Itoa(int(level))
	}
	fmt.Fprintf(w, "cluster     %s\n", c.ClusterID)
	fmt.Fprintf(w, "controller  %d\n", c.Controller)
	if q := c.Quorum; q != nil {
		fmt.Fprintf(w, "quorum      leader %d, epoch %d, voters %s, high watermark %d\n", q.Leader, q.LeaderEpoch, display.IDs(q.Voters), q.HighWatermark)
	}
	fmt.Fprintf(w, "topics      %d with %s\n", c.Topics, client.CountOf(c.Partitions, "partition"))
	for i, line := range display.Configs(levels) {
		if i == 0 {
			fmt.Fprintf(w, "features    %s\n", line)
		} else {
			fmt.Fprintf(w, "            %s\n", line)
		}
	}
	fmt.Fprintln(w)
	table := newTable("#BROKER", "ADDRESS", "RACK")
	for _, b := range c.Brokers {
		table.row(b.ID, net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))), deref(b.Rack))
	}
	table.write(w)
}
