// Command consumer reads the topic "orders" as a member of a group, until Ctrl-C.
package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/twmb/franz-go/pkg/kgo"
)

type order struct {
	ID       int    `json:"id"`
	Customer string `json:"customer"`
	Item     string `json:"item"`
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second Ctrl-C ends the program at once
	servers := cmp.Or(os.Getenv("BOOTSTRAP_SERVERS"), "localhost:9092")
	if err := consume(ctx, strings.Split(servers, ","), bill); !errors.Is(err, context.Canceled) {
		log.Fatal(err)
	}
}

// bill stands for your work. After a crash it may get an order a second time.
func bill(o order) error {
	_, err := fmt.Printf("billed order %d: %s for %s\n", o.ID, o.Item, o.Customer)
	return err
}

// consume calls process for each order, until ctx ends or an order fails.
func consume(ctx context.Context, servers []string, process func(order) error) error {
	client, err := kgo.NewClient(
		kgo.SeedBrokers(servers...),
		kgo.ConsumerGroup("billing-go"),
		kgo.ConsumeTopics("orders"),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), // where a new group begins
		kgo.DisableAutoCommit(),
		kgo.BlockRebalanceOnPoll(), // keep the partitions until their records are committed
	)
	if err != nil {
		return err
	}
	defer client.CloseAllowingRebalance() // leaves the group, so that others take over at once

	for {
		fetches := client.PollRecords(ctx, 100)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		fetches.EachError(func(_ string, partition int32, err error) {
			log.Printf("reading partition %d: %v", partition, err) // the client tries again
		})
		for r := range fetches.RecordsAll() {
			var o order
			if err := json.Unmarshal(r.Value, &o); err != nil {
				return fmt.Errorf("partition %d, offset %d is no order: %w", r.Partition, r.Offset, err)
			}
			if err := process(o); err != nil {
				return fmt.Errorf("order %d: %w", o.ID, err)
			}
		}
		// Commit after the work, so that a crash loses no order. Ctrl-C must not cancel this.
		if err := client.CommitUncommittedOffsets(context.WithoutCancel(ctx)); err != nil {
			log.Printf("not committed, so orders may come again: %v", err)
		}
		client.AllowRebalance()
	}
}
