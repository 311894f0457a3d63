package replica

import (
	"sync"
)

// activeList has the partitions that need calls of Check. A partition enters it with a
// write, a new state, a proposal, or a fetch that Check must follow up. It leaves when
// Check finds it idle. So idle partitions cost no time.
type activeList struct {
	mu         sync.Mutex // taken after a partition's lock
	partitions []*Partition
}

// activate requests the next call of Check. Called with mu held.
func (p *Partition) activate() {
	if p.active || len(p.state.replicas) < 2 {
		return
	}
	p.active = true
	list := p.options.active
	list.mu.Lock()
	defer list.mu.Unlock()
	list.partitions = append(list.partitions, p)
}

// TakeActive returns the replicated partitions that may not be idle. The caller must call
// Check of each, which lists it again if necessary.
func (m *Manager) TakeActive() []*Partition {
	list := m.options.active
	list.mu.Lock()
	defer list.mu.Unlock()
	taken := list.partitions
	list.partitions = nil
	return taken
}
