package client

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/config"
	"ottla/internal/former"
)

// pauseWarnings is for the delay topics whose pause ends by a config, which skips nothing.
func (p Proposal) pauseWarnings(ctx context.Context, cl *kgo.Client) (all Warnings) {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(p.Topics)), func(name string) bool {
		return isTrue(p.Topics[name].valueAfter(config.DelayPaused, "true"))
	})
	if len(names) == 0 {
		return nil
	}
	topics, err := readIdentities(ctx, cl)
	for _, name := range names {
		w := Warning{Code: RecordsRepeated, Topic: name}
		if err != nil {
			all = append(all, w.cannotTell(err, "whether %s delivers records a second time", name))
		} else if t := topics.byName[name]; t != nil && isTrue(t.configs[config.DelayPaused]) && topics.isCopied(t) {
			all = append(all, repeatedDelays(ctx, cl, t)...)
		}
	}
	return all
}

// isCopied tells whether another topic has or had the records of one.
func (all *identities) isCopied(t *identity) bool {
	return t.Former != nil || slices.ContainsFunc(all.copies, func(other *identity) bool {
		return slices.ContainsFunc(other.Former, func(f former.Topic) bool { return f.ID == t.ID })
	})
}

// repeatedDelays counts what 'ottla delay start' would skip.
func repeatedDelays(ctx context.Context, cl *kgo.Client, t *identity) Warnings {
	const timeout = 10 * time.Second // of each step; ctx ends the whole
	w := Warning{Code: RecordsRepeated, Topic: t.configs[config.DelayTarget]}
	var found *Delivered
	described, err := DescribeDelays(ctx, cl, []string{t.Name})
	if err == nil {
		found, err = FindDelivered(ctx, cl, &described[0], StartOptions{Timeout: timeout})
	}
	if err != nil {
		return Warnings{w.cannotTell(err, "whether %s delivers records a second time, which 'ottla delay start %[1]s' avoids", t.Name)}
	}
	const remedy = "end the pause with 'ottla delay start %[3]s' instead"
	all := found.Doubts
	if w.Records = CountOffsets(found.Offsets); w.Records > 0 {
		all = all.Update(Warnings{w.Saying("%s gets %s of %s a second time: "+remedy, w.Topic, countOf(w.Records, "record"), t.Name)})
	}
	if lost := (Warning{Code: PendingDeleted, Topic: t.Name, Records: CountOffsets(found.Lost)}); lost.Records > 0 {
		all = append(all, lost.Saying("%s lacks %s of %s since the failover, and never gets them: "+remedy, w.Topic, countOf(lost.Records, "record"), t.Name))
	}
	return all
}
