package main

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/ottlatest"
)

func TestRetriesAndDeadLetters(t *testing.T) {
	// A real broker on a free port. It stops when the test ends.
	cluster := ottlatest.Start(t, ottlatest.With(map[string]string{
		"errors.deadletterqueue.auto.create.topics.enable": "true",
		"offsets.topic.num.partitions":                     "1",
		"share.coordinator.state.topic.num.partitions":     "1",
	}))
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.Addrs()...), kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic("orders"))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	configure(ctx, t, client, map[string]string{
		"share.auto.offset.reset": "earliest", "share.delivery.count.limit": "3", "ottla.share.retry.backoff.ms": "20",
		"errors.deadletterqueue.topic.name": "dlq.orders", "errors.deadletterqueue.copy.record.enable": "true",
	})
	err = client.ProduceSync(ctx, kgo.StringRecord(`{"id":1}`), kgo.StringRecord("no JSON"), kgo.StringRecord(`{"id":2}`)).FirstErr()
	if err != nil {
		t.Fatal(err)
	}

	// Order 1 succeeds in its second delivery, and order 2 never.
	shipped, ended := make(chan int32, 10), make(chan error, 1)
	go func() {
		ended <- work(ctx, cluster.Addrs(), func(o order, delivery int32) error {
			if o.ID == 2 || delivery == 1 {
				return errors.New("the carrier is down")
			}
			shipped <- delivery
			return nil
		})
	}()
	reader, err := kgo.NewClient(kgo.SeedBrokers(cluster.Addrs()...), kgo.ConsumeTopics("dlq.orders"), kgo.MetadataMinAge(50*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	var letters []string
	for len(letters) < 2 && ctx.Err() == nil {
		for r := range reader.PollFetches(ctx).RecordsAll() {
			letters = append(letters, string(r.Value))
		}
	}
	if want := []string{"no JSON", `{"id":2}`}; !slices.Equal(letters, want) {
		t.Errorf("the dead letters are %q, want %q", letters, want)
	}
	select {
	case delivery := <-shipped:
		if delivery != 2 {
			t.Errorf("order 1 was shipped in delivery %d, want 2", delivery)
		}
	case <-ctx.Done():
		t.Error("order 1 was not shipped")
	}
	stop()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Errorf("the worker returned %v", err)
	}
}

func TestOrdersOfACustomerStayInSequence(t *testing.T) {
	cluster := ottlatest.Start(t, ottlatest.With(map[string]string{"offsets.topic.num.partitions": "1", "share.coordinator.state.topic.num.partitions": "1"}))
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.Addrs()...), kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic("orders"))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	configure(ctx, t, client, map[string]string{"share.auto.offset.reset": "earliest", "ottla.share.retry.backoff.ms": "20", "ottla.share.order": "key"})
	err = client.ProduceSync(ctx, kgo.KeyStringRecord("ann", `{"id":1}`), kgo.KeyStringRecord("ann", `{"id":2}`), kgo.KeyStringRecord("ann", `{"id":3}`)).FirstErr()
	if err != nil {
		t.Fatal(err)
	}

	// Three workers share the one partition. Order 1 fails twice.
	shipped := make(chan int, 10)
	var workers sync.WaitGroup
	for range 3 {
		workers.Go(func() {
			_ = work(ctx, cluster.Addrs(), func(o order, delivery int32) error { // it returns when ctx ends
				if o.ID == 1 && delivery < 3 {
					return errors.New("the carrier is down")
				}
				shipped <- o.ID
				return nil
			})
		})
	}
	for want := 1; want <= 3; want++ {
		select {
		case id := <-shipped:
			if id != want {
				t.Errorf("order %d was shipped, want order %d", id, want)
			}
		case <-ctx.Done():
			t.Errorf("order %d was not shipped", want)
		}
	}
	stop()
	workers.Wait()
}

// configure does what `ottla group config shipping --set` does.
func configure(ctx context.Context, t *testing.T, client *kgo.Client, configs map[string]string) {
	group := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "shipping"}
	for name, value := range configs {
		group.Configs = append(group.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value})
	}
	req := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{group}}
	resp, err := req.RequestWith(ctx, client)
	if err == nil {
		err = kerr.ErrorForCode(resp.Resources[0].ErrorCode)
	}
	if err != nil {
		t.Fatal(err)
	}
}
