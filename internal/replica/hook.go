package replica

import (
	"context"
	"slices"

	"ottla/internal/metadata"
)

// Leadership is the time in which this node leads a partition in one leader epoch.
type Leadership struct {
	Partition *Partition
	Epoch     int32
	// Context ends with the epoch, before another node's records arrive. It also ends when the
	// partition is no longer served or selected. Another node may lead before this one knows it,
	// so whatever is committed outside the partition needs a fence of its own.
	Context context.Context

	hook *Hook
	end  context.CancelFunc
}

// Hook tells a service of the partitions that this node leads. It costs no goroutine.
type Hook struct {
	// Context is the parent of each Leadership.Context.
	Context context.Context
	// Selects tells whether the hook wants the partitions of a topic. It is asked again when the
	// topic's configs or the brokers change.
	Selects func(img *metadata.Image, topic string) bool
	// Begin is called once for each leadership, before the services get that metadata. It must not wait.
	Begin func(*Leadership)
}

// AddHook registers a hook. It must be called before the first Apply.
func (m *Manager) AddHook(h Hook) { m.hooks = append(m.hooks, &h) }

// runHooks begins and ends the leaderships of a partition. The caller holds applying.
func (m *Manager) runHooks(img *metadata.Image, p *Partition) {
	for _, h := range m.hooks {
		if l := p.followSelection(h, h.Selects(img, p.tp.Topic)); l != nil {
			h.Begin(l)
		}
	}
}

// followSelection begins or ends a hook's leadership of the partition, to match selected. It returns
// the leadership if one begins.
func (p *Partition) followSelection(h *Hook, selected bool) *Leadership {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch i := slices.IndexFunc(p.leaderships, func(l *Leadership) bool { return l.hook == h }); {
	case i >= 0 && !selected:
		p.leaderships[i].end()
		p.leaderships = slices.Delete(p.leaderships, i, i+1)
	case i < 0 && selected && p.role.is(leading):
		l := &Leadership{Partition: p, Epoch: p.state.leaderEpoch, hook: h}
		l.Context, l.end = context.WithCancel(h.Context)
		p.leaderships = append(p.leaderships, l)
		return l
	}
	return nil
}

// endRole makes the replica neither leader nor follower. Called with mu held.
func (p *Partition) endRole() {
	for _, l := range p.leaderships {
		l.end()
	}
	p.role, p.follower, p.leaderships = 0, nil, nil
}
