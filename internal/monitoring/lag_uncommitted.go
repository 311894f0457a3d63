package monitoring

import (
	"iter"
	"slices"
	"time"

	"ottla/internal/diagnosis"
	"ottla/internal/facts"
	"ottla/internal/metadata"
)

// maxUncommitted limits the partitions without a commit that a node watches, for all groups together. The groups that have
// no commit at all get as many again, because applications that never commit could otherwise use them all up.
const maxUncommitted = 2000

// addUncommitted adds the partitions that lack a commit, in the topics that the members of consumer groups read.
// A consumer that fails on the first record of a partition would otherwise have no lag.
func addUncommitted(img *metadata.Image, groups []Group, now time.Time) {
	used := map[bool]int{}
	for i := range groups {
		g := &groups[i]
		if topics := g.readTopics(now); len(topics) > 0 && !g.Share && g.Omitted == 0 {
			hasCommits := len(g.Partitions) > 0
			g.addUncommitted(img, topics, maxUncommitted-used[hasCommits])
			used[hasCommits] += len(g.uncommitted)
		}
	}
}

// readTopics also has the topics of a running application that assigns its partitions itself.
func (g *Group) readTopics(now time.Time) (topics []string) {
	if !diagnosis.CommitsWithoutMembers(g.Members, g.State.Facts.LastCommit, now) {
		return g.Topics
	}
	for _, l := range g.Partitions {
		topics = append(topics, l.Topic)
	}
	return slices.Compact(topics)
}

func (g *Group) addUncommitted(img *metadata.Image, topics []string, limit int) {
	committed := map[string][]int32{}
	for _, l := range g.Partitions {
		committed[l.Topic] = append(committed[l.Topic], l.Partition)
	}
	for _, name := range topics {
		topic := img.TopicByName(name)
		if topic == nil {
			continue
		}
		for p := range topic.Partitions() {
			if len(g.uncommitted) == limit {
				return
			}
			if _, found := slices.BinarySearch(committed[name], p.ID); !found {
				g.uncommitted = append(g.uncommitted, GroupLag{Topic: name, Partition: p.ID, Committed: facts.Unknown, End: facts.Unknown})
			}
		}
	}
}

// watched iterates over the partitions with a commit, and then over the others.
func (g *Group) watched() iter.Seq[*GroupLag] {
	return func(yield func(*GroupLag) bool) {
		for _, list := range [][]GroupLag{g.Partitions, g.uncommitted} {
			for i := range list {
				if !yield(&list[i]) {
					return
				}
			}
		}
	}
}
