package mirror

// This file is a failover to a consistent cut. Its command takes these steps, and can repeat each:
//
//  1. link.ChooseCut pauses the mirror at the newest cut, and says what lies beyond it.
//  2. The command saves those records.
//  3. link.Truncate cuts them off.
//  4. link.Failover with Consistent sets the groups to the cut, and goes on as any failover.
//
// No group here is ever ahead of the stored cut. So a resume or a plain failover is safe after each step.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/mirror/link"
	"ottla/internal/xsync"
)

// chooseCut is step 1.
func (m *mirror) chooseCut(ctx context.Context, v view, c *link.Command, r *link.Result) error {
	switch r.Topics = v.in(config.Mirroring, config.Paused); {
	case len(r.Topics)+len(v.in(config.Held)) == 0 && v.OpenedCutMs != 0: // step 4 has begun
		r.Done = !c.DryRun
		return nil
	case v.Promoted && v.OpenedCutMs == 0, len(v.in(readOnly...)) == 0 && len(v.in(link.Promoted)) > 0:
		return errors.New("the topics were opened without --consistent, or by a release before 0.6.0, and cannot go back to a cut now. " +
			"After a plain failover, applications with transactions may repeat output")
	}
	cut, err := m.chosenCut(ctx, v)
	if err != nil {
		return err
	}
	r.CutAt, r.Notices = new(time.UnixMilli(cut.AtMs)), append([]string{m.cutAge(ctx, v, cut)}, link.Lines("topic", v.leftOut(cut))...)
	if r.Truncations, err = truncationsOf(v, cut); err != nil || c.DryRun {
		return err
	}
	whole := v.Link
	whole.Paused, whole.CutMs = true, cut.AtMs
	if err := m.enter(ctx, v, r, whole, config.Paused, func(*note) {}); err != nil {
		return err
	}
	return m.awaitSettled(ctx, r.Topics)
}

// cutAge says how old a cut is, and why.
func (m *mirror) cutAge(ctx context.Context, v view, cut *link.ConsistentCut) string {
	age, known := m.host.Now().Sub(time.UnixMilli(cut.AtMs)).Seconds(), cmp.Or(m.gather(ctx, v, nil, false).Sync, new(link.Sync))
	text := "the cut is " + link.Age(min(age, known.CutAge())) + " old" // a later cut that equals it is not stored
	if known.Sites != nil && known.Sites.SilentSeconds > 0 {
		text += ", and the source has not answered for at least " + link.Age(known.Sites.SilentSeconds)
	}
	if age-known.CutAge() > 1 {
		text += ". The plan shows an earlier time, because nothing changed in the source between the two times"
	}
	if known.CutHeldBy != "" {
		text += ". What has delayed a newer cut: " + known.CutHeldBy
	}
	return text
}

// leftOut names the topics that do not go back to a cut.
func (v view) leftOut(cut *link.ConsistentCut) map[string]string {
	texts := map[string]string{}
	for _, name := range slices.Concat(v.names, cut.Recreated) {
		switch {
		case slices.Contains(cut.Recreated, name):
			texts[name] = "the cut lacks it, because it was deleted and created again in the source, or each site has created its own. The source's records are missing, " +
				"and groups that have written them do not write them again"
		case v.phase(name) == link.Promoted && v.OpenedCutMs == 0:
			texts[name] = "it is open already, and does not go back to the cut. Applications may repeat or skip its records"
		case v.topic(name) != nil && v.outside(cut, name):
			texts[name] = "the cut lacks it, because the source has deleted or hides it, or it is no longer selected. It is opened with all that it has"
		}
	}
	return texts
}

// chosenCut is the newest until step 1 has chosen one.
func (m *mirror) chosenCut(ctx context.Context, v view) (*link.ConsistentCut, error) {
	switch busy := v.in(append([]config.MirrorPhase{config.Held}, stopping...)...); {
	case !v.Consistent:
		return nil, errors.New("the mirror has no consistent cuts, because it was created without --consistent. A failover without that flag needs none")
	case len(busy) > 0:
		return nil, fmt.Errorf("topic %s is %s: see 'ottla mirror status %s'", busy[0], v.phase(busy[0]), v.name)
	}
	if err := v.checkBrokers(); err != nil {
		return nil, err
	}
	return m.readCut(ctx, v)
}

