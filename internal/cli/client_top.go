package cli

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/client/display"
)

func (a *App) clientTop(l *link) *cobra.Command {
	return &cobra.Command{
		Use:   "top",
		Short: "List the clients of the cluster, the busiest first",
		Long: `List the clients of all brokers, the busiest first. Rates cover about the last minute.
OPEN counts a client's connections, and NEW/MIN those that it opens in a minute. A client
that has gone stays in the list for a while. THROTTLED is the part of the time for which
quotas have paused its connections.

Without Describe on the cluster, you see the clients and the denials of your own user.` + diagnosisHelp,
		Args:    usageArgs(cobra.NoArgs),
		Example: example("ottla client top"),
		RunE:    func(cmd *cobra.Command, _ []string) error { return l.do(cmd, a.listClientLoads) },
	}
}

func (a *App) listClientLoads(ctx context.Context, cl *kgo.Client) error {
	all, err := client.ListClients(ctx, cl)
	if err != nil {
		return err
	}
	table := newTable("CLIENT", "USER", "ADDRESS", "SOFTWARE", "#WRITES", "#READS", "#REQUESTS/S", "#THROTTLED", "#OPEN", "#NEW/MIN", "SEEN", "LAST-REFUSAL")
	for _, c := range all.Clients {
		table.row(c.ID, c.User, c.Address, c.Software, display.Rate(c.WriteRate), display.Rate(c.ReadRate), fmt.Sprintf("%.1f", c.RequestRate),
			display.Throttled(c.Throttled), c.Connections, fmt.Sprintf("%.0f", 60*c.ConnectRate), display.Ago(all.Now, c.LastSeen), display.Refusal(all.Now, c.Refusal))
	}
	if err := a.Print(all, table.writeEscaped); err != nil {
		return err
	}
	a.explain("clients", 1, func(w io.Writer) { writeDiagnosed(w, all.Diagnosed, nil) })
	return nil
}
