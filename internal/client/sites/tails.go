package sites

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client"
	"ottla/internal/config"
	"ottla/internal/mirror/link"
	"ottla/internal/xsync"
)

// This file is step 4 of a Reversal.

// tail is what a topic of the old side gives up to follow the new one.
type tail struct {
	*SavedTopic
	// replaced means that the topic is deleted: the new side has another one or fewer partitions.
	replaced bool
	// The others are those of link.Truncation.
	compacted, anew bool
	// logStarts and ends are those of the partitions.
	logStarts, ends map[int32]kadm.ListedOffset
}

// newTail saves all of a topic that is not the one which the new side has copied.
func newTail(here *kmsg.MetadataResponseTopic, promoted *link.Topic) *tail {
	if client.FormatID(here.TopicID) != promoted.SourceID {
		return &tail{SavedTopic: newSavedTopic(here, nil), replaced: true}
	}
	return &tail{SavedTopic: newSavedTopic(here, promoted.Cuts)}
}

func (t *tail) truncation() link.Truncation {
	return link.Truncation{Cuts: t.cuts, Compacted: t.compacted && t.Offsets > 0, Anew: t.anew}
}

func (t *tail) beyondCuts() (offsets int64) {
	for partition, end := range t.ends {
		offsets += max(0, end.Offset-max(t.cuts[partition].Offset, t.logStarts[partition].Offset))
	}
	return offsets
}

func (t *tail) hasRecords() bool { return t.Offsets > 0 || len(t.starts) > 0 }

func (t *tail) changes() bool { return t.Offsets > 0 || t.replaced || t.anew }

// cutOff plans the step, and takes it unless it is a dry run.
func (r *Reversal) cutOff(ctx context.Context, forward *link.Status, topics []string, out *Reversed) error {
	back, errOld := DescribeMirror(ctx, r.Old, r.Name)
	exist, errNew := topicIDs(ctx, r.New)
	if err := cmp.Or(errOld, errNew); err != nil {
		return err
	}
	held := r.heldTopics(forward, cmp.Or(back, new(link.Status)), exist, topics)
	var tails []*tail
	err := r.patiently(ctx, out, func() (result *link.Result, err error) {
		result = &link.Result{Obstacles: []string{}}
		tails, err = r.planTails(ctx, held, result)
		return result, err
	})
	if err != nil {
		return err
	}
	for _, t := range tails {
		if t.hasRecords() {
			out.Saved = append(out.Saved, t.SavedTopic)
		}
	}
	if r.DryRun {
		return cmp.Or(r.carrySchemas(ctx, tails, out), r.setGroupsBack(ctx, tails, out))
	} else if len(out.Obstacles) > 0 {
		out.Obstacles = append(out.Obstacles, stillHeld)
		return nil
	}
	if err := r.giveUp(ctx, tails, out); err != nil {
		return fmt.Errorf("%w. %s", err, stillHeld)
	}
	return nil
}

// heldTopics returns the new side's state of the topics that may have a tail. One that is no copy has only its name.
// exist has the ids of the new side's topics.
func (r *Reversal) heldTopics(forward, back *link.Status, exist map[string]string, names []string) (topics []*link.Topic) {
	for _, name := range names {
		switch here, t := back.Topic(name), forward.Topic(name); {
		case here == nil && !r.DryRun, here != nil && here.State != config.Held:
		case t == nil || t.State == link.Promoted && t.ID != exist[name]:
			topics = append(topics, &link.Topic{Name: name})
		case t.State == link.Promoted:
			topics = append(topics, t)
		}
	}
	return topics
}

// sides is what planTails has asked both clusters.
type sides struct {
	starts, stable, ends, newStarts, newEnds kadm.ListedOffsets
	configs, newConfigs                      kadm.ResourceConfigs
}

func (r *Reversal) askSides(ctx context.Context, topics []string) (s sides, _ error) {
	old, other := kadm.NewClient(r.Old), kadm.NewClient(r.New)
	var errs [7]error
	s.starts, errs[0] = old.ListStartOffsets(ctx, topics...)
	s.stable, errs[1] = old.ListCommittedOffsets(ctx, topics...)
	s.ends, errs[2] = old.ListEndOffsets(ctx, topics...)
	s.newStarts, errs[3] = other.ListStartOffsets(ctx, topics...)
	s.newEnds, errs[4] = other.ListEndOffsets(ctx, topics...)
	s.configs, errs[5] = old.DescribeTopicConfigs(ctx, topics...)
	s.newConfigs, errs[6] = other.DescribeTopicConfigs(ctx, topics...)
	for _, c := range slices.Concat(s.configs, s.newConfigs) {
		errs[5] = cmp.Or(errs[5], c.Err)
	}
	return s, cmp.Or(cmp.Or(errs[:]...), s.starts.Error(), s.stable.Error(), s.ends.Error(), s.newStarts.Error(), s.newEnds.Error())
}

