package mirror

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/coordinator"
	"ottla/internal/group"
	"ottla/internal/metadata"
	"ottla/internal/mirror/link"
	"ottla/internal/protocol"
	"ottla/internal/recordschema"
	"ottla/internal/service"
	"ottla/internal/share"
	sharestate "ottla/internal/share/state"
)

// readShares adds the positions of share groups in topics, which are sorted.
func (g *sourceGroups) readShares(ctx context.Context, src *source, names, topics []string) {
	if len(names) == 0 {
		return
	}
	ends, _ := src.ends(ctx, topics) // before the lags. Without them more jobs repeat
	for some := range slices.Chunk(names, groupsPerRequest) {
		answers, err := describeShares(ctx, src, some)
		for _, name := range some {
			if answer := answers[name]; answer != nil {
				g.addShare(answer, topics, ends)
			} else {
				g.refused(name, cmp.Or(err, errors.New("the answer lacks it")))
			}
		}
	}
}

// describeShares may return answers together with an error.
func describeShares(ctx context.Context, src *source, names []string) (answers map[string]*kmsg.DescribeShareGroupOffsetsResponseGroup, _ error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	for _, name := range names {
		asked := kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: name}
		asked.UnknownTags.Set(protocol.MirrorTag, nil)
		req.Groups = append(req.Groups, asked)
	}
	resp, err := req.RequestWith(ctx, src)
	answers = map[string]*kmsg.DescribeShareGroupOffsetsResponseGroup{}
	for i := 0; resp != nil && i < len(resp.Groups); i++ {
		answers[resp.Groups[i].GroupID] = &resp.Groups[i]
	}
	return answers, err
}

func (g *sourceGroups) addShare(answer *kmsg.DescribeShareGroupOffsetsResponseGroup, topics []string, ends kadm.ListedOffsets) {
	var repeated int64
	name, err := answer.GroupID, kerr.ErrorForCode(answer.ErrorCode)
	for _, t := range answer.Topics {
		if _, wanted := slices.BinarySearch(topics, t.Topic); !wanted {
			continue
		}
		for i := range t.Partitions {
			p := &t.Partitions[i]
			if err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode)); err == nil && p.StartOffset >= 0 {
				position, repeats := sharePosition(p, ends[t.Topic][p.Partition].Offset)
				g.offsets.Set(name, true, t.Topic, p.Partition, position)
				repeated += repeats
			}
		}
	}
	if err != nil {
		g.refused(name, err)
	} else if repeated > 0 {
		g.repeats[name] = fmt.Sprintf("jobs that it has finished (up to %d) are delivered again here, because the source reports only its start offsets. "+
			"Let it finish all jobs in the source first", repeated)
	}
}

// sharePosition takes an end that the partition had before it was described. repeats is how many finished offsets the result may lack.
func sharePosition(p *kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition, end int64) (position link.Position, repeats int64) {
	position.Offset = p.StartOffset
	text, told := protocol.Tag(&p.UnknownTags, protocol.MirrorTag)
	switch {
	case told && json.Unmarshal(text, &position.Done) == nil:
		return position, 0
	case p.Lag == 0: // Kafka's stored start offset lags behind its last acknowledgements
		return link.Position{Offset: max(p.StartOffset, end)}, 0
	}
	return link.Position{Offset: p.StartOffset}, max(0, end-p.StartOffset-max(p.Lag, 0))
}

// hasAllRedrives tells whether a share group without the progress of a redrive has none in the source. That lists only
// the groups which the login may describe, so they are asked for by name. The prefix alone stands for unlisted share groups.
func (g *sourceGroups) hasAllRedrives(ctx context.Context, src *source) bool {
	if len(g.shares) == 0 || !g.complete() {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	names := []string{acl.RedrivePrefix}
	for _, name := range g.shares {
		names = append(names, acl.RedrivePrefix+name)
	}
	for some := range slices.Chunk(names, groupsPerRequest) {
		for _, fetched := range kadm.NewClient(src.Client).FetchManyOffsets(ctx, some...) {
			if fetched.Err != nil && !errors.Is(fetched.Err, kerr.GroupIDNotFound) {
				return false
			}
		}
	}
	return true
}

// shareNotices names the share groups that would repeat jobs.
func (g *sourceGroups) shareNotices() map[string]string { return g.repeats }

// moveShareGroup has the group's coordinator create the states, and the share coordinators set them.
func (m *mirror) moveShareGroup(ctx context.Context, v view, name string, moves []move) (own []string, _ error) {
	own, err := m.askCoordinator(ctx, kindShareGroup, m.mirroredOffsets(v, name, moves))
	if err != nil {
		return nil, err
	}
	m.host.CreateInternalTopic(ctx, share.Topic)
	img, byLeader := m.host.Image(), map[int32][]share.MirroredState{}
	for _, mv := range moves {
		s := share.MirroredState{Key: sharestate.NewKey(name, v.topic(mv.topic).ID, mv.partition), SinceMs: m.ownSinceMs(v, mv.topic), StartOffset: sharestate.Unset, Bounds: mv.bounds}
		if mv.to != nil {
			s.StartOffset, s.Done = mv.to.Offset, mv.to.Done
		}
		switch home := coordinator.Locate(img, share.Topic, s.Key.String()); {
		case home == nil || home.Leader == metadata.NoLeader:
			return nil, errors.New(share.Topic + " has a partition without a leader: see 'ottla cluster health'")
		case !slices.Contains(own, mv.topic):
			byLeader[home.Leader] = append(byLeader[home.Leader], s)
		}
	}
	for _, leader := range slices.Sorted(maps.Keys(byLeader)) {
		request := &service.JSON[share.MirroredStates]{Value: share.MirroredStates{Mirror: v.name, Version: v.version, States: byLeader[leader]}}
		answer := new(service.JSON[[]sharestate.Key])
		if err := m.host.CallBroker(ctx, leader, service.Call{Kind: kindShareStates, Request: request, Response: answer}); err != nil {
			return nil, err
		}
		for _, key := range answer.Value {
			own = append(own, v.img.TopicByID(key.TopicID).Name)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(own))), nil
}

func (s *Service) serveShareGroup(ctx context.Context, request *service.JSON[group.MirroredOffsets]) (recordschema.Value, error) {
	own, err := s.options.OpenShareGroup(ctx, &request.Value)
	return &service.JSON[[]string]{Value: own}, err
}

func (s *Service) serveShareStates(ctx context.Context, request *service.JSON[share.MirroredStates]) (recordschema.Value, error) {
	own, err := s.options.SetShareStates(ctx, &request.Value)
	return &service.JSON[[]sharestate.Key]{Value: own}, err
}
