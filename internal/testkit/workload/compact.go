package workload

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/testkit/history"
)

// table is what a compactor has written to CompactedTopic. Its values ascend.
type table struct {
	last      history.Value
	readable  map[history.Value]bool   // their commit was requested
	committed map[string]history.Value // by key, the last one whose commit was acknowledged
}

// rewriteKeys overwrites keys of CompactedTopic in transactions, and aborts some. Each
// replica compacts by itself, so every new leader serves other batches. A workload has
// at most one such client.
func (c *client) rewriteKeys(ctx context.Context) error {
	err := c.checkTable(ctx)
	for err == nil && sleep(ctx, c.drawPause(3)) && c.rand.IntN(20) > 0 {
		// High keys are rare. Their records must survive many compactions.
		key := func() string { return strconv.Itoa(c.rand.IntN(1 + c.rand.IntN(30))) }
		err = c.overwrite(ctx, c.rand.IntN(4) > 0, key(), key())
	}
	return err
}

// overwrite gives keys the next value in one transaction.
func (c *client) overwrite(ctx context.Context, commit kgo.TransactionEndTry, keys ...string) error {
	if err := c.kafka.BeginTransaction(); err != nil {
		return err
	}
	c.table.last++
	var records []*kgo.Record
	for _, key := range keys {
		records = append(records, kgo.KeyStringRecord(key, fmt.Sprint(c.table.last)))
	}
	if err := c.write(ctx, records...); err != nil {
		return err
	}
	c.table.readable[c.table.last] = bool(commit)
	if err := c.kafka.EndTransaction(ctx, commit); err != nil || !commit {
		return err
	}
	for _, key := range keys {
		c.table.committed[key] = c.table.last
	}
	c.successes.Add(1)
	return nil
}

// checkTable fences the earlier lives with a new value, and reads the topic up to it.
// Each key must have its last committed value or a later one, and none of an aborted
// transaction.
func (c *client) checkTable(ctx context.Context) error {
	const marker = "end"
	err := c.connect(ctx, kgo.TransactionalID(c.name), kgo.TransactionTimeout(transactionTimeout),
		kgo.DefaultProduceTopic(CompactedTopic), kgo.ConsumeTopics(CompactedTopic))
	if err == nil {
		err = c.overwrite(ctx, kgo.TryCommit, marker)
	}
	read := map[string]history.Value{}
	for ; err == nil && read[marker] != c.table.last; err = ctx.Err() {
		fetches := c.kafka.PollFetches(ctx)
		c.note(fetches.Err())
		for r := range fetches.RecordsAll() {
			v := ParseValue(r.Value)
			if read[string(r.Key)] = v; !c.table.readable[v] {
				c.History.Report("aborted-read", "key %s has the value %d at offset %d of %s", r.Key, v, r.Offset, CompactedTopic)
			}
		}
	}
	for _, key := range slices.Sorted(maps.Keys(c.table.committed)) {
		if want := c.table.committed[key]; err == nil && read[key] < want {
			c.History.Report("lost-write", "key %s of %s has the value %d after %d was committed", key, CompactedTopic, read[key], want)
		}
	}
	return err
}

// checkOwn runs the last checks of the compactor, the Mixer and the Delayer, if there are any.
func (w *Workload) checkOwn(ctx context.Context) (errs error) {
	for _, c := range w.clients {
		if c.table.last > 0 {
			errs = errors.Join(errs, c.retry(ctx, (*client).checkTable))
		}
		if c.mixed.last > 0 {
			errs = errors.Join(errs, c.retry(ctx, (*client).checkMixed))
		}
		if len(c.delays.sent) > 0 {
			errs = errors.Join(errs, c.retry(ctx, (*client).checkDelays))
		}
	}
	return errs
}
