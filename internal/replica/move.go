package replica

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"ottla/internal/storage"
	"ottla/internal/storage/logfile"
	"ottla/internal/xsync"
)

// Move is the request to move a replica to another log dir of this node (KIP-113).
// Package replication carries it out.
type Move struct {
	Partition *Partition
	// To is the id of the log dir.
	To [16]byte
	// Future is the copy, nil before it has begun.
	Future atomic.Pointer[storage.Future]
}

// Move returns the partition's current move, nil if there is none.
func (p *Partition) Move() *Move { return p.move.Load() }

// End removes the move from its partition. It returns false if the move was
// replaced or cancelled before.
func (m *Move) End() bool { return m.Partition.move.CompareAndSwap(m, nil) }

// MoveTo requests that a partition moves to the log dir with an id. It replaces an earlier request.
// Passing the partition's own dir cancels the request. The caller must then call SaveMoves.
func (m *Manager) MoveTo(p *Partition, dir [16]byte) {
	m.applying.Lock() // waits for a running Promote
	defer m.applying.Unlock()
	m.moveTo(p, dir)
}

func (m *Manager) moveTo(p *Partition, dir [16]byte) {
	switch old := p.Move(); {
	case dir == p.Log().DirID():
		p.move.Store(nil)
	case old == nil || old.To != dir:
		p.move.Store(&Move{Partition: p, To: dir})
		xsync.Signal(m.moved)
	}
}

// SaveMoves makes the current moves outlast a restart.
func (m *Manager) SaveMoves() error {
	m.applying.Lock()
	defer m.applying.Unlock()
	return m.saveMoves()
}

func (m *Manager) saveMoves() error {
	var moves []storage.Move
	for p := range m.All() {
		if move := p.Move(); move != nil {
			moves = append(moves, storage.Move{Topic: p.tp.Topic, Partition: p.tp.Partition, To: move.To})
		}
	}
	return m.options.Storage.SaveMoves(moves)
}

// Moved gets a token when a partition has a new Move.
func (m *Manager) Moved() <-chan struct{} { return m.moved }

// resumeMoves requests the moves again that the last stop interrupted.
func (m *Manager) resumeMoves() error {
	for _, move := range m.options.Storage.Interrupted() {
		if p, err := m.Partition(move.Topic, move.Partition); err == nil {
			m.moveTo(p, move.To)
		}
	}
	return m.saveMoves()
}

// Others returns the other replicas of a partition: those in the ISR, and the rest by whether their brokers run.
// It leaves out the brokers that are not registered.
func (m *Manager) Others(p *Partition) (inSync, behind, stopped []int32) {
	img, s := m.image.Load(), p.current()
	for _, id := range s.replicas {
		switch broker := img.Broker(id); {
		case id == p.node:
		case slices.Contains(s.isr, id):
			inSync = append(inSync, id)
		case broker != nil && broker.Fenced:
			stopped = append(stopped, id)
		case broker != nil:
			behind = append(behind, id)
		}
	}
	return inSync, behind, stopped
}

// ErrMoveChanged means that a copy is no longer wanted.
var ErrMoveChanged = errors.New("another log dir was requested")

// Promote replaces the log of a partition with its copy. move is the reason for the
// copy, nil for a repair. Appends wait meanwhile, and reads may get
// logfile.ErrClosed. Leadership and waiting requests stay.
func (m *Manager) Promote(p *Partition, f *storage.Future, move *Move) error {
	m.applying.Lock()
	defer m.applying.Unlock()
	if p.Move() != move {
		return ErrMoveChanged
	}
	p.mu.Lock()
	follower := p.follower
	p.follower, p.promoting = nil, make(chan struct{})
	idle := p.whenIdle()
	p.mu.Unlock()
	if idle != nil {
		<-idle
	}
	log, err := f.Promote()
	if errors.Is(err, logfile.ErrClosed) {
		p.fail(fmt.Errorf("%w: replace the log of %s-%d: %w", storage.ErrStorage, p.tp.Topic, p.tp.Partition, err))
	}
	p.mu.Lock()
	if err == nil {
		log.SetHighWatermark(p.hw.Load())
		log.NotifyFlushed(p.flushed)
		p.log.Store(log)
	}
	if follower != nil && p.closed == nil {
		p.follow()
	}
	close(p.promoting)
	p.promoting = nil
	p.mu.Unlock()
	p.flushed(0)
	p.wake(ReadUncommitted)
	p.options.roleChanged(p)
	return err
}

// awaitPromotion waits while the log is replaced. It is called and returns with mu
// held.
func (p *Partition) awaitPromotion() {
	for done := p.promoting; done != nil; done = p.promoting {
		p.mu.Unlock()
		<-done
		p.mu.Lock()
	}
}
