package share

import (
	"context"
	"slices"
	"time"

	"github.com/zeebo/xxh3"

	"ottla/internal/metadata"
	"ottla/internal/xsync"
)

// A member of a group that keeps keys in order reads from several leaders, and none of them knows what
// the others have given it. What that needs depends on how the client asks.

// Asking is how a client fetches from several leaders.
type Asking int8

const (
	// InSequence asks one leader at a time. While it waits here, another leader may have records.
	InSequence Asking = iota
	// AllWhenIdle asks all leaders at once, and asks again only when it has no records. Their
	// polls wait in its buffer, one behind the other, while their locks run.
	AllWhenIdle
	// AllAlways asks each leader again as soon as the application has taken that leader's poll.
	AllAlways
)

// AskingOf returns how a client asks, by the name that it has sent in ApiVersions and by Limits.Exact.
func AskingOf(software string, exact bool) Asking {
	switch {
	case exact:
		return InSequence
	case software == "apache-kafka-java":
		return AllWhenIdle
	case software == "kgo":
		return AllAlways
	}
	return InSequence
}

// leaders returns the leaders of the topics that a fetch reads, ascending.
func (f *Fetch) leaders() (ids []int32) {
	img, seen := f.session.m.options.Image(), map[metadata.UUID]bool{}
	for _, from := range f.sources {
		t := img.TopicByID(from.key.TopicID)
		if t == nil || seen[t.ID] {
			continue
		}
		seen[t.ID] = true
		for p := range t.Partitions() {
			if p.Leader >= 0 && !slices.Contains(ids, p.Leader) {
				ids = append(ids, p.Leader)
			}
		}
	}
	slices.Sort(ids)
	return ids
}

// visitTime is how long a member that asks InSequence waits at one of several leaders. It grows
// with the members, so that together they send at most 200 fetches a second while they are idle.
// While another leader is much busier, the member should do its waiting there. See busy_leader.go.
func (f *Fetch) visitTime() time.Duration {
	members := int64(2)
	for _, from := range f.sources {
		from.mu.Lock()
		members = max(members, from.members())
		from.mu.Unlock()
	}
	visit := time.Duration(members) * 5 * time.Millisecond
	if m := f.session.m; m.polls.busierElsewhere(f.session.member.Group, m.options.Elapsed()) {
		return (visit / 16).Truncate(time.Millisecond) // a shorter timer would take a whole millisecond
	}
	return visit
}

// A member that asks AllWhenIdle may be too slow for a poll from each leader. The leaders then
// serve it in rotation, by their wall clocks. Each has a slot, in which it gives records only to a fetch
// that has arrived in that slot. Such a fetch shows that the leader before has given none. The end of
// a slot is left for its response to reach the client.
//
// Clocks that differ by more than that, or a client that stalls for longer, can let two leaders serve the member at once. No order depends on them.
const slotTime, slotUsed = 300 * time.Millisecond, 100 * time.Millisecond

// slotStart returns when the slot of a leader begins, as the time after now. It is 0 or less during the slot's used part.
func slotStart(member string, leader, leaders int, now time.Time) time.Duration {
	round := time.Duration(leaders) * slotTime
	shift := time.Duration(xxh3.HashString(member)%uint64(round)) + time.Duration(leader)*slotTime
	since := (time.Duration(now.UnixNano()) + round - shift%round) % round
	if since < slotUsed {
		return -since
	}
	return round - since
}

// awaitSlot reports whether a fetch has arrived in this leader's slot, and may acquire until the slot's end.
// Otherwise it waits for the next slot, so that the client asks again in time.
func (f *Fetch) awaitSlot(ctx context.Context, leaders []int32, arrived time.Time) bool {
	o := f.session.m.options
	start := slotStart(f.session.member.ID, max(0, slices.Index(leaders, o.NodeID)), len(leaders), arrived)
	untilStart := start - max(0, o.Now().Sub(arrived))
	if start <= 0 {
		f.limits.MaxWait = min(f.limits.MaxWait, untilStart+slotUsed)
		return untilStart+slotUsed > 0
	}
	if f.park() {
		xsync.Sleep(ctx, min(f.limits.MaxWait, untilStart))
	}
	return false
}
