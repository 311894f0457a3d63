package mirror

// This file lets promoted topics follow their source again. Its command takes these steps, and can repeat each:
//
//  1. link.Undo holds the topics, sets their groups back, and says what lies beyond the promotion.
//  2. The command saves the records there. A client may have written one just before step 1.
//  3. link.Truncate cuts them off, together with the promotion's markers.
//  4. link.FollowAgain lets the topics go on.
//
// A topic that cannot go on as a copy is saved whole and deleted instead, if the command names it.
// A failover opens the topics again after each step.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/metadata"
	"ottla/internal/mirror/link"
)

// undoing returns the topics that are between steps 1 and 4.
func (v view) undoing() []string {
	return slices.DeleteFunc(v.in(config.Held), func(name string) bool { return v.notes[name].Undone == nil })
}

// undo is step 1.
func (m *mirror) undo(ctx context.Context, v view, c *link.Command, r *link.Result) error {
	if len(c.Topics) > 0 && (v.Promoted || v.Paused) {
		return errors.New("the whole mirror is promoted or paused, so one topic cannot follow the source alone")
	}
	src, err := m.connect(v)
	if err != nil {
		return err
	}
	change, err := m.planUndo(ctx, v, src, c, r)
	if r.Partitions = v.count(r.Topics); err != nil || c.DryRun || len(r.Obstacles) > 0 {
		return err
	}
	if err := m.changeAll(ctx, v, change); err != nil {
		return err
	}
	if err := m.awaitSettled(ctx, r.Topics); err != nil {
		return err
	}
	if v, err = m.load(); err != nil {
		return err
	}
	return m.planUndoneTails(ctx, v, src, r)
}

func (m *mirror) planUndo(ctx context.Context, v view, src *source, c *link.Command, r *link.Result) (change controller.MirrorChange, _ error) {
	logs, err := m.checkFollowable(ctx, v, src)
	if err != nil {
		return change, fmt.Errorf("nothing is changed, because %w", err)
	}
	here := m.useHere(ctx, v)
	if here.Unknown != "" {
		return change, errors.New("it is not known whether this cluster has taken records: " + here.Unknown)
	}
	r.Own = here.Own
	return m.chooseUndone(v, c, logs, m.gather(ctx, v, chosen(v, c, config.Mirroring), false), r), nil
}

// chooseUndone decides which topics are held, and which of those are deleted. It needs r.Own.
func (m *mirror) chooseUndone(v view, c *link.Command, logs *sourceLogs, status *link.Status, r *link.Result) (change controller.MirrorChange) {
	obstacles, notices := v.onlyCopies(logs), map[string]string{}
	r.Topics, change.Notes = v.undoing(), map[string]string{}
	for _, name := range chosen(v, c, link.Promoted, config.Mirroring) {
		const stays = "it stays writable here, because the source has no topic that it can follow"
		switch why := logs.unpaired(v, name); {
		case len(c.Topics) > 0 && c.SaveRecords && (why == link.Different || why == "" && needsNewCopy(status.Topic(name))):
			r.Topics, change.Topics = append(r.Topics, name), append(change.Topics, m.holdAgain(v, name, true))
			r.Replaced = append(r.Replaced, name)
		case !v.notes[name].promoted():
		case len(c.Topics) == 0 && !v.Promoted: // it was promoted on its own
		case v.img.TopicByName(name) == nil:
			maps.Copy(change.Notes, (&note{Own: v.notes[name].Own}).as(name))
			if why == link.OnlyInSource {
				notices[name] = "it was deleted here, and returns as a new copy"
			}
		case why != "" && len(c.Topics) > 0:
			obstacles[name] = stays
		case why != "":
			notices[name] = stays
		case r.Own[name] > 0 && !c.SaveRecords:
			obstacles[name] = fmt.Sprintf("it has taken offsets here that the source lacks (%d in all). With --save-records they move to a saved topic", r.Own[name])
		default:
			r.Topics, change.Topics = append(r.Topics, name), append(change.Topics, m.holdAgain(v, name, false))
		}
	}
	r.Obstacles, r.Notices = link.Lines("topic", obstacles), link.Lines("topic", notices)
	return change
}

// onlyCopies has an obstacle for each held topic that may give up all its records for a new copy, but that the source lacks.
func (v view) onlyCopies(logs *sourceLogs) map[string]string {
	obstacles := map[string]string{}
	for _, name := range v.undoing() {
		if n := v.notes[name]; !n.Replaced && (n.delays() || v.compacts(name)) && logs.unpaired(v, name) != "" {
			obstacles[name] = "the source has deleted it or hides it since the undo began, so this may be its only copy. Open the topics with 'ottla mirror failover', and repeat the command"
		}
	}
	return obstacles
}

func needsNewCopy(t *link.Topic) bool {
	return t != nil && slices.ContainsFunc(t.Partitions, func(p link.Partition) bool { return p.Stop == link.Differs || p.Stop == link.MissedTombstones })
}

// checkFollowable refuses a source that does not answer, or that has begun to follow this cluster.
func (m *mirror) checkFollowable(ctx context.Context, v view, src *source) (*sourceLogs, error) {
	logs, err := readLogs(ctx, v, src)
	if err != nil {
		return nil, err
	}
	var sites link.Sites
	if err := cmp.Or(logs.incomplete, m.readBack(ctx, v, src, logs, &sites)); err != nil {
		return nil, fmt.Errorf("the source does not report its state: %w", err)
	} else if sites.Back != nil {
		return nil, errors.New("a reversal has begun, and each site has a mirror of the other")
	}
	return logs, nil
}

