package monitoring

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"google.golang.org/protobuf/encoding/protowire"

	"ottla/internal/clientmetrics"
	"ottla/internal/metadata"
	"ottla/internal/metrics"
	"ottla/internal/protocol"
	"ottla/internal/record"
)

// subscribed returns a receiver that wants all metrics.
func subscribed(t *testing.T) *clientmetrics.Receiver {
	t.Helper()
	img, delta, err := metadata.Empty().Apply([]metadata.Message{
		&metadata.ConfigRecord{ResourceType: metadata.ResourceClientMetrics, ResourceName: "s", Name: "metrics", Value: new("*")},
	}, 1, 1)
	if err != nil {
		t.Fatal(err)
	}
	r := clientmetrics.New(1<<20, record.NewCodecs(), func() time.Duration { return 0 }, rand.New(rand.NewPCG(1, 2)))
	r.Follow(img, delta)
	return r
}

// gauges returns a MetricsData of OpenTelemetry with n gauges that have long names.
func gauges(n int) (data []byte) {
	field := func(number protowire.Number, parts ...[]byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), slices.Concat(parts...))
	}
	point := protowire.AppendFixed64(protowire.AppendTag(nil, 4, protowire.Fixed64Type), 0)
	for i := range n {
		data = append(data, field(2, field(1, fmt.Appendf(nil, "%0250d", i)), field(5, field(1, point)))...)
	}
	return field(1, field(2, data))
}

// Clients cannot make a scrape large. Each pushed metric has its series or is counted as omitted.
func TestPushedMetricsAreBounded(t *testing.T) {
	const points, longestLine = 1000, 1000
	payload := gauges(points)
	for clients, omits := range map[int]bool{1: false, 10: true} {
		r := subscribed(t)
		for i := range clients {
			c := clientmetrics.Client{ID: fmt.Sprintf("%0250d", i)}
			sub := r.Get(c, metadata.UUID{})
			if code := r.Push(c, &kmsg.PushTelemetryRequest{ClientInstanceID: sub.ClientInstanceID, SubscriptionID: sub.SubscriptionID, Metrics: payload}); code != protocol.None {
				t.Fatal(code)
			}
		}
		_, text := get(testHandler(t, &Node{Metrics: new(metrics.Metrics), Telemetry: r}), "/metrics", "192.0.2.7:5")
		var series, size int
		for line := range strings.Lines(text) {
			if strings.HasPrefix(line, "ottla_client_metric{") {
				series, size = series+1, size+len(line)
			}
		}
		if left := omittedOf(t, text, "clients"); series < points || series+left != clients*points || left > 0 != omits || size > maxClientsBytes+longestLine {
			t.Errorf("%d clients: %d series in %d bytes, %d omitted", clients, series, size, left)
		}
	}
}
