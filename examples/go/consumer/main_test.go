package main

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/ottlatest"
)

func TestFailedOrderComesAgain(t *testing.T) {
	// A real broker on a free port. It stops when the test ends.
	cluster := ottlatest.Start(t, ottlatest.With(map[string]string{"group.initial.rebalance.delay.ms": "0"}))
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()

	producer, err := kgo.NewClient(kgo.SeedBrokers(cluster.Addrs()...), kgo.AllowAutoTopicCreation())
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	record := &kgo.Record{Topic: "orders", Value: []byte(`{"id":1,"customer":"customer-1","item":"tea"}`)}
	if err = producer.ProduceSync(ctx, record).FirstErr(); err != nil {
		t.Fatal(err)
	}

	errDown := errors.New("the database is down")
	err = consume(ctx, cluster.Addrs(), func(order) error { return errDown })
	if !errors.Is(err, errDown) {
		t.Fatalf("the first consumer returned %v, want %v", err, errDown)
	}

	var got order
	err = consume(ctx, cluster.Addrs(), func(o order) error {
		got = o
		stop()
		return nil
	})
	if want := (order{ID: 1, Customer: "customer-1", Item: "tea"}); !errors.Is(err, context.Canceled) || got != want {
		t.Errorf("the second consumer got %+v and returned %v, want %+v", got, err, want)
	}
}
