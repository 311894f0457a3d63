package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/metadata"
	"ottla/internal/mirror/link"
	"ottla/internal/pattern"
)

// groupsPerRequest is the number of groups in a request to the source.
const groupsPerRequest = 200

// The limits of the groups that a mirror keeps in its notes, and of their names.
const (
	maxNotedGroups = 10_000
	maxNotedName   = 1000
)

// sourceGroups are the selected groups of the source.
type sourceGroups struct {
	// offsets has the groups with offsets in the topics that were asked for.
	offsets link.Groups
	// states is empty for a source before Kafka 2.6.
	states map[string]string
	// problems is by group. unlisted is why groups may be missing.
	problems map[string]string
	unlisted error
	// unread is the first of problems that is not a lack of rights.
	unread error
	// repeats has the share groups whose positions lack finished jobs.
	repeats map[string]string
	// shares are the names of all share groups, also those that are not selected.
	shares []string
}

// readGroups with stable reports the offsets that an open transaction may change as a problem.
func readGroups(ctx context.Context, v view, src *source, topics []string, stable bool) *sourceGroups {
	g := &sourceGroups{offsets: link.Groups{}, states: map[string]string{}, problems: map[string]string{}, repeats: map[string]string{}}
	if len(topics) == 0 {
		return g
	}
	if stable {
		ctx = kadm.RequireStable(ctx)
	}
	listing, cancel := context.WithTimeout(ctx, requestTimeout)
	listed, err := kadm.NewClient(src.Client).ListGroups(listing)
	cancel()
	if err != nil {
		g.unlisted = fmt.Errorf("not all groups are known: %w", src.unreachable(err))
	}
	var names, shares []string
	for _, l := range listed.Sorted() {
		if l.ProtocolType == "share" {
			g.shares = append(g.shares, l.Group)
		}
		if !v.SelectsGroup(l.Group) {
			continue
		}
		if g.states[l.Group] = l.State; l.ProtocolType == "share" {
			shares = append(shares, l.Group)
		} else {
			names = append(names, l.Group)
		}
	}
	g.readShares(ctx, src, shares, topics)
	// The source lists only what the login may describe, and some services only groups with members.
	// Asked by name, it tells a lost right from a deleted group.
	for _, name := range v.namedGroups() {
		if _, isListed := listed[name]; !isListed && v.SelectsGroup(name) {
			names = append(names, name)
		}
	}
	for some := range slices.Chunk(names, groupsPerRequest) {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		for name, fetched := range kadm.NewClient(src.Client).FetchManyOffsets(ctx, some...) {
			g.add(name, fetched, topics)
		}
		cancel()
	}
	return g
}

// complete tells whether the source has answered for each group.
func (g *sourceGroups) complete() bool { return g.unlisted == nil && len(g.problems) == 0 }

// namedGroups returns those that are followed, and those that the settings name without a wildcard.
func (v view) namedGroups() []string {
	named := slices.DeleteFunc(slices.Clone(v.Groups), func(text string) bool { return !pattern.IsName(text) })
	return slices.Compact(slices.Sorted(slices.Values(append(named, v.groups...))))
}

// add keeps the offsets of topics, which are sorted.
func (g *sourceGroups) add(name string, fetched kadm.FetchOffsetsResponse, topics []string) {
	maps.DeleteFunc(fetched.Fetched, func(topic string, _ map[int32]kadm.OffsetResponse) bool {
		_, wanted := slices.BinarySearch(topics, topic)
		return !wanted
	})
	if err := errors.Join(fetched.Err, fetched.Fetched.Error()); err != nil {
		g.refused(name, err)
		return
	}
	fetched.Fetched.Each(func(o kadm.OffsetResponse) {
		if o.At >= 0 {
			g.offsets.Set(name, false, o.Topic, o.Partition, link.Position{Offset: o.At, Metadata: o.Metadata})
		}
	})
}

// unanswered returns why groups are missing that the login may describe.
func (g *sourceGroups) unanswered() error { return cmp.Or(g.unlisted, g.unread) }

// refused takes the error with which the source has answered for a group.
func (g *sourceGroups) refused(name string, err error) {
	delete(g.offsets, name)
	switch {
	case errors.Is(err, kerr.GroupIDNotFound):
	case errors.Is(err, kerr.GroupAuthorizationFailed):
		g.problems[name] = "its offsets are not copied: give the mirror's login Describe on it in the source, or choose the groups with --group"
	default:
		g.problems[name] = "its offsets in the source are not known: " + err.Error()
		g.unread = cmp.Or(g.unread, fmt.Errorf("group %.200s: %s", name, g.problems[name]))
	}
}

// unmatched names the patterns for which the source has no group.
func (g *sourceGroups) unmatched(patterns []string) []string {
	notices := map[string]string{}
	for _, text := range patterns {
		if !g.offsets.Has(text) && !matchesOne(text, slices.Collect(maps.Keys(g.states))) {
			notices[text] = "no group of the source matches yet"
		}
	}
	return link.Lines("group", notices)
}

// noteGroups stores which groups are followed, for readGroups on any broker, and which the source has deleted.
// A round changes about groupsPerRequest of each. added tells whether any is new.
func (m *mirror) noteGroups(ctx context.Context, g *sourceGroups) (added bool) {
	v, err := m.load()
	if err != nil || g.unlisted != nil || len(v.in(config.Mirroring)) == 0 {
		return false
	}
	notes, deleted := map[string]string{}, m.deletedGroups(ctx, v, g)
	for _, name := range v.deleted {
		if _, still := slices.BinarySearch(deleted, name); !still && g.problems[name] == "" {
			notes[deletedGroupNotes+url.PathEscape(name)] = ""
		}
	}
	gone := slices.DeleteFunc(slices.Clone(v.groups), func(name string) bool { return g.offsets.Has(name) || g.problems[name] != "" })
	for i, name := range gone[:min(len(gone), groupsPerRequest)] {
		notes[metadata.GroupNote(name)] = ""
		if _, found := slices.BinarySearch(deleted, name); found && len(v.deleted)+i < maxDeletedGroups {
			notes[deletedGroupNotes+url.PathEscape(name)] = "true"
		}
	}
	room := min(groupsPerRequest, maxNotedGroups-len(v.groups))
	for _, name := range slices.Sorted(maps.Keys(g.offsets)) {
		if _, noted := slices.BinarySearch(v.groups, name); !noted && len(name) <= maxNotedName && room > 0 {
			notes[metadata.GroupNote(name)], added, room = "true", true, room-1
		}
	}
	if _, err := m.change(ctx, v, controller.MirrorChange{Notes: notes}); err != nil {
		m.host.Log.Debug("the groups of a mirror are stored later", "mirror", m.name, "error", err)
	}
	return added
}

// active returns the groups with offsets that have members in the source.
func (g *sourceGroups) active(ctx context.Context, src *source) (active []string, _ error) {
	for _, name := range slices.Sorted(maps.Keys(g.offsets)) {
		state := g.states[name]
		if state == "" {
			ctx, cancel := context.WithTimeout(ctx, requestTimeout)
			described, err := kadm.NewClient(src.Client).DescribeGroups(ctx, name)
			cancel()
			if err != nil {
				return nil, src.unreachable(err)
			}
			state = described[name].State
		}
		if state != "Empty" && state != "Dead" {
			active = append(active, name)
		}
	}
	return active, nil
}
