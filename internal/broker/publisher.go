package broker

import (
	"context"
	"sync"

	"ottla/internal/metadata"
	"ottla/internal/xsync"
)

// publisher passes committed metadata from the quorum's goroutine to its own.
//
//  1. The quorum's goroutine adds each change. It never waits.
//  2. run publishes the changes in order. That may take long: it opens logs and
//     waits for appends.
//  3. If more than maxChanges wait, they are replaced by the newest image. Its
//     delta is computed by comparing whole images.
//  4. The published offset moves after the services have the change. Heartbeats
//     report this offset (M12), and replies to admin requests wait for it.
//
// Rejected: publishing in the quorum's goroutine. A stalled data disk would stop
// the controller, and with it the failover away from that disk.
type publisher struct {
	added chan struct{} // one token

	mu      sync.Mutex
	changes []change
	applied int64         // the offset that is reached when changes are published
	offset  int64         // published
	moved   chan struct{} // closed and replaced when offset moves
}

// change is an image and its difference from the previous one. delta is nil if
// images were skipped.
type change struct {
	image *metadata.Image
	delta *metadata.Delta
}

const maxChanges = 256

func newPublisher() *publisher {
	return &publisher{added: make(chan struct{}, 1), applied: -1, offset: -1, moved: make(chan struct{})}
}

// add queues a change. A call of advance must follow.
func (p *publisher) add(img *metadata.Image, delta *metadata.Delta) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.changes) == maxChanges {
		p.changes, delta = nil, nil
	}
	p.changes = append(p.changes, change{img, delta})
}

// advance records that all changes up to an offset are queued.
func (p *publisher) advance(offset int64) {
	p.mu.Lock()
	p.applied = offset
	p.mu.Unlock()
	xsync.Signal(p.added)
}

// run calls publish with each change until ctx is done.
func (p *publisher) run(ctx context.Context, publish func(*metadata.Image, *metadata.Delta)) {
	last := metadata.Empty()
	for {
		select {
		case <-ctx.Done():
			return
		case <-p.added:
		}
		p.mu.Lock()
		changes, applied := p.changes, p.applied
		p.changes = nil
		p.mu.Unlock()
		for _, c := range changes {
			if c.delta == nil {
				c.delta = metadata.Diff(last, c.image)
			}
			publish(c.image, c.delta)
			last = c.image
			p.reach(last.Offset)
		}
		p.reach(applied)
	}
}

func (p *publisher) reach(offset int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if offset > p.offset {
		close(p.moved)
		p.offset, p.moved = offset, make(chan struct{})
	}
}

// published returns the published offset, and a channel that is closed when it
// moves.
func (p *publisher) published() (int64, <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.offset, p.moved
}

// await returns when an offset is published or ctx is done.
func (p *publisher) await(ctx context.Context, offset int64) {
	for at, moved := p.published(); at < offset; at, moved = p.published() {
		select {
		case <-moved:
		case <-ctx.Done():
			return
		}
	}
}
