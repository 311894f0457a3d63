package mirror

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/coordinator"
	"ottla/internal/group"
	"ottla/internal/metadata"
	"ottla/internal/mirror/link"
	"ottla/internal/protocol"
	"ottla/internal/recordschema"
	"ottla/internal/service"
)

// maxDeletedGroups limits the notes of groups that the source has deleted.
const maxDeletedGroups = 1000

// lacks tells whether the source is known not to have a group.
func (g *sourceGroups) lacks(name string) bool {
	_, listed := g.states[name]
	return g.unlisted == nil && !listed && !g.offsets.Has(name) && g.problems[name] == ""
}

// deletedGroups returns those that were followed, which the source no longer has and this cluster still has.
// One whose coordinator here does not answer counts as present.
func (m *mirror) deletedGroups(ctx context.Context, v view, g *sourceGroups) (deleted []string) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	byLeader := map[int32][]string{}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(v.deleted, v.groups)))) {
		if home := coordinator.Locate(v.img, config.OffsetsTopic, name); home != nil && v.SelectsGroup(name) && g.lacks(name) {
			byLeader[home.Leader] = append(byLeader[home.Leader], name)
		}
	}
	for _, leader := range slices.Sorted(maps.Keys(byLeader)) {
		request, answer := &service.JSON[[]string]{Value: byLeader[leader]}, new(service.JSON[[]string])
		if m.host.CallBroker(ctx, leader, service.Call{Kind: kindGroupsHere, Request: request, Response: answer}) != nil {
			answer = request
		}
		deleted = append(deleted, answer.Value...)
	}
	slices.Sort(deleted)
	return deleted
}

// serveGroupsHere answers with those of some groups, which are sorted, that this broker coordinates.
func (s *Service) serveGroupsHere(ctx context.Context, request *service.JSON[[]string]) (recordschema.Value, error) {
	listed, answer := s.options.ListGroups(ctx, kmsg.NewPtrListGroupsRequest()), new(service.JSON[[]string])
	if listed.ErrorCode != 0 {
		return nil, protocol.Code(listed.ErrorCode)
	}
	for _, g := range listed.Groups {
		if _, asked := slices.BinarySearch(request.Value, g.Group); asked {
			answer.Value = append(answer.Value, g.Group)
		}
	}
	return answer, nil
}

func deletedLines(deleted []string) []string {
	texts := map[string]string{}
	for _, name := range deleted {
		texts[name] = "the source no longer has it, and it keeps its offsets here. If it is to begin anew, run 'ottla group delete GROUP'"
	}
	return link.Lines("group", texts)
}

// deletedOffsets names the groups of the source that have offsets in one of some topics only here. The topics are sorted.
func (m *mirror) deletedOffsets(ctx context.Context, v view, g *sourceGroups, topics []string) []string {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	here, t := &cutting{Service: m.Service, img: v.img}, v.img.TopicByName(config.OffsetsTopic)
	if t == nil || here.findLeaders([]*metadata.Topic{t}) != nil || here.ask(ctx, stepGroups) != nil {
		return nil // the commit of the offsets names such a problem
	}
	texts := map[string]string{}
	slices.SortFunc(here.Offsets, func(a, b group.StoredOffset) int { return cmp.Compare(a.Topic, b.Topic) })
	for _, o := range here.Offsets {
		_, listed := g.states[o.Group]
		_, chosen := slices.BinarySearch(topics, o.Topic)
		if _, has := g.offsets[o.Group].Topics[o.Topic][o.Partition]; listed && chosen && !has && g.problems[o.Group] == "" {
			texts[o.Group] = "it has offsets in " + o.Topic + " that the source lacks. If it is to begin anew there, run 'ottla group delete-offsets GROUP --topic TOPIC'"
		}
	}
	return link.Lines("group", texts)
}