// outside tells whether a topic was here before a cut that lacks it, as after its deletion in the source.
func (v view) outside(cut *link.ConsistentCut, topic string) bool {
	_, has := cut.Topics[topic]
	return !has && v.notes[topic].SinceMs <= cut.AtMs
}

// truncationsOf gives up all of the topics and partitions that came after a cut. Later schemas do no harm, and stay.
func truncationsOf(v view, cut *link.ConsistentCut) (map[string]link.Truncation, error) {
	for _, name := range slices.Sorted(maps.Keys(cut.Topics)) {
		t, here := cut.Topics[name], v.topic(name)
		if here != nil && (t.ID != metadata.FormatUUID(here.ID) || t.SinceMs != v.notes[name].SinceMs) {
			return nil, fmt.Errorf("topic %s was copied anew or resumed since the last consistent cut, and no later one has arrived", name)
		}
	}
	all := map[string]link.Truncation{}
	for _, name := range v.in(config.Mirroring, config.Paused) {
		if n := v.notes[name]; n.CompleteMs != 0 && n.SinceMs > cut.AtMs { // it had records before the cut, which lacks it
			return nil, fmt.Errorf("topic %s was resumed since the last consistent cut, and no later one has arrived", name)
		}
		if name != config.SchemasTopic && !v.outside(cut, name) {
			all[name] = link.Truncation{Cuts: make([]link.Cut, v.topic(name).NumPartitions()), SourceID: v.notes[name].SourceID}
			copy(all[name].Cuts, cut.Topics[name].Cuts)
		}
	}
	return all, nil
}

// awaitSettled returns when no more records arrive, and all are committed.
func (m *mirror) awaitSettled(ctx context.Context, topics []string) error {
	for ; ; xsync.Sleep(ctx, truncationPoll) {
		v, err := m.load()
		if err != nil {
			return err
		}
		topics = slices.DeleteFunc(slices.Clone(topics), func(name string) bool { return v.topic(name) == nil })
		status := m.gather(ctx, v, topics, false)
		i := slices.IndexFunc(topics, func(name string) bool {
			t := status.Topic(name)
			return t == nil || slices.ContainsFunc(t.Partitions, func(p link.Partition) bool { return !p.Settled })
		})
		if i < 0 {
			return nil
		} else if ctx.Err() != nil {
			return fmt.Errorf("the replicas of topic %s have not confirmed its end: see 'ottla cluster health', and repeat the command", topics[i])
		}
	}
}

// openCut is the first part of step 4.
func (m *mirror) openCut(ctx context.Context, v view, c *link.Command, r *link.Result) error {
	topics := v.in(config.Mirroring, config.Paused)
	if len(c.Topics) > 0 {
		return errors.New("a consistent cut has all topics: leave out --topic")
	} else if c.DryRun || v.Promoted && len(topics) == 0 {
		return nil
	} else if v.CutMs == 0 {
		return errors.New("the mirror was resumed meanwhile: repeat the command")
	}
	cut, err := m.chosenCut(ctx, v)
	if err != nil {
		return err
	}
	wanted, err := truncationsOf(v, cut)
	if err != nil {
		return err
	}
	status := m.gather(ctx, v, topics, false)
	for _, name := range slices.Sorted(maps.Keys(wanted)) {
		for partition, end := range wanted[name].Ends() {
			if p := partitionOf(status, name, int32(partition)); p == nil || p.LogEnd > end {
				return fmt.Errorf("partition %d of %s is not truncated yet: see 'ottla cluster health', and repeat the command", partition, name)
			} else if p.LogEnd < end {
				return fmt.Errorf("partition %d of %s has lost records of the cut. A failover without --consistent opens what is there", partition, name)
			}
		}
	}
	if err := m.awaitSettled(ctx, topics); err != nil { // a new leader epoch has an older high watermark at first
		return err
	}
	result := m.commitGroups(ctx, v, cut.Groups, topics, m.gather(ctx, v, topics, false))
	r.Groups, r.CutAt = len(cut.Groups), new(time.UnixMilli(cut.AtMs))
	r.Obstacles, r.Notices = link.Lines("group", result.problems), append(r.Notices, link.Lines("group", result.own)...)
	return result.outdated
}
