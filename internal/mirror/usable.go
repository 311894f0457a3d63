package mirror

// This file is about what a takeover needs of the usable positions of the groups.

import (
	"context"
	"errors"
	"maps"
	"slices"

	"ottla/internal/config"
	"ottla/internal/mirror/link"
	"ottla/internal/schema"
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

// maxOffsetBytes limits what byTopic returns, because that is metadata and a part of the status.
const maxOffsetBytes = 256 << 10

// byTopic leaves out the groups beyond its limit.
func (u usable) byTopic(v view) map[string]link.Offsets {
	const offsetBytes = 12
	all, room := map[string]link.Offsets{}, maxOffsetBytes
	for _, name := range slices.Sorted(maps.Keys(u.groups)) {
		for _, topic := range slices.Sorted(maps.Keys(u.groups[name].Topics)) {
			here := v.topic(topic)
			if here == nil {
				continue
			}
			if room -= len(name) + offsetBytes*here.NumPartitions(); room < 0 {
				return all
			}
			if all[topic] == nil {
				all[topic] = link.Offsets{}
			}
			for partition := range int32(here.NumPartitions()) {
				all[topic][name] = append(all[topic][name], u.groups[name].Topics[topic][partition].Offset)
			}
		}
	}
	return all
}

// setGroupsBack is for a reversal that cuts off records. Those may be the output of any group, and a failover
// may come before the mirror has usable positions. So the groups of the other side go back to where they began there.
func (m *mirror) setGroupsBack(ctx context.Context, v view, cuts map[string]link.Truncation) error {
	topics := slices.DeleteFunc(v.in(config.Held), func(name string) bool { return v.notes[name].Offsets == nil })
	if len(topics) == 0 {
		return nil
	}
	status := m.gather(ctx, v, v.in(config.Held), false)
	if !mayExceed(status, cuts) {
		return nil
	}
	src, err := m.connect(v)
	if err != nil {
		return err
	}
	groups, earlier := readGroups(ctx, v, src, topics, false), link.Groups{}
	for name, g := range groups.offsets {
		for topic := range g.Topics {
			for partition := range int32(v.topic(topic).NumPartitions()) {
				if _, has := g.Topics[topic][partition]; has {
					offset := max(v.notes[topic].Offsets.Of(name, partition), startOf(status, topic, partition))
					earlier.Set(name, g.Share, topic, partition, link.Position{Offset: offset})
				}
			}
		}
	}
	if problems := m.commitGroups(ctx, v, earlier, topics, status).problems; len(problems) > 0 {
		return errors.New(link.Lines("group", problems)[0])
	}
	return groups.unlisted
}

func startOf(status *link.Status, topic string, partition int32) int64 {
	if p := partitionOf(status, topic, partition); p != nil {
		return p.Start
	}
	return 0
}

// mayExceed is false if all partitions are known to end at their cuts or before.
func mayExceed(status *link.Status, cuts map[string]link.Truncation) bool {
	for name, t := range cuts {
		for partition, cut := range t.Cuts {
			if p := partitionOf(status, name, int32(partition)); p == nil || p.LogEnd > cut.Offset {
				return true
			}
		}
	}
	return false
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
func (s *Service) serveUnusable(_ context.Context, request *service.JSON[groupsOfMirror]) (schema.Value, error) {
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
