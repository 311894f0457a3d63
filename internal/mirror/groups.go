package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/coordinator"
	"ottla/internal/group"
	"ottla/internal/mirror/link"
	"ottla/internal/pattern"
	"ottla/internal/schema"
	"ottla/internal/service"
	"ottla/internal/xsync"
)

// The numbers of groups in a request to the source, and of those that are committed at once.
const (
	groupsPerRequest = 200
	commitsAtOnce    = 8
)

// The limits of the groups that a mirror keeps in its notes, and of their names.
const (
	maxNotedGroups = 10_000
	maxNotedName   = 1000
)

// sourceGroups are the selected groups of the source.
type sourceGroups struct {
	// offsets has the groups with offsets in the topics that were asked for.
	offsets map[string]kadm.OffsetResponses
	// states is empty for a source before Kafka 2.6.
	states map[string]string
	// problems is by group. unlisted is why groups may be missing.
	problems map[string]string
	unlisted error
	shares   []string
}

// readGroups with stable reports the offsets that an open transaction may change as a problem.
func readGroups(ctx context.Context, v view, src *source, topics []string, stable bool) *sourceGroups {
	g := &sourceGroups{offsets: map[string]kadm.OffsetResponses{}, states: map[string]string{}, problems: map[string]string{}}
	if len(topics) == 0 {
		return g
	}
	if stable {
		ctx = kadm.RequireStable(ctx)
	}
	listing, cancel := context.WithTimeout(ctx, requestTimeout)
	listed, err := kadm.NewClient(src.Client).ListGroups(listing)
	if cancel(); err != nil {
		g.unlisted = fmt.Errorf("not all groups are known: %w", src.unreachable(err))
	}
	var names []string
	for _, l := range listed.Sorted() {
		if v.SelectsGroup(l.Group) && l.ProtocolType == "share" {
			g.shares = append(g.shares, l.Group)
		} else if v.SelectsGroup(l.Group) {
			names, g.states[l.Group] = append(names, l.Group), l.State
		}
	}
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
	switch err := errors.Join(fetched.Err, fetched.Fetched.Error()); {
	case errors.Is(err, kerr.GroupIDNotFound):
	case errors.Is(err, kerr.GroupAuthorizationFailed):
		g.problems[name] = "its offsets are not copied: give the mirror's login Describe on it in the source, or choose the groups with --group"
	case err != nil:
		g.problems[name] = "its offsets in the source are not known: " + err.Error()
	case len(fetched.Fetched) > 0:
		g.offsets[name] = fetched.Fetched
	}
}

// unmatched names the patterns for which the source has no group.
func (g *sourceGroups) unmatched(patterns []string) []string {
	notices := map[string]string{}
	for _, text := range patterns {
		if g.offsets[text] == nil && !matchesOne(text, slices.Collect(maps.Keys(g.states))) {
			notices[text] = "no group of the source matches yet"
		}
	}
	return link.Lines("group", notices)
}

// noteGroups stores which groups are followed, for readGroups on any broker. A round changes at most groupsPerRequest.
func (m *mirror) noteGroups(ctx context.Context, g *sourceGroups) {
	v, err := m.load()
	if err != nil || g.unlisted != nil || len(v.in(config.Mirroring)) == 0 {
		return
	}
	notes := map[string]string{}
	for _, name := range v.groups {
		if g.offsets[name] == nil && g.problems[name] == "" && len(notes) < groupsPerRequest {
			notes[groupNotes+url.PathEscape(name)] = ""
		}
	}
	for _, name := range slices.Sorted(maps.Keys(g.offsets)) {
		_, noted := slices.BinarySearch(v.groups, name)
		if !noted && len(name) <= maxNotedName && len(notes) < min(groupsPerRequest, maxNotedGroups-len(v.groups)) {
			notes[groupNotes+url.PathEscape(name)] = "true"
		}
	}
	if _, err := m.change(ctx, v, controller.MirrorChange{Notes: notes}); err != nil {
		m.host.Log.Debug("the groups of a mirror are stored later", "mirror", m.name, "error", err)
	}
}

