package metadata

import "slices"

// This file has what leaders and the controller share of the rule that a majority's flushes commit a record.
// replica/majority.go and controller/last_isr.go explain it.

// Reassigning tells whether a reassignment has begun, and not ended.
func (p *Partition) Reassigning() bool { return len(p.Removing)+len(p.Adding) > 0 }

// Majority is more than half of the replicas. Those that a reassignment adds do not count.
func (p *Partition) Majority() int { return (len(p.Replicas)-len(p.Adding))/2 + 1 }

// MayHaveUnflushed tells whether a member of the ISR or the ELR may have committed records only in memory.
func (p *Partition) MayHaveUnflushed() bool {
	return p.Quorum > 0 || !p.Reassigning() && len(p.ISR) > p.Majority()
}

// Electable tells whether a clean election can choose a replica, at once or after a comparison of logs.
func (p *Partition) Electable(broker int32) bool {
	return slices.Contains(p.ISR, broker) || slices.Contains(p.ELR, broker) || slices.Contains(p.LastISR, broker)
}
