package client

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/fetch"
	"ottla/internal/timetext"
)

// OffsetReset describes a reset of a group's offsets: one goal for all selected partitions,
// or an offset for each.
type OffsetReset struct {
	Group  string
	Topics map[string][]int32  // nil numbers: all; no topics: those with committed offsets
	Goal   ResetGoal           // unused if Fixed is set
	Fixed  map[Partition]int64 // an offset for each partition
	Share  bool                // the group is a share group, or becomes one

	lags map[Partition]int64 // of a share group
}

// ResetGoal is the target of a reset. The target is the field to, unless relative or
// current is set.
type ResetGoal struct {
	to       Position
	relative bool // shift the committed offset by to.n
	current  bool // keep the committed offset, if there is one

	// Time says how a time was read, for the plan. It is nil for other goals.
	Time *timetext.Time
}

// OffsetChange is what a reset does to one partition.
type OffsetChange struct {
	Topic     string     `json:"topic"`
	Partition int32      `json:"partition"`
	Old       *int64     `json:"old_offset"` // null: nothing committed
	OldTime   *time.Time `json:"old_time"`   // timestamp of the record at Old, or null
	New       int64      `json:"new_offset"`
	NewTime   *time.Time `json:"new_time"`
	// Records is the number of offsets that are read again, or skipped if negative.
	Records *int64   `json:"records"`
	Error   *Problem `json:"error,omitempty"`

	stored Bounds
}

// Effect describes how the change affects the consumer.
func (c OffsetChange) Effect() string {
	switch {
	case c.Records == nil:
		return ""
	case *c.Records > 0:
		return strconv.FormatInt(*c.Records, 10) + " again"
	case *c.Records < 0:
		return strconv.FormatInt(-*c.Records, 10) + " left out"
	}
	return "none"
}

// ParseResetGoal reads a goal by its name in kafka-consumer-groups, such as "shift-by",
// and its value if it has one.
func ParseResetGoal(name, value string, now time.Time) (ResetGoal, error) {
	switch name {
	case "to-offset", "shift-by":
		n, err := strconv.ParseInt(value, 10, 64)
		if err != nil {
			return ResetGoal{}, fmt.Errorf("--%s %q is not a number", name, value)
		}
		return ResetGoal{to: Position{Absolute, n}, relative: name == "shift-by"}, nil
	case "to-datetime":
		return timeGoal(timeBoundary(timetext.Parse(value, now)))
	case "by-duration":
		return timeGoal(timeBoundary(timetext.ParseAgo(value, now)))
	}
	goal, ok := map[string]ResetGoal{"to-earliest": {to: AtStart}, "to-latest": {to: AtEnd}, "to-current": {to: AtEnd, current: true}}[name]
	switch {
	case !ok:
		return goal, fmt.Errorf("%q is not a way to reset offsets", name)
	case value != "":
		return goal, fmt.Errorf("%s takes no value, but %q is given", name, value)
	}
	return goal, nil
}

func timeGoal(b Boundary, err error) (ResetGoal, error) {
	return ResetGoal{to: b.Position, Time: b.Time}, err
}

// Plan computes the changes in five steps. It checks that the group is empty, fetches
// the committed offsets, selects the partitions, computes the new offsets and reads
// the records there.
func (r *OffsetReset) Plan(ctx context.Context, cl *kgo.Client) ([]OffsetChange, error) {
	fetched, err := r.current(ctx, cl)
	if err != nil {
		return nil, err
	}
	committed := map[Partition]int64{}
	fetched.Each(func(o kadm.OffsetResponse) {
		if o.Err == nil && o.At >= 0 {
			committed[Partition{Topic: o.Topic, Number: o.Partition}] = o.At
		}
	})
	ends, err := r.ends(ctx, cl, committed)
	if err != nil {
		return nil, err
	}
	chosen, err := r.choose(ends, committed)
	if err != nil {
		return nil, err
	}
	changes := make([]OffsetChange, 0, len(chosen))
	for _, p := range chosen {
		change, err := r.change(p, *ends[p], committed)
		if err != nil {
			return nil, err
		}
		changes = append(changes, change)
	}
	addTimes(ctx, cl, changes, ends)
	return changes, nil
}

// current returns the offsets of the group, none if it does not exist. It refuses
// a group with members: they would commit over the new offsets.
func (r *OffsetReset) current(ctx context.Context, cl *kgo.Client) (kadm.OffsetResponses, error) {
	groups, err := DescribeGroups(ctx, cl, []string{r.Group})
	if err != nil {
		return nil, err
	}
	g := groups[0]
	switch {
	case len(g.Members) > 0:
		return nil, fmt.Errorf("group %s is %s, with %s, and its offsets can be reset only when it is empty. Stop its members first",
			r.Group, g.State, CountOf(len(g.Members), "member"))
	case r.Share && g.Error != nil:
		return kadm.OffsetResponses{}, nil
	case r.Share && g.Type != ShareGroup:
		return nil, fmt.Errorf("group %s is a %s group, not a share group", r.Group, g.Type)
	}
	r.Share = g.Type == ShareGroup
	offsets, lags, err := GroupOffsets(ctx, cl, r.Group, r.Share)
	r.lags = lags
	return offsets, err
}

