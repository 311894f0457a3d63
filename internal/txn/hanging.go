package txn

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"ottla/internal/coordinator"
	"ottla/internal/health"
	"ottla/internal/record"
	"ottla/internal/replica"
	"ottla/internal/storage"
)

const (
	// searchInterval is the time between two searches. A transaction hangs for at most two of them.
	searchInterval = 4 * time.Second
	// maxTrust is how long a verdict holds at most.
	maxTrust = time.Minute
)

// WatchHanging ends hanging transactions until ctx is done. A transaction hangs if it is open in a
// partition and no coordinator will end it there (KIP-664). Verification prevents that. It still
// happens with verification turned off, after a loss of records, or in a folder of Kafka.
//
//  1. A transaction that is open in two searches is a suspect. All coordinators are asked for it.
//     If one will end it, it is left alone until its timeout. If one knows a later leader epoch of
//     the partition, this node may have missed the marker, and asks again in the next search.
//  2. Otherwise the log is told to doubt it, and the coordinators are asked again, with a proof
//     that they are in office.
//  3. If still none will end it, the leader writes the marker. It commits if a coordinator knows
//     of the commit, and aborts otherwise. The log refuses the marker if the producer has written
//     since step 2: that batch may belong to a new transaction. An ambiguous case is only reported.
//
// No clock takes part in the decision. Rejected: aborting by age, which tears a transaction whose
// coordinator is down between two markers.
func (c *Coordinator) WatchHanging(ctx context.Context) {
	ticker := time.NewTicker(searchInterval)
	defer ticker.Stop()
	s := search{Coordinator: c}
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			s.run(ctx)
		}
	}
}

// search is the state of WatchHanging.
type search struct {
	*Coordinator
	open map[place]*watched
}

// place identifies an open transaction.
type place struct {
	partition   *replica.Partition
	firstOffset int64
}

// watched is an open transaction of a partition that this node leads.
type watched struct {
	place
	producer    storage.ProducerState
	leaderEpoch int32
	due         time.Duration // of the next inquiry
	verdict     verdict
	check       storage.TxnCheck // of step 2
	hanging     bool             // step 2 has proven it
}

func (s *search) run(ctx context.Context) {
	for suspects := range slices.Chunk(s.suspects(), maxSuspects) {
		suspects = slices.DeleteFunc(s.unowned(ctx, suspects, false), func(w *watched) bool { return !w.doubt() })
		var markers sync.WaitGroup
		for _, w := range s.unowned(ctx, suspects, true) {
			markers.Go(func() { s.end(ctx, w) })
		}
		markers.Wait()
	}
	blocked, topics := map[*replica.Partition]bool{}, map[string]bool{}
	for _, w := range s.open {
		if w.hanging {
			blocked[w.partition], topics[w.partition.TopicPartition().Topic] = true, true
		}
	}
	s.hanging.Store(int64(len(blocked)))
	s.hangingTopics.Store(new(slices.Sorted(maps.Keys(topics))))
}

// Warnings implements service.Service. It names the hanging transactions that the search has not ended.
func (c *Coordinator) Warnings() []health.Finding {
	topics := c.hangingTopics.Load()
	if topics == nil || len(*topics) == 0 {
		return nil
	}
	return []health.Finding{{
		Code:          health.TransactionsHanging,
		Node:          new(c.options.NodeID),
		Message:       fmt.Sprintf("hanging transactions block the read_committed consumers of broker %d", c.options.NodeID),
		Topics:        slices.Clone(*topics),
		Remedy:        "list them with 'ottla txn hanging', and end them with 'ottla txn abort'",
		RefusesWrites: true,
	}}
}

// suspects renews the list of open transactions, and returns those to ask about.
func (s *search) suspects() (suspects []*watched) {
	before, now := s.open, s.options.Elapsed()
	s.open = map[place]*watched{}
	for _, p := range s.options.Replicas.WithOpenTransactions() {
		open := p.Log().OpenTransactions()
		if c := p.Log().Config(); len(open) == 0 || c.Restoring || c.Mirror.Copies() { // their coordinators are elsewhere
			continue
		}
		epoch := p.LeaderEpoch()
		if p.Leads(epoch) != nil {
			continue
		}
		for _, producer := range open {
			at := place{p, producer.TxnFirstOffset}
			w := before[at]
			if w == nil {
				w = &watched{place: at}
			} else if w.due <= now {
				suspects = append(suspects, w)
			}
			s.open[at], w.producer, w.leaderEpoch = w, producer, epoch
		}
	}
	return suspects
}

// unowned returns the suspects that no coordinator will end. It returns none unless all answer.
func (s *search) unowned(ctx context.Context, suspects []*watched, proof bool) (unowned []*watched) {
	if len(suspects) == 0 {
		return nil
	}
	q := inquiry{proof: proof}
	for _, w := range suspects {
		q.suspects = append(q.suspects, suspectOf(w.partition, w.leaderEpoch, w.producer))
	}
	verdicts, err := s.inquireAll(ctx, q)
	if err != nil {
		s.options.Log.Debug("the search for hanging transactions waits for a coordinator", "error", err)
		return nil
	}
	for i, w := range suspects {
		if w.verdict = verdicts[i]; w.verdict.hangs() {
			unowned = append(unowned, w)
		} else {
			w.hanging, w.due = false, s.options.Elapsed()+min(time.Duration(w.verdict)*time.Millisecond, maxTrust)
		}
	}
	return unowned
}

func suspectOf(p *replica.Partition, leaderEpoch int32, open storage.ProducerState) suspect {
	tp := p.TopicPartition()
	return suspect{topicPartition{tp.Topic, tp.Partition}, Producer{open.ProducerID, open.Epoch}, leaderEpoch}
}

// doubt tells whether the transaction is still open, and guards its marker.
func (w *watched) doubt() (open bool) {
	w.check, open = w.partition.Log().Doubt(w.producer)
	return open
}

// end is step 3. After a failure the next search tries again.
func (s *search) end(ctx context.Context, w *watched) {
	p, tp, commit := w.producer, w.partition.TopicPartition(), w.verdict == lostCommit
	client, _ := w.partition.Log().Client(p.ProducerID)
	log := s.options.Log.With("topic", tp.Topic, "partition", tp.Partition, "first_offset", w.firstOffset,
		"producer_id", p.ProducerID, "client", cmp.Or(client, "unknown"))
	if !s.options.Config().Transactions.EndHanging || w.verdict == ambiguous {
		if !w.hanging && w.doubt() {
			w.hanging = true
			log.Warn("a hanging transaction blocks read_committed consumers; see `ottla txn hanging`")
		}
		w.due = s.options.Elapsed() + maxTrust
		return
	}
	err := s.writeMarker(ctx, w.partition, &coordinator.Transaction{
		ProducerID: p.ProducerID, Epoch: p.Epoch, Check: w.check,
		End: &record.EndTxnMarker{Commit: commit, CoordinatorEpoch: max(p.CoordinatorEpoch, 0)},
	})
	if w.hanging = err != nil && w.doubt(); w.hanging {
		// Only a committed marker proves it: a deposed leader has missed the real one.
		log.Warn("a transaction seems to hang and cannot be ended yet", "error", err)
	} else if err == nil {
		s.hangingEnded.Add(1)
		log.Warn("a hanging transaction was ended", "committed", commit)
	}
}