// active returns the groups with offsets that have members in the source.
func (g *sourceGroups) active(ctx context.Context, src *source) (active []string, _ error) {
	for _, name := range slices.Sorted(maps.Keys(g.offsets)) {
		state := g.states[name]
		if state == "" {
			ctx, cancel := context.WithTimeout(ctx, requestTimeout)
			described, err := kadm.NewClient(src.Client).DescribeGroups(ctx, name)
			if cancel(); err != nil {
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

// commitGroups commits the offsets of the partitions that usable accepts, each at most at the high watermark:
// after a failover the offsets beyond it belong to other records. It adds its failures to the problems.
// own has the groups that have read a topic here.
func (m *mirror) commitGroups(ctx context.Context, v view, g *sourceGroups, status *link.Status, usable func(*link.Partition) bool) (own map[string]string) {
	if own = map[string]string{}; len(g.offsets) == 0 {
		return own
	}
	m.host.CreateInternalTopic(ctx, config.OffsetsTopic)
	var mu sync.Mutex
	err := xsync.Each(ctx, commitsAtOnce, slices.Sorted(maps.Keys(g.offsets)), func(ctx context.Context, name string) error {
		topics, err := m.commitGroup(ctx, mirroredOffsets(v, name, g.offsets[name], status, usable))
		mu.Lock()
		defer mu.Unlock()
		if err != nil {
			g.problems[name] = "its offsets are not committed here: " + err.Error()
		} else if len(topics) > 0 {
			own[name] = fmt.Sprintf("it has read %s in this cluster, so its offsets here no longer follow the source. "+
				"If they should, stop it here and run 'ottla group delete-offsets GROUP --topic %s'", strings.Join(topics[:min(len(topics), 3)], ", "), topics[0])
		}
		return nil
	})
	g.unlisted = errors.Join(g.unlisted, err)
	return own
}

func mirroredOffsets(v view, name string, offsets kadm.OffsetResponses, status *link.Status, usable func(*link.Partition) bool) *group.MirroredOffsets {
	all := &group.MirroredOffsets{Group: name, Mirror: v.name, Version: v.version}
	for _, topic := range slices.Sorted(maps.Keys(offsets)) {
		t, state := group.MirroredTopic{ID: v.topic(topic).ID, SinceMs: v.notes[topic].SinceMs}, status.Topic(topic)
		for i := 0; state != nil && i < len(state.Partitions); i++ {
			p := &state.Partitions[i]
			if o, has := offsets[topic][p.Partition]; has && o.At >= 0 && usable(p) {
				t.Partitions = append(t.Partitions, group.MirroredOffset{Partition: p.Partition, Offset: min(o.At, p.End), Metadata: o.Metadata})
			}
		}
		all.Topics = append(all.Topics, t)
	}
	return all
}

// commitGroup repeats the request while the group's coordinator is new.
func (m *mirror) commitGroup(ctx context.Context, offsets *group.MirroredOffsets) (own []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	for pause := firstRetry / 4; ; pause *= 2 {
		err = errors.New(config.OffsetsTopic + " does not exist yet; the log says why")
		if home := coordinator.Locate(m.host.Image(), config.OffsetsTopic, offsets.Group); home != nil {
			answer := new(service.JSON[[]string])
			call := service.Call{Topic: config.OffsetsTopic, Partition: home.ID, Kind: kindOffsets, Request: &service.JSON[*group.MirroredOffsets]{Value: offsets}, Response: answer}
			if err = m.host.Call(ctx, call); err == nil {
				return answer.Value, nil
			}
		}
		if pause > 4*firstRetry || !xsync.Sleep(ctx, pause) {
			return nil, err
		}
	}
}

func (s *Service) serveOffsets(ctx context.Context, request *service.JSON[group.MirroredOffsets]) (schema.Value, error) {
	own, err := s.options.CommitOffsets(ctx, &request.Value)
	return &service.JSON[[]string]{Value: own}, err
}
