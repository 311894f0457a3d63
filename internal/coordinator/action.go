package coordinator

import (
	"context"
	"errors"
	"time"

	"ottla/internal/xsync"
)

// Action describes work outside the machine, such as writing the markers of a transaction. It is
// plain data that the machine no longer changes. Options.Act does the work.
//
// An action starts when everything applied before it is below the high watermark, however long
// that takes. It is lost when the shard ends. So Machine.Loaded must return the actions that the
// durable state still needs, and an action must be safe to repeat. The machine limits how many
// are under way.
type Action any

// Shard is the shard that started an action.
type Shard[M Machine] struct {
	// Partition and Epoch are the partition of the internal topic and its leader epoch.
	Partition, Epoch int32
	shard            *shard[M]
}

// reportRetry is the pause of Report when the shard's queue is full.
const reportRetry = 10 * time.Millisecond

// Report tells the machine the result of an action, and returns when the step is queued or done. The
// step gets NoTicket. It never runs on the machine of a later epoch (KAFKA-16352). If its append fails,
// nobody is told: a machine that must try again sets a timer.
func (s Shard[M]) Report(ctx context.Context, step Step[M]) {
	call := &Call[M]{ctx: ctx, step: step, report: true, done: make(chan struct{})}
	for !s.shard.serveHere(call) && errors.Is(s.shard.enqueue(call), ErrLoading) {
		if !xsync.Sleep(ctx, reportRetry) {
			return
		}
	}
}

// heldAction is an action that waits until the high watermark reaches offset.
type heldAction struct {
	action Action
	offset int64
}

// act starts the actions whose records are committed.
func (s *shard[M]) act(ctx context.Context) {
	for a := s.actions.front(); a != nil && a.offset <= s.log.HighWatermark(); a = s.actions.front() {
		if s.log.Err() != nil {
			return // the high watermark may now cover the records of another leader
		}
		action := a.action
		s.actions.pop()
		select {
		case s.idle <- action:
		default:
			s.runtime.started.Go(func() { s.work(ctx, action) })
		}
	}
}

// maxIdleWorkers limits the goroutines of a shard that wait for an action.
const maxIdleWorkers = 4

// work runs an action and stays for the next ones. A new goroutine would grow its stack again,
// which is a twentieth of the cost of a small transaction.
func (s *shard[M]) work(ctx context.Context, action Action) {
	for {
		s.runtime.options.Act(ctx, Shard[M]{s.partition, s.epoch, s}, action)
		if s.idlers.Add(1) > maxIdleWorkers {
			s.idlers.Add(-1)
			return
		}
		select {
		case action = <-s.idle:
			s.idlers.Add(-1)
		case <-ctx.Done():
			return
		}
	}
}
