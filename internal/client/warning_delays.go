package client

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/config"
	"ottla/internal/topicrule"
)

// affectedDelays describes the delay topics that a proposal deletes, trims or redirects, and those whose target it deletes or trims.
func (p Proposal) affectedDelays(ctx context.Context, cl *kgo.Client, readTopics topicReader) (delays []Topic, unknown Warnings) {
	changed := slices.Concat(p.DeletedTopics, p.trimmedRecords().topics())
	for name, change := range p.Topics {
		if slices.Contains(change.Names(), config.DelayTarget) {
			changed = append(changed, name)
		}
	}
	if len(changed) == 0 {
		return nil, nil
	}
	slices.Sort(changed)
	topics, err := readTopics()
	if names := findDelays(topics, changed); len(names) > 0 {
		var failed error
		if delays, failed = DescribeTopics(ctx, cl, names); failed != nil {
			err = failed
		}
	}
	if err != nil {
		for _, name := range changed {
			w := Warning{Code: PendingDeleted, Topic: name}
			unknown = append(unknown, w.CannotTell(err, "whether delayed records are pending in or for %s", name))
		}
	}
	return delays, unknown
}

// findDelays returns the delay topics that are among some topics or deliver to one.
func findDelays(topics topicrule.State, among []string) (delays []string) {
	for name, t := range topics {
		if t.Target() != "" && (slices.Contains(among, name) || slices.Contains(among, t.Target())) {
			delays = append(delays, name)
		}
	}
	slices.Sort(delays)
	return delays
}

func (p Proposal) delayWarnings(delays []Topic) (all Warnings) {
	trimmed := p.trimmedRecords()
	for _, t := range delays {
		target := p.Topics[t.Name].ValueAfter(config.DelayTarget, t.DelayTarget())
		var w Warnings
		switch {
		case slices.Contains(p.DeletedTopics, t.Name):
			w = t.warnOfPending(PendingDeleted, nil, "will never be delivered to "+t.DelayTarget())
		case trimmed[t.Name] > 0:
			w = t.warnOfPending(PendingDeleted, p.trimmedOf(t.Name), "will never be delivered to "+target)
		case target == "" || slices.Contains(p.DeletedTopics, target):
			w = t.warnOfPending(PendingBlocked, nil, "cannot be delivered without the target "+t.DelayTarget())
		case target != t.DelayTarget():
			w = t.warnOfPending(PendingRedirected, nil, "will be delivered to "+target+" instead of "+t.DelayTarget())
		case trimmed[target] > 0 && t.DelaysPaused(): // see delaystart.FindDelivered
			w = t.warnOfPending(RecordsRepeated, nil, "may be delivered to "+target+" again, if it is paused after a restore or a promotion")
			for i := range w {
				w[i].Unknown = true
			}
		}
		all = append(all, w...)
	}
	return all
}

// withRedirected returns Copied, and the new target of each delay topic by its old one.
func (p Proposal) withRedirected(delays []Topic) map[string]string {
	copied := map[string]string{}
	maps.Copy(copied, p.Copied)
	for _, t := range delays {
		if target := p.Topics[t.Name].ValueAfter(config.DelayTarget, ""); target != "" && target != t.DelayTarget() {
			copied[t.DelayTarget()] = target
		}
	}
	return copied
}

func (p Proposal) trimmedOf(topic string) map[int32]int64 {
	records := map[int32]int64{}
	for _, t := range p.Trimmed {
		if t.Topic == topic {
			records[t.Partition] = t.Records
		}
	}
	return records
}

// SkipWarnings returns the warnings of SkipDelayed for one record.
func (t *Topic) SkipWarnings(partition int32) Warnings {
	return t.warnOfPending(PendingDeleted, map[int32]int64{partition: 1}, "will never be delivered to "+t.DelayTarget())
}

func (t *Topic) warnOfPending(code WarningCode, limits map[int32]int64, outcome string) Warnings {
	w := Warning{Code: code, Topic: t.Name}
	pending, err := t.pending(limits)
	switch {
	case err != nil:
		return Warnings{w.CannotTell(err, "how many pending records of the delay topic %s %s", t.Name, outcome)}
	case pending == 0:
		return nil
	}
	w.Records = pending
	return Warnings{w.Saying("up to %s of the delay topic %s %s", CountOf(pending, "pending record"), t.Name, outcome)}
}

// pending counts the pending records. Unless limits is nil, a partition counts only up to its limit.
func (t *Topic) pending(limits map[int32]int64) (sum int64, _ error) {
	for _, p := range t.Partitions {
		switch empty := p.EndOffset >= 0 && p.StartOffset == p.EndOffset; {
		case empty, limits != nil && limits[p.Partition] == 0:
		case p.Delay == nil || p.Delay.Loading:
			return 0, errors.New("a leader has not counted the records yet, or you may not describe the cluster")
		case limits != nil:
			sum += min(p.Delay.Pending, limits[p.Partition])
		default:
			sum += p.Delay.Pending
		}
	}
	return sum, nil
}
