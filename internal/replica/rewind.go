package replica

import (
	"fmt"

	"ottla/internal/config"
	"ottla/internal/metadata"
)

// errRewinding refuses producers until the groups are set back (package rewind). They all repeat such a request.
var errRewinding = fmt.Errorf("%w: the new leader may lack records, and first checks the positions of groups", ErrNotLeader)

// UseRewind is called before the first Apply. begin learns of each leader epoch that waits for
// EndRewind. It must not wait itself.
func (m *Manager) UseRewind(begin func(p *Partition, leaderEpoch int32)) { m.options.rewind = begin }

// needsRewind tells whether a new leader may give offsets that groups have passed to other
// records. A mirror or a restore brings the same ones again.
func (p *Partition) needsRewind(m *metadata.Partition, c *config.Topic) bool {
	return m.Recovering && p.options.rewind != nil && c.Mirror == "" && !c.Restoring && !config.IsInternal(p.tp.Topic) &&
		p.options.image().TopicByName(config.OffsetsTopic) != nil
}

// Rewinding tells whether this node leads, and takes no records before EndRewind.
func (p *Partition) Rewinding() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.leading && p.rewinding
}

// EndIn returns the log end if this node leads in an epoch, or an error of Leads.
func (p *Partition) EndIn(leaderEpoch int32) (int64, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.Log().EndOffset(), p.checkLeading(leaderEpoch)
}

// EndRewind lets the leader of an epoch take records. Any change of the ISR then ends the recovery
// in the metadata (KIP-704). Until that, the next leader epoch begins with a rewind again.
func (p *Partition) EndRewind(leaderEpoch int32) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.checkLeading(leaderEpoch) != nil {
		return
	}
	p.rewinding = false
	if p.expand(); p.proposal == nil {
		p.propose(nil, nil)
	}
}
