package diagnosis

import (
	"fmt"
	"slices"
	"time"

	"ottla/internal/facts"
)

// Group has the facts about a group.
type Group struct {
	facts.Group
	Name string
	Now  time.Time
	// Stable is false during a rebalance.
	Stable bool
	// Share is true for a share group, and Streams for an application of Kafka Streams.
	Share, Streams bool
	Members        []Member
	Partitions     []Partition
	// Topics are those of the partitions.
	Topics  []Topic
	Denials []facts.Event
	// KeyOrders are set for a share group that keeps keys in order.
	KeyOrders []facts.KeyOrder
}

// Member is a member of a group.
type Member struct {
	ID           string
	Client       facts.Client
	Subscription []string
}

// Partition is a partition that a group reads.
type Partition struct {
	facts.GroupOffsets
	// Owner is nil if no member has the partition.
	Owner *Member
	// Unread is the timestamp of the first unread record, or zero if it is not known.
	Unread time.Time
	// Finished means that the lag consists only of markers and aborted records.
	Finished bool
	// Retention is nil if it is unknown or deletes nothing. Bytes is the size of the log.
	Retention *facts.Retention
	Bytes     int64
}

func (p Partition) String() string { return fmt.Sprintf("%d of %s", p.Partition, p.Topic) }

func (p Partition) hasUnread() bool { return p.Lag() > 0 && !p.Finished }

// OfGroup diagnoses a group.
func OfGroup(g Group) Result {
	if g.Lag == nil {
		g.Lag = &facts.LagHistory{}
	}
	var r Result
	lag := trendOf(g.Lag.Lag)
	r.denials(g.Now, g.Denials, "Group", g.Name)
	g.refusals(&r)
	g.rebalances(&r, lag)
	g.rebalanceWaits(&r)
	g.movedOffsets(&r)
	g.missedRecords(&r)
	for _, t := range g.Topics {
		t.deleted(&r)
		t.similarTopics(&r)
	}
	if g.Share { // its members share partitions, and commit no offsets
		g.expiredLocks(&r)
		g.droppedRecords(&r)
		g.keyOrder(&r)
	} else {
		g.subscriptions(&r)
		g.idleMembers(&r)
		g.unassigned(&r)
		g.neverAssigned(&r)
		g.beyondEnd(&r)
		g.openTransactions(&r)
		g.stuck(&r, lag)
		g.noCommits(&r)
	}
	g.pace(&r, lag)
	g.retentionNear(&r)
	g.offsetsExpiring(&r)
	return r.explained()
}

func (g *Group) topic(name string) *Topic {
	if i := slices.IndexFunc(g.Topics, func(t Topic) bool { return t.Name == name }); i >= 0 {
		return &g.Topics[i]
	}
	return &Topic{}
}

// sameProgram compares what both a member and a reader tell of themselves. A fetch names no group.
func sameProgram(a, b facts.Client) bool {
	mayEqual := func(x, y string) bool { return x == y || x == "" || y == "" }
	return a.ID == b.ID && mayEqual(a.Address, b.Address) && mayEqual(a.User, b.User)
}

// reader returns how and where the owner of a partition fetches.
func (g *Group) reader(p Partition) (_ facts.TopicClient, _ facts.Position, found bool) {
	for _, c := range g.topic(p.Topic).Readers {
		if p.Owner == nil || !sameProgram(c.Client, p.Owner.Client) {
			continue
		}
		if i := slices.IndexFunc(c.Positions, func(at facts.Position) bool { return at.Partition == p.Partition }); i >= 0 {
			return c, c.Positions[i], true
		}
	}
	return facts.TopicClient{}, facts.Position{}, false
}