func configOf(all kadm.ResourceConfigs, topic, name string) string {
	described, _ := all.On(topic, nil)
	if i := slices.IndexFunc(described.Configs, func(c kadm.Config) bool { return c.Key == name }); i >= 0 {
		return described.Configs[i].MaybeValue()
	}
	return ""
}

// planTails returns one for each topic that the old side has. An open transaction is an obstacle.
func (r *Reversal) planTails(ctx context.Context, held []*link.Topic, result *link.Result) (tails []*tail, _ error) {
	meta, err := client.MetadataOf(ctx, r.Old, nil)
	if err != nil {
		return nil, err
	}
	var names []string
	promoted := map[string]*link.Topic{}
	for _, t := range held {
		promoted[t.Name] = t
	}
	for i := range meta.Topics {
		here := &meta.Topics[i]
		if t := promoted[client.Deref(here.Topic)]; t != nil {
			tails, names = append(tails, newTail(here, t)), append(names, t.Name)
		}
	}
	if len(tails) == 0 {
		return nil, nil
	}
	slices.SortFunc(tails, func(a, b *tail) int { return cmp.Compare(a.Topic, b.Topic) })
	s, err := r.askSides(ctx, names)
	if err != nil {
		result.Obstacles = append(result.Obstacles, "the ends and configs of the topics are not known on both sides: "+client.Explain(err))
		return nil, nil
	}
	open, notices := map[string]string{}, map[string]string{}
	for _, t := range tails {
		if notice := t.plan(&s, promoted[t.Topic].Promotion); notice != "" {
			notices[t.Topic] = notice
		}
		for partition, end := range t.ends {
			if s.stable[t.Topic][partition].Offset != end.Offset {
				open[t.Topic] = "a transaction is open on the old side: wait for its timeout"
			}
		}
	}
	result.Obstacles, result.Notices = link.Lines("topic", open), link.Lines("topic", notices)
	return tails, nil
}

// plan decides what the topic gives up, and says why if that is all. Otherwise it names different log starts.
func (t *tail) plan(s *sides, promotion *link.Promotion) (notice string) {
	t.logStarts, t.ends = s.starts[t.Topic], s.ends[t.Topic]
	t.Offsets = t.beyondCuts()
	written, trimmed, keeps := false, false, false
	for partition := range t.ends {
		cut := t.cuts[partition].Offset
		written = written || s.newEnds[t.Topic][partition].Offset > cut
		keeps = keeps || s.starts[t.Topic][partition].Offset < min(cut, s.newStarts[t.Topic][partition].Offset)
		trimmed = trimmed || s.starts[t.Topic][partition].Offset > s.newStarts[t.Topic][partition].Offset
	}
	compacts := func(configs kadm.ResourceConfigs) bool {
		return strings.Contains(configOf(configs, t.Topic, "cleanup.policy"), "compact")
	}
	t.compacted = compacts(s.configs)
	// The other half is the time to catch up. After it the mirror stops, as it does after any long outage.
	keptMs, _ := strconv.ParseInt(configOf(s.newConfigs, t.Topic, "delete.retention.ms"), 10, 64)
	outdated := promotion == nil || time.Now().UnixMilli()-promotion.Ms > keptMs/2
	switch {
	case t.replaced:
		notice = "the other side has another topic of this name. It is deleted here, and copied anew with its settings here"
	case len(s.newEnds[t.Topic]) < len(t.cuts):
		t.replaced, notice = true, "it has fewer partitions on the other side. It is deleted here, and copied anew with its settings here"
	case trimmed && configOf(s.configs, t.Topic, config.DelayTarget) != "":
		t.anew = true // what the other side has deleted is done with, and is not saved
		return "it has deleted delayed records that may be pending on the other side, so it is copied anew"
	case written && outdated && compacts(s.newConfigs):
		t.anew, notice = true, "compaction on the other side may have removed tombstones that it lacks, so it is copied anew"
	case keeps && configOf(s.configs, t.Topic, config.DelayTarget) == "":
		notice = "it keeps older records that the other side has deleted. They return when the clients move here"
	case trimmed:
		notice = "the other side has older records that were deleted here, and the clients find them there"
	}
	if t.replaced || t.anew || t.compacted && t.Offsets > 0 {
		t.saveOlder(s)
	}
	return notice
}

// saveOlder adds the records that the new side has deleted, for a log that may be copied anew.
func (t *tail) saveOlder(s *sides) {
	t.starts = map[int32]int64{}
	for partition, start := range s.newStarts[t.Topic] {
		if here, has := s.starts[t.Topic][partition]; has && here.Offset < min(start.Offset, t.cuts[partition].Offset) {
			t.starts[partition] = start.Offset
		}
	}
}

