package clientmetrics

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kmsg"
	"google.golang.org/protobuf/encoding/protowire"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/record"
)

func field(number protowire.Number, parts ...[]byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), slices.Concat(parts...))
}

// gauge is a MetricsData with one point. Several of them are one message too.
func gauge(name string, value float64, labels ...string) []byte {
	point := protowire.AppendFixed64(protowire.AppendTag(nil, 4, protowire.Fixed64Type), math.Float64bits(value))
	for pair := range slices.Chunk(labels, 2) {
		point = append(point, field(7, field(1, []byte(pair[0])), field(2, field(1, []byte(pair[1]))))...)
	}
	return field(1, field(2, field(2, field(1, []byte(name)), field(5, field(1, point)))))
}

func newReceiver(now *time.Duration, configs ...map[string]string) *Receiver {
	r := New(1<<20, record.NewCodecs(), func() time.Duration { return *now }, rand.New(rand.NewPCG(1, 2)))
	var all subscriptions
	for _, c := range configs {
		all = append(all, newSubscription(c))
	}
	r.subscriptions.Store(&all)
	return r
}

func TestProtocol(t *testing.T) {
	var now time.Duration
	r := newReceiver(&now, map[string]string{"metrics": "b., a."}, map[string]string{"metrics": "a.", "interval.ms": "1000", "match": "client_id=c.*"},
		map[string]string{"metrics": "*", "interval.ms": "100", "match": "client_id=c"})
	c := Client{ID: "client"}
	sub := r.Get(c, metadata.UUID{})
	if fmt.Sprint(sub.RequestedMetrics, sub.PushIntervalMillis) != "[a. b.] 1000" {
		t.Fatalf("%+v", sub)
	}
	type push = kmsg.PushTelemetryRequest
	bomb, _ := r.codecs.Compress(nil, record.Gzip, 1, make([]byte, r.MaxInflated()+1))
	payload := slices.Concat(gauge("a.x", 1, "node-id", "\xff", "client_id", "forged"), gauge("a.x", 1, "node.id", "?"), gauge("a.nan", math.NaN()), gauge("unwanted", 1))
	for i, step := range []struct {
		after time.Duration
		push  *push // nil: Get
		want  protocol.Code
	}{
		{0, nil, protocol.ThrottlingQuotaExceeded},
		{0, &push{Metrics: payload}, protocol.None},
		{0, &push{}, protocol.ThrottlingQuotaExceeded},
		{time.Second, &push{SubscriptionID: 1}, protocol.UnknownSubscriptionID},
		{0, nil, protocol.None},
		{0, &push{CompressionType: 9}, protocol.UnsupportedCompressionType},
		{time.Second, &push{Metrics: make([]byte, 1<<20+1)}, protocol.TelemetryTooLarge},
		{time.Second, &push{Metrics: bomb, CompressionType: 1}, protocol.TelemetryTooLarge},
		{time.Second, &push{Metrics: payload[:9]}, protocol.InvalidRecord},
		{0, &push{Terminating: true, SubscriptionID: 1}, protocol.UnknownSubscriptionID},
		{0, &push{Terminating: true}, protocol.None},
		{time.Second, &push{}, protocol.InvalidRequest},
	} {
		now += step.after
		var got protocol.Code
		if step.push == nil {
			got = protocol.Code(r.Get(c, sub.ClientInstanceID).ErrorCode)
		} else {
			step.push.ClientInstanceID, step.push.SubscriptionID = sub.ClientInstanceID, step.push.SubscriptionID+sub.SubscriptionID
			got = r.Push(c, step.push)
		}
		if got != step.want {
			t.Errorf("step %d: %v, want %v", i, got, step.want)
		}
	}
	if code := protocol.Code(r.Get(Client{Principal: "User:other"}, sub.ClientInstanceID).ErrorCode); code != protocol.InvalidRequest {
		t.Errorf("another principal: %v", code)
	}
	if got := fmt.Sprint(r.Clients()[0].Points); got != "[{a.x [{node_id ?}] 1}]" {
		t.Errorf("points: %s", got)
	}
	if now += 2 * time.Minute; len(r.Clients()) > 0 {
		t.Error("the client does not expire")
	}
}

func TestBounds(t *testing.T) {
	r := newReceiver(new(time.Duration), map[string]string{"metrics": "*"})
	var payload []byte
	for i := range maxPoints + 1 {
		payload = append(payload, gauge(fmt.Sprint(i, strings.Repeat("x", 300)), 1)...)
	}
	for range 50 {
		sub := r.Get(Client{}, metadata.UUID{})
		r.Push(Client{}, &kmsg.PushTelemetryRequest{ClientInstanceID: sub.ClientInstanceID, SubscriptionID: sub.SubscriptionID, Metrics: payload})
	}
	if all := r.Clients(); len(all) == 50 || len(all[0].Points) != maxPoints || r.kept > maxKept {
		t.Errorf("%d clients, %d points each, %d bytes", len(all), len(all[0].Points), r.kept)
	}
	for range maxClients {
		r.Get(Client{}, metadata.UUID{})
	}
	if len(r.Clients()) != maxClients || r.kept != 0 {
		t.Errorf("%d clients, %d bytes", len(r.Clients()), r.kept)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(gauge("a", 1, "k", "v"))
	f.Fuzz(func(t *testing.T, data []byte) {
		if points, _, _ := decode(data, func(string) bool { return true }); !utf8.ValidString(fmt.Sprint(points)) {
			t.Errorf("%v", points)
		}
	})
}
