package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"

	"ottla/internal/acl"
	"ottla/internal/config"
	"ottla/internal/coordinator"
	"ottla/internal/group"
	"ottla/internal/mirror/link"
	"ottla/internal/protocol"
	"ottla/internal/recordschema"
	"ottla/internal/service"
	"ottla/internal/xsync"
)

// commitsAtOnce is the number of groups that are committed at the same time.
const commitsAtOnce = 8

// move is what a commit does to a group in one partition.
type move struct {
	topic     string
	partition int32
	// to is nil to keep the position that the group has here. Either way it ends within bounds.
	to     *link.Position
	bounds coordinator.Bounds
}

var unbounded = coordinator.Bounds{High: math.MaxInt64}

// committed is the result of a commit, by group.
type committed struct {
	// own has the groups that have read a topic here, and keep their positions in it.
	own      map[string]string
	problems map[string]string
	// outdated is set if a coordinator has seen a later version of the mirror. A command then begins again.
	outdated error
}

// commitGroups sets groups to their positions in topics, also backwards. status has the ends of those topics.
// A group or a partition that the snapshot lacks stays as it is.
func (m *mirror) commitGroups(ctx context.Context, v view, groups link.Groups, topics []string, status *link.Status) committed {
	return m.moveGroups(ctx, v, groups, func(name string) (moves []move, _ error) {
		for _, topic := range topics {
			for _, partition := range slices.Sorted(maps.Keys(groups[name].Topics[topic])) {
				p := partitionOf(status, topic, partition)
				if p == nil {
					return nil, fmt.Errorf("the end of %s, partition %d, is not known: see 'ottla cluster health'", topic, partition)
				}
				moves = append(moves, move{topic, partition, within(groups[name].Topics[topic][partition], p), unbounded})
			}
		}
		return moves, nil
	})
}

// advanceGroups commits the usable positions, which may be nil. Of the newest ones it takes only what skips
// nothing: a group that was set back follows at once, and one without a position gets the first record. Left
// without one, or below the first record, it would begin at the end.
func (m *mirror) advanceGroups(ctx context.Context, v view, earlier *forwarded, usable, newest link.Groups, status *link.Status) committed {
	moves, due := map[string][]move{}, link.Groups{}
	for name := range newest {
		moves[name] = safeMoves(name, usable[name], newest[name], status)
	}
	earlier.due(v.version, moves)
	for name := range moves {
		due[name] = newest[name]
	}
	result := m.moveGroups(ctx, v, due, func(name string) ([]move, error) { return moves[name], nil })
	earlier.note(moves, result)
	return result
}

func safeMoves(name string, usable, newest link.Group, status *link.Status) (moves []move) {
	for _, topic := range slices.Sorted(maps.Keys(newest.Topics)) {
		for _, partition := range slices.Sorted(maps.Keys(newest.Topics[topic])) {
			p, now := partitionOf(status, topic, partition), newest.Topics[topic][partition]
			if p == nil {
				continue
			}
			mv := move{topic, partition, nil, coordinator.Bounds{Low: min(p.Start, now.Offset), High: math.MaxInt64}}
			if p.Matches { // otherwise the source's offsets may be those of another log
				mv.bounds.High = within(now, p).Offset
				if old, has := usable.Topics[topic][partition]; has && usable.Share == newest.Share {
					mv.to = within(old, p)
				}
			}
			if strings.HasPrefix(name, acl.RedrivePrefix) { // a redrive begins at the first letter, and its metadata counts from its offset
				if mv.bounds = unbounded; mv.to == nil {
					continue
				}
			}
			moves = append(moves, mv)
		}
	}
	return moves
}

// partitionOf returns nil unless the partition's leader has answered.
func partitionOf(status *link.Status, topic string, partition int32) *link.Partition {
	if t := status.Topic(topic); t != nil && partition >= 0 && int(partition) < len(t.Partitions) && t.Partitions[partition].Leader >= 0 {
		return &t.Partitions[partition]
	}
	return nil
}

// within cuts a position at the high watermark: after a failover the offsets beyond it belong to other records.
func within(at link.Position, p *link.Partition) *link.Position {
	cut := &link.Position{Offset: min(at.Offset, p.End), Metadata: at.Metadata}
	for _, span := range at.Done {
		if span[0] < p.End {
			cut.Done = append(cut.Done, [2]int64{span[0], min(span[1], p.End-1)})
		}
	}
	return cut
}

