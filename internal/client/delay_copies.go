package client

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/config"
	"ottla/internal/delay/header"
)

// A delay topic and its restored copies have the same records. Of those with one target, the one
// that is started first delivers them, and the others skip them at their start.

// delayLog is what a partition of a delay topic says of its records.
type delayLog struct {
	// It has the records from start up to end. For a copy, end is where the two topics begin to differ.
	start, end int64
	paused     bool
	// since is the time of the last checkpoint, or else of the first record.
	since time.Time
	// checkpoints has, for each order, those that no later one includes.
	checkpoints [header.Orders][]*header.Checkpoint
	// checkpointed is the offset of the last one.
	checkpointed int64
	skips        map[int64]bool
}

func (s *deliveredSearch) readLog(ctx context.Context, topic string) (*delayLog, error) {
	l := &delayLog{checkpointed: -1, skips: map[int64]bool{}}
	p, err := s.each(ctx, topic, time.Time{}, l.note)
	if err != nil {
		return nil, err
	}
	l.start, l.end = p.start, p.end
	return l, nil
}

func (s *deliveredSearch) readCopies(ctx context.Context) error {
	for _, name := range slices.Sorted(maps.Keys(s.topics.byName)) {
		t := s.topics.byName[name]
		shared := s.self.Shares(t.Identity, s.partition)
		if name == s.self.Name || shared == 0 || t.configs[config.RestoreFrom] != "" {
			continue
		}
		if s.names[name] = max(s.names[name], shared); t.unread == nil && t.configs[config.DelayTarget] != s.target {
			continue
		}
		l, err := s.readLog(ctx, name)
		switch err = cmp.Or(t.unread, err); {
		case isCode(err, kerr.TopicAuthorizationFailed):
			s.denied, s.deniedEnd = fmt.Errorf("you need Read and DescribeConfigs on %s: %w", name, err), max(s.deniedEnd, shared)
		case err != nil:
			return fmt.Errorf("%s has the same records: %w", name, err)
		default:
			l.end, l.paused = min(l.end, shared), isTrue(t.configs[config.DelayPaused])
			s.copies = append(s.copies, l)
		}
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
		l.checkpointed = r.Offset
		for order, kept := range l.checkpoints {
			l.checkpoints[order] = append(slices.DeleteFunc(kept, func(old *header.Checkpoint) bool { return !c.Last[order].Less(old.Last[order]) }), c)
		}
	}
}

// covers tells whether a record is done.
func (l *delayLog) covers(order int, rank header.Rank) bool {
	return slices.ContainsFunc(l.checkpoints[order], func(c *header.Checkpoint) bool { return rank.Offset < c.Seen && !c.Last[order].Less(rank) })
}

// delivers tells whether the topic has delivered a record or will, unless it is cancelled there.
// Of one that it no longer has, only the target can tell: it may have been trimmed.
func (l *delayLog) delivers(order int, rank header.Rank) bool {
	has := l.start <= rank.Offset && rank.Offset < l.end && !l.skips[rank.Offset]
	return has && (!l.paused || l.covers(order, rank))
}

// findStrangers is for a topic that has a former name, but other records. It may have delivered an equal one from the same offset.
func (s *deliveredSearch) findStrangers(ctx context.Context) error {
	for _, was := range s.self.Former {
		t := s.topics.byName[was.Name]
		if t == nil || t.unread != nil || t.configs[config.DelayTarget] == "" || s.self.Shares(t.Identity, s.partition) > 0 {
			continue
		}
		producers, _, err := ListProducers(ctx, s.client, t.Name) // without the right to read it there are none
		if err != nil {
			return fmt.Errorf("the producers of %s: %w", t.Name, err)
		}
		for _, p := range producers {
			s.strangers = append(s.strangers, p.ID)
		}
	}
	return nil
}
