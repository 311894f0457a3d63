package broker

import (
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/monitoring"
)

// TestMetricsOfClients: pushed metrics with different labels, and the accounts of
// quotas, are in both formats of /metrics.
func TestMetricsOfClients(t *testing.T) {
	t.Parallel()
	n, err := startWatched(t, "ottla.http.listener=127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	send := func(req kmsg.Request, opts ...kgo.Opt) {
		client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(n.Addr()), kgo.AllowAutoTopicCreation())...)
		if err == nil {
			t.Cleanup(client.Close)
			client.Produce(t.Context(), &kgo.Record{Topic: "t"}, nil) // starts its telemetry
			_, err = client.Request(t.Context(), req)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	send(&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeClientMetrics, ResourceName: "s",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "metrics", Value: new("*")}, {Name: "interval.ms", Value: new("100")}},
	}}}, kgo.DisableClientMetrics())
	send(&kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user"}}, Ops: []kmsg.AlterClientQuotasRequestEntryOp{{Key: "request_percentage", Value: 200}},
	}}}, kgo.UserMetricsFn(func() iter.Seq[kgo.Metric] {
		return slices.Values([]kgo.Metric{
			{Name: "own", Type: kgo.MetricTypeGauge, ValueInt: 7, Attrs: map[string]any{"x": "1"}},
			{Name: "own", Type: kgo.MetricTypeGauge, ValueFloat: 0.5, Attrs: map[string]any{"y": "1"}},
		})
	}))
	began := time.Now()
	for _, want := range []string{`metric="own",x="1"}:7`, `metric="own",y="1"}:0.5`, `quota="request_percentage",user="ANONYMOUS"}:200`} {
		for ; !strings.Contains(fmt.Sprint(scrape(t, n)), want); <-time.After(50 * time.Millisecond) {
			if time.Since(began) > time.Minute {
				t.Fatalf("no %s; clients: %v", want, n.handler.Telemetry.Clients())
			}
		}
	}
	registry := prometheus.NewRegistry()
	registry.MustRegister(&monitoring.Collector{Node: n.monitored.Load})
	if _, err := registry.Gather(); err != nil {
		t.Error(err)
	}
}
