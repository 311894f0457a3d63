package client

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/schemaregistry/serde"
)

// MaxBatchBytes is Kafka's default limit for a record batch (max.message.bytes), so
// the client does not reject batches that the broker accepts.
const MaxBatchBytes = 1048588

// ParseHeaders reads "name=value". Without "=" the value is null.
func ParseHeaders(texts []string) (headers []kgo.RecordHeader) {
	for _, h := range texts {
		name, value, ok := strings.Cut(h, "=")
		header := kgo.RecordHeader{Key: name}
		if ok {
			header.Value = []byte(value)
		}
		headers = append(headers, header)
	}
	return headers
}

// ProduceOptions are the options of a client that writes a user's records to a
// partition, or by key if it is negative.
func ProduceOptions(partition int32) []kgo.Opt {
	opts := []kgo.Opt{
		kgo.AllowAutoTopicCreation(),
		kgo.ProducerBatchMaxBytes(MaxBatchBytes),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.MaxBufferedBytes(256 << 20),
		kgo.RecordDeliveryTimeout(2 * time.Minute),
	}
	if partition >= 0 {
		opts = append(opts, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	}
	return opts
}

// Produce writes one record; by key if its partition is negative. With a schema, as
// ResolveSchemaID reads it, the value is JSON in the typed form and is encoded first.
func Produce(ctx context.Context, c Cluster, r kgo.Record, schema string, warn func(string)) error {
	if schema != "" {
		if c.Registry == nil {
			return ErrNoRegistry
		}
		id, err := ResolveSchemaID(ctx, c.Registry, schema, r.Topic+"-value")
		if err != nil {
			return err
		}
		if r.Value, err = serde.NewTyped(c.Registry).Encode(ctx, id, "", r.Value, warn); err != nil {
			return fmt.Errorf("encoding the value: %w", err)
		}
	}
	var refusals Refusals
	cl, err := refusals.Connect(ctx, c.Connect, ProduceOptions(r.Partition)...)
	if err != nil {
		return err
	}
	defer cl.Close()
	done := make(chan error, 1)
	cl.Produce(ctx, &r, func(_ *kgo.Record, err error) { done <- err })
	select {
	case err := <-done:
		_, err = refusals.Explain(&r, err)
		return err
	case <-ctx.Done(): // an idempotent producer does not give up a record that it has sent
		return errors.New("the record was not acknowledged in time; it may have been written")
	}
}
