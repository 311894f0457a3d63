package client_test

import (
	"fmt"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"ottla/internal/client"
	"ottla/internal/facts"
	"ottla/internal/testkit/clienttest"
)

func TestFactsOfCluster(t *testing.T) {
	clienttest.OnNodes(t, 3, func(r *clienttest.Rig) {
		r.Create("t", 3, "retention.ms=5000")
		for id := range 3 { // two of these requests are forwarded to the controller
			topic := kmsg.CreateTopicsRequestTopic{Topic: fmt.Sprint("via-", id+1), NumPartitions: 1, ReplicationFactor: 1}
			r.Check(r.Kafka.Broker(id+1).Request(r.Context(), &kmsg.CreateTopicsRequest{TimeoutMillis: 5000, Topics: []kmsg.CreateTopicsRequestTopic{topic}}))
		}
		shop := r.NewClient(kgo.ClientID("shop"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		for partition := range int32(3) {
			r.Write(shop, "t", partition, "k=v")
		}
		shop.Close()
		old, err := r.Net.Host("museum").Dial(r.Context(), "tcp", "n1:9092")
		r.Check(old, err)
		defer old.Close()
		r.Check(old.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("old")).AppendRequest(nil, &kmsg.ProduceRequest{Version: 2}, 1)))
		io.Copy(io.Discard, old)
		clienttest.Elapse(10 * time.Second)

		report, err := client.AskFacts(r.Context(), r.Kafka, facts.Query{Topics: []string{"t", "via-1", "via-2", "via-3"}, Clients: true})
		r.Check(report, err)
		for name, topic := range report.Topics {
			want := []facts.Kind{facts.TopicCreated}
			if name == "t" {
				want = append(want, facts.RetentionByTime, facts.RetentionByTime, facts.RetentionByTime)
			}
			if !slices.EqualFunc(topic.Events, want, func(e facts.Event, k facts.Kind) bool { return e.Kind == k }) {
				r.Errorf("the events of %s are %+v", name, topic.Events)
			}
		}
		if topic := report.Topics["t"]; len(topic.Partitions) != 3 || len(topic.Readers) != 0 || len(topic.Writers) != 1 || topic.Writers[0].Bytes != 3*70 {
			r.Errorf("the topic is %+v", topic)
		}
		var clients []string
		for _, c := range report.Clients {
			clients = append(clients, fmt.Sprintf("%s %v %s", c.ID, c.Connections > 0, c.TooOld))
		}
		if want := []string{"shop false ", "kgo true ", "old false Produce v2"}; !slices.Equal(clients, want) {
			r.Errorf("the clients are %q, want %q", clients, want)
		}

		r.Hosts[3].Kill()
		clienttest.Elapse(time.Minute)
		if report, err = client.AskFacts(r.Context(), r.Kafka, facts.Query{}); err != nil || report == nil || !slices.Equal(report.Missing, []int32{3}) {
			r.Errorf("without broker 3: %+v, %v", report, err)
		}
		// Without tagged fields, a broker answers like one that does not know the query.
		if report, err = client.AskFacts(r.Context(), r.NewClient(kgo.MaxVersions(kversion.V2_3_0())), facts.Query{}); err != nil || report != nil {
			r.Errorf("without the tag: %+v, %v", report, err)
		}
	})
}
