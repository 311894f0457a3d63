package mirror

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/mirror/link"
)

// watchPromoted looks for records and offsets that were written to the source after a promotion. No fence keeps them out.
func (s *syncer) watchPromoted(ctx context.Context, v view, src *source) {
	if !v.Promoted && len(v.in(link.Promoted)) == 0 {
		s.Late, s.LateFrom, s.lateCommits = nil, nil, commitWatch{}
		return
	}
	defer s.nameLateCommits()
	_, topics, err := src.metadata(ctx, nil)
	if err != nil {
		return
	}
	if v.Promoted {
		_ = s.followACLs(ctx, src) // the next round tries again, and openTopics names what stays wide
	}
	s.nameDeleted(v, topics)
	// A topic that is new in the source, or was created again, has no cuts.
	cuts := map[string][]link.Cut{}
	for name, t := range topics {
		switch n := v.notes[name]; {
		case t.ErrorCode != 0:
		case n.promoted() && checkSameTopic(t, n) == nil:
			cuts[name] = n.Cuts
		case n.promoted(), n == nil && v.Promoted && v.SelectsTopic(name):
			cuts[name] = nil
		}
	}
	ends, err := src.ends(ctx, slices.Sorted(maps.Keys(cuts)))
	if err != nil {
		return
	}
	promoted := slices.DeleteFunc(slices.Sorted(maps.Keys(cuts)), func(name string) bool { return cuts[name] == nil })
	s.lateCommits.observe(readGroups(ctx, v, src, promoted, false), promoted, s.now(), func(*sourceGroups, string) bool { return false })
	s.Late, s.LateFrom = map[string]int64{}, map[string]map[int32]int64{}
	for name, partitions := range ends {
		for partition, end := range partitions {
			var cut int64
			if partition >= 0 && int(partition) < len(cuts[name]) {
				cut = cuts[name][partition].Offset
			}
			if end.Err != nil || end.Offset <= cut {
				continue
			}
			if s.Late[name] += end.Offset - cut; s.LateFrom[name] == nil {
				s.LateFrom[name] = map[int32]int64{}
			}
			s.LateFrom[name][partition] = cut
		}
	}
}

// nameDeleted is for topics that a drill has promoted and then deleted. A failover would lack them.
func (s *syncer) nameDeleted(v view, there map[string]*kmsg.MetadataResponseTopic) {
	problems := map[string]string{}
	for _, name := range v.in(link.Promoted) {
		if !v.Promoted && v.SelectsTopic(name) && there[name] != nil && v.img.TopicByName(name) == nil {
			problems[name] = "it was promoted and then deleted here, so it has no copy. Run 'ottla mirror resume NAME --topic TOPIC', or leave it out with --exclude"
		}
	}
	s.Problems = append(s.Problems, link.Lines("topic", problems)...)
}

// nameLateCommits has a problem for each group that still commits, and a notice for each that has stopped.
func (s *syncer) nameLateCommits() {
	recent, problems, notices := s.lateCommits.since(s.host.Elapsed()-lagAfter), map[string]string{}, map[string]string{}
	for name, topics := range s.lateCommits.since(-1) {
		text := "it has committed in the source since the promotion of " + topics[0] + ", and reads those records again here"
		if recent[name] != nil {
			problems[name] = text + ". Move its consumers to this cluster"
		} else {
			notices[name] = text
		}
	}
	s.Problems, s.Notices = append(s.Problems, link.Lines("group", problems)...), append(s.Notices, link.Lines("group", notices)...)
}