// ends fetches the start and end offsets of all affected topics.
func (r *OffsetReset) ends(ctx context.Context, cl *kgo.Client, committed map[Partition]int64) (map[Partition]*Bounds, error) {
	topics := map[string]bool{}
	for topic := range r.Topics {
		topics[topic] = true
	}
	for p := range r.Fixed {
		topics[p.Topic] = true
	}
	if len(topics) == 0 {
		for p := range committed {
			topics[p.Topic] = true
		}
	}
	if len(topics) == 0 {
		return nil, fmt.Errorf("group %s has committed no offsets. Name a topic with --topic", r.Group)
	}
	return ListBounds(ctx, cl, Selection{Topics: slices.Sorted(maps.Keys(topics)), Span: Span{From: r.Goal.to}})
}

// choose returns the selected partitions, sorted.
func (r *OffsetReset) choose(ends map[Partition]*Bounds, committed map[Partition]int64) ([]Partition, error) {
	var chosen []Partition
	for p := range r.Fixed {
		chosen = append(chosen, p)
	}
	for topic, numbers := range r.Topics {
		for _, number := range numbers {
			chosen = append(chosen, Partition{Topic: topic, Number: number})
		}
		if numbers != nil {
			continue
		}
		for p := range ends {
			if p.Topic == topic {
				chosen = append(chosen, p)
			}
		}
	}
	if len(chosen) == 0 { // --all-topics
		chosen = slices.Collect(maps.Keys(committed))
	}
	slices.SortFunc(chosen, ComparePartitions)
	for _, p := range chosen {
		if ends[p] == nil {
			return nil, fmt.Errorf("topic %s has no partition %d", p.Topic, p.Number)
		}
	}
	return slices.Compact(chosen), nil
}

// change computes the new offset of one partition, clamped to its bounds.
func (r *OffsetReset) change(p Partition, b Bounds, committed map[Partition]int64) (OffsetChange, error) {
	c := OffsetChange{Topic: p.Topic, Partition: p.Number, stored: b}
	old, known := committed[p]
	if known {
		c.Old = &old
	}
	wanted := b.offset(r.Goal.to)
	switch {
	case r.Fixed != nil:
		wanted = r.Fixed[p]
	case r.Goal.relative && !known:
		return c, fmt.Errorf("%s [%d]: no committed offset to shift", p.Topic, p.Number)
	case r.Goal.relative:
		wanted = saturated(old, max(0, r.Goal.to.N)) + min(0, r.Goal.to.N)
	case r.Goal.current && known:
		wanted = old
	}
	c.New = clamp(wanted, b.Start, b.End)
	if known {
		records := old - c.New
		c.Records = &records
	}
	return c, nil
}

// addTimes reads the records at the old and at the new offsets.
func addTimes(ctx context.Context, cl *kgo.Client, changes []OffsetChange, ends map[Partition]*Bounds) {
	read := func(of func(*OffsetChange) *int64, keep func(*OffsetChange, *time.Time)) {
		at := map[Partition]int64{}
		for i := range changes {
			c := &changes[i]
			p := Partition{Topic: c.Topic, Number: c.Partition}
			if offset := of(c); offset != nil && *offset >= ends[p].Start && *offset < ends[p].End {
				at[p] = *offset
			}
		}
		times := fetch.FirstTimes(ctx, cl, at)
		for i, c := range changes {
			if first, known := times[Partition{Topic: c.Topic, Number: c.Partition}]; known {
				keep(&changes[i], new(first.UTC()))
			}
		}
	}
	read(func(c *OffsetChange) *int64 { return c.Old }, func(c *OffsetChange, t *time.Time) { c.OldTime = t })
	read(func(c *OffsetChange) *int64 { return &c.New }, func(c *OffsetChange, t *time.Time) { c.NewTime = t })
}

// Execute commits the new offsets and records the failures.
func (r *OffsetReset) Execute(ctx context.Context, cl *kgo.Client, changes []OffsetChange) error {
	offsets := kadm.Offsets{}
	for _, c := range changes {
		offsets.Add(kadm.Offset{Topic: c.Topic, Partition: c.Partition, At: c.New, LeaderEpoch: -1})
	}
	done, err := SetOffsets(ctx, cl, r.Group, r.Share, offsets)
	if err != nil {
		return fmt.Errorf("group %s: %s", r.Group, NewProblem(err, ""))
	}
	for i, c := range changes {
		answer, ok := done.Lookup(c.Topic, c.Partition)
		if !ok {
			answer.Err = errors.New("the cluster did not mention it in its response")
		}
		changes[i].Error = NewProblem(answer.Err, "")
	}
	return nil
}
