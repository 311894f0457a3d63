package client

import (
	"context"
	"fmt"
	"maps"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/fetch"
)

// Selection names records.
type Selection struct {
	Topics     []string
	Regex      bool    // Topics are regular expressions
	Partitions []int32 // empty: all
	Span       Span
	Committed  bool // a partition ends before its first open transaction
	// Open, if set, is told of each partition that ends early because of Committed, or no longer has the offset to begin at.
	Open func(note string)
	// Offline, if set, is told of the partitions without a leader, and the others are read. Without it they are an error.
	Offline func(error)
}

// PlanRead resolves a selection to a range of offsets in each partition.
func PlanRead(ctx context.Context, cl *kgo.Client, s Selection) (map[Partition]*fetch.Range, error) {
	plan, err := planAndNote(ctx, cl, s)
	if err == nil && s.Span.Until == AtEnd {
		markMovable(ctx, cl, plan)
	}
	return plan, err
}

// markMovable lets the ends of compacted topics move. A topic whose policy is unknown, for example to a user who
// may only read it, counts as compacted: newer records do less harm than missing keys.
func markMovable(ctx context.Context, cl *kgo.Client, plan map[Partition]*fetch.Range) {
	const policy, lag = "cleanup.policy", "min.compaction.lag.ms"
	topics := kadm.TopicsSet{}
	for p := range plan {
		topics.Add(p.Topic, p.Number)
	}
	configs, _ := configValues(ctx, cl, kmsg.ConfigResourceTypeTopic, topics.Topics(), policy, lag)
	for p, r := range plan {
		value, known := configs[p.Topic][policy]
		r.Movable = !known || strings.Contains(value, "compact")
		ms, _ := strconv.ParseInt(configs[p.Topic][lag], 10, 64) // 0 if it is unknown
		r.CompactionLag = time.Duration(min(ms, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond
	}
}

func planAndNote(ctx context.Context, cl *kgo.Client, s Selection) (map[Partition]*fetch.Range, error) {
	if s.Open == nil || !s.Committed || s.Span.Until.Kind == Unset {
		return planRead(ctx, cl, s)
	}
	uncommitted := s
	uncommitted.Committed, uncommitted.Open = false, nil
	written, err := planRead(ctx, cl, uncommitted)
	if err != nil {
		return nil, err
	}
	plan, err := planRead(ctx, cl, s)
	for p, r := range plan {
		if all := written[p]; all != nil && r.Until < all.Until {
			s.note(p, "ends at offset %d, not %d: a transaction is open", r.Until, all.Until)
		}
	}
	return plan, err
}

func (s Selection) note(p Partition, format string, args ...any) {
	name := fmt.Sprintf("partition %d ", p.Number)
	if s.Regex || len(s.Topics) > 1 {
		name += "of " + p.Topic + " "
	}
	s.Open(name + fmt.Sprintf(format, args...))
}

// leaderWait is the time for a cluster to replace a leader that has died.
const leaderWait = 30 * time.Second

func planRead(ctx context.Context, cl *kgo.Client, s Selection) (map[Partition]*fetch.Range, error) {
	topics, err := FindTopics(ctx, cl, s.Topics, s.Regex)
	if err != nil {
		return nil, err
	}
	s.Topics = topics.Names()
	var bounds map[Partition]*Bounds
	err = fetch.Retry(ctx, leaderWait, func() (err error) {
		bounds, err = ListBounds(ctx, cl, s)
		return err
	})
	plan := map[Partition]*fetch.Range{}
	for p, b := range bounds {
		from, until := s.Span.resolve(*b)
		if s.Open != nil && s.Span.From.Kind == Absolute && s.Span.From.N < from {
			s.note(p, "begins at offset %d: the records before it are deleted", from)
		}
		if plan[p] = (&fetch.Range{TopicID: topics[p.Topic].ID, Next: from, Until: until, Start: b.Start, Epoch: b.epoch}); b.offline {
			plan[p].Unresolved = new(s.Span.From.consumerOffset())
		}
	}
	return plan, err
}

// FindTopics finds the topics that are named, or that match the expressions.
func FindTopics(ctx context.Context, cl *kgo.Client, names []string, regex bool) (kadm.TopicDetails, error) {
	admin := kadm.NewClient(cl)
	if regex {
		return matchingTopics(ctx, admin, names)
	}
	topics, err := admin.ListTopicsWithInternal(ctx, names...)
	if err != nil {
		return nil, err
	}
	for _, t := range topics.Sorted() {
		if t.Err != nil {
			p := NewProblem(t.Err, "")
			return nil, fmt.Errorf("topic %s: %s", t.Topic, WithSuggestion("topic "+t.Topic, p, TopicNames(ctx, cl)))
		}
	}
	return topics, nil
}

// matchingTopics finds the topics whose whole name matches one of exprs;
// internal ones must be named.
func matchingTopics(ctx context.Context, admin *kadm.Client, exprs []string) (kadm.TopicDetails, error) {
	re, err := regexp.Compile("^(?:" + strings.Join(exprs, "|") + ")$")
	if err != nil {
		return nil, &InputError{err}
	}
	topics, err := admin.ListTopics(ctx)
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(topics, func(name string, t kadm.TopicDetail) bool { return !re.MatchString(name) || t.Err != nil })
	if len(topics) == 0 {
		return nil, fmt.Errorf("no topic matches %s", strings.Join(exprs, " "))
	}
	return topics, nil
}
