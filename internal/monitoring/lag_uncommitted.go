package monitoring

import (
	"iter"
	"maps"
	"slices"

	"ottla/internal/facts"
	"ottla/internal/metadata"
)

// maxUncommitted limits the partitions without a commit that a node watches, for all groups together.
const maxUncommitted = 2000

// addUncommitted lists at most limit partitions that lack a commit, in topics that the members read and have
// committed in. A consumer that fails on the first record of a partition would otherwise have no lag.
func (g *Group) addUncommitted(img *metadata.Image, limit int) {
	committed := map[string][]int32{}
	for _, l := range g.Partitions {
		if l.Subscribed && g.Members > 0 {
			committed[l.Topic] = append(committed[l.Topic], l.Partition)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(committed)) {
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
