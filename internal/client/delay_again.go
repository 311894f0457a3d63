package client

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/delay/header"
)

// DeliverLost writes the records of Lost to the target, as their leader would. The next FindDelivered
// finds them there, so it can be interrupted. The client must use kgo.ManualPartitioner.
func (d *Delivered) DeliverLost(ctx context.Context, cl *kgo.Client, t *Topic, timeout time.Duration) error {
	for partition, offsets := range d.Lost {
		log, scans, err := openToEnd(ctx, cl, timeout, t.Name, []int32{partition})
		if err != nil {
			return err
		}
		log.fetchBytes = originalFetchBytes
		finder := &recordFinder{log: log, scan: scans[0]}
		for len(offsets) > 0 {
			batch, err := d.nextBatch(ctx, finder, t, offsets, timeout)
			if err == nil {
				err = cl.ProduceSync(ctx, batch...).FirstErr()
			}
			if err != nil {
				return fmt.Errorf("%s lacks the record at offset %d of %s [%d], and it is not delivered again ('ottla delay skip' gives it up): %w",
					t.DelayTarget(), offsets[0], t.Name, partition, err)
			}
			offsets = offsets[len(batch):]
		}
	}
	return nil
}

// nextBatch returns the deliveries of the first offsets, at least one.
func (d *Delivered) nextBatch(ctx context.Context, finder *recordFinder, t *Topic, offsets []int64, timeout time.Duration) (batch []*kgo.Record, _ error) {
	const framing = 100
	room := d.batchBytes
	for _, offset := range offsets {
		r, err := finder.at(ctx, timeout, offset)
		if err != nil {
			return nil, err
		}
		if r == nil {
			return nil, fmt.Errorf("offset %d was deleted meanwhile", offset)
		}
		headers := slices.DeleteFunc(r.Headers, func(h kgo.RecordHeader) bool { return header.Is([]byte(h.Key)) })
		headers = append(headers, kgo.RecordHeader{Key: header.Source, Value: fmt.Appendf(nil, "%s:%d:%d", t.Name, r.Partition, offset)})
		again := &kgo.Record{Topic: t.DelayTarget(), Partition: r.Partition, Key: r.Key, Value: r.Value, Headers: headers}
		if room -= payloadBytes(again) + framing; room < 0 && len(batch) > 0 {
			break
		}
		batch = append(batch, again)
	}
	return batch, nil
}
