package ottlatest_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/ottlatest"
)

func TestNodesFail(t *testing.T) {
	cluster := ottlatest.Start(t, ottlatest.Nodes(3), ottlatest.With(map[string]string{"min.insync.replicas": "2"}))
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	connect := func(options ...kgo.Opt) *kgo.Client {
		client, err := kgo.NewClient(append(options, kgo.SeedBrokers(cluster.Addrs()...), kgo.AlwaysRetryEOF(), kgo.MetadataMinAge(50*time.Millisecond))...)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(client.Close)
		return client
	}
	client := connect(kgo.AllowAutoTopicCreation(), kgo.UnknownTopicRetries(-1))
	var want, got []string
	write := func(value string) {
		t.Helper()
		if err := client.ProduceSync(ctx, &kgo.Record{Topic: "t", Value: []byte(value)}).FirstErr(); err != nil {
			t.Fatalf("%s: %v", value, err)
		}
		want = append(want, value)
	}
	awaitFenced := func(id int32) {
		t.Helper()
		for tick := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-tick {
			resp, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, client.SeedBrokers()[2])
			if err == nil && !slices.ContainsFunc(resp.Brokers, func(b kmsg.MetadataResponseBroker) bool { return b.NodeID == id }) {
				return
			}
		}
		t.Fatalf("node %d is still listed", id)
	}
	write("healthy")
	cluster.Kill(1)
	awaitFenced(1)
	write("one killed")
	cluster.Restart(1)
	cluster.Pause(2)
	awaitFenced(2)
	cluster.Resume(2)
	write("resumed")
	cluster.Restart(1, 2, 3)
	for reader := connect(kgo.ConsumeTopics("t")); len(got) < len(want) && ctx.Err() == nil; {
		reader.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
	}
	if !slices.Equal(got, want) {
		t.Errorf("read %q, want %q", got, want)
	}
}
