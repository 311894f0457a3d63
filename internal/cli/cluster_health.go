package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/client/display"
	"ottla/internal/config"
	"ottla/internal/dial"
	"ottla/internal/health"
	"ottla/internal/release"
	"ottla/internal/xsync"
)

// healthCheck is one run of cluster health.
type healthCheck struct {
	*link
	node  int32
	wait  bool
	limit time.Duration
	// client stays between checks: it knows other brokers when the given one stops.
	client *kgo.Client
}

const healthPause = 250 * time.Millisecond

func (a *App) clusterHealth(l *link) *cobra.Command {
	h := &healthCheck{link: l}
	cmd := &cobra.Command{
		Use:   "health",
		Short: "Tell whether a node may stop now, and why not",
		Long: `Check that all voters and replicas are in sync, so that you can stop any one node. The
command exits with 1 if they are not, if a running node does not answer, or if a node
refuses writes or clients, for example because its disk is full.

With --node, check only that you can stop that node. The other voters must form a majority,
and each of the node's partitions must keep a leader and min.insync.replicas. All other
running nodes must answer, but the node that you want to stop need not.

A risk that will not go away by itself, such as a topic with one replica, is only a warning.
The first line then says that a stop interrupts the service, but the command succeeds, because
waiting would not help. Read the warnings before you wipe a disk. Each finding ends with a code,
which you can look up in docs/findings.md.`,
		Args:    usageArgs(cobra.NoArgs),
		Example: example("ottla cluster health\nottla cluster health --node 2 --wait"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if h.node < 0 && cmd.Flags().Changed("node") {
				return usagef("--node %d is not a node id", h.node)
			}
			h.wait = h.wait || cmd.Flags().Changed("wait-timeout")
			report, err := h.run(cmd.Context())
			if err != nil {
				return err
			}
			return h.print(report)
		},
	}
	cmd.Flags().Int32Var(&h.node, "node", health.AnyNode, "ask only about the node with this `id`")
	cmd.Flags().BoolVar(&h.wait, "wait", false, "wait until the answer is yes")
	cmd.Flags().Var(Duration(&h.limit, 10*time.Minute), "wait-timeout", "wait, and begin no check after this `time`")
	return cmd
}

func (h *healthCheck) run(ctx context.Context) (health.Report, error) {
	defer func() {
		if h.client != nil {
			h.client.Close()
		}
	}()
	notes := waitNotes{app: h.app}
	for end := time.Now().Add(h.limit); ; {
		report, err := h.check(ctx)
		if err != nil || report.Err() == nil || !h.wait {
			return report, err
		}
		if time.Now().After(end) {
			h.app.Notef("ottla: gave up after %s (--wait-timeout)", config.FormatDuration(h.limit))
			return report, nil
		}
		notes.say("waiting: ", report.Err().Error())
		if !xsync.Sleep(ctx, healthPause) {
			return report, nil
		}
	}
}

// check returns an error only where waiting does not help.
func (h *healthCheck) check(ctx context.Context) (_ health.Report, err error) {
	if h.client == nil {
		h.client, err = h.connect(ctx, h.skipSilentBrokers()...)
	}
	var report health.Report
	for again, began := err == nil, time.Now(); again; {
		checking, cancel := context.WithTimeout(ctx, h.timeout)
		report, err = client.CheckHealth(checking, h.client, h.node)
		cancel()
		// A node has only a few seconds to answer, and a slow look-up of its name is not its fault.
		again = (err != nil || report.Err() != nil) && time.Since(began) < h.timeout && errors.Is(cutDial(h.client), dial.ErrNoAnswerYet)
	}
	if err != nil && !isUsage(err) && !isDenied(err) && !errors.As(err, new(*release.TooOldError)) {
		return health.Unknown(err), nil
	}
	return report, err
}

func (h *healthCheck) print(r health.Report) error {
	result := struct {
		Healthy bool  `json:"healthy"`
		MayStop bool  `json:"may_stop"`
		Node    int32 `json:"node"` // -1: any
		health.Report
	}{r.Err() == nil, r.Err() == nil && !r.Interrupts(), h.node, r}
	err := h.app.Print(result, func(w io.Writer) {
		fmt.Fprintln(w, verdictOf(r, h.node))
		if r.Bucket != nil {
			fmt.Fprintln(w, "bucket:", display.Bucket(r.Bucket))
		}
		writeFindings(w, "problem:", r.Problems)
		writeFindings(w, "warning:", r.Warnings)
		writeNodeStates(w, r.Nodes)
	})
	if err == nil && !result.Healthy {
		return errItems
	}
	return err
}

func verdictOf(r health.Report, node int32) string {
	switch whole := node == health.AnyNode; {
	case r.Err() != nil && whole:
		return "The cluster is not healthy."
	case r.Err() != nil:
		return fmt.Sprintf("Node %d may not stop.", node)
	case r.Interrupts() && whole:
		return "The cluster is healthy, but stopping a node interrupts its service."
	case r.Interrupts():
		return fmt.Sprintf("Node %d is in sync, but stopping it interrupts the cluster's service.", node)
	case whole:
		return "The cluster is healthy: any one node may stop."
	}
	return fmt.Sprintf("Node %d may stop.", node)
}

func writeNodeStates(w io.Writer, nodes []health.Node) {
	for _, n := range nodes {
		fmt.Fprintf(w, "node %d: %s", n.ID, n.State)
		if findings := n.Findings(); findings != "" {
			fmt.Fprintf(w, " (%s)", findings)
		}
		fmt.Fprintln(w)
	}
}
