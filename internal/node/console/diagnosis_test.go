package console

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestPagesShowClientsWithoutIDsAndCommits(t *testing.T) {
	t.Parallel()
	b := openConsole(t, map[string]string{"group.initial.rebalance.delay.ms": "0"})
	producer := b.client(kgo.ClientID("<i>checkout"), kgo.DisableIdempotentWrite(), kgo.AllowAutoTopicCreation())
	b.check(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr())
	consumer := b.client(kgo.ClientID("worker"), kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	records := consumer.PollFetches(t.Context()).Records()

	pages := b.expect("GET topic/clients?name=orders", 200, "checkout", "worker", "billing classic Stable unknown") +
		b.expect("GET topic/partitions?name=orders", 200, "topic_auto_created") +
		b.expect("GET clients", 200, "checkout", "worker") +
		b.expect("GET group?name=billing", 200, "[no_commits]", "LAG unknown", "member_joined")
	if strings.Contains(pages, "<i>") {
		t.Error("a client id is not escaped")
	}
	b.check(consumer.CommitRecords(t.Context(), records...))
	if page := b.expect("GET group?name=billing", 200, "![no_commits]"); !strings.Contains(page, "data-marks") {
		t.Error("the plot does not mark the rebalance")
	}
}
