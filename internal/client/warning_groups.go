package client

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
)

const (
	// ShareIsolation is the config that says whether a share group reads only committed records.
	ShareIsolation = "share.isolation.level"
	shareLetters   = "errors.deadletterqueue.topic.name"
	shareLimit     = "share.delivery.count.limit"
	shareTTL       = "ottla.share.record.ttl.ms"
)

// Warnings returns those of the changes that Plan has returned.
func (r *OffsetReset) Warnings(changes []OffsetChange) Warnings {
	skipped, repeated := TopicCounts{}, TopicCounts{}
	for _, c := range changes {
		next := c.stored.Start // a group without an offset has read nothing
		if c.Old != nil {
			next = clamp(*c.Old, c.stored.Start, c.stored.End)
		}
		skipped[c.Topic] += max(0, c.New-next)
		repeated[c.Topic] += max(0, next-c.New)
		// A share group also forgets what it has acknowledged beyond its start offset.
		if lag, known := r.lags[Partition{Topic: c.Topic, Number: c.Partition}]; known && lag >= 0 && c.Old != nil {
			repeated[c.Topic] += clamp(c.stored.End-next-lag, 0, c.stored.End-c.New)
		}
	}
	return slices.Concat(
		skipped.Warnings(Warning{Code: RecordsSkipped, Group: r.Group}, "group %[3]s will skip about %[2]s of %[1]s", r.Group),
		repeated.Warnings(Warning{Code: RecordsRepeated, Group: r.Group}, "group %[3]s will read about %[2]s of %[1]s again", r.Group),
	)
}

func (p Proposal) groupWarnings(ctx context.Context, cl *kgo.Client) (all Warnings) {
	for _, group := range p.DeletedGroups {
		all = append(all, deletedOffsetWarnings(ctx, cl, group, nil)...)
	}
	for _, group := range slices.Sorted(maps.Keys(p.DeletedOffsets)) {
		all = append(all, deletedOffsetWarnings(ctx, cl, group, p.DeletedOffsets[group])...)
	}
	for _, group := range slices.Sorted(maps.Keys(p.Groups)) {
		all = append(all, groupConfigWarnings(ctx, cl, group, p.Groups[group])...)
	}
	return all
}

// groupWithOffsets returns no offsets for a group that does not exist.
func groupWithOffsets(ctx context.Context, cl *kgo.Client, name string) (Group, kadm.OffsetResponses, error) {
	groups, err := DescribeGroups(ctx, cl, []string{name})
	if err != nil {
		return Group{}, nil, err
	}
	g := groups[0]
	if g.Error != nil && g.Error.Code == kerr.GroupIDNotFound.Message {
		return g, nil, nil
	}
	offsets, _, err := GroupOffsets(ctx, cl, name, g.Type == ShareGroup)
	offsets.DeleteFunc(func(o kadm.OffsetResponse) bool { return o.At < 0 })
	return g, offsets, err
}

func deletedOffsetWarnings(ctx context.Context, cl *kgo.Client, group string, only kadm.TopicsSet) (all Warnings) {
	w := Warning{Code: OffsetsDeleted, Group: group}
	g, offsets, err := groupWithOffsets(ctx, cl, group)
	if err != nil {
		return Warnings{w.CannotTell(err, "which offsets group %s will lose", group)}
	}
	if len(g.Members) > 0 && (only == nil || g.Type == ShareGroup) {
		return nil // the cluster refuses it
	}
	offsets.DeleteFunc(func(o kadm.OffsetResponse) bool {
		return g.reads(o.Topic) || only != nil && !only.Lookup(o.Topic, o.Partition)
	})
	for _, t := range offsets.Partitions().Sorted() {
		w.Topic = t.Topic
		switch w.Records, err = storedRecords(ctx, cl, t.Topic, t.Partitions); {
		case err != nil:
			all = append(all, w.CannotTell(err, "how many records of %s group %s will repeat or skip", t.Topic, group))
		case w.Records > 0:
			all = append(all, w.Saying("group %s will lose its offsets in %s: if it runs again, it may repeat or skip up to %s",
				group, t.Topic, CountOf(w.Records, "record")))
		}
	}
	return all
}

func (g Group) reads(topic string) bool {
	return slices.ContainsFunc(g.Members, func(m GroupMember) bool {
		return slices.ContainsFunc(m.Assignment, func(t TopicPartitions) bool { return t.Topic == topic })
	})
}

