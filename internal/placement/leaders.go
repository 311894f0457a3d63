package placement

import "slices"

// leadership is who leads how much while replicas are reordered.
type leadership struct {
	count   map[*broker]int
	byTopic map[*broker][]int
	free    map[*broker][]*partition // led by the broker, and may be reordered
}

// balanceLeaders reorders the replicas of the given partitions until no broker can
// pass a leadership to one that has at least two fewer.
func (p *planner) balanceLeaders(free []*partition) {
	l := leadership{map[*broker]int{}, map[*broker][]int{}, map[*broker][]*partition{}}
	for _, b := range p.online {
		l.byTopic[b] = make([]int, len(b.byTopic))
	}
	for _, part := range p.partitions {
		if len(part.on) > 0 && !part.on[0].offline {
			l.note(part, 1)
		}
	}
	for _, part := range free {
		l.free[part.on[0]] = append(l.free[part.on[0]], part)
	}
	for passed := true; passed; {
		slices.SortStableFunc(p.online, func(a, b *broker) int { return l.count[b] - l.count[a] })
		passed = slices.ContainsFunc(p.online, l.relieve)
	}
}

func (l leadership) note(part *partition, n int) {
	l.count[part.on[0]] += n
	l.byTopic[part.on[0]][part.topic] += n
}

// relieve searches breadth-first for a broker with at least two leaderships fewer.
// The two may share no partition. Then each broker between them passes one on.
func (l leadership) relieve(source *broker) bool {
	previous := map[*broker]*broker{source: source}
	for queue := []*broker{source}; len(queue) > 0; queue = queue[1:] {
		for _, part := range l.free[queue[0]] {
			for _, b := range part.on[1:] {
				if b.offline || previous[b] != nil {
					continue
				}
				if previous[b], queue = queue[0], append(queue, b); l.count[source]-l.count[b] < 2 {
					continue
				}
				for ; b != source; b = previous[b] {
					l.pass(previous[b], b)
				}
				return true
			}
		}
	}
	return false
}

// pass hands over a partition of the topic of which from has the largest surplus.
func (l leadership) pass(from, to *broker) {
	var best *partition
	own, other := l.byTopic[from], l.byTopic[to]
	for _, part := range l.free[from] {
		if (best == nil || own[part.topic]-other[part.topic] > own[best.topic]-other[best.topic]) && slices.Contains(part.on, to) {
			best = part
		}
	}
	l.note(best, -1)
	best.on = slices.Insert(without(best.on, to), 0, to)
	l.note(best, 1)
	l.free[from], l.free[to] = without(l.free[from], best), append(l.free[to], best)
}
