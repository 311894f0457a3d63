package controller

import (
	"slices"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// When no replica that runs is known to have all committed records, the longest log leads, as in the
// unclean recovery of KIP-966. Unless a quorum of the last ISR answers (last_isr.go), the election is this one:
//
//  1. It waits for the log end of each replica that runs, unless that broker never sends it (log_ends.go).
//  2. Unless it is an unclean election that was allowed or asked for, it also waits until the ISR and
//     the ELR are empty, and the last leader and all registered brokers of the partition run.
//  3. The highest leader epoch of the last record wins, then the highest offset.
//  4. The election is unclean, unless the ends prove that the winner has all committed records.
//
// Rejected: the last leader, as in Kafka. After a crash of all brokers that is the one which
// returns last, whatever it has lost. Also rejected: waiting only for the former members of the
// ELR. The first broker to return leaves an ISR that is still large enough, so it never is one.

// choice is the outcome of an election.
type choice struct {
	leader int32
	// alone is true if the leader was not in the ISR or the ELR. It replaces both.
	alone bool
	// fromLastISR is true if a quorum of the last ISR was compared.
	fromLastISR bool
	// unclean is true if the leader may lack committed records.
	unclean bool
	// followsLastLeader is true if the leader has the last leader's log, or a longer one.
	followsLastLeader bool
	// untold are the brokers for whose log ends the election waits in step 1.
	untold []int32
}

// chooseLongest chooses among the replicas that run. There is at least one.
func (c *partitionChange) chooseLongest(running []int32) choice {
	none, ends := choice{leader: metadata.NoLeader}, c.logEnds()
	last, allRun := c.lastLeaderAmong(running), c.allRun()
	if c.election < electUnclean && (!c.incomplete() || last == nil || !allRun) {
		return none
	}
	if none.untold = c.untold(running, ends); len(none.untold) > 0 {
		return none
	}
	longest := ends.Longest(union(last, running))
	intact := func(id int32) bool { return ends[id].Doubt == nil }
	switch {
	case c.election < electUnclean && ends[longest].Offset == protocol.LogIsGone:
		return none // an operator must put the folders back, or ask for an empty partition
	case c.election == electUnclean && !allRun && !slices.ContainsFunc(running, intact):
		return none // the config accepts a replica that lags, but a damaged disk needs no such hurry
	}
	return choice{
		leader: longest, alone: true, unclean: !ends.ProvesComplete(longest, c.replicas),
		followsLastLeader: last != nil && c.comparesLastLeader(last[0], ends) && !c.mayLackMarkers(last[0]),
	}
}

// comparesLastLeader tells whether the logs that are compared include that of the last leader. While a partition
// recovers, any replica may have led since the recorded one, and an empty log may have replaced that replica's.
func (c *partitionChange) comparesLastLeader(recorded int32, ends protocol.LogEnds) bool {
	if !c.old.Recovering {
		return c.allRun() || ends[recorded].Doubt == nil
	}
	return c.allRun() && !slices.ContainsFunc(c.replicas, func(id int32) bool {
		end, told := ends[id]
		return told && (end.Doubt != nil || end.LastEpoch < 0)
	})
}

// incomplete tells whether the change leaves the ISR and the ELR empty.
func (c *partitionChange) incomplete() bool { return c.elr && len(c.isr)+len(c.targetELR) == 0 }

// lastLeaderAmong returns a list of the last leader, or nil.
func (c *partitionChange) lastLeaderAmong(running []int32) []int32 {
	if last := c.old.LastKnownELR; c.elr && len(last) == 1 && slices.Contains(running, last[0]) {
		return last
	}
	return nil
}

// allRun tells whether step 2 has no broker to wait for. Beside Apache Kafka it waits for none.
func (c *partitionChange) allRun() bool {
	return !ComparesLogs(c.view.img, c.replicas) || !slices.ContainsFunc(c.replicas, func(id int32) bool {
		b := c.view.img.Broker(id)
		return b != nil && (!b.Active() || id == c.leaving || id == c.uncleanShutdown)
	})
}

// untold returns the replicas that run, and will send their log ends but have not.
func (c *partitionChange) untold(running []int32, ends protocol.LogEnds) []int32 {
	return slices.DeleteFunc(slices.Clone(running), func(id int32) bool {
		_, told := ends[id]
		return told || len(c.replicas) == 1 || !sendsLogEnd(c.view.img.Broker(id), c.incomplete())
	})
}
