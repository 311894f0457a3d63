// Command producer writes six orders to the topic "orders".
package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

type order struct {
	ID       int    `json:"id"`
	Customer string `json:"customer"`
	Item     string `json:"item"`
}

func main() {
	servers := cmp.Or(os.Getenv("BOOTSTRAP_SERVERS"), "localhost:9092")
	if err := produce(context.Background(), strings.Split(servers, ",")); err != nil {
		log.Fatal(err)
	}
}

func produce(ctx context.Context, servers []string) error {
	// The client is idempotent by default, so its retries write nothing twice.
	client, err := kgo.NewClient(
		kgo.SeedBrokers(servers...),
		kgo.RequiredAcks(kgo.AllISRAcks()),        // acks=all: wait for all in-sync replicas
		kgo.RecordDeliveryTimeout(30*time.Second), // the default is to retry for ever
	)
	if err != nil {
		return err
	}
	defer client.Close()

	var records []*kgo.Record
	for i, item := range []string{"tea", "milk", "bread", "rice", "salt", "oil"} {
		o := order{ID: i + 1, Customer: fmt.Sprintf("customer-%d", i%3+1), Item: item}
		value, err := json.Marshal(o)
		if err != nil {
			return err
		}
		// Records with the same key go to the same partition, and so stay in order.
		records = append(records, &kgo.Record{Topic: "orders", Key: []byte(o.Customer), Value: value})
	}

	// One call for all records lets the client send them in batches.
	if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return fmt.Errorf("an order was not acknowledged: %w", err)
	}
	for _, r := range records {
		fmt.Printf("wrote %s to partition %d at offset %d\n", r.Key, r.Partition, r.Offset)
	}
	return nil
}
