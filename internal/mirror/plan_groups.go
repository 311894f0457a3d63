package mirror

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/internal/mirror/link"
)

// planGroups names those that would skip or repeat records.
func (m *mirror) planGroups(ctx context.Context, v view, src *source, topics []string, c *link.Command, r *link.Result) error {
	groups := readGroups(ctx, v, src, topics, true)
	active, err := groups.active(ctx, src)
	if err != nil {
		return err
	}
	status := m.gather(ctx, v, topics, false) // after the offsets, as in followGroups
	result := m.advanceGroups(ctx, v, nil, groups.offsets, status)
	own := result.own
	maps.Copy(groups.problems, result.problems)
	if err := groups.checkStarts(ctx, src, status); err != nil {
		return err
	}
	if !c.LocalOffsets {
		for name, text := range own {
			groups.problems[name] = text + ". If it has moved here already, give --local-offsets"
		}
		own = nil
	}
	if groups.unlisted != nil {
		r.Obstacles = append(r.Obstacles, groups.unlisted.Error())
	}
	members := map[string]string{}
	for _, name := range active {
		if members[name] = "it has members in the source, and what they read from now on is repeated here"; !c.ActiveGroups {
			groups.problems[name] = members[name] + ". Stop them and wait for their session timeout, or give --active-groups"
			delete(members, name)
		}
	}
	r.Groups, r.Obstacles = len(groups.offsets), append(r.Obstacles, link.Lines("group", groups.problems)...)
	shares := groups.shareNotices()
	r.Notices = slices.Concat(r.Notices, link.Lines("group", members), link.Lines("group", own), link.Lines("share group", shares))
	r.OutdatedGroups = members
	maps.Copy(r.OutdatedGroups, own)
	maps.Copy(r.OutdatedGroups, shares)
	return nil
}

// checkStarts adds a problem for each group whose next record only the source has.
func (g *sourceGroups) checkStarts(ctx context.Context, src *source, status *link.Status) error {
	starts := kadm.ListedOffsets{}
	for _, name := range slices.Sorted(maps.Keys(g.offsets)) {
		for _, topic := range slices.Sorted(maps.Keys(g.offsets[name].Topics)) {
			for _, partition := range slices.Sorted(maps.Keys(g.offsets[name].Topics[topic])) {
				at, p := g.offsets[name].Topics[topic][partition].Offset, partitionOf(status, topic, partition)
				if p == nil || at >= p.Start {
					continue
				}
				if _, known := starts[topic]; !known {
					listing, cancel := context.WithTimeout(ctx, requestTimeout)
					listed, err := kadm.NewClient(src.Client).ListStartOffsets(listing, topic)
					if cancel(); err != nil {
						return src.unreachable(err)
					}
					starts[topic] = listed[topic]
				}
				if at >= starts[topic][partition].Offset {
					g.problems[name] = fmt.Sprintf("it is at offset %d of %s, partition %d, which begins at %d here. "+
						"Let it read on in the source, or delete the topic here to copy it anew", at, topic, partition, p.Start)
				}
			}
		}
	}
	return nil
}
