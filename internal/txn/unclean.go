package txn

import (
	"context"
	"slices"

	"ottla/internal/replica"
	"ottla/internal/storage"
)

// inherited is a transaction that was open in a log at its unclean election.
type inherited struct {
	leader   replica.Leadership
	producer storage.ProducerState
}

// Decide ends the transactions that are open in the logs of new leaders which may lack markers.
// The producer's next marker would otherwise decide them, and could commit aborted records (T17).
//
//  1. All coordinators are asked, with a proof that they are in office.
//  2. A transaction stays open, or is committed, if its coordinator proves that it was not aborted.
//  3. Any other is aborted here. If the producer could still commit it, the coordinator has aborted
//     the whole transaction and fenced the producer before it answered (T18).
//
// It returns the topics in which it has aborted any. A leader stays undecided if a write fails, or
// if a coordinator does not answer. Rejected: aborting after a timeout, which tears the transaction.
func (c *Coordinator) Decide(ctx context.Context, leaders []replica.Leadership) (aborted []string) {
	var all []inherited
	for _, l := range leaders {
		for _, open := range l.Partition.OpenTransactions() {
			all = append(all, inherited{l, open})
		}
	}
	failed := map[*replica.Partition]bool{}
	for some := range slices.Chunk(all, maxSuspects) {
		q := inquiry{proof: true, exact: true}
		for _, t := range some {
			q.suspects = append(q.suspects, suspectOf(t.leader.Partition, t.leader.Epoch, t.producer))
		}
		verdicts, err := c.inquireAll(ctx, q)
		if err != nil {
			c.options.Log.Debug("a new leader waits for a transaction coordinator", "error", err)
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

func (c *Coordinator) endInherited(t inherited, commit bool) error {
	err := t.leader.Partition.EndTransaction(t.leader.Epoch, t.producer, commit, c.options.Now().UnixMilli())
	if tp := t.leader.Partition.TopicPartition(); err == nil {
		c.options.Log.Warn("a transaction that was open at an unclean election was ended", "topic", tp.Topic, "partition", tp.Partition,
			"first_offset", t.producer.TxnFirstOffset, "producer_id", t.producer.ProducerID, "committed", commit)
	}
	return err
}
