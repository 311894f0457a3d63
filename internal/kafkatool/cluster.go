package kafkatool

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/cli"
	"ottla/internal/client"
	"ottla/internal/release"
)

func brokerAPIVersions(app *cli.App) *cobra.Command {
	t := newTool(app, "kafka-broker-api-versions", "cluster info")
	t.RunE = func(*cobra.Command, []string) error {
		return t.request(0, func(ctx context.Context, cl *kgo.Client) error {
			meta, err := kadm.NewClient(cl).BrokerMetadata(ctx)
			for _, b := range meta.Brokers {
				rack := "null"
				if b.Rack != nil {
					rack = *b.Rack
				}
				fmt.Fprintf(app.Out, "%s:%d (id: %d rack: %s isFenced: false) -> %s\n", b.Host, b.Port, b.NodeID, rack, apiVersions(ctx, cl.Broker(int(b.NodeID))))
			}
			return err
		})
	}
	return t.Command
}

// apiVersions lists the APIs of a broker. As in Kafka, an error is only text: inside a
// container the advertised address often cannot be reached.
func apiVersions(ctx context.Context, broker *kgo.Broker) string {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "ottla", release.Number
	resp, err := req.RequestWith(ctx, broker)
	if err == nil {
		err = client.ErrorForCode(resp.ErrorCode, nil)
	}
	if err != nil {
		return "ERROR: " + client.Explain(err)
	}
	var lines []string
	for _, k := range resp.ApiKeys {
		from := ""
		if k.MinVersion < k.MaxVersion {
			from = fmt.Sprint(k.MinVersion, " to ")
		}
		lines = append(lines, fmt.Sprintf("\t%s(%d): %s%d [usable: %[4]d]", kmsg.NameForKey(k.ApiKey), k.ApiKey, from, k.MaxVersion))
	}
	return "(\n" + strings.Join(lines, ",\n") + "\n)"
}

func cluster(app *cli.App) *cobra.Command {
	t := newTool(app, "kafka-cluster cluster-id", "cluster", "config")
	t.ValidArgs = []string{"cluster-id"}
	t.RunE = func(*cobra.Command, []string) error {
		return t.request(adminTimeout, func(ctx context.Context, cl *kgo.Client) error {
			meta, err := kadm.NewClient(cl).BrokerMetadata(ctx)
			if err == nil {
				fmt.Fprintln(app.Out, "Cluster ID:", meta.Cluster)
			}
			return err
		})
	}
	return t.Command
}

func metadataQuorum(app *cli.App) *cobra.Command {
	t := newTool(app, "kafka-metadata-quorum describe --status", "quorum")
	t.ValidArgs = []string{"describe"}
	status := t.Flags().Bool("status", false, "print a summary of the quorum")
	t.RunE = func(*cobra.Command, []string) error {
		if !*status {
			return t.unsupported("describe without --status")
		}
		return t.request(adminTimeout, func(ctx context.Context, cl *kgo.Client) error {
			meta, err := kadm.NewClient(cl).BrokerMetadata(ctx)
			if err != nil {
				return err
			}
			q, err := client.DescribeQuorum(ctx, cl)
			if err == nil {
				writeQuorum(app.Out, meta.Cluster, q)
			}
			return err
		})
	}
	return t.Command
}

func writeQuorum(w io.Writer, clusterID string, q *client.Quorum) {
	var lag int64
	for _, v := range q.Voters {
		lag = max(lag, v.Lag)
	}
	for _, row := range [][2]any{
		{"ClusterId:", clusterID}, {"LeaderId:", q.Leader}, {"LeaderEpoch:", q.LeaderEpoch}, {"HighWatermark:", q.HighWatermark},
		{"MaxFollowerLag:", lag}, {"CurrentVoters:", replicasText(q.Voters)}, {"CurrentObservers:", replicasText(q.Observers)},
	} {
		fmt.Fprintf(w, "%-24s%v\n", row[0], row[1])
	}
}

func replicasText(replicas []client.QuorumReplica) string {
	var texts []string
	for _, r := range replicas {
		endpoints, _ := json.Marshal(r.Listeners) // strings always encode
		texts = append(texts, fmt.Sprintf(`{"id": %d, "directoryId": %q, "endpoints": %s}`, r.ID, r.DirectoryID, endpoints))
	}
	return "[" + strings.Join(texts, ", ") + "]"
}
