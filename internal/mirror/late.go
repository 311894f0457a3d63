package mirror

import (
	"context"
	"slices"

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
	s.TopicProblems = link.Lines("topic", v.uncopied(&sourceLogs{topics: topics}))
	s.Problems = append(s.Problems, s.TopicProblems...)
	promoted := slices.DeleteFunc(v.in(link.Promoted), func(name string) bool { return checkSameTopic(topics[name], v.notes[name]) != nil })
	s.lateCommits.observe(readGroups(ctx, v, src, promoted, false), promoted, s.now(), func(*sourceGroups, string) bool { return false })
}

// uncopied names the promoted topics that leave a topic of the source without a standby, while the mirror follows the others.
// A failover would lack them. After a planned move the source's topic needs no standby, so it may differ.
func (v view) uncopied(source *sourceLogs) map[string]string {
	problems := map[string]string{}
	if v.Promoted {
		return problems
	}
	for _, name := range v.in(link.Promoted) {
		switch why := source.unpaired(v, name); {
		case why == link.OnlyInSource:
			problems[name] = "it was promoted and then deleted here, so it has no copy"
		case why == link.Different && v.notes[name].Partial:
			problems[name] = "it is writable here since a failover and no longer matches the source's topic, so neither topic has a standby"
		}
	}
	return problems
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
