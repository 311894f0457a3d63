package client

import (
	"context"
	"strconv"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The most bytes that a batch, a record and a header add to their contents.
const batchOverhead, recordOverhead, headerOverhead = 61, 36, 10

// LimitBatches returns a function to call before each record is produced. If the topic's max.message.bytes is below
// the client's size of a batch, it flushes before a batch can outgrow that. It fails only at the end of ctx,
// and does nothing for a user who may not describe configs.
//
// Rejected: kgo.ProducerBatchMaxBytes. It would refuse a record that fits only after compression.
func LimitBatches(ctx context.Context, cl *kgo.Client, topic string) func(*kgo.Record) error {
	limit := sync.OnceValue(func() int64 {
		const key = "max.message.bytes"
		ctx, cancel := estimateContext(ctx)
		defer cancel()
		configs, _ := configValues(ctx, cl, kmsg.ConfigResourceTypeTopic, []string{topic}, key)
		if n, err := strconv.ParseInt(configs[topic][key], 10, 32); err == nil && int32(n) < cl.OptValue(kgo.ProducerBatchMaxBytes).(int32) {
			return n
		}
		return 0
	})
	var unflushed int64
	return func(r *kgo.Record) error {
		size := PayloadBytes(r) + recordOverhead + headerOverhead*int64(len(r.Headers))
		if unflushed > 0 && limit() > 0 && batchOverhead+unflushed+size > limit() {
			if err := cl.Flush(ctx); err != nil {
				return err
			}
			unflushed = 0
		}
		unflushed += size
		return nil
	}
}
