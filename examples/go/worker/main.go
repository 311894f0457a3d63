// Command worker ships the orders of the topic "orders" as a member of a share group, until Ctrl-C.
// The group's configs say how long a failed order waits, and where it goes in the end.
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
	if err := work(ctx, strings.Split(servers, ","), ship); !errors.Is(err, context.Canceled) {
		log.Fatal(err)
	}
}

// ship stands for your work. It may get an order again that it has finished.
func ship(o order, delivery int32) error {
	if o.Item == "milk" && delivery < 3 {
		return errors.New("no milk in stock")
	}
	_, err := fmt.Printf("shipped order %d: %s for %s\n", o.ID, o.Item, o.Customer)
	return err
}

// work calls process for each order, until ctx ends.
func work(ctx context.Context, servers []string, process func(o order, delivery int32) error) error {
	client, err := kgo.NewClient(
		kgo.SeedBrokers(servers...),
		kgo.ShareGroup("shipping"),
		kgo.ConsumeTopics("orders"),
		kgo.ShareMaxRecords(10), // few enough to finish before their locks expire
		kgo.ShareMaxRecordsStrict(),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			if err := results.Error(); err != nil {
				log.Printf("not acknowledged, so orders may come again: %v", err)
			}
		}),
	)
	if err != nil {
		return err
	}
	defer client.Close() // sends the last acknowledgements, and releases the other records

	for {
		fetches := client.PollFetches(ctx)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		fetches.EachError(func(_ string, partition int32, err error) {
			log.Printf("reading partition %d: %v", partition, err) // the client tries again
		})
		for r := range fetches.RecordsAll() {
			r.Ack(handle(r, process)) // the next poll would accept a record without one
		}
	}
}

// handle releases a record if another try may help, and rejects it if none will.
func handle(r *kgo.Record, process func(order, int32) error) kgo.AckStatus {
	var o order
	if err := json.Unmarshal(r.Value, &o); err != nil {
		log.Printf("partition %d, offset %d is no order: %v", r.Partition, r.Offset, err)
		return kgo.AckReject
	}
	if err := process(o, r.DeliveryCount()); err != nil {
		log.Printf("order %d failed in delivery %d: %v", o.ID, r.DeliveryCount(), err)
		return kgo.AckRelease
	}
	return kgo.AckAccept
}
