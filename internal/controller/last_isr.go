package controller

import (
	"maps"
	"math"
	"slices"

	"ottla/internal/metadata"
)

// A leader commits a record that the whole ISR has received, and a majority of the replicas has flushed
// (replica/majority.go). So a member that crashes may lose committed records, and one that leaves may take
// one of the few copies with it. The controller therefore remembers the ISR whose disks have the records:
//
//  1. When a member leaves an ISR that is larger than a majority, that ISR becomes the partition's LastISR. So it
//     does when a reassignment begins, which cannot end before step 4.
//  2. While there is a last ISR, a replica that has crashed leaves the ELR. It stays in the last ISR, unless it may
//     have lost flushed records too.
//  3. If no replica of the ISR or the ELR runs, the longest log of a quorum of the last ISR leads. The quorum is so
//     large that it includes a replica that has flushed each committed record. So that election is clean.
//  4. The last ISR ends with the leader's next proposal that removes nobody, if the ISR has its minimum size. The
//     leader sends it when enough members have flushed.
//
// Rejected: comparing all replicas. A former leader can have a higher last epoch, and still lack committed
// records. Also rejected: dropping the last ISR at once, and stopping the high watermark until the others have
// flushed. The controller cannot tell a fenced broker from the first victim of a power loss.
//
// Package sim/majority searches a model of these rules.

// EpochAfterCrash is the previous broker epoch of a broker that has crashed while CommitsByMajority was true, or soon
// after. No registration has it. So a controller that keeps no last ISR does not trust the broker's logs.
const EpochAfterCrash = math.MaxInt64

// CommitsByMajority tells whether all nodes follow these rules. Otherwise leaders wait for all flushes.
func CommitsByMajority(img *metadata.Image, voters []int32) bool {
	for b := range img.Brokers() {
		if !sendsLogEnd(b, false) {
			return false
		}
	}
	return img.Feature(metadata.FeatureELRVersion) >= 1 && AlwaysCompare(img, voters)
}

func (v *view) commitsByMajority() bool {
	if v.voters != nil {
		return CommitsByMajority(v.img, v.voters())
	}
	return CommitsByMajority(v.img, slices.Collect(maps.Keys(maps.Collect(v.img.Controllers()))))
}

// keepLastISR does steps 1, 2 and 4.
func (c *partitionChange) keepLastISR() {
	shrinksOrMoves := missing(c.isr, c.old.ISR) || len(c.removing)+len(c.adding) > 0
	switch {
	case !c.byMajority, c.flushed && c.commits():
		c.lastISR, c.quorum = nil, 0
	case c.quorum == 0 && c.old.MayHaveUnflushed() && shrinksOrMoves:
		c.lastISR, c.quorum = c.old.ISR, int32(len(c.old.ISR)-c.old.Majority()+1)
	}
	c.lastISR = without(c.lastISR, []int32{c.uncleanShutdown})
	if c.crashed && c.quorum > 0 {
		c.uncleanShutdown = c.leaving
	}
}

// chooseFromLastISR does step 3. It returns false if too few of those replicas have told their ends.
func (c *partitionChange) chooseFromLastISR(running []int32) (_ choice, ok bool) {
	ends := c.logEnds()
	told := slices.DeleteFunc(slices.Clone(running), func(id int32) bool {
		end, known := ends[id]
		return !known || end.Doubt != nil || !slices.Contains(c.lastISR, id)
	})
	if c.quorum == 0 || len(told) < int(c.quorum) {
		return choice{}, false
	}
	return choice{leader: ends.Longest(told), alone: true, fromLastISR: true, followsLastLeader: true}, true
}

// recordLastISR must follow the last change of m.ISR, because a record has either both or neither.
func (c *partitionChange) recordLastISR(m *metadata.PartitionChangeRecord) {
	if c.chosen.alone && !c.chosen.fromLastISR {
		c.lastISR, c.quorum = nil, 0
	}
	if m.ISR == nil && (c.quorum != c.old.Quorum || !slices.Equal(c.lastISR, c.old.LastISR)) {
		m.ISR = list(c.old.ISR)
	}
	if m.ISR != nil {
		m.LastISR, m.Quorum = c.lastISR, c.quorum
	}
}

// mayLackMarkers tells whether a replica that has crashed may lack a committed marker. In page-cache mode it
// cannot, because all of the ISR flush each marker.
func (c *partitionChange) mayLackMarkers(broker int32) bool {
	return c.quorum > 0 && durableFor(c.view, c.view.img.Broker(broker), c.view.img.TopicByID(c.topic).Name)
}
