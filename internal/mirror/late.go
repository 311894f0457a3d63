package mirror

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/mirror/link"
)

// watchPromoted looks for offsets that were committed in the source after a promotion. No fence keeps them out.
func (s *syncer) watchPromoted(ctx context.Context, v view, src *source) {
	if !v.Promoted && len(v.in(link.Promoted)) == 0 {
		s.lateCommits = commitWatch{}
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
	promoted := slices.DeleteFunc(v.in(link.Promoted), func(name string) bool { return checkSameTopic(topics[name], v.notes[name]) != nil })
	s.lateCommits.observe(readGroups(ctx, v, src, promoted, false), promoted, s.now(), func(*sourceGroups, string) bool { return false })
}

// nameDeleted is for topics that a drill has promoted and then deleted. A failover would lack them.
func (s *syncer) nameDeleted(v view, there map[string]*kmsg.MetadataResponseTopic) {
	problems := map[string]string{}
	for _, name := range v.in(link.Promoted) {
		if !v.Promoted && v.SelectsTopic(name) && there[name] != nil && v.img.TopicByName(name) == nil {
			problems[name] = "it was promoted and then deleted here, so it has no copy"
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
			problems[name] = text
		} else {
			notices[name] = text
		}
	}
	s.Problems, s.Notices = append(s.Problems, link.Lines("group", problems)...), append(s.Notices, link.Lines("group", notices)...)
}
