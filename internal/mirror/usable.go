package mirror

// This file is about what a takeover needs of the usable positions of the groups.

import (
	"context"
	"maps"
	"slices"

	"ottla/internal/mirror/link"
	"ottla/internal/recordschema"
	"ottla/internal/service"
)

// usable has positions whose outputs are all here. It stays true when it is old.
type usable struct {
	groups link.Groups
	readMs int64
	// allRedrives is set if the source has hidden the progress of no redrive.
	allRedrives bool
}

func (m *mirror) setUsable(u usable) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if u.readMs >= m.usable.readMs {
		m.usable = u
	}
}

func (m *mirror) lastUsable() usable {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.usable
}

// aheadOfOutputs is for the promotion of some topics. It names the groups whose newest positions in them are not usable.
// Nothing sets those back afterwards, so a failover of the other topics would skip their outputs.
func (m *mirror) aheadOfOutputs(ctx context.Context, v view, src *source, groups link.Groups) map[string]string {
	if len(groups) == 0 {
		return nil
	}
	why := "the next consistent cut"
	if !v.Consistent {
		needs, err := readNeeds(ctx, v, src)
		if err != nil {
			why = "the other topics: " + err.Error()
		} else if why = (&snapshot{needs: needs}).lacks(m.gather(ctx, v, v.in(readOnly...), false), 0).text; why == "" {
			return nil
		}
	}
	request, answer := &service.JSON[groupsOfMirror]{Value: groupsOfMirror{m.name, groups}}, new(service.JSON[[]string])
	if m.host.CallBroker(ctx, v.coordinator(), service.Call{Kind: kindUnusable, Request: request, Response: answer}) != nil {
		answer.Value = slices.Collect(maps.Keys(groups))
	}
	ahead := map[string]string{}
	for _, name := range answer.Value {
		ahead[name] = "its output may not be here yet, and a failover of the other topics would skip that. It waits for " + why
	}
	return ahead
}

type groupsOfMirror struct {
	Mirror string
	Groups link.Groups
}

// serveUnusable answers with the groups that have other positions than the usable ones.
func (s *Service) serveUnusable(_ context.Context, request *service.JSON[groupsOfMirror]) (recordschema.Value, error) {
	m := s.mirror(request.Value.Mirror)
	if m == nil {
		return nil, errNoMirror
	}
	known, answer := m.lastUsable().groups, new(service.JSON[[]string])
	for name, g := range request.Value.Groups {
		for topic, positions := range g.Topics {
			if !maps.EqualFunc(positions, known[name].Topics[topic], samePosition) {
				answer.Value = append(answer.Value, name)
				break
			}
		}
	}
	slices.Sort(answer.Value)
	return answer, nil
}
