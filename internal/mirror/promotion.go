package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/former"
	"ottla/internal/metadata"
	"ottla/internal/mirror/link"
	"ottla/internal/protocol"
	"ottla/internal/xsync"
)

// runPromotions takes topics from a command to their promotion, while this broker coordinates.
//
//  1. The command has set Promoting or FailingOver. The leaders stop, and wait until all is committed
//     and no replica that could be elected has more.
//  2. For Promoting the source must end at the same offsets, and the groups' offsets are copied a last
//     time. Otherwise the topic goes back to Mirroring.
//  3. The ends are stored, with Ending. The leaders write the markers of partition.unfenced, and wait
//     until those are committed. Without any, this step is left out.
//  4. The configs that keep clients out are deleted.
//
// Rejected: truncating to the last stable offset. Committed records lie beyond it.
func (m *mirror) runPromotions(ctx context.Context) {
	const soon, later = 20 * time.Millisecond, time.Second
	for pause := soon; ctx.Err() == nil; {
		v, err := m.load()
		if err != nil || v.coordinator() != m.host.NodeID || len(v.in(stopping...)) == 0 {
			pause = soon
			xsync.SleepOrWake(ctx, time.Minute, m.readvance)
			continue
		}
		if err := m.advance(ctx, v); err != nil && ctx.Err() == nil {
			m.host.Log.Debug("a promotion goes on later", "mirror", m.name, "error", err)
		}
		xsync.SleepOrWake(ctx, pause, m.readvance)
		pause = min(pause*3/2, later)
	}
}

// advance takes the next step for each topic whose leaders are ready.
func (m *mirror) advance(ctx context.Context, v view) error {
	status := m.gather(ctx, v, v.in(stopping...), true)
	settled := func(phase config.MirrorPhase) []string {
		return slices.DeleteFunc(v.in(phase), func(name string) bool {
			t := status.Topic(name)
			return t == nil || t.State != phase || slices.ContainsFunc(t.Partitions, func(p link.Partition) bool { return !p.Settled })
		})
	}
	ready, planned := slices.Concat(settled(config.FailingOver), settled(config.Ending)), settled(config.Promoting)
	var c controller.MirrorChange
	groups := m.lastUsable()
	if len(ready) == 0 && len(planned) > 0 { // a failover does not wait for the source
		if last, confirmed := m.confirm(ctx, v, planned, status); confirmed {
			ready, groups = planned, last
		} else {
			for _, name := range planned {
				c.Topics = append(c.Topics, v.entering(name, config.Mirroring))
			}
		}
	}
	if len(ready) == 0 {
		return m.changeAll(ctx, v, c)
	}
	positions := byTopic(groups.groups)
	for _, name := range ready {
		n := *v.notes[name]
		if v.phase(name) != config.Ending && groups.readMs >= n.SinceMs {
			n.Groups, n.AllRedrives = positions[name], groups.allRedrives
		}
		if change, changes := m.nextStep(v, status.Topic(name), n); changes {
			c.Topics = append(c.Topics, change)
		}
	}
	if err := m.changeAll(ctx, v, c); err != nil {
		return err
	}
	if promoted := slices.DeleteFunc(c.Topics, func(t controller.MirrorTopic) bool { return !t.Promote }); len(promoted) > 0 {
		m.host.Log.Info("mirrored topics are promoted", "mirror", m.name, "topics", len(promoted), "first", promoted[0].Name)
	}
	return nil
}

// nextStep is step 3 or 4.
func (m *mirror) nextStep(v view, t *link.Topic, n note) (_ controller.MirrorTopic, changes bool) {
	change := v.entering(t.Name, config.Ending)
	if t.State != config.Ending {
		n.Cuts, n.Partial = nil, t.State == config.FailingOver
		for _, p := range t.Partitions {
			n.Cuts = append(n.Cuts, link.Cut{Offset: p.End, Missing: p.Lag(), Aborted: p.Open})
		}
	}
	if change.Promote = !slices.ContainsFunc(t.Partitions, func(p link.Partition) bool { return p.Markers > 0 }); change.Promote {
		n.Cuts = slices.Clone(n.Cuts)
		for i := range n.Cuts {
			n.Cuts[i].Markers = t.Partitions[i].End - n.Cuts[i].Offset
			if n.Undone != nil && n.Undone[i].Offset < n.Cuts[i].Offset { // the undo has not cut off this cluster's own records
				n.Cuts[i] = n.Undone[i]
			}
		}
		change.Former = formerTopics(v, t.Name, &n).String()
		set := v.img.Configs(metadata.ResourceTopic, t.Name)
		change.Inherit = n.Own.unpinned(set, m.effective(v.img, nil))
		if n.Promotion == nil { // or that of the undo still holds
			n.Promotion = &link.Promotion{Ms: m.host.Now().UnixMilli()}
			n.Promotion.Configs, _, _ = toFollow(m.effective(v.img, set)) // this cluster's own values are valid
		}
		n.ID, n.Undone, n.Replaced, n.Former = metadata.FormatUUID(change.ID), nil, false, ""
	}
	change.Notes = n.as(t.Name)
	return change, change.Promote || t.State != config.Ending
}

