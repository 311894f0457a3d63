package replica

// role says whether a replica leads, and what a new leader must still do before it serves everybody.
// It is zero for a replica that does not lead, so no duty outlives its leadership.
type role uint8

const (
	// leading admits appends. It is not set while the leadership changes.
	leading role = 1 << iota
	// comparing lasts while the leader compares its log with the bucket; see EndRecovery.
	comparing
	// skipping lasts during SkipTo.
	skipping
	// rewinding lasts until the groups' offsets beyond the log end are set back; see EndRewind.
	rewinding
	// behind means that the log may lack markers, or records of a coordinator that has already answered
	// for them. EndRewind ends it.
	behind
	// undecided lasts until the transactions that may include the partition are settled; see Decided.
	undecided
	// inheriting means that transactions were open in the log at the election. Decided ends it.
	inheriting

	// recovering has the duties of a leader that may lack records.
	recovering = rewinding | behind | undecided | inheriting
)

// is tells whether the role has any of some parts.
func (r role) is(parts role) bool { return r&parts != 0 }

// with adds a part if a condition holds.
func (r role) with(part role, condition bool) role {
	if condition {
		return r | part
	}
	return r
}

// is tells whether the partition's role has any of some parts now.
func (p *Partition) is(parts role) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.role.is(parts)
}
