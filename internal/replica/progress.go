package replica

import (
	"slices"
	"time"
)

// Fetcher identifies one connection of a follower. Connection is 0 until the follower has fetched the
// partition.
type Fetcher struct {
	Broker     int32
	Connection uint32
}

// Progress is called before each Check. write is how long a write to the log has made no progress.
// stall is the part of that time in which the disk did no other work either.
//
// On a leader, it calls note for each follower whose offset has moved since the last call, and for each
// follower that the high watermark waits for. It also calls note for a demoted follower that is behind,
// because that shows whether the broker is still sick. Other followers outside the ISR may just be
// throttled.
func (p *Partition) Progress(now time.Duration, note func(follower Fetcher, moved bool)) (write, stall time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed != nil {
		return 0, 0
	}
	if s := p.stalls; s != nil && s.writes.busy && p.appending > 0 && s.writes.done == p.appended {
		write = now - s.writes.since
		stall = p.Log().Stalled(write)
	}
	if !p.role.is(leading) {
		return write, stall
	}
	end := p.Log().EndOffset()
	for i := range p.followers {
		r := &p.followers[i]
		moved, awaited := r.offset != r.checked, r.inSync && p.hw.Load() < end
		r.checked = r.offset
		if moved || r.offset < end && (awaited || p.leftBehind(r.id)) {
			note(Fetcher{r.id, r.connection}, moved)
		}
	}
	return write, stall
}

// leftBehind tells whether a replica is demoted, and not being added. Called with mu held.
func (p *Partition) leftBehind(id int32) bool {
	return p.options.image().Broker(id).Sickness().Demoted && !slices.Contains(p.state.source.Adding, id)
}

// HasOtherInSync tells whether another replica could be elected.
func (p *Partition) HasOtherInSync() bool { return len(p.current().isr) > 1 }
