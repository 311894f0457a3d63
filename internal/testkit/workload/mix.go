package workload

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"ottla/internal/testkit/history"
)

// The kinds of clients whose transactions write to Topic and to UncleanTopic, which they create
// with page-cache. Only UncleanMixer allows unclean elections. A workload has at most one of them.
const (
	Mixer        = "mixer"
	UncleanMixer = "unclean-mixer"
)

// mix commits and aborts transactions over both durabilities. UncleanTopic may lose committed
// records, and must never show aborted ones (T16, T17).
func (c *client) mix(ctx context.Context) error {
	err := c.connectMixer(ctx)
	for err == nil && c.pause(ctx) {
		err = c.mixOnce(ctx, c.rand.IntN(2) == 0)
	}
	return err
}

// connectMixer uses transaction version 1 in half of the lives. Its aborts keep the epoch.
func (c *client) connectMixer(ctx context.Context) error {
	versions := kversion.Stable()
	if c.rand.IntN(2) == 0 {
		for key, version := range map[kmsg.Key]int16{kmsg.Produce: 11, kmsg.TxnOffsetCommit: 4, kmsg.EndTxn: 4} {
			versions.SetMaxKeyVersion(key.Int16(), version)
		}
	}
	err := c.connect(ctx, kgo.TransactionalID(c.name), kgo.TransactionTimeout(transactionTimeout), kgo.MaxVersions(versions))
	if err != nil {
		return err
	}
	configs := map[string]*string{"ottla.durability": new("page-cache")}
	if c.kind == UncleanMixer {
		configs["unclean.leader.election.enable"], configs["min.insync.replicas"] = new("true"), new("1")
	}
	if _, err = c.admin().CreateTopic(ctx, 1, -1, configs, UncleanTopic); errors.Is(err, kerr.TopicAlreadyExists) {
		return nil
	}
	return err
}

// mixOnce pauses before the end, so that a replica often has the records and not their marker.
func (c *client) mixOnce(ctx context.Context, commit kgo.TransactionEndTry) error {
	if err := c.kafka.BeginTransaction(); err != nil {
		return err
	}
	txn := new(history.Txn)
	c.mixed.last++
	if err := c.write(ctx, &kgo.Record{Topic: UncleanTopic, Value: fmt.Append(nil, c.mixed.last)}); err != nil {
		return err
	}
	if err := c.sendAll(ctx, []history.Send{{To: c.anyPartition(), Producer: c.instance(), Txn: txn}}); err != nil {
		return err
	}
	c.pause(ctx)
	if !commit {
		c.History.SetState(txn, history.Aborted)
		return c.kafka.EndTransaction(ctx, commit)
	}
	c.mixed.readable[c.mixed.last] = true
	c.History.SetState(txn, history.Committing)
	if err := c.kafka.EndTransaction(ctx, commit); err != nil {
		return err
	}
	c.History.SetState(txn, history.Committed)
	c.successes.Add(1)
	return nil
}

// checkMixed commits a last value, and reads UncleanTopic up to it.
func (c *client) checkMixed(ctx context.Context) error {
	err := c.connectMixer(ctx)
	if err == nil {
		err = c.mixOnce(ctx, kgo.TryCommit)
	}
	if err == nil {
		c.kafka.AddConsumeTopics(UncleanTopic)
	}
	for read := history.Value(0); err == nil && read != c.mixed.last; err = ctx.Err() {
		fetches := c.kafka.PollFetches(ctx)
		c.note(fetches.Err())
		for r := range fetches.RecordsAll() {
			if read = ParseValue(r.Value); !c.mixed.readable[read] {
				c.History.Report("aborted-read", "%s has the value %d at offset %d", UncleanTopic, read, r.Offset)
			}
		}
	}
	return err
}
