package mirror

import (
	"maps"
	"slices"
	"time"

	"ottla/internal/mirror/link"
)

// A consumer that assigns its partitions itself, as Flink's does, is no member of its group. Only its commits show it.

const (
	// commitQuiet is how long a group must have stood still before a promotion. Most clients commit every five seconds.
	commitQuiet = 10 * time.Second
	// maxCommitting limits link.Sync.Committing.
	maxCommitting = 200
)

// commitWatch finds the groups whose positions change in the source.
type commitWatch struct {
	// last was read for topics, which are sorted.
	last   *sourceGroups
	topics []string
	// moved has the time of the last change, by group and topic.
	moved map[string]map[string]moment
}

// observe takes the next reading. It leaves out the groups for which ignore is true in this or the last one.
func (w *commitWatch) observe(g *sourceGroups, topics []string, at moment, ignore func(*sourceGroups, string) bool) {
	if g.unlisted != nil {
		return
	}
	moved := map[string]map[string]moment{}
	for name, now := range g.offsets {
		if moved[name] = w.moved[name]; w.last == nil || w.last.problems[name] != "" || ignore(g, name) || ignore(w.last, name) {
			continue
		}
		for topic, positions := range now.Topics {
			if _, read := slices.BinarySearch(w.topics, topic); !read || maps.EqualFunc(positions, w.last.offsets[name].Topics[topic], samePosition) {
				continue
			}
			if moved[name] == nil {
				moved[name] = map[string]moment{}
			}
			moved[name][topic] = at
		}
	}
	w.last, w.topics, w.moved = g, topics, moved
}

func samePosition(a, b link.Position) bool {
	return a.Offset == b.Offset && slices.Equal(a.Done, b.Done)
}

// since returns the topics in which each group has moved after a time of Host.Elapsed.
func (w *commitWatch) since(elapsed time.Duration) map[string][]string {
	groups := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(w.moved)) {
		for _, topic := range slices.Sorted(maps.Keys(w.moved[name])) {
			if w.moved[name][topic].elapsed > elapsed && (groups[name] != nil || len(groups) < maxCommitting) {
				groups[name] = append(groups[name], topic)
			}
		}
	}
	return groups
}

// hasMembers is false if the source does not say.
func (g *sourceGroups) hasMembers(name string) bool { return stateHasMembers(g.states[name]) }

func stateHasMembers(state string) bool { return state != "" && state != "Empty" && state != "Dead" }

// atEnd tells whether a group has nothing left to read in a topic.
func atEnd(g link.Group, topic string, status *link.Status) bool {
	for partition, at := range g.Topics[topic] {
		if p := partitionOf(status, topic, partition); p == nil || at.Offset < p.End {
			return false
		}
	}
	return true
}
