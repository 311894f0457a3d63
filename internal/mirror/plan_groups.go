package mirror

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/internal/mirror/link"
)

// planGroups names those that would skip or repeat records, and what else differs between the sites.
func (m *mirror) planGroups(ctx context.Context, v view, src *source, topics []string, c *link.Command, r *link.Result) error {
	groups := readGroups(ctx, v, src, topics, true)
	active, err := groups.active(ctx, src)
	if err != nil {
		return err
	}
	status := m.gather(ctx, v, topics, false) // after the offsets, as in followGroups
	result := m.advanceGroups(ctx, v, new(forwarded), nil, groups.offsets, status)
	if result.outdated != nil {
		return result.outdated
	}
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
	var ahead map[string]string
	if len(c.Topics) > 0 {
		ahead = m.aheadOfOutputs(ctx, v, src, groups.offsets)
	}
	if !c.LaggingOutputs {
		for name, text := range ahead {
			groups.problems[name] = cmp.Or(groups.problems[name], text+". Let the mirror catch up, or give --lagging-outputs")
		}
		ahead = nil
	}
	members := groups.running(active, status, c.ActiveGroups)
	maps.Copy(members, ahead)
	differences, problems := m.compareSites(ctx, v, src, groups, !c.DryRun)
	r.Groups, r.Obstacles = len(groups.offsets), slices.Concat(r.Obstacles, link.Lines("group", groups.problems), problems)
	r.Notices = slices.Concat(r.Notices, link.Lines("group", members), link.Lines("group", own), link.Lines("share group", groups.repeats))
	r.Notices = slices.Concat(r.Notices, deletedLines(m.deletedGroups(ctx, v, groups)), m.deletedOffsets(ctx, v, groups, topics), differences.lines(), []string{flinkPromotion})
	r.OutdatedGroups = members
	maps.Copy(r.OutdatedGroups, own)
	maps.Copy(r.OutdatedGroups, groups.repeats)
	return nil
}

// running adds a problem for each group that still reads in the source. With accept it returns notices instead.
func (g *sourceGroups) running(active []string, status *link.Status, accept bool) (notices map[string]string) {
	notices = map[string]string{}
	add := func(name, text, remedy string) {
		if text += ", and what it reads from now on is repeated here"; accept {
			notices[name] = text
		} else {
			g.problems[name] = text + ". " + remedy + ", or give --active-groups"
		}
	}
	if status.Sync != nil {
		for name, topics := range status.Sync.Committing {
			if slices.ContainsFunc(topics, func(topic string) bool { return !atEnd(g.offsets[name], topic, status) }) {
				add(name, "it still commits in the source without members", fmt.Sprintf("Stop its consumers and wait %d s", commitQuiet/time.Second))
			}
		}
	}
	for _, name := range active {
		add(name, "it has members in the source", "Stop them and wait for their session timeout")
	}
	return notices
}

// lastSeen is the part of a failover's plan that is about groups, users and quotas.
func lastSeen(v view, s *link.Sync) []string {
	notices := []string{"groups go on at the offsets that were last copied; it is not known when that was"}
	if s != nil && s.GroupsAt != nil {
		notices[0] = "groups read again what they have read since " + s.GroupsAt.UTC().Format(time.RFC3339)
	}
	notices[0] += ". If the mirror has copied no offset of a group for a partition, auto.offset.reset decides where the group starts"
	if s != nil {
		notices = append(notices, s.LastSeen...)
	}
	return slices.Concat(notices, deletedLines(v.deleted), v.differences.lines(), []string{flinkFailover})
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
					cancel()
					if err != nil {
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
