package txn

import (
	"slices"
	"time"

	"ottla/internal/coordinator"
	"ottla/internal/protocol"
)

// A coordinator whose log is behind does not know in which partitions its producers have open
// transactions. Their next commit would take those records, also aborted ones (T17). So no producer
// id of it goes on:
//
//  1. Requests are refused, while each id gets the epoch after the last. What is open is aborted.
//     A prepared commit of transaction version 2 is completed first. An older client's is aborted
//     too, because its markers could reach a later transaction.
//  2. Each producer is then fenced, and its successor gets a new producer id.
//  3. What the log has missed is now a hanging transaction, which its leader aborts.
//
// Rejected: deleting the ids. Flink gives up a fenced commit, and repeats one of an unknown id for ever.

// fencePause is the time between two steps of fenceAll, also after a failed append.
const fencePause = 100 * time.Millisecond

// allFenced is the action after step 1.
type allFenced struct{}

// stillFencing is the answer during step 1.
const stillFencing = protocol.CoordinatorLoadInProgress

func (s *state) committingV2() bool {
	return s.State == prepareCommit && s.ClientTransactionVersion >= version2
}

// fenceAll does a part of step 1, or ends it.
func (m *Machine) fenceAll(at coordinator.Moment) coordinator.Output {
	var left []string
	committing := false
	for id, t := range m.ids.all {
		committing = committing || t.committingV2()
		if t.ProducerEpoch > lastEpoch || t.committingV2() {
			continue
		}
		if left = append(left, string(id)); len(left) == maxExpired {
			break
		}
	}
	if len(left) == 0 && !committing {
		m.fencing = false
		out := m.Loaded(at)
		out.Actions = append(out.Actions, allFenced{})
		return out
	}
	m.timers.Set(timerKey{kind: fenceTimer}, at.Mono+fencePause)
	slices.Sort(left)
	out := coordinator.Output{Split: true}
	for _, id := range left {
		t := m.ids.find(id)
		s := t.next(t.State, at)
		if t.open() {
			s.State = prepareAbort
		}
		s.ProducerEpoch = lastEpoch + 1
		out.Records = append(out.Records, s.record(at, id))
	}
	return out
}

// endFencing ends the recovery in the metadata, so that the next leader does not fence them again.
func (c *Coordinator) endFencing(shard coordinator.Shard[*Machine]) {
	c.options.Log.Warn("after an unclean election, all producers of this transaction coordinator are fenced and must start again",
		"topic", Topic, "partition", shard.Partition)
	if p, err := c.options.Replicas.Partition(Topic, shard.Partition); err == nil {
		p.EndRewind(shard.Epoch)
	}
}
