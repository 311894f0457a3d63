package group

import (
	"time"

	"ottla/internal/coordinator"
	"ottla/internal/facts"
	"ottla/internal/protocol"
)

// initialRebalance tracks the delay of an empty group's first rebalance.
type initialRebalance struct {
	// running is set if the group was empty before this rebalance.
	running bool
	// joined is set if a member joined since the delay started.
	joined bool
	// end is when the members' rebalance timeout expires (Moment.Mono).
	end time.Duration
}

// timer returns the key of a group or member timer.
func (g *classicGroup) timer(kind timerKind, memberID string) timerKey {
	return timerKey{group: g.groupID, member: memberID, kind: kind}
}

// enter changes the state.
func (g *classicGroup) enter(at coordinator.Moment, s classicState) {
	g.current, g.since = s, at.Wall
}

// rebalance starts a rebalance or continues the current one.
func (g *classicGroup) rebalance(at coordinator.Moment, out *coordinator.Output) {
	if g.current == classicPreparingRebalance {
		g.maybeCompleteJoin(at, out)
		return
	}
	if g.current == classicCompletingRebalance {
		g.cancelSync(at, out)
	}
	if !g.explained {
		g.m.note(g, facts.Event{Kind: facts.GroupChanged, Detail: "the coordinator cannot continue the current generation", Rebalance: true})
	}
	g.allSynced()
	if g.empty() {
		delay := g.m.config().Groups.InitialRebalanceDelay
		g.initial = initialRebalance{running: true, end: at.Mono + max(delay, g.rebalanceTimeout())}
		g.enter(at, classicPreparingRebalance)
		g.m.timers.Set(g.timer(initialDelay, ""), at.Mono+delay)
		return
	}
	g.enter(at, classicPreparingRebalance)
	if g.allJoined() {
		g.completeJoin(at, out)
		return
	}
	g.m.timers.Set(g.timer(rebalanceTimeout, ""), at.Mono+g.rebalanceTimeout())
}

// cancelSync tells the members that wait in SyncGroup to rejoin.
func (g *classicGroup) cancelSync(at coordinator.Moment, out *coordinator.Output) {
	for _, c := range g.inOrder {
		c.assignment = nil
		if c.sync.waits() {
			out.Replies = append(out.Replies, syncError(c.sync, protocol.RebalanceInProgress))
			c.sync = waiter{}
			g.renew(at, c)
		}
	}
}

// allSynced ends the wait for SyncGroups.
func (g *classicGroup) allSynced() {
	for _, c := range g.inOrder {
		if c.unsynced {
			g.setUnsynced(c, false)
		}
	}
	g.m.timers.Cancel(g.timer(rebalanceTimeout, ""))
}

// allJoined reports whether all members have joined, including pending ones.
func (g *classicGroup) allJoined() bool {
	return g.joining == len(g.inOrder) && len(g.pending) == 0
}

// maybeCompleteJoin ends the join phase early if all members have joined. A first
// rebalance still waits for its delay.
func (g *classicGroup) maybeCompleteJoin(at coordinator.Moment, out *coordinator.Output) {
	if g.current == classicPreparingRebalance && !g.initial.running && g.allJoined() {
		g.completeJoin(at, out)
	}
}

// endInitialDelay extends the delay if a member joined during it and time remains.
func (g *classicGroup) endInitialDelay(at coordinator.Moment, out *coordinator.Output) {
	if !g.initial.joined || at.Mono >= g.initial.end {
		g.completeJoin(at, out)
		return
	}
	g.initial.joined = false
	next := min(at.Mono+g.m.config().Groups.InitialRebalanceDelay, g.initial.end)
	g.m.timers.Set(g.timer(initialDelay, ""), next)
}