func groupConfigWarnings(ctx context.Context, cl *kgo.Client, group string, change ConfigChange) (all Warnings) {
	codes := map[string]WarningCode{
		ShareIsolation: AbortedRecordsExposed, shareLetters: DeadLettersDisabled, shareTTL: RecordsSkipped, shareLimit: RecordsSkipped,
		config.ShareOrder: OrderIgnored,
	}
	for _, name := range change.Names() {
		w := Warning{Code: codes[name], Group: group}
		if w.Code == "" {
			continue
		}
		before, err := ConfigValue(ctx, cl, kmsg.ConfigResourceTypeGroupConfig, group, name)
		switch after := change.ValueAfter(name, before); {
		case err != nil:
			all = append(all, w.CannotTell(err, "how %s changes for group %s", name, group))
		case name == ShareIsolation && before == ReadCommitted && after != ReadCommitted:
			all = append(all, w.Saying("group %s will get records of open and aborted transactions", group))
		case name == shareLetters && before != "" && after == "":
			all = append(all, w.Saying("records that fail in group %s will be dropped, without a dead letter in %s", group, before))
		case name == shareLimit:
			all = append(all, limitWarnings(ctx, cl, w, before, after)...)
		case name == shareTTL:
			all = append(all, expiryWarnings(ctx, cl, w, before, after)...)
		case name == config.ShareOrder && config.OrdersByKey(after):
			all = append(all, orderWarnings(ctx, cl, w)...)
		}
	}
	return all
}

// orderWarnings warns if the group that gets an order of keys exists, and is no share group.
func orderWarnings(ctx context.Context, cl *kgo.Client, w Warning) Warnings {
	groups, err := DescribeGroups(ctx, cl, []string{w.Group})
	switch {
	case err != nil:
		return Warnings{w.CannotTell(err, "whether group %s is a share group", w.Group)}
	case groups[0].Error != nil || groups[0].Type == ShareGroup:
		return nil
	}
	return Warnings{w.Saying("%s has no effect on group %s, which is not a share group. Let share consumers read the topic, under another group id",
		config.ShareOrder, w.Group)}
}

// limitWarnings names the topics in which a share group may give up records that are being retried.
func limitWarnings(ctx context.Context, cl *kgo.Client, w Warning, from, to string) (all Warnings) {
	before, _ := strconv.Atoi(from)
	after, _ := strconv.Atoi(to) // 0 for the default, which may be lower
	if after >= before {
		return nil
	}
	g, offsets, err := groupWithOffsets(ctx, cl, w.Group)
	if err != nil {
		return Warnings{w.CannotTell(err, "whether group %s is retrying records", w.Group)}
	}
	if g.Type != ShareGroup {
		return nil
	}
	for _, t := range offsets.Partitions().Sorted() {
		w.Topic, w.Unknown = t.Topic, true
		all = append(all, w.Saying("group %s may give up failed records of %s after fewer than %d deliveries", w.Group, t.Topic, before))
	}
	return all
}

// expiryWarnings counts the waiting records of a share group that are too old for a shorter time to live.
func expiryWarnings(ctx context.Context, cl *kgo.Client, w Warning, from, to string) Warnings {
	before, _ := strconv.ParseInt(from, 10, 64) // 0 is no limit
	after, _ := strconv.ParseInt(to, 10, 64)
	if after <= 0 || before > 0 && before <= after {
		return nil
	}
	firstYoung := Position{ByTime, max(0, time.Now().UnixMilli()-after)}
	var stored map[Partition]*Bounds
	g, offsets, err := groupWithOffsets(ctx, cl, w.Group)
	if err == nil && g.Type == ShareGroup && len(offsets) > 0 {
		stored, err = ListBounds(ctx, cl, Selection{Topics: offsets.Partitions().Topics(), Span: Span{From: firstYoung}})
	}
	if err != nil {
		return Warnings{w.CannotTell(err, "how many records will expire for group %s", w.Group)}
	}
	expired := TopicCounts{}
	for p, b := range stored {
		if o, found := offsets.Lookup(p.Topic, p.Number); found {
			expired[p.Topic] += max(0, b.offset(firstYoung)-max(o.At, b.Start))
		}
	}
	return expired.Warnings(w, "group %[3]s will not get about %[2]s of %[1]s: they are older than "+shareTTL, w.Group)
}
