package placement

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// ErrNoRoom means that a plan fails only because disks are too full.
var ErrNoRoom = errors.New("no room")

// fits tells whether a broker can take a replica.
func (part *partition) fits(b *broker) bool {
	switch size := part.Load.Bytes; {
	case slices.Contains(part.on, b):
		return false
	case part.weight > 0: // a plan by load, of which the next uses the other disks
		return b.received+size < b.Room
	default: // the broker may choose any disk for one replica, and spreads many
		return !b.Measured || size < b.Room && b.received+size < b.allRoom()
	}
}

func (b *broker) ampleRoom() int64 {
	capacity := b.allRoom()
	for _, part := range b.holds {
		capacity += part.Load.Bytes
	}
	return b.allRoom() - int64(headroom*float64(max(0, capacity)))
}

// cramps tells whether, in a plan by numbers, a replica would take of a broker's headroom.
func (part *partition) cramps(b *broker) bool {
	return part.weight == 0 && b.Measured && b.received+part.Load.Bytes >= b.ample
}

// compareRoom puts a broker first that keeps its headroom.
func (part *partition) compareRoom(a, b *broker) int {
	switch cramped := part.cramps(a); {
	case cramped == part.cramps(b):
		return 0
	case cramped:
		return 1
	}
	return -1
}

// lackOfRoom returns ErrNoRoom if there are targets without the partition, of which none fits.
func (p *planner) lackOfRoom(part *partition) error {
	var full []string
	for _, b := range p.targets {
		if !slices.Contains(part.on, b) {
			full = append(full, fmt.Sprint("broker ", b.ID))
		}
	}
	if len(full) == 0 {
		return nil
	}
	return fmt.Errorf("%s [%d] has %d bytes, and there is %w for it on %s%s", part.Topic, part.Index, part.Load.Bytes, ErrNoRoom, strings.Join(full, " or "), p.cordons(part))
}

// pack runs a plan. If room is short, it runs it again with the largest partitions first,
// because small ones may have taken the only place of a large one.
func (c Cluster) pack(plan func(*planner) ([]Move, error)) ([]Move, error) {
	moves, err := plan(newPlanner(c))
	if !errors.Is(err, ErrNoRoom) {
		return moves, err
	}
	p := newPlanner(c)
	slices.SortStableFunc(p.partitions, func(a, b *partition) int { return cmp.Compare(b.Load.Bytes, a.Load.Bytes) })
	moves, err = plan(p)
	slices.SortFunc(moves, func(a, b Move) int { return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Index, b.Index)) })
	return moves, err
}
