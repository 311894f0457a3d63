package client

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"ottla/internal/config"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func (p Proposal) trimmedRecords() TopicCounts {
	counts := TopicCounts{}
	for _, t := range p.Trimmed {
		counts[t.Topic] += t.Records
	}
	return counts
}

// trimWarnings also says that a trimmed target does not stay empty.
func (p Proposal) trimWarnings(delays []Topic) Warnings {
	all := p.trimmedRecords().Warnings(Warning{Code: RecordsDeleted}, "%s will lose about %s: the topic is trimmed")
	for i := range all {
		for _, t := range delays {
			if pending, _ := t.pending(nil); pending > 0 && t.DelayTarget() == all[i].Topic {
				all[i].Message += fmt.Sprintf(". %s still has %s for this topic", t.Name, CountOf(pending, "pending record"))
			}
		}
	}
	return all
}

// confirmationWarnings is for the keys that end a pause of deletion. Only the nodes know what has waited.
func (p Proposal) confirmationWarnings() (all Warnings) {
	for _, name := range []string{config.ClockConfirm, config.RetentionConfirm} {
		if _, set := p.Defaults.Set[name]; set {
			w := Warning{Code: RecordsDeleted, Unknown: true}
			all = append(all, w.Saying("with %s, the nodes delete the records that they have kept while retention was paused. 'ottla cluster health' lists the pauses", name))
		}
	}
	return all
}

// GrowthWarnings returns the warnings of AddPartitions. It makes no dry run, which a cluster may
// count against the quota that the change then needs.
func GrowthWarnings(ctx context.Context, cl *kgo.Client, topic string, n int, more bool) Warnings {
	topics, err := kadm.NewClient(cl).ListTopicsWithInternal(ctx, topic)
	if err != nil {
		return Warnings{Warning{Code: KeysRepartitioned, Topic: topic}.CannotTell(err, "how many partitions %s has", topic)}
	}
	before := len(topics[topic].Partitions)
	if more {
		n += before
	}
	if before == 0 || n <= before {
		return nil // the change fails
	}
	return Proposal{Partitions: map[string]int{topic: n}}.Warnings(ctx, cl)
}

func (p Proposal) partitionWarnings(ctx context.Context, cl *kgo.Client) (all Warnings) {
	for _, name := range slices.Sorted(maps.Keys(p.Partitions)) {
		w := Warning{Code: KeysRepartitioned, Topic: name}
		switch stored, err := storedRecords(ctx, cl, name, nil); {
		case err != nil:
			all = append(all, w.CannotTell(err, "whether %s has keys that move to another partition", name))
		case stored > 0:
			all = append(all, w.Saying("with %d partitions, new records of a key in %s may go to another partition, and be read before the earlier records",
				p.Partitions[name], name))
		}
	}
	return all
}

// storedRecords counts the offsets of some partitions; nil means all. It does not wait for a leader.
func storedRecords(ctx context.Context, cl *kgo.Client, topic string, only []int32) (records int64, _ error) {
	topics, err := FindTopics(ctx, cl, []string{topic}, false)
	if err != nil {
		return 0, err
	}
	starts, ends, err := boundsOfLed(ctx, cl, topics)
	if err != nil {
		return 0, err
	}
	for _, p := range topics[topic].Partitions.Sorted() {
		if only != nil && !slices.Contains(only, p.Partition) {
			continue
		}
		start, end := listed(starts, p), listed(ends, p)
		if start < 0 || end < 0 {
			return 0, fmt.Errorf("no leader has reported the offsets of partition %d", p.Partition)
		}
		records += end - start
	}
	return records, nil
}
