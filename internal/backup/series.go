package backup

import (
	"bytes"
	"maps"
	"reflect"
	"sync/atomic"
	"time"

	"ottla/internal/backup/point"
	"ottla/internal/metadata"
	"ottla/internal/tier/extent"
)

// state is a point without its pieces.
type state struct {
	metadata []byte
	heads    map[extent.Key]extent.Head
	ranges   map[extent.Key]point.Range
	stale    map[extent.Key]int64
}

func newState(img *metadata.Image, heads []extent.Head, starts, ends map[extent.Key]sample) state {
	s := state{encodeMetadata(img), map[extent.Key]extent.Head{}, map[extent.Key]point.Range{}, map[extent.Key]int64{}}
	for _, h := range heads {
		s.heads[h.Key] = h
	}
	for k, p := range partitions(img, stepSurvey) {
		s.ranges[k] = rangeOf(p, s.heads[k], starts[k].Start, ends[k].End)
	}
	return s
}

func rangeOf(p *metadata.Partition, h extent.Head, start, end int64) point.Range {
	r := point.Range{Start: start, Tail: start, End: end, LeaderEpoch: p.LeaderEpoch, Replicas: int32(len(p.Replicas) - len(p.Removing))}
	if !h.Retired && len(h.Refs) > 0 && h.End > max(start, h.Start) {
		r.Start, r.Tail = max(start, h.Start), h.End
	}
	return r
}

func (s state) equal(other state) bool {
	return bytes.Equal(s.metadata, other.metadata) && maps.Equal(s.ranges, other.ranges) && maps.Equal(s.stale, other.stale) &&
		maps.EqualFunc(s.heads, other.heads, sameHead)
}

func sameHead(a, b extent.Head) bool { return reflect.DeepEqual(a, b) }

// series is what the writer remembers of its series. Its size does not grow with the points.
type series struct {
	name   point.Series
	marker string        // of its bucket
	began  time.Duration // Elapsed at its first point
	points int64
	// requests numbers the requests for packs, and so the packs.
	requests atomic.Int64
	first    point.Name
	last     state
	lastTime int64
	carried  map[extent.Key]*carried
	tails    map[extent.Key]*tail
	unsent   *point.Change
	// ending is set when the brokers were told that the series ends soon.
	ending bool
}

// tail is what the packs of a series have of a partition: the offsets from Tail up to End. It
// outlasts a failed point, so that the next attempt packs only the rest.
type tail struct {
	// Pieces has only those that no point has yet.
	point.Partition
	epoch int32 // of the offset before End
	// due is set while an order has not been fulfilled.
	due bool
}

// add makes the next point.
func (s *series) add(next state, nowMs int64) {
	c := &point.Change{
		Name:  point.Name{Series: s.name, Number: s.points, Time: nowMs},
		Heads: map[extent.Key]extent.Head{}, Partitions: map[extent.Key]point.Partition{}, Stale: next.stale,
	}
	if !bytes.Equal(next.metadata, s.last.metadata) {
		c.Metadata = next.metadata
	}
	for _, k := range point.SortedKeys(s.last.heads) {
		if _, kept := next.heads[k]; !kept {
			c.Dropped = append(c.Dropped, k)
		}
	}
	for k, h := range next.heads {
		if !sameHead(h, s.last.heads[k]) {
			c.Heads[k] = h
		}
	}
	for k, t := range s.tails {
		if r, kept := next.ranges[k]; !kept {
			delete(s.tails, k)
		} else if last, known := s.last.ranges[k]; t.Range == r && (!known || r != last || len(t.Pieces) > 0) {
			c.Partitions[k], t.Pieces = t.Partition, nil
		}
	}
	if s.points == 0 {
		s.first = c.Name
	}
	clear(s.carried)
	s.last, s.lastTime, s.unsent, s.points = next, nowMs, c, s.points+1
}
