package majority

import "slices"

// flaw takes one guard out of the rules.
type flaw string

const (
	crashedLeads        flaw = "a replica that has crashed leads on its own word"
	oneAnswerTooFew     flaw = "an election ends one answer too early"
	outsidersCompared   flaw = "an election compares replicas outside the last ISR"
	lostLogCounts       flaw = "the answer of a replica in doubt counts"
	shrinksBeforeFlush  flaw = "the last ISR is dropped before the smaller one has flushed"
	oldEpochCommits     flaw = "records of an old epoch are committed beside a last ISR"
	minorityCommits     flaw = "less than a majority commits beside a last ISR"
	outsiderCommits     flaw = "the flush of a replica outside the last ISR counts"
	joinsBeforeFlush    flaw = "a follower joins the ISR before it has flushed"
	moveEndsAtOnce      flaw = "a reassignment ends beside a last ISR"
	moveCountsReceipts  flaw = "receipts count during a reassignment"
	receiptsAreNotAsked flaw = "a majority commits what the rest of the ISR has not received"
)

// model has the rules of replica/majority.go and controller/last_isr.go, and the size of a search.
type model struct {
	replicas, minISR                 int8
	writes, epochs, lostDisks, moves int8
	// lowers lets min.insync.replicas fall by one.
	lowers bool
	flaw   flaw
}

func (s *state) majority() int { return (s.count(assigned)-s.count(adding))/2 + 1 }
func (s *state) moving() bool  { return s.count(adding|removing) > 0 }

// mayLack tells whether a member of the ISR or the ELR may have committed records only in memory.
func (s *state) mayLack() bool {
	return s.quorum > 0 || !s.moving() && s.count(inISR) > s.majority()
}

func (s *state) hasMinISR() bool { return s.count(inISR) >= min(int(s.minISR), s.count(assigned)) }

// flushedByEnough returns the offset that enough members of the ISR have flushed. A log that diverges counts as -1.
func (m model) flushedByEnough(s *state) int8 {
	flushed, own := make([]int8, 0, maxNodes), s.leader().log
	for _, n := range s.nodes {
		if n.is(inISR) && own.contains(n.log) {
			flushed = append(flushed, n.flushed)
		} else if n.is(inISR) {
			flushed = append(flushed, -1)
		}
	}
	needed := min(max(s.majority(), int(s.minISR)), len(flushed))
	if s.moving() && m.flaw != moveCountsReceipts {
		needed = len(flushed)
	}
	slices.Sort(flushed)
	return flushed[len(flushed)-needed]
}

// commit moves the high watermark as far as the leader may.
func (m model) commit(s *state) {
	if s.leader() == nil || !s.hasMinISR() {
		return
	}
	next, own := m.flushedByEnough(s), s.leader().log
	for _, n := range s.nodes {
		if n.is(inISR) && m.flaw != receiptsAreNotAsked {
			next = min(next, own.common(n.log))
			if !own.contains(n.log) {
				return
			}
		}
	}
	switch {
	case next <= s.committed.end():
	case s.quorum > 0 && s.count(inISR) < s.majority() && m.flaw != minorityCommits:
	case s.quorum > 0 && slices.ContainsFunc(s.nodes[:], joinedLater) && m.flaw != outsiderCommits:
	case s.quorum > 0 && own[next-1] < s.epoch-1 && m.flaw != oldEpochCommits:
	default:
		s.committed = own.upTo(next)
	}
}

func joinedLater(n node) bool { return n.is(inISR) && !n.is(inLastISR) }

func (s *state) keepLastISR() {
	if s.quorum > 0 || !s.mayLack() {
		return
	}
	s.quorum = int8(s.count(inISR) - s.majority() + 1)
	for i := range s.nodes {
		if s.nodes[i].is(inISR) {
			s.nodes[i].role |= inLastISR
		}
	}
}

// fence takes a node out of the ISR.
func (m model) fence(s *state, n *node) {
	if !n.is(inISR) {
		return
	}
	s.keepLastISR()
	if n.role &^= inISR | leader; !s.hasMinISR() {
		n.role |= inELR
	}
}

// crash is also what a power loss does to each node.
func (m model) crash(s *state, n *node) {
	n.log = n.log.upTo(n.flushed)
	m.fence(s, n)
	if s.mayLack() && m.flaw != crashedLeads {
		n.role &^= inELR
	}
}

func (m model) loseDisk(s *state, n *node) {
	m.fence(s, n)
	n.log, n.flushed, n.role = log{}, 0, n.role&^inELR
	if m.flaw != lostLogCounts {
		n.role &^= inLastISR
	}
	s.lostDisks++
}

// fetch removes what diverges from the leader, durably, or else receives one record.
func fetch(s *state, n *node) {
	own := s.leader().log
	if own.contains(n.log) {
		n.log = own.upTo(min(own.end(), n.log.end()+1))
		return
	}
	n.log = n.log.upTo(own.common(n.log))
	n.flushed = min(n.flushed, n.log.end())
}

// mayPropose tells whether the leader may send a proposal that does not shrink the ISR.
func (m model) mayPropose(s *state) bool {
	return s.quorum == 0 || m.flushedByEnough(s) >= max(s.committed.end(), s.epochStart) || m.flaw == shrinksBeforeFlush
}

func (m model) mayJoin(s *state, n *node) bool {
	stored := n.flushed
	if m.flaw == joinsBeforeFlush {
		stored = n.log.end()
	}
	return !n.is(inISR) && s.leader().log.contains(n.log) && stored >= max(s.committed.end(), s.epochStart)
}

// accept is the controller's decision on such a proposal.
func (m model) accept(s *state) {
	if s.hasMinISR() {
		s.clear(inELR | inLastISR)
		s.quorum = 0
	}
	m.endMove(s)
}

// beginMove removes a replica, and adds the spare node if there is one.
func (m model) beginMove(s *state, n, spare *node) {
	s.keepLastISR()
	if n.role |= removing; spare != nil {
		spare.role = assigned | adding
	}
	s.moves++
	m.endMove(s)
}

func (m model) endMove(s *state) {
	next := *s
	for i, n := range next.nodes {
		if n.is(removing) {
			next.nodes[i] = node{}
		} else if !n.is(inISR) && (n.is(adding) || n.is(assigned) && s.count(adding) == 0) {
			return
		}
	}
	if s.moving() && next.hasMinISR() && (s.quorum == 0 || m.flaw == moveEndsAtOnce) {
		next.clear(adding | inELR)
		*s = next
	}
}

// mayLead tells whether a clean election may choose a node, for any choice of the replicas that answer.
func (m model) mayLead(s *state, n *node) bool {
	if s.count(inISR) > 0 {
		return n.is(inISR)
	}
	compared, missing := inLastISR, int(s.quorum)
	switch m.flaw {
	case outsidersCompared:
		compared, missing = assigned, s.majority()
	case oneAnswerTooFew:
		missing--
	}
	for _, other := range s.nodes {
		if other.is(compared) && other.log.rank() <= n.log.rank() {
			missing--
		}
	}
	return n.is(inELR) || n.is(compared) && missing <= 0
}

func (m model) elect(s *state, n *node) {
	if !n.is(inISR | inELR) {
		s.clear(inELR)
	}
	s.clear(leader)
	if n.role = n.role&^inELR | inISR | leader; s.hasMinISR() {
		s.clear(inELR)
	}
	s.epoch, s.epochStart = s.epoch+1, n.log.end()
}