// holdAgain takes back what nextStep has done to a topic and its note.
func (m *mirror) holdAgain(v view, name string, replaced bool) controller.MirrorTopic {
	here, n := v.img.TopicByName(name), *v.notes[name]
	n.Undone = make([]link.Cut, here.NumPartitions())
	if n.Replaced = replaced; !replaced {
		copy(n.Undone, n.Cuts)
	}
	n.ID, n.Cuts, n.CompleteMs = "", nil, max(cmp.Or(n.CompleteMs, n.SinceMs), n.CurrentMs)
	if v.OpenedCutMs != 0 {
		n.CompleteMs, n.CurrentMs = min(n.CompleteMs, v.OpenedCutMs), min(n.CurrentMs, v.OpenedCutMs)
	}
	set, pinned := v.img.Configs(metadata.ResourceTopic, name), map[string]*string{}
	effective := m.effective(v.img, set)
	if n.Configs == nil { // a promotion before release 0.6.0 has dropped them
		n.Configs, _, _ = toFollow(effective)
	}
	new(ownSettings).pin(set, effective, pinned)
	return controller.MirrorTopic{Name: name, ID: here.ID, Phase: config.Held, Configs: pinned, Notes: n.as(name)}
}

// planUndoneTails also sets the groups back to the promotion, because their output may be cut off.
func (m *mirror) planUndoneTails(ctx context.Context, v view, src *source, r *link.Result) error {
	topics := v.undoing()
	if r.Done = len(topics) == 0; r.Done {
		return nil
	}
	starts, err := kadm.NewClient(src.Client).ListStartOffsets(ctx, topics...)
	if err != nil {
		return src.unreachable(err)
	}
	logs, err := m.checkFollowable(ctx, v, src) // only now is it certain that the starts are those of the same topics
	if err != nil {
		return err
	}
	status, groups, waiting, trimmed := m.gather(ctx, v, topics, false), link.Groups{}, v.onlyCopies(logs), map[string]string{}
	r.Truncations = map[string]link.Truncation{}
	for _, name := range topics {
		groups.Add(v.notes[name].Groups)
		if r.Truncations[name], err = undoneTail(v, status, name, starts[name]); err != nil {
			waiting[name] = err.Error()
		} else if t := r.Truncations[name]; !t.Anew && !t.Delete &&
			slices.ContainsFunc(status.Topic(name).Partitions, func(p link.Partition) bool { return p.Start > starts[name][p.Partition].Offset }) {
			trimmed[name] = "it has deleted old records that the source still has, and they are not copied again"
		}
	}
	r.Notices = append(r.Notices, link.Lines("topic", trimmed)...)
	if r.Obstacles = link.Lines("topic", waiting); len(r.Obstacles) == 0 {
		result := m.commitGroups(ctx, v, groups, topics, status)
		if result.outdated != nil {
			return result.outdated
		}
		r.Obstacles, r.Notices = link.Lines("group", result.problems), append(r.Notices, link.Lines("group", result.own)...)
	}
	r.Done = len(r.Obstacles) == 0
	return nil
}

func undoneTail(v view, status *link.Status, name string, starts map[int32]kadm.ListedOffset) (link.Truncation, error) {
	t := link.Truncation{Cuts: v.notes[name].Undone, Delete: v.notes[name].Replaced, SaveBefore: map[int32]int64{}}
	for i, cut := range t.Cuts {
		p, start := partitionOf(status, name, int32(i)), starts[int32(i)]
		switch {
		case p == nil || start.Err != nil:
			return t, fmt.Errorf("partition %d has no leader on one of the sites", i)
		case v.notes[name].Promotion != nil && slices.ContainsFunc(p.Open, func(open link.Transaction) bool { return open.FirstOffset >= cut.Offset }):
			return t, errors.New("a client has a transaction open here: wait for its timeout")
		case v.notes[name].delays():
			t.Anew = t.Anew || p.Start > start.Offset // it has deleted records that are pending in the source
		case p.Start < start.Offset:
			t.SaveBefore[p.Partition] = start.Offset
		}
		t.Compacted = t.Compacted || v.compacts(name) && p.LogEnd > cut.Offset
	}
	if !t.Compacted {
		t.SaveBefore = nil
	}
	return t, nil
}

// followAgain is step 4. With a new SinceMs the source's offsets replace what groups have committed here.
func (m *mirror) followAgain(ctx context.Context, v view, c *link.Command, r *link.Result) error {
	if r.Topics = slices.DeleteFunc(v.undoing(), func(name string) bool { return v.notes[name].Replaced }); !slices.Equal(r.Topics, c.Topics) {
		return errors.New("the mirror has changed meanwhile: repeat the command")
	}
	whole := v.Link
	whole.Promoted, whole.OpenedCutMs = false, 0
	return m.enter(ctx, v, r, whole, config.Mirroring, func(n *note) {
		n.SinceMs, n.Undone, n.Promotion, n.Groups, n.Partial = m.host.Now().UnixMilli(), nil, nil, nil, false
	})
}
