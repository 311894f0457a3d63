package workload

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/config"
	"ottla/internal/delay/header"
	"ottla/internal/testkit/history"
)

// Delayer is the kind of client that writes to DelayTopic and reads its target. A workload has at most one.
const Delayer = "delayer"

// DelayTopic has one partition.
const (
	DelayTopic = "later"
	dueTopic   = "due"
)

// delayed is a record of DelayTopic. Its value is its index.
type delayed struct {
	id string
	// due is the earliest time at which it may arrive.
	due time.Time
	// ends is the earlier record that it cancels or replaces, or nil.
	ends    *delayed
	cancels bool
	offset  int64
	// committed is when its write or transaction was acknowledged.
	committed                     time.Time
	transactional, aborted, ended bool
	// delivered is its offset in the target, or -1.
	delivered int64
}

// delays is what a Delayer has done.
type delays struct {
	sent []*delayed
	// next is the offset of the target to read next.
	next int64
}

// sendDelayed writes, replaces and cancels records. Every second life uses transactions.
func (c *client) sendDelayed(ctx context.Context) error {
	transactional := c.lives%2 == 0
	err := c.connectDelayer(ctx, transactional)
	for err == nil && sleep(ctx, c.drawPause(1)) && c.rand.IntN(60) > 0 {
		if err = c.writeDelayed(ctx, transactional); err == nil && c.options.WrongClocks {
			c.successes.Add(1) // its record may be due in an hour
		}
		c.checkDelivered(c.kafka.PollFetches(nil)) //nolint:staticcheck // nil does not wait
	}
	return err
}

func (c *client) connectDelayer(ctx context.Context, transactional bool) error {
	opts := []kgo.Opt{
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{dueTopic: {0: kgo.NewOffset().At(c.delays.next)}}), kgo.DefaultProduceTopic(DelayTopic),
	}
	if transactional {
		opts = append(opts, kgo.TransactionalID(c.name), kgo.TransactionTimeout(transactionTimeout))
	}
	return c.connect(ctx, opts...)
}

func (c *client) createDelayTopics(ctx context.Context) error {
	if !slices.Contains(c.options.Clients, Delayer) {
		return nil
	}
	_, err := c.admin().CreateTopic(ctx, 1, -1, map[string]*string{"retention.ms": new("-1")}, dueTopic)
	if err == nil || errors.Is(err, kerr.TopicAlreadyExists) {
		_, err = c.admin().CreateTopic(ctx, 1, -1, map[string]*string{config.DelayTarget: new(dueTopic), config.DelayDefault: new("1000")}, DelayTopic)
	}
	if errors.Is(err, kerr.TopicAlreadyExists) {
		return nil
	}
	return err
}

func (c *client) writeDelayed(ctx context.Context, transactional bool) (err error) {
	if transactional {
		if err := c.kafka.BeginTransaction(); err != nil {
			return err
		}
	}
	d, r := c.drawDelayed()
	d.transactional, d.aborted = transactional, transactional
	if err := c.write(ctx, r); err != nil {
		return err
	}
	if d.offset = r.Offset; transactional && c.pause(ctx) {
		d.aborted = c.rand.IntN(4) == 0
		err = c.kafka.EndTransaction(ctx, kgo.TransactionEndTry(!d.aborted))
	}
	if err == nil && !d.aborted {
		d.committed = time.Now()
	}
	return err
}

