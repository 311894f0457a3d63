package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client"
)

// listedClient is an instance of a client that uses telemetry (KIP-714).
type listedClient struct {
	Instance  string         `json:"instance"`
	ID        string         `json:"client_id"`
	Software  string         `json:"software"`
	Version   string         `json:"version"`
	Principal string         `json:"principal"`
	Address   string         `json:"address"`
	Broker    int32          `json:"broker"`
	Metrics   []clientMetric `json:"metrics,omitempty"`
}

type clientMetric struct {
	Name   string `json:"name"`
	Labels []struct {
		Name  string `json:"name"`
		Value string `json:"value"`
	} `json:"labels,omitempty"`
	Value float64 `json:"value"`
}

// clients is the parent of the commands about clients.
func (a *App) clients() *cobra.Command {
	cmd := &cobra.Command{
		Use: "client", Short: "List clients by their load, and subscribe to their metrics", Args: usageArgs(cobra.NoArgs), RunE: needCommand,
		Example: example("ottla client top\nottla client subscribe all\nottla client list\nottla client metrics billing"),
	}
	l := a.linkFlags(cmd.PersistentFlags())
	cmd.AddCommand(a.clientTop(l), a.clientSubscribe(l), &cobra.Command{
		Use: "unsubscribe NAME", Short: "Delete a subscription", Args: usageArgs(cobra.ExactArgs(1)),
		Example: example("ottla client unsubscribe all"),
		RunE:    func(cmd *cobra.Command, args []string) error { return a.subscribe(cmd, l, args[0], "deleted", nil) },
	}, &cobra.Command{
		Use: "list", Aliases: []string{"ls"}, Short: "List the clients that have asked for their subscriptions", Args: usageArgs(cobra.NoArgs),
		Example: example("ottla client list"),
		RunE:    func(cmd *cobra.Command, _ []string) error { return l.do(cmd, a.listClients) },
	}, &cobra.Command{
		Use: "metrics CLIENT", Short: "Show the last metrics of a client id or of one instance", Args: usageArgs(cobra.ExactArgs(1)),
		Example: example("ottla client metrics billing"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return l.do(cmd, func(ctx context.Context, cl *kgo.Client) error { return a.clientMetrics(ctx, cl, args[0]) })
		},
	})
	return cmd
}

func (a *App) clientSubscribe(l *link) *cobra.Command {
	cmd := &cobra.Command{
		Use: "subscribe NAME", Short: "Create or replace a subscription", Args: usageArgs(cobra.ExactArgs(1)),
		Long:    "Create or replace a subscription.\n\nA client that started while the cluster had no subscription at all must restart.",
		Example: example("ottla client subscribe producers --metrics org.apache.kafka.producer. --match client_id=billing"),
	}
	metrics := cmd.Flags().String("metrics", "*", "`prefixes` of the names of metrics, separated by commas; * is all")
	match := cmd.Flags().String("match", "", "only these clients: `selector=regex`,… with client_id, client_software_name, client_source_address and others")
	interval := new(time.Duration)
	cmd.Flags().Var(Duration(interval, 30*time.Second), "interval", "time between two pushes of a client")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return a.subscribe(cmd, l, args[0], "set", map[string]string{"metrics": *metrics, "match": *match, "interval.ms": strconv.FormatInt(interval.Milliseconds(), 10)})
	}
	return cmd
}

