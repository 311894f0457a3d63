package delay

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"sync"
	"time"

	"ottla/internal/config"
	"ottla/internal/delay/header"
	"ottla/internal/metadata"
	"ottla/internal/record"
	"ottla/internal/replica"
	"ottla/internal/storage"
)

// Check is service.WriteCheck.CheckDelayed.
// mayDelete tells whether the producer may delete records of the topic.
func (s *Service) Check(ctx context.Context, p *replica.Partition, batch record.Batch, mayDelete func() bool) error {
	c := check{from: p.TopicPartition(), rules: p.Delay(), nowMs: s.host.Now().UnixMilli(), mayDelete: sync.OnceValue(mayDelete)}
	c.target, c.noTarget = s.findTarget(c.rules.Target, c.from.Partition)
	if err := c.all(batch.Records(s.host.Codecs)); err != nil || c.target == nil || !c.target.schemas.Enabled() {
		return err
	}
	if header.OnlyWithdraw(batch.Records(s.host.Codecs)) { // also while the registry is away
		return nil
	}
	// Of the producer it is known that it may write to the target.
	describes := func(topic string) bool { return s.host.Writes.Authorizer == nil || topic == c.target.name }
	return s.host.Writes.ValidateSchemas(ctx, c.target.name, c.target.schemas, header.Delivered(batch.Records(s.host.Codecs)), describes)
}

// check has the rules for the records of one batch.
type check struct {
	from      storage.TopicPartition
	rules     config.Delay
	nowMs     int64
	mayDelete func() bool
	target    *target
	noTarget  error
}

func (c *check) all(records iter.Seq2[record.Record, error]) error {
	var refused []record.RecordError
	index := int32(0)
	for r, err := range records {
		if err != nil {
			return err
		}
		if err := c.one(&r); err != nil && len(refused) < record.MaxRecordErrors {
			refused = append(refused, record.RecordError{Index: index, Message: err.Error()})
		}
		index++
	}
	if refused == nil {
		return nil
	}
	return &record.InvalidError{Kind: record.InvalidRecord, Records: refused, Message: "Delay topic " + c.from.Topic + ": " + refused[0].Message}
}

func (c *check) one(r *record.Record) error {
	if err := checkTimes(r, time.UnixMilli(c.nowMs)); err != nil {
		return err
	}
	v, err := header.Parse(r)
	switch {
	case err != nil || v.Cancels:
		return err
	case v.Checkpoint != nil:
		return errors.New("the record is one in which a delay topic notes its own progress, and must not be copied")
	case v.Skip != nil:
		return c.skip(v.Skip)
	case c.noTarget != nil:
		return c.noTarget
	case c.target.compacted && r.Key == nil:
		return fmt.Errorf("the record needs a key, because the target topic %s is compacted", c.target.name)
	}
	if delay := max(v.DelayMs, v.DeliverAt-c.nowMs); delay > c.rules.MaxMs {
		return fmt.Errorf("the delay of %d ms is above the topic's %s of %d", delay, config.DelayMax, c.rules.MaxMs)
	}
	return c.target.checkSize(encodedLen(r) + recordOverhead(c.from.Topic))
}

// skip lets only an operator delete the record of another producer.
func (c *check) skip(p *header.Place) error {
	if p.TopicID != metadata.FormatUUID(c.from.TopicID) {
		return errors.New("the record tells another delay topic to skip a record, and must not be copied to this topic")
	}
	if !c.mayDelete() {
		return errors.New("skipping a record needs the right to delete the topic's records")
	}
	return nil
}
