package txn

import (
	"context"
	"errors"
	"slices"
	"time"

	"ottla/internal/replica"
	"ottla/internal/storage"
	"ottla/internal/xsync"
)

// decidePause is the time between two attempts of Decide.
const decidePause = 250 * time.Millisecond

// inherited is a transaction that was open in a log at its unclean election.
type inherited struct {
	leader   replica.Leadership
	producer storage.ProducerState
}

// Decide ends the transactions that are open in the logs of new leaders which may lack markers.
// The producer's next marker would otherwise decide them, and could commit aborted records (T17).
// A transaction stays open, or is committed, only if its coordinator proves that. All others are
// aborted, also when the deadline of ctx passes without an answer. It returns the topics in which
// it has aborted any.
//
// A leader stays undecided if a write fails, or if ctx is canceled.
func (c *Coordinator) Decide(ctx context.Context, leaders []replica.Leadership) (aborted []string) {
	var all []inherited
	for _, l := range leaders {
		for _, open := range l.Partition.OpenTransactions() {
			all = append(all, inherited{l, open})
		}
	}
	failed := map[*replica.Partition]bool{}
	for some := range slices.Chunk(all, maxSuspects) {
		verdicts := c.awaitVerdicts(ctx, some)
		if errors.Is(ctx.Err(), context.Canceled) {
			return aborted
		}
		for i, v := range verdicts {
			p := some[i].leader.Partition
			if v.hangs() && c.endInherited(some[i], v == lostCommit) != nil {
				failed[p] = true
			} else if v.hangs() && v != lostCommit {
				aborted = append(aborted, p.TopicPartition().Topic)
			}
		}
	}
	for _, l := range leaders {
		if !failed[l.Partition] {
			_ = l.Partition.Decided(l.Epoch) // it stays undecided
		}
	}
	return aborted
}

// awaitVerdicts asks with a proof, because a deposed coordinator may not know that a transaction is over.
func (c *Coordinator) awaitVerdicts(ctx context.Context, open []inherited) []verdict {
	q := inquiry{proof: true, exact: true}
	for _, t := range open {
		q.suspects = append(q.suspects, suspectOf(t.leader.Partition, t.leader.Epoch, t.producer))
	}
	for {
		if verdicts, err := c.inquireAll(ctx, q); err == nil {
			return verdicts
		}
		if !xsync.Sleep(ctx, decidePause) {
			return q.allUnknown()
		}
	}
}

func (c *Coordinator) endInherited(t inherited, commit bool) error {
	err := t.leader.Partition.EndTransaction(t.leader.Epoch, t.producer, commit, c.options.Now().UnixMilli())
	if tp := t.leader.Partition.TopicPartition(); err == nil {
		c.options.Log.Warn("a transaction that was open at an unclean election was ended", "topic", tp.Topic, "partition", tp.Partition,
			"first_offset", t.producer.TxnFirstOffset, "producer_id", t.producer.ProducerID, "committed", commit)
	}
	return err
}
