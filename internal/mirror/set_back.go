package mirror

// A reversal cuts off records, which may be the output of any group. So the groups of the old side first go back
// to where they began on the new one. Otherwise they would skip those outputs after a second failover, or for
// good if the new side has never seen them.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/mirror/link"
	"ottla/internal/xsync"
)

// firstPositions runs on the new side. It answers for the groups that the mirror follows in the source,
// or has followed if that does not answer. An offset that was never usable is 0.
func (m *mirror) firstPositions(ctx context.Context, v view, _ *link.Command, r *link.Result) error {
	src, err := m.connect(v)
	if err != nil {
		return err
	}
	topics, unknown := v.in(link.Promoted), map[string]string{}
	there, err := awaitGroups(ctx, v, src, topics)
	if err != nil {
		return err
	}
	r.Positions = there.offsets
	for name, g := range r.Positions {
		for topic, positions := range g.Topics {
			for partition := range positions {
				first, known := v.notes[topic].Groups[name].Topics[topic][partition]
				if positions[partition] = first; !known {
					unknown[name] = "it is set back to the first record of " + topic + ", because its output may be truncated. Offsets of the other side replace that"
				}
			}
		}
	}
	if r.Notices = link.Lines("group", unknown); !there.complete() {
		r.Notices = append(r.Notices, "the other side cannot read all groups here. One that it has never seen keeps its offsets, although its output may be truncated")
		for _, topic := range topics {
			r.Positions.Add(v.notes[topic].Groups)
		}
	}
	return nil
}

// awaitGroups waits for the coordinators of a source that answers at all. It may just have started.
func awaitGroups(ctx context.Context, v view, src *source, topics []string) (*sourceGroups, error) {
	waiting, cancel := context.WithTimeout(ctx, 2*requestTimeout)
	defer cancel()
	away := src.Ping(waiting)
	for {
		groups := readGroups(ctx, v, src, topics, false)
		switch err := groups.unanswered(); {
		case err == nil || away != nil && len(groups.offsets) == 0:
			return groups, nil
		case !xsync.Sleep(waiting, syncInterval):
			return nil, fmt.Errorf("the offsets of the old site's groups must be moved back to those in the other site, but those cannot be read: %w; see 'ottla cluster health'", err)
		}
	}
}

// setBack runs on the old side.
func (m *mirror) setBack(ctx context.Context, v view, c *link.Command, r *link.Result) error {
	if t := v.img.TopicByName(config.OffsetsTopic); t != nil {
		for p := range t.Partitions() {
			if p.Leader == metadata.NoLeader { // no broker has listed its groups
				return fmt.Errorf("partition %d of %s has no leader: see 'ottla cluster health'", p.ID, t.Name)
			}
		}
	}
	r.Topics = chosen(v, c, config.Held)
	status := m.gather(ctx, v, r.Topics, false)
	for _, g := range c.Positions {
		for topic, positions := range g.Topics {
			for partition, at := range positions {
				if p := partitionOf(status, topic, partition); p != nil && at.Offset < p.Start { // a consumer would begin at the end
					positions[partition] = link.Position{Offset: p.Start}
				}
			}
		}
	}
	result := m.commitGroups(ctx, v, c.Positions, r.Topics, status)
	if len(result.problems) > 0 {
		return cmp.Or(result.outdated, errors.New(link.Lines("group", result.problems)[0]))
	}
	r.Notices, r.Done = link.Lines("group", result.own), true
	return nil
}

// maxNotedPositions limits the bytes of all note.Groups of a step.
const maxNotedPositions = 512 << 10

// byTopic leaves out the groups beyond that limit.
func byTopic(groups link.Groups) map[string]link.Groups {
	all, room := map[string]link.Groups{}, maxNotedPositions
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		g := groups[name]
		if room -= len(encode(g)) + len(g.Topics)*len(name); room < 0 {
			break
		}
		for topic, positions := range g.Topics {
			if all[topic] == nil {
				all[topic] = link.Groups{}
			}
			all[topic][name] = link.Group{Share: g.Share, Topics: map[string]map[int32]link.Position{topic: positions}}
		}
	}
	return all
}
