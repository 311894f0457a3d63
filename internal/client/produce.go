package client

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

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
// partition. If that is negative, one of Partitioners chooses by key; "" is Java's.
func ProduceOptions(partition int32, partitioner string) ([]kgo.Opt, error) {
	if partition >= 0 && partitioner != "" {
		return nil, errors.New("give a partition or a partitioner, not both")
	}
	opts := []kgo.Opt{
		kgo.AllowAutoTopicCreation(),
		kgo.ProducerBatchMaxBytes(MaxBatchBytes),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.MaxBufferedBytes(256 << 20),
		kgo.RecordDeliveryTimeout(2 * time.Minute),
	}
	if partition >= 0 {
		return append(opts, kgo.RecordPartitioner(kgo.ManualPartitioner())), nil
	}
	if partitioner == "" {
		return opts, nil
	}
	byKey, err := partitionerOption(partitioner)
	return append(opts, byKey), err
}

// EncodeTyped encodes JSON in the typed form with a schema, as ResolveSchemaID reads it.
// Null, and data without a schema, stay as they are.
func EncodeTyped(ctx context.Context, registry *sr.Client, schema, subject string, data []byte, warn func(string)) ([]byte, error) {
	switch {
	case schema == "" || data == nil:
		return data, nil
	case registry == nil:
		return nil, ErrNoRegistry
	}
	id, err := ResolveSchemaID(ctx, registry, schema, subject)
	if err != nil {
		return nil, err
	}
	return serde.NewTyped(registry).Encode(ctx, id, "", data, warn)
}

// ExampleOf returns JSON that EncodeTyped accepts for the latest schema of a subject. found
// tells whether there is such a schema, also after an error.
func ExampleOf(ctx context.Context, registry *sr.Client, subject string) (example []byte, found bool, _ error) {
	s, err := GetSchema(ctx, registry, subject, latestVersion)
	if refusal, ok := errors.AsType[*sr.ResponseError](err); ok && refusal.StatusCode == http.StatusNotFound {
		return nil, false, nil
	} else if err != nil {
		return nil, false, err
	}
	example, err = serde.NewTyped(registry).Example(ctx, s.ID, time.Now())
	return example, true, err
}

// Produce writes one record; by a partitioner if its partition is negative.
func Produce(ctx context.Context, c Cluster, r kgo.Record, partitioner string) error {
	opts, err := ProduceOptions(r.Partition, partitioner)
	if err != nil {
		return err
	}
	var refusals Refusals
	cl, err := refusals.Connect(ctx, c.Connect, opts...)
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

// ProduceAll returns the first error of some records. Unlike ProduceSync it returns at the end of ctx,
// also if a broker has died with their batch. They may then be written, and the caller must close the client.
func ProduceAll(ctx context.Context, cl *kgo.Client, records []*kgo.Record) error {
	done := make(chan error, 1)
	go func() { done <- cl.ProduceSync(ctx, records...).FirstErr() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
