package txn

import (
	"context"
	"maps"
	"slices"

	"ottla/internal/coordinator"
	"ottla/internal/metadata"
	"ottla/internal/record"
	"ottla/internal/replica"
	"ottla/internal/storage"
)

// question is about a transaction that was open in a log at its unclean election. Without open
// it is about all transactions that include the partition.
type question struct {
	leader  replica.Leadership
	open    *storage.ProducerState
	verdict verdict
}

// aborts tells whether the verdict costs a transaction.
func (q question) aborts() bool {
	if q.open == nil {
		return q.verdict == included
	}
	return q.verdict.hangs() && q.verdict != lostCommit
}

// Decide settles the transactions of new leaders that may be behind the last leader. Such a log may lack
// records of an ongoing transaction, whose commit would then be torn (T18). It may also lack the
// marker of an earlier one, and the producer's next marker could commit aborted records (T17).
//
//  1. The coordinators hold back the commits of these partitions (state.mayBeTorn).
//  2. The leader asks them what it would cost to go on. If that is a transaction and the leader is
//     patient, it waits for the last leader, whose log may show that nothing is lost.
//  3. The leader asks again, with a proof that the coordinators are in office. They abort each ongoing
//     transaction that includes the partition, and fence its producer.
//  4. What is open in the log is committed if its coordinator proves the commit, and else aborted.
//
// It returns the topics in which it has aborted any. A leader stays undecided if a write fails, or
// if a coordinator does not answer. Rejected: going on after a timeout, which tears the transaction.
func (c *Coordinator) Decide(ctx context.Context, leaders []replica.Leadership, patient bool) (aborted []string) {
	asked, err := c.askAbout(ctx, withLoss(leaders), false)
	if err == nil {
		asked, err = c.askAbout(ctx, unsettled(asked, patient), true)
	}
	if err != nil {
		c.options.Log.Debug("a new leader waits for a transaction coordinator", "error", err)
		return nil
	}
	for _, questions := range asked {
		leader, failed := questions[0].leader, false
		for _, q := range questions {
			if q.open != nil && q.verdict.hangs() && c.endInherited(q) != nil {
				failed = true
			} else if q.aborts() {
				aborted = append(aborted, leader.Partition.TopicPartition().Topic)
			}
		}
		if !failed {
			_ = leader.Partition.Decided(leader.Epoch) // it stays undecided
		}
	}
	return aborted
}

// withLoss lets the leaders go on whose election has lost nothing, and returns the others.
func withLoss(leaders []replica.Leadership) (rest []replica.Leadership) {
	for _, l := range leaders {
		if _, loss := l.Partition.Loss(l.Epoch); loss.Disproved() {
			_ = l.Partition.Decided(l.Epoch) // it stays undecided
		} else {
			rest = append(rest, l)
		}
	}
	return rest
}

// unsettled is step 2. It lets the leaders go on that have no transactions, and returns those for step 3.
func unsettled(asked [][]question, patient bool) (rest []replica.Leadership) {
	for _, questions := range asked {
		l, costs := questions[0].leader, slices.ContainsFunc(questions, question.aborts)
		switch {
		case !costs && len(questions) == 1:
			_ = l.Partition.Decided(l.Epoch) // it stays undecided
		case !costs || !patient || !l.Partition.AwaitsLastLeader():
			rest = append(rest, l)
		}
	}
	return withLoss(rest) // the last leader may have come meanwhile
}

// askAbout returns the answered questions of each leader. The first is about anyProducer.
func (c *Coordinator) askAbout(ctx context.Context, leaders []replica.Leadership, proof bool) (asked [][]question, _ error) {
	var suspects []suspect
	for _, l := range leaders {
		questions, tp := []question{{leader: l}}, l.Partition.TopicPartition()
		suspects = append(suspects, suspect{topicPartition{tp.Topic, tp.Partition}, anyProducer, l.Epoch})
		if l.Partition.Inherits() {
			for _, open := range l.Partition.OpenTransactions() {
				questions, suspects = append(questions, question{leader: l, open: &open}), append(suspects, suspectOf(l.Partition, l.Epoch, open))
			}
		}
		asked = append(asked, questions)
	}
	var verdicts []verdict
	for some := range slices.Chunk(suspects, maxSuspects) {
		found, err := c.inquireAll(ctx, inquiry{proof: proof, exact: true, suspects: some})
		if err != nil {
			return nil, err
		}
		verdicts = append(verdicts, found...)
	}
	for _, questions := range asked {
		for i := range questions {
			questions[i].verdict, verdicts = verdicts[0], verdicts[1:]
		}
	}
	return asked, nil
}

func (c *Coordinator) endInherited(q question) error {
	p, commit := q.leader.Partition, q.verdict == lostCommit
	err := p.EndTransaction(q.leader.Epoch, *q.open, commit, c.options.Now().UnixMilli())
	if tp := p.TopicPartition(); err == nil {
		c.options.Log.Warn("a transaction that was open at an unclean election was ended", "topic", tp.Topic, "partition", tp.Partition,
			"first_offset", q.open.TxnFirstOffset, "producer_id", q.open.ProducerID, "committed", commit)
	}
	return err
}

// including returns the ids whose ongoing transactions include a partition of the suspects. It
// sets the verdicts for anyProducer.
func (m *Machine) including(img *metadata.Image, suspects []suspect, verdicts map[int]verdict) []string {
	asked, ids := map[topicPartition]bool{}, map[string]bool{}
	for _, x := range suspects {
		if !x.deposed(img) {
			asked[x.topicPartition] = false
		}
	}
	for id, t := range m.ids.busy {
		for topic, partition := range Partitions(t.Topics).all {
			if _, found := asked[topicPartition{topic, partition}]; found && t.State == ongoing {
				asked[topicPartition{topic, partition}], ids[id] = true, true
			}
		}
	}
	for i, x := range suspects {
		if x.Producer == anyProducer && asked[x.topicPartition] {
			verdicts[i] = included
		}
	}
	return slices.Sorted(maps.Keys(ids))
}

// abortAll adds the aborts of step 3 to the answer. An append that fails drops all actions, so the
// aborts must fit in one batch. If they do not, the leader is told to ask again.
func (m *Machine) abortAll(at coordinator.Moment, ids []string, out *coordinator.Output) {
	size := 0
	for _, id := range ids {
		aborted := m.ids.busy[id].fence(at, record.NoProducerID)
		r := aborted.record(at, id)
		if size += len(r.Key) + len(r.Value); size > maxPartitionsSize && len(out.Actions) > 0 {
			out.Replies[0].Response = &result{code: stillFencing}
			return
		}
		out.Records, out.Actions = append(out.Records, r), append(out.Actions, markers{id: id, state: aborted, torn: true})
	}
}