// subscribe replaces the configs of a subscription.
func (a *App) subscribe(cmd *cobra.Command, l *link, name, done string, configs map[string]string) error {
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeClientMetrics, ResourceName: name}
	for _, key := range []string{"metrics", "match", "interval.ms"} {
		change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Op: kmsg.IncrementalAlterConfigOpDelete}
		if value := configs[key]; value != "" {
			change.Op, change.Value = kmsg.IncrementalAlterConfigOpSet, &value
		}
		resource.Configs = append(resource.Configs, change)
	}
	return l.do(cmd, func(ctx context.Context, cl *kgo.Client) error {
		if configs == nil {
			if had, known := client.OwnConfigs(ctx, cl, resource.ResourceType, []string{name})[name]; known && len(had) == 0 {
				a.noteNoEffect("there is no subscription " + name + ", so none is deleted")
			}
		}
		resp, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}).RequestWith(ctx, cl)
		if err != nil {
			return err
		}
		for _, r := range resp.Resources {
			if p := client.NewProblem(kerr.ErrorForCode(r.ErrorCode), *cmp.Or(r.ErrorMessage, new(""))); p != nil {
				return fmt.Errorf("subscription %s: %s", name, p)
			}
		}
		return a.Print(map[string]any{"subscription": name, "configs": configs}, func(w io.Writer) { fmt.Fprintln(w, done, "subscription", name) })
	})
}

// askTelemetry reads the clients of a broker, or the metrics of an instance, from
// Ottla's read-only config resource.
func askTelemetry[T any](ctx context.Context, cl *kgo.Client, broker int32, instance string) (all []T, err error) {
	req := &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeClientMetrics, ResourceName: "ottla:clients/" + instance}}}
	resp, err := req.RequestWith(ctx, cl.Broker(int(broker)))
	if err != nil {
		return nil, err
	}
	for _, r := range resp.Resources {
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			return nil, client.FirstError(err)
		}
		for _, c := range r.Configs {
			var v T
			if c.Value == nil || json.Unmarshal([]byte(*c.Value), &v) != nil {
				return nil, fmt.Errorf("broker %d does not keep the metrics of clients: only Ottla does", broker)
			}
			all = append(all, v)
		}
	}
	return all, nil
}

func askClients(ctx context.Context, cl *kgo.Client) ([]listedClient, error) {
	brokers, err := kadm.NewClient(cl).ListBrokers(ctx)
	if err != nil {
		return nil, err
	}
	all := []listedClient{}
	for _, b := range brokers {
		some, err := askTelemetry[listedClient](ctx, cl, b.NodeID, "")
		if err != nil {
			return nil, err
		}
		for _, c := range some {
			c.Broker = b.NodeID
			all = append(all, c)
		}
	}
	slices.SortStableFunc(all, func(x, y listedClient) int {
		return cmp.Or(cmp.Compare(x.ID, y.ID), cmp.Compare(x.Instance, y.Instance))
	})
	return all, nil
}

func (a *App) listClients(ctx context.Context, cl *kgo.Client) error {
	all, err := askClients(ctx, cl)
	if err != nil {
		return err
	}
	if len(all) == 0 {
		a.Notef("clients report only while a subscription exists: see ottla client subscribe")
	}
	return a.Print(map[string]any{"clients": all}, func(w io.Writer) {
		table := newTable("CLIENT-ID", "INSTANCE", "SOFTWARE", "PRINCIPAL", "ADDRESS", "#BROKER")
		for _, c := range all {
			table.row(c.ID, c.Instance, c.Software+" "+c.Version, c.Principal, c.Address, c.Broker)
		}
		table.write(w)
	})
}

func (a *App) clientMetrics(ctx context.Context, cl *kgo.Client, name string) error {
	all, err := askClients(ctx, cl)
	if err != nil {
		return err
	}
	if all = slices.DeleteFunc(all, func(c listedClient) bool { return c.ID != name && c.Instance != name }); len(all) == 0 {
		return fmt.Errorf("no client %s has reported: see ottla client list", name)
	}
	table := newTable("INSTANCE", "METRIC", "LABELS", "#VALUE")
	for i := range all {
		c := &all[i]
		if c.Metrics, err = askTelemetry[clientMetric](ctx, cl, c.Broker, c.Instance); err != nil {
			return err
		}
		for _, m := range c.Metrics {
			var labels []string
			for _, l := range m.Labels {
				labels = append(labels, l.Name+"="+l.Value)
			}
			table.row(c.Instance, m.Name, strings.Join(labels, ","), strconv.FormatFloat(m.Value, 'g', 10, 64))
		}
	}
	return a.Print(map[string]any{"clients": all}, table.write)
}