// completeJoin ends the join phase. It removes missing members and starts the next
// generation (G2, G3).
func (g *classicGroup) completeJoin(at coordinator.Moment, out *coordinator.Output) {
	g.m.timers.Cancel(g.timer(rebalanceTimeout, ""))
	g.m.timers.Cancel(g.timer(initialDelay, ""))
	g.initial = initialRebalance{}
	g.removeAll(out, lateToJoin, func(c *classicMember) bool { return c.instanceID == nil && !c.join.waits() })
	if !g.electLeader() && len(g.inOrder) > 0 {
		// Only static members remain, and none has rejoined. Wait until they rejoin or their
		// sessions expire.
		g.m.timers.Set(g.timer(rebalanceTimeout, ""), at.Mono+max(g.rebalanceTimeout(), time.Second)) // 0 would spin the shard
		return
	}
	g.generation++
	g.downgraded, g.explained = false, false
	if len(g.inOrder) == 0 {
		g.protocol = nil
		g.subscriptions(nil)
		g.enter(at, classicEmpty)
		out.Records = append(out.Records, g.record(nil))
		return
	}
	g.m.rebalances.Classic.Add(1)
	chosen := g.vote()
	g.protocol = &chosen
	g.subscriptions(g.protocol)
	g.enter(at, classicCompletingRebalance)
	for _, c := range g.inOrder {
		if c.join.waits() {
			out.Replies = append(out.Replies, g.joined(c, c.join))
			g.setJoin(c, waiter{})
		}
		c.fresh = false
		g.setUnsynced(c, true)
		g.renew(at, c)
	}
	g.m.timers.Set(g.timer(rebalanceTimeout, ""), at.Mono+g.rebalanceTimeout())
}

// electLeader picks a joined member as leader. It returns false if none has joined.
func (g *classicGroup) electLeader() bool {
	if c := g.byID[g.leader]; c != nil && c.join.waits() {
		return true
	}
	for _, c := range g.inOrder {
		if c.join.waits() {
			g.leader = c.id
			return true
		}
	}
	return false
}

// remove removes a member, if it exists. The caller decides whether to rebalance.
func (g *classicGroup) remove(out *coordinator.Output, memberID string, why cause) {
	if g.byID[memberID] != nil {
		g.removeAll(out, why, func(c *classicMember) bool { return c.id == memberID })
	}
}

// removeAll removes the members that pick selects and fails their waiting requests.
// They may rejoin as new members.
func (g *classicGroup) removeAll(out *coordinator.Output, why cause, pick func(c *classicMember) bool) {
	g.drop(func(c *classicMember) bool {
		if !pick(c) {
			return false
		}
		g.note(c, why)
		if c.join.waits() {
			out.Replies = append(out.Replies, joinError(c.join, protocol.UnknownMemberID, ""))
		}
		if c.sync.waits() {
			out.Replies = append(out.Replies, syncError(c.sync, protocol.UnknownMemberID))
		}
		g.m.timers.Cancel(g.timer(sessionTimeout, c.id))
		return true
	})
	if g.byID[g.leader] == nil {
		g.leader = ""
		if len(g.inOrder) > 0 {
			g.leader = g.inOrder[0].id
		}
	}
}

// fence fails the waiting requests of a replaced static member.
func (g *classicGroup) fence(out *coordinator.Output, former *classicMember) {
	if former.join.waits() {
		out.Replies = append(out.Replies, joinError(former.join, protocol.FencedInstanceID, former.id))
	}
	if former.sync.waits() {
		out.Replies = append(out.Replies, syncError(former.sync, protocol.FencedInstanceID))
	}
}

// replaceMember replaces the static member former with c.
func (g *classicGroup) replaceMember(former, c *classicMember) {
	g.replace(former, c)
	if g.leader == former.id {
		g.leader = c.id
	}
}

// voteWith returns the protocol that would be chosen if c replaced former.
func (g *classicGroup) voteWith(former, c *classicMember) string {
	g.replace(former, c)
	chosen := g.vote()
	g.replace(c, former)
	return chosen
}

// due handles an expired timer of the group.
func (g *classicGroup) due(at coordinator.Moment, key timerKey) (out coordinator.Output) {
	switch key.kind {
	case sessionTimeout:
		g.expireSession(at, &out, key.member)
	case joinTimeout:
		g.forgetPending(key.member)
		g.afterRemoval(at, &out)
	case initialDelay:
		g.endInitialDelay(at, &out)
	case rebalanceTimeout:
		g.endPhase(at, &out)
	default: // a timer of another kind of group
	}
	return out
}

// endPhase handles the timeout of the join or sync phase. Unsynced members are
// removed. A generation whose assignment could not be written is abandoned.
func (g *classicGroup) endPhase(at coordinator.Moment, out *coordinator.Output) {
	switch g.current {
	case classicPreparingRebalance:
		g.completeJoin(at, out)
	case classicCompletingRebalance, classicStable:
		lost := g.unsynced > 0
		g.removeAll(out, lateToSync, func(c *classicMember) bool { return c.unsynced })
		if lost || g.current == classicCompletingRebalance {
			g.rebalance(at, out)
		}
	case classicEmpty, classicDead:
	}
}