func (c *client) drawDelayed() (*delayed, *kgo.Record) {
	n, delay := len(c.delays.sent), time.Duration(c.rand.Int64N(1+c.rand.Int64N(8000)))*time.Millisecond
	d := &delayed{id: strconv.Itoa(n), due: time.Now().Add(delay).Truncate(time.Millisecond), delivered: -1}
	if last := n - 1 - c.rand.IntN(10); last >= 0 && c.rand.IntN(3) == 0 && !c.delays.sent[last].ended {
		d.ends, d.cancels = c.delays.sent[last], c.rand.IntN(2) == 0
		d.id, d.ends.ended = d.ends.id, true
	}
	c.delays.sent = append(c.delays.sent, d)
	padding := []int{0, 0, 100, 40 << 10}[c.rand.IntN(4)] // large ones make the leader spill
	r := &kgo.Record{Key: []byte("k"), Value: fmt.Appendf(nil, "%-*d", padding, n)}
	set := func(name string, value any) {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: name, Value: fmt.Append(nil, value)})
	}
	if d.cancels {
		set(header.Cancel, d.id)
		return d, r
	}
	set(header.ID, d.id)
	switch c.rand.IntN(3) {
	case 0:
		set(header.DelayMs, delay.Milliseconds())
	case 1:
		set(header.DeliverAt, d.due.UnixMilli())
	default:
		d.due = time.Now().Add(time.Second).Truncate(time.Millisecond)
	}
	return d, r
}

// checkDelivered checks that no record comes twice (L2) or early (L1).
func (c *client) checkDelivered(fetches kgo.Fetches) {
	c.note(fetches.Err())
	for r := range fetches.RecordsAll() {
		n := ParseValue(r.Value)
		d := c.delays.sent[n]
		switch {
		case d.delivered >= 0:
			c.History.Report("delay-duplicate", "record %d was delivered at the offsets %d and %d", n, d.delivered, r.Offset)
		case d.aborted || d.cancels:
			c.History.Report("delay-aborted", "record %d was delivered at offset %d, though it is aborted or a cancel", n, r.Offset)
		case r.Timestamp.Before(d.due) && !c.options.WrongClocks:
			c.History.Report("delay-early", "record %d was delivered %v early", n, d.due.Sub(r.Timestamp))
		}
		d.delivered, c.delays.next = r.Offset, r.Offset+1
		c.successes.Add(1)
	}
}

// checkDelays waits for the records that must arrive (L2), and checks the cancels (L3).
func (c *client) checkDelays(ctx context.Context) error {
	certain := c.delays.certain()
	err := c.connectDelayer(ctx, false)
	for n, d := range c.delays.sent {
		for ; err == nil && certain[d] && d.delivered < 0 && !c.options.WrongClocks; err = ctx.Err() {
			c.checkDelivered(c.kafka.PollFetches(ctx))
		}
		if err != nil {
			return fmt.Errorf("record %d at offset %d of %s is not delivered: %w", n, d.offset, DelayTopic, err)
		}
	}
	for n, d := range c.delays.sent {
		if e := d.ends; e != nil && e.delivered >= 0 && !e.committed.IsZero() && !d.committed.IsZero() && d.committed.Before(e.due) && !c.options.WrongClocks {
			c.History.Report("delay-cancelled", "the record at offset %d was delivered, though record %d ended it %v before", e.offset, n, e.due.Sub(d.committed))
		}
	}
	return nil
}

// certain returns the committed records that no other may have ended.
func (s *delays) certain() map[*delayed]bool {
	certain := map[*delayed]bool{}
	for _, d := range s.sent {
		certain[d] = !d.committed.IsZero() && !d.cancels
		for earlier := d.ends; earlier != nil && !d.aborted; earlier = earlier.ends {
			certain[earlier] = false
			if earlier.committed.IsZero() && !earlier.aborted { // its write may have come late
				certain[d] = false
			}
		}
	}
	return certain
}

// Rewind forgets what a restore has lost. ends are those of the restored partitions.
func (w *Workload) Rewind(ends map[history.Partition]int64) {
	w.History.Rewind(ends)
	for _, c := range w.clients {
		c.delays.next = 0
		for _, d := range c.delays.sent {
			if d.delivered = -1; d.transactional || d.offset >= ends[history.Partition{Topic: DelayTopic}] {
				d.committed = time.Time{}
			}
		}
	}
}
