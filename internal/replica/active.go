package replica

import (
	"sync"
)

// activeList has the partitions that need calls of Check. A partition enters it with a write, a new
// state, a proposal, or a fetch after which Check has work to do. It leaves when Check finds it idle.
// So idle partitions cost no time.
type activeList struct {
	mu         sync.Mutex
	partitions []*Partition
}

// activate requests the next call of Check for a replicated partition. Called with mu held.
func (p *Partition) activate() {
	if len(p.state.replicas) > 1 {
		p.watchDisk()
	}
}

// Replicated tells whether the partition has other replicas.
func (p *Partition) Replicated() bool { return len(p.current().replicas) > 1 }

// watchDisk requests the next call of Check, which looks for a stalled disk. Unlike activate, it also
// does so for a partition without other replicas. Called with mu held.
func (p *Partition) watchDisk() {
	if p.active {
		return
	}
	p.active = true
	list := p.options.active
	list.mu.Lock()
	defer list.mu.Unlock()
	list.partitions = append(list.partitions, p)
}

// TakeActive returns the partitions that may not be idle. The caller must call
// Check of each, which lists it again if necessary.
func (m *Manager) TakeActive() []*Partition {
	list := m.options.active
	list.mu.Lock()
	defer list.mu.Unlock()
	taken := list.partitions
	list.partitions = nil
	return taken
}