// formerTopics needs the cuts. After a reversal the topic may have former topics of its own.
func formerTopics(v view, name string, n *note) former.Topics {
	source := former.Topic{Name: name, ID: n.SourceID, Partial: n.Partial, Promoted: true, AllRedrives: n.AllRedrives}
	for _, cut := range n.Cuts {
		source.Ends = append(source.Ends, cut.Offset)
	}
	own, _ := v.img.Config(metadata.ResourceTopic, name, config.FormerTopics)
	return former.OfCopy(source, slices.Concat(former.Parse(n.Former), former.Parse(own)))
}

// confirm is step 2.
func (m *mirror) confirm(ctx context.Context, v view, topics []string, status *link.Status) (last usable, confirmed bool) {
	src, err := m.connect(v)
	if err == nil {
		groups := readGroups(ctx, v, src, topics, true)
		last = usable{groups.offsets, m.now().ms, groups.hasAllRedrives(ctx, src)}
		err = m.copyLastOffsets(ctx, v, src, groups, topics, status)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.synced.undone = ""; err != nil {
		m.synced.undone = protocol.Cut(err.Error(), maxProblem)
	}
	return last, err == nil
}

func (m *mirror) copyLastOffsets(ctx context.Context, v view, src *source, groups *sourceGroups, topics []string, status *link.Status) error {
	behind, err := checkEnds(ctx, v, src, topics, status) // after the offsets, which are then within the ends
	if err != nil {
		return err
	}
	if len(behind) > 0 {
		return errors.New(link.Lines("topic", behind)[0])
	}
	maps.Copy(groups.problems, m.commitGroups(ctx, v, groups.offsets, topics, status).problems)
	if len(groups.problems) > 0 {
		return errors.New(link.Lines("group", groups.problems)[0])
	}
	if groups.unlisted != nil {
		return groups.unlisted
	}
	return m.takeDelayStarts(ctx, v, src, topics)
}

// checkEnds names the topics that do not end where the source's do, or have a transaction open.
func checkEnds(ctx context.Context, v view, src *source, topics []string, status *link.Status) (behind map[string]string, _ error) {
	_, described, err := src.metadata(ctx, topics)
	if err != nil {
		return nil, err
	}
	ends, err := src.ends(ctx, topics)
	if err != nil {
		return nil, err
	}
	behind = map[string]string{}
	for _, name := range topics {
		err := checkSameTopic(described[name], v.notes[name])
		if err == nil {
			err = checkEnd(status.Topic(name), len(described[name].Partitions), ends[name])
		}
		if err != nil {
			behind[name] = err.Error()
		}
	}
	return behind, nil
}

func checkEnd(t *link.Topic, partitions int, ends map[int32]kadm.ListedOffset) error {
	if t == nil || len(t.Partitions) != partitions {
		return errors.New("it does not have the source's partitions yet")
	}
	for _, p := range t.Partitions {
		switch end, listed := ends[p.Partition]; {
		case p.Diverged:
			return fmt.Errorf("partition %d: %s", p.Partition, p.Problem)
		case !listed || end.Err != nil:
			return fmt.Errorf("the end of partition %d in the source is not known: %w", p.Partition, cmp.Or(end.Err, errNoPartition))
		case end.Offset != p.End:
			return fmt.Errorf("partition %d ends at offset %d here and at %d in the source: stop the producers, and let the mirror catch up", p.Partition, p.End, end.Offset)
		case len(p.Open) > 0:
			return fmt.Errorf("partition %d has a transaction open at offset %d: let its producer end it, or wait for its timeout. "+
				"If it stays, see 'ottla txn hanging' with the source's address", p.Partition, p.Open[0].FirstOffset)
		}
	}
	return nil
}
