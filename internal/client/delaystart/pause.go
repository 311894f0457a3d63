package delaystart

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/config"
)

// PauseWarnings is for the delay topics whose pause ends by a config, which skips nothing.
func PauseWarnings(ctx context.Context, cl *kgo.Client, p client.Proposal) (all client.Warnings) {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(p.Topics)), func(name string) bool {
		return client.IsTrue(p.Topics[name].ValueAfter(config.DelayPaused, "true"))
	})
	if len(names) == 0 {
		return nil
	}
	topics, err := client.ReadIdentities(ctx, cl)
	for _, name := range names {
		w := client.Warning{Code: client.RecordsRepeated, Topic: name}
		if err != nil {
			all = append(all, w.CannotTell(err, "whether %s delivers records a second time", name))
		} else if t := topics.ByName[name]; t != nil && client.IsTrue(t.Configs[config.DelayPaused]) && topics.IsCopied(t) {
			all = append(all, repeatedDelays(ctx, cl, t)...)
		}
	}
	return all
}

// repeatedDelays counts what 'ottla delay start' would skip.
func repeatedDelays(ctx context.Context, cl *kgo.Client, t *client.TopicIdentity) client.Warnings {
	const timeout = 10 * time.Second // of each step; ctx ends the whole
	w := client.Warning{Code: client.RecordsRepeated, Topic: t.Configs[config.DelayTarget]}
	var found *Delivered
	described, err := client.DescribeDelays(ctx, cl, []string{t.Name})
	if err == nil {
		found, err = FindDelivered(ctx, cl, &described[0], Options{Timeout: timeout})
	}
	if err != nil {
		return client.Warnings{w.CannotTell(err, "whether %s delivers records a second time, which 'ottla delay start %[1]s' avoids", t.Name)}
	}
	const remedy = "end the pause with 'ottla delay start %[3]s' instead"
	all := found.Doubts
	if w.Records = client.CountOffsets(found.Offsets); w.Records > 0 {
		all = all.Update(client.Warnings{w.Saying("%s gets %s of %s a second time: "+remedy, w.Topic, client.CountOf(w.Records, "record"), t.Name)})
	}
	if lost := (client.Warning{Code: client.PendingDeleted, Topic: t.Name, Records: client.CountOffsets(found.Lost)}); lost.Records > 0 {
		all = append(all, lost.Saying("%s lacks %s of %s since the failover, and never gets them: "+remedy, w.Topic, client.CountOf(lost.Records, "record"), t.Name))
	}
	return all
}
