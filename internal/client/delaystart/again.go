package delaystart

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/client"
	"ottla/internal/config"
	"ottla/internal/delay/header"
	"ottla/internal/fetch"
)

const (
	lostFetchBytes = 128 << 10
	commitTimeout  = 40 * time.Second
)

// DeliverLost writes the records of Lost to the target, as their leader would. The next FindDelivered
// finds them there, so it can be interrupted. It fences a concurrent call, if the user may write the
// transactional id. The client must use kgo.ManualPartitioner.
func (d *Delivered) DeliverLost(ctx context.Context, cl *kgo.Client, t *client.Topic, o Options) error {
	if len(d.Lost) == 0 {
		return nil
	}
	if err := checkDelayUser(ctx, cl, t, o.Timeout); err != nil {
		return err
	}
	writer, err := kgo.NewClient(append(slices.Clone(cl.Opts()), kgo.WithHooks(&d.pace), kgo.TransactionalID(acl.DelayStartPrefix+t.Name))...)
	if err != nil {
		return err
	}
	defer writer.Close()
	if _, _, err := writer.ProducerID(ctx); client.IsCode(err, kerr.TransactionalIDAuthorizationFailed) {
		return d.writeLost(ctx, cl, t, o.Timeout, func(batch []*kgo.Record) error { return client.ProduceAll(ctx, cl, batch) })
	} else if err != nil {
		return fmt.Errorf("transactional id %s: %w", acl.DelayStartPrefix+t.Name, err)
	}
	left, err := FindDelivered(ctx, cl, t, o) // the other call may have written some before it was fenced
	if err != nil {
		return err
	}
	d.Lost = left.Lost
	return d.writeLost(ctx, cl, t, o.Timeout, func(batch []*kgo.Record) error { return commitBatch(ctx, writer, batch) })
}

// checkDelayUser refuses what the leader would: the command may have more rights than the topic's user.
func checkDelayUser(ctx context.Context, cl *kgo.Client, t *client.Topic, timeout time.Duration) error {
	return fetch.RetryWithin(ctx, timeout, func(ctx context.Context) error {
		r, err := client.ReadRunAs(ctx, cl, kmsg.ConfigResourceTypeTopic, t.Name)
		if err == nil && r.DeniesWrite(t.DelayTarget()) {
			return fmt.Errorf("%s stays paused, because its user %s may not write to %s. Give the user that right, or name another user in %s",
				t.Name, r.User.Principal, t.DelayTarget(), config.RunAs)
		}
		return err
	})
}

var errOtherStart = errors.New("another 'ottla delay start' has taken over, or a transaction has timed out. If the topic stays paused, repeat the command")

// commitBatch does not stop at the end of ctx: an open transaction would hold up the target's readers.
func commitBatch(ctx context.Context, writer *kgo.Client, batch []*kgo.Record) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), commitTimeout)
	defer cancel()
	err := writer.BeginTransaction()
	if err == nil {
		err = client.ProduceAll(ctx, writer, batch)
		err = cmp.Or(err, writer.EndTransaction(ctx, err == nil))
	}
	if client.IsCode(err, kerr.ProducerFenced, kerr.InvalidProducerEpoch, kerr.InvalidTxnState) {
		return errOtherStart
	}
	return err
}

func (d *Delivered) writeLost(ctx context.Context, cl *kgo.Client, t *client.Topic, timeout time.Duration, write func([]*kgo.Record) error) error {
	for partition, offsets := range d.Lost {
		log, scans, err := client.OpenToEnd(ctx, cl, timeout, t.Name, []int32{partition})
		if err != nil {
			return err
		}
		log.FetchBytes = lostFetchBytes
		finder := &fetch.Finder{Log: log, Scan: scans[0]}
		for len(offsets) > 0 {
			batch, bytes, err := d.nextBatch(ctx, finder, t, offsets)
			if err == nil {
				err = d.pace.Do(ctx, bytes, func() error { return write(batch) })
			}
			if errors.Is(err, errOtherStart) {
				return err
			} else if err != nil {
				return fmt.Errorf("%s lacks the record at offset %d of %s [%d], and it cannot be delivered again: %w. To give the record up, run 'ottla delay skip'",
					t.DelayTarget(), offsets[0], t.Name, partition, err)
			}
			offsets = offsets[len(batch):]
		}
	}
	return nil
}

// nextBatch returns the deliveries of the first offsets, at least one, and their size.
func (d *Delivered) nextBatch(ctx context.Context, finder *fetch.Finder, t *client.Topic, offsets []int64) (batch []*kgo.Record, bytes int64, _ error) {
	const framing = 100
	for _, offset := range offsets {
		r, err := finder.At(ctx, offset)
		if err != nil {
			return nil, 0, err
		}
		if r == nil {
			return nil, 0, fmt.Errorf("offset %d was deleted meanwhile", offset)
		}
		headers := slices.DeleteFunc(r.Headers, func(h kgo.RecordHeader) bool { return header.Is([]byte(h.Key)) })
		headers = append(headers, kgo.RecordHeader{Key: header.Source, Value: fmt.Appendf(nil, "%s:%d:%d", t.Name, r.Partition, offset)})
		again := &kgo.Record{Topic: t.DelayTarget(), Partition: r.Partition, Key: r.Key, Value: r.Value, Headers: headers}
		size := client.PayloadBytes(again) + framing
		if bytes+size > min(d.batchBytes, d.pace.Bytes()) && len(batch) > 0 {
			break
		}
		batch, bytes = append(batch, again), bytes+size
	}
	return batch, bytes, nil
}