// moveGroups carries out the moves of each group, which are sorted by topic.
func (m *mirror) moveGroups(ctx context.Context, v view, groups link.Groups, movesOf func(group string) ([]move, error)) committed {
	c := committed{own: map[string]string{}, problems: map[string]string{}}
	if len(groups) == 0 {
		return c
	}
	m.host.CreateInternalTopic(ctx, config.OffsetsTopic)
	for name := range groups {
		c.problems[name] = "its offsets are not committed here: the time was up"
	}
	var mu sync.Mutex
	_ = xsync.Each(ctx, commitsAtOnce, slices.Sorted(maps.Keys(groups)), func(ctx context.Context, name string) error {
		var own []string
		moves, err := movesOf(name)
		if len(moves) > 0 {
			own, err = m.moveGroup(ctx, v, name, groups[name].Share, moves)
		}
		mu.Lock()
		defer mu.Unlock()
		delete(c.problems, name)
		if err != nil {
			c.problems[name] = "its offsets are not committed here: " + err.Error()
		} else if len(own) > 0 {
			c.own[name] = fmt.Sprintf("it has read %s in this cluster, so its offsets here no longer follow the source. "+
				"If they should, stop it here and run 'ottla group delete-offsets GROUP --topic %s'", strings.Join(own[:min(len(own), 3)], ", "), own[0])
		}
		if errors.Is(err, protocol.InvalidUpdateVersion) {
			c.outdated = err
		}
		return c.outdated
	})
	return c
}

// moveGroup repeats its requests while a coordinator is new.
func (m *mirror) moveGroup(ctx context.Context, v view, name string, share bool, moves []move) (own []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	const lastAttempt = 5
	for attempt := range (xsync.Backoff{First: firstRetry / 4, Max: lastRetry}).Attempts(ctx) {
		if share {
			own, err = m.moveShareGroup(ctx, v, name, moves)
		} else {
			own, err = m.askCoordinator(ctx, kindOffsets, m.mirroredOffsets(v, name, moves))
		}
		if err == nil || errors.Is(err, protocol.InvalidUpdateVersion) || attempt == lastAttempt {
			break
		}
	}
	return own, err
}

// ownSinceMs is the time from which a group's progress in this cluster is its own. In a held topic none is so far.
func (m *mirror) ownSinceMs(v view, topic string) int64 {
	if v.phase(topic) == config.Held {
		return m.host.Now().UnixMilli() + 1
	}
	return v.notes[topic].SinceMs
}

func (m *mirror) mirroredOffsets(v view, name string, moves []move) *group.MirroredOffsets {
	all := &group.MirroredOffsets{Group: name, Mirror: v.name, Version: v.version}
	for i, mv := range moves {
		if i == 0 || mv.topic != moves[i-1].topic {
			all.Topics = append(all.Topics, group.MirroredTopic{ID: v.topic(mv.topic).ID, SinceMs: m.ownSinceMs(v, mv.topic), Bounds: map[int32]coordinator.Bounds{}})
		}
		t := &all.Topics[len(all.Topics)-1]
		if t.Bounds[mv.partition] = mv.bounds; mv.to != nil {
			t.Partitions = append(t.Partitions, group.MirroredOffset{Partition: mv.partition, Offset: mv.to.Offset, Metadata: mv.to.Metadata})
		}
	}
	return all
}

// askCoordinator returns the topics that the group keeps for itself.
func (m *mirror) askCoordinator(ctx context.Context, kind service.Kind, offsets *group.MirroredOffsets) (own []string, _ error) {
	home := coordinator.Locate(m.host.Image(), config.OffsetsTopic, offsets.Group)
	if home == nil {
		return nil, errors.New(config.OffsetsTopic + " does not exist yet; the log says why")
	}
	request, answer := &service.JSON[*group.MirroredOffsets]{Value: offsets}, new(service.JSON[[]string])
	err := m.host.Call(ctx, service.Call{Topic: config.OffsetsTopic, Partition: home.ID, Kind: kind, Request: request, Response: answer})
	return answer.Value, err
}

func (s *Service) serveOffsets(ctx context.Context, request *service.JSON[group.MirroredOffsets]) (recordschema.Value, error) {
	own, err := s.options.CommitOffsets(ctx, &request.Value)
	return &service.JSON[[]string]{Value: own}, err
}
