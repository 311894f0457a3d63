package mirror

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/coordinator"
	"ottla/internal/mirror/link"
	"ottla/internal/protocol"
	"ottla/internal/schema"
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
func (s *Service) serveGroupsHere(ctx context.Context, request *service.JSON[[]string]) (schema.Value, error) {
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
