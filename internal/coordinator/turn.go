package coordinator

import (
	"context"
	"fmt"
	"runtime/debug"

	"ottla/internal/xsync"
)

// loop serves requests until the shard is stopped or the log becomes unusable. It gives up the
// turn only while it waits, and keeps it when it returns.
func (s *shard[M]) loop() error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	s.ctx = ctx
	for {
		s.settle()
		changed, fired, called := s.log.Changed(), s.timer.C, s.ready()
		s.turn <- struct{}{}
		select {
		case <-s.stopping:
			<-s.turn
			return ErrNotCoordinator
		case <-changed:
			<-s.turn
			s.log.Seen()
			if err := s.log.Err(); err != nil {
				return err
			}
		case <-fired:
			<-s.turn
			s.timerSet = false
		case <-s.topics:
			<-s.turn
			s.now()
		case <-called:
			<-s.turn
			s.serveNext()
		}
	}
}

// serveNext serves the oldest queued request, if there is one.
func (s *shard[M]) serveNext() {
	if s.ready() == nil {
		xsync.Signal(s.called) // a step in a caller's goroutine has exceeded MaxParked; keep the token for later
	} else if c := s.dequeue(); c != nil {
		s.ahead = max(0, s.ahead-1)
		s.serve(c)
	}
}

// settle does what may be due after any event: it handles a deadline, starts actions, sends replies and
// sets the timer.
func (s *shard[M]) settle() {
	s.tick()
	// Go first runs the goroutine that was woken last. So the replies are sent after the actions are
	// started. Otherwise a commit would wait for its own markers, and for the markers of other
	// transactions.
	s.act(s.ctx)
	s.release()
	s.arm()
}

// serveHere serves a call in the caller's goroutine, and returns true, if the shard has nothing
// else to do. It never overtakes a queued request.
func (s *shard[M]) serveHere(c *Call[M]) bool {
	select {
	case <-s.turn:
	default:
		return false
	}
	defer s.giveBack()
	if s.size.Load() > 0 || !s.vacant() { // only the loop may free parked replies, because it must then resume the queue
		return false
	}
	s.serve(c)
	s.settle()
	return true
}

// vacant tells whether no request is queued and the shard was not told to stop.
func (s *shard[M]) vacant() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.calls.count == 0 && !s.stopped
}

// giveBack returns the turn that a caller took. A panic of the step ends the process, as it does in the
// shard's goroutine. Otherwise the caller might recover from it, and leave the machine half changed.
func (s *shard[M]) giveBack() {
	if v := recover(); v != nil {
		go panic(fmt.Sprintf("%v\n%s", v, debug.Stack()))
		return
	}
	s.turn <- struct{}{}
}