// giveUp saves all before it cuts off or deletes anything.
func (r *Reversal) giveUp(ctx context.Context, tails []*tail, out *Reversed) error {
	truncate := link.Command{Action: link.Truncate, Name: r.Name, Truncations: map[string]link.Truncation{}}
	var replaced []*tail
	for _, t := range tails {
		if err := r.saveTail(ctx, t, out); err != nil {
			return fmt.Errorf("the records of topic %s could not be saved, so it keeps them: %w", t.Topic, err)
		}
		if t.replaced {
			replaced = append(replaced, t)
		} else {
			truncate.Truncations[t.Topic] = t.truncation()
		}
	}
	if err := r.carrySchemas(ctx, tails, out); err != nil {
		return err
	}
	if err := r.setGroupsBack(ctx, tails, out); err != nil {
		return err
	}
	if err := truncateAll(ctx, r.Old, truncate); err != nil {
		return err
	}
	for _, t := range replaced {
		if err := deleteTopic(ctx, r.Old, t.Topic); err != nil { // the mirror creates it again
			return fmt.Errorf("topic %s: %w", t.Topic, err)
		}
	}
	return nil
}

func deleteTopic(ctx context.Context, cl *kgo.Client, topic string) error {
	problems, err := client.DeleteTopics(ctx, cl, []string{topic}, false)
	if p := problems[topic]; p != nil {
		return fmt.Errorf("%s is not deleted: %s", topic, p)
	}
	return err
}

// truncatedAtOnce is the number of partitions in one command, unless a topic has more.
const truncatedAtOnce = 2000

// truncateAll sends a link.Truncate in parts.
func truncateAll(ctx context.Context, cl *kgo.Client, c link.Command) error {
	all, partitions := c.Truncations, 0
	c.DryRun, c.Truncations = false, map[string]link.Truncation{}
	for i, name := range slices.Sorted(maps.Keys(all)) {
		c.Truncations[name], partitions = all[name], partitions+len(all[name].Cuts)
		if partitions < truncatedAtOnce && i < len(all)-1 {
			continue
		}
		if _, err := CommandMirror(ctx, cl, c); err != nil {
			return err
		}
		c.Truncations, partitions = map[string]link.Truncation{}, 0
	}
	return nil
}

// saveTail also compares a topic without a tail if it loses all its records: those before the cuts may differ.
func (r *Reversal) saveTail(ctx context.Context, t *tail, out *Reversed) error {
	if !t.changes() {
		return nil
	}
	if err := r.compareSides(ctx, t); err != nil {
		return err
	}
	if !t.hasRecords() {
		if t.Offsets = t.beyondCuts(); t.Offsets == 0 {
			return nil
		}
		out.Saved = append(out.Saved, t.SavedTopic)
	}
	return saver{r.Old, r.ConnectOld, r.Timeout}.save(ctx, t.SavedTopic)
}

// firstCompared is the number of offsets before a cut that compareSides looks at first.
const firstCompared = 64

// compareSides moves each cut down to the first record that the new side lacks: the old side may
// have lost records after they were copied, and taken others.
func (r *Reversal) compareSides(ctx context.Context, t *tail) error {
	meta, err := client.MetadataOf(ctx, r.New, []string{t.Topic})
	if err != nil || len(meta.Topics) != 1 {
		return cmp.Or(err, errors.New("the other site returns no metadata for the topic"))
	}
	return xsync.Each(ctx, verifiedAtOnce, meta.Topics[0].Partitions, func(ctx context.Context, p kmsg.MetadataResponseTopicPartition) error {
		if int(p.Partition) >= len(t.cuts) {
			return nil
		}
		for back, end := int64(firstCompared), min(t.cuts[p.Partition].Offset, t.ends[p.Partition].Offset); end > 0; back *= 16 {
			v := &VerifiedPartition{Topic: t.Topic, Partition: p.Partition, Verified: link.Verified{Next: max(0, end-back)}}
			v.run(ctx, r.New, p.Leader, r.Name)
			t.lowerCut(v)
			if v.Records > 0 || v.Error != "" || back >= end {
				break
			}
		}
		return nil
	})
}

// lowerCut leaves the cut where the new side cannot compare. The mirror back then compares, and stops at
// a difference. That is too late for a topic that is deleted or copied anew, so in doubt all of it is saved.
func (t *tail) lowerCut(v *VerifiedPartition) {
	if cut := &t.cuts[v.Partition]; v.Difference != "" {
		cut.Offset = min(cut.Offset, v.DiffersAt)
	} else if v.Error != "" && (t.replaced || t.anew) {
		cut.Offset = 0
	}
}
