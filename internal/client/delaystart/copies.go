package delaystart

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client"
	"ottla/internal/config"
	"ottla/internal/delay/header"
	"ottla/internal/fetch"
)

// A delay topic and its restored copies have the same records. The one that is started first
// delivers them, and the others skip them at their start. A copy with another target may be a
// trial, so no topic leaves records to it unasked.

// delayLog is what a partition of a delay topic says of its records.
type delayLog struct {
	// It has the records from start up to end. For a copy, end is where the two topics begin to differ.
	start, end int64
	paused     bool
	// trial is set for such a copy.
	trial bool
	// since is the time of the last checkpoint, or else of the first record.
	since time.Time
	// checkpoints has, for each order, those that no later one includes.
	checkpoints [header.Orders][]*header.Checkpoint
	// checkpointed is the offset of the last one, and producer its writer.
	checkpointed, producer int64
	// writers has the producers of all checkpoints.
	writers []int64
	skips   map[int64]bool
}

func (s *search) readLog(ctx context.Context, topic string) (*delayLog, error) {
	l := &delayLog{checkpointed: -1, skips: map[int64]bool{}}
	p, err := s.each(ctx, topic, time.Time{}, l.note)
	if err != nil {
		return nil, err
	}
	l.start, l.end = p.Start, p.End
	return l, nil
}

func (s *search) readCopies(ctx context.Context) error {
	for _, name := range slices.Sorted(maps.Keys(s.topics.ByName)) {
		t := s.topics.ByName[name]
		shared := s.self.Shares(t.Identity, s.partition)
		if name == s.self.Name || shared == 0 || t.Configs[config.RestoreFrom] != "" {
			continue
		}
		s.names[name] = max(s.names[name], shared)
		err := t.Unread
		if err == nil {
			err = s.readCopy(ctx, t, shared)
		}
		if err = s.noteDenial(name, shared, err); err != nil {
			return err
		}
	}
	for _, t := range s.self.Former { // a list of topics lacks those that the user may not describe
		if s.topics.ByName[t.Name] != nil {
			continue
		}
		_, _, err := client.OpenToEnd(ctx, s.client, s.Timeout, t.Name, []int32{s.partition})
		if client.IsCode(err, kerr.UnknownTopicOrPartition) {
			continue
		}
		if err = s.noteDenial(t.Name, t.End(s.partition), err); err != nil {
			return err
		}
	}
	return nil
}

func (s *search) readCopy(ctx context.Context, t *client.TopicIdentity, shared int64) error {
	target := t.Configs[config.DelayTarget]
	if target != s.target.Name && s.AllowRepeats {
		return nil
	}
	l, err := s.readLog(ctx, t.Name)
	if err != nil {
		return err
	}
	l.end, l.paused = min(l.end, shared), target == "" || client.IsTrue(t.Configs[config.DelayPaused])
	l.trial = target != s.target.Name && !slices.Contains(s.self.IDs(), t.ID)
	s.copies = append(s.copies, l)
	if other := s.topics.ByName[target]; other != nil && target != s.target.Name && !l.trial {
		_, err = s.readDeliveries(ctx, other, nil)
		return s.noteDenial(target, shared, err)
	}
	return nil
}

// noteDenial takes the result of reading a topic that tells of the records below end.
func (s *search) noteDenial(name string, end int64, err error) error {
	switch {
	case client.IsCode(err, kerr.TopicAuthorizationFailed):
		s.denied, s.deniedEnd = fmt.Errorf("you need Read and DescribeConfigs on %s: %w", name, err), max(s.deniedEnd, end)
	case err != nil:
		return fmt.Errorf("%s may have the same records: %w", name, err)
	}
	return nil
}

func (l *delayLog) note(r *kgo.Record) {
	if r.Attrs.IsControl() {
		return
	}
	v, _, err := delayValues(r)
	c := v.Checkpoint
	if l.since.IsZero() || err == nil && c != nil {
		l.since = r.Timestamp
	}
	switch {
	case err != nil:
	case v.Skip != nil:
		l.skips[v.Skip.Offset] = true
	case c != nil:
		l.checkpointed, l.producer = r.Offset, r.ProducerID
		if !slices.Contains(l.writers, r.ProducerID) {
			l.writers = append(l.writers, r.ProducerID)
		}
		for order, kept := range l.checkpoints {
			l.checkpoints[order] = append(slices.DeleteFunc(kept, func(old *header.Checkpoint) bool { return !c.Last[order].Less(old.Last[order]) }), c)
		}
	}
}

// covers tells whether a record is done.
func (l *delayLog) covers(order int, rank header.Rank) bool {
	return slices.ContainsFunc(l.checkpoints[order], func(c *header.Checkpoint) bool { return c.Covers(order, rank) })
}

// delivers tells whether the topic has delivered a record or will, unless it is cancelled there.
// Of one that it no longer has, only the target can tell: it may have been trimmed.
func (l *delayLog) delivers(order int, rank header.Rank) bool {
	has := l.start <= rank.Offset && rank.Offset < l.end && !l.skips[rank.Offset]
	return has && (!l.paused || l.covers(order, rank))
}

// markUnrelatedProducers is for a topic that has a former name, but other records. It may have delivered an equal one from the same offset.
func (s *search) markUnrelatedProducers(ctx context.Context) error {
	for _, was := range s.self.Former {
		t := s.topics.ByName[was.Name]
		if t == nil || t.Unread != nil || t.Configs[config.DelayTarget] == "" || s.self.Shares(t.Identity, s.partition) > 0 {
			continue
		}
		producers, _, err := client.ListProducers(ctx, s.client, t.Name) // without the right to read it there are none
		if err != nil {
			return fmt.Errorf("the producers of %s: %w", t.Name, err)
		}
		for _, p := range producers {
			s.related[p.ID] = false
		}
	}
	return nil
}

// relatedProducers tells for the producer of each delay topic, even a deleted one, whether that has
// records of self. The cluster lists only the transactional ids that the user may describe, until they expire.
func relatedProducers(ctx context.Context, cl *kgo.Client, timeout time.Duration, self *client.TopicIdentity) (map[int64]bool, error) {
	related := map[int64]bool{}
	if len(self.Former) == 0 { // a release before 0.5.0 may have restored it
		return related, nil
	}
	return related, fetch.RetryWithin(ctx, timeout, func(ctx context.Context) error {
		listed, err := kmsg.NewPtrListTransactionsRequest().RequestWith(ctx, cl)
		if err != nil {
			return fetch.MayPass(err)
		}
		for _, t := range listed.TransactionStates {
			if strings.HasPrefix(t.TransactionalID, config.DelayTransactionalIDs) {
				related[t.ProducerID] = slices.ContainsFunc(self.IDs(), func(id string) bool { return strings.Contains(t.TransactionalID, id) })
			}
		}
		return fetch.MayPass(kerr.ErrorForCode(listed.ErrorCode))
	})
}
