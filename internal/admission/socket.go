package admission

import (
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// ErrOverloaded ends a handshake that the node has not begun, because its client has left or is about to leave.
var ErrOverloaded = errors.New("the TLS handshake has waited too long for a processor")

// Socket is the connection below TLS. Until EndHandshake, a Read returns only when the handshake
// may compute, and the next Read or Write gives the processor back.
type Socket struct {
	net.Conn
	queue  *Handshakes
	closed chan struct{}
	close  sync.Once

	ended atomic.Bool
	late  bool // guarded by queue.mu

	// The Close of a tls.Conn writes, so another goroutine than the handshake's may change these.
	mu        sync.Mutex
	answered  bool
	held      []chan struct{} // where it has slots
	delay     time.Duration
	busySince time.Time // zero while the handshake waits for its client
}

// Wrap returns the connection to hand to tls.Server.
func (h *Handshakes) Wrap(c net.Conn) *Socket {
	return &Socket{Conn: c, queue: h, closed: make(chan struct{})}
}

func (s *Socket) Read(b []byte) (int, error) {
	if s.ended.Load() {
		return s.Conn.Read(b)
	}
	s.leaveProcessor()
	n, err := s.Conn.Read(b)
	if err != nil {
		return n, err
	}
	if err := s.awaitProcessor(); err != nil {
		s.leaveProcessor()
		return 0, err
	}
	return n, nil
}

func (s *Socket) Write(b []byte) (int, error) {
	if !s.ended.Load() {
		s.leaveProcessor()
		s.mu.Lock()
		s.answered = true
		s.mu.Unlock()
	}
	return s.Conn.Write(b)
}

// Close also ends a wait for a processor.
func (s *Socket) Close() error {
	s.close.Do(func() { close(s.closed) })
	return s.Conn.Close()
}

// EndHandshake must be called when the handshake has ended in any way, by its goroutine. Further calls do nothing.
func (s *Socket) EndHandshake() {
	if !s.ended.Swap(true) {
		s.leaveProcessor()
	}
}

// Delay returns the time that the handshake has spent on a processor or in the queue, which is
// not the client's fault. It is 0 for a nil Socket. Any goroutine may call it.
func (s *Socket) Delay() time.Duration {
	if s == nil {
		return 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.busySince.IsZero() {
		return s.delay
	}
	return s.delay + s.queue.now().Sub(s.busySince).Abs()
}

// Answered reports whether the node has answered the client's first message. It is false for a nil Socket.
func (s *Socket) Answered() bool {
	if s == nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.answered
}

func (s *Socket) awaitProcessor() error {
	s.mu.Lock()
	s.busySince = s.queue.now()
	first := !s.answered
	s.mu.Unlock()
	if first {
		if !s.take(s.queue.firstSteps) {
			return net.ErrClosed
		}
		quiet, left := peerState(s.Conn)
		if err := s.queue.admit(s, quiet, left); err != nil {
			return err
		}
	}
	if !s.take(s.queue.processors) {
		return net.ErrClosed
	}
	return nil
}

func (s *Socket) take(slots chan struct{}) bool {
	select {
	case slots <- struct{}{}:
		s.mu.Lock()
		defer s.mu.Unlock()
		s.held = append(s.held, slots)
		return true
	case <-s.closed:
		return false
	}
}

func (s *Socket) leaveProcessor() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, slots := range s.held {
		<-slots
	}
	s.held = nil
	if !s.busySince.IsZero() {
		s.delay += s.queue.now().Sub(s.busySince).Abs()
		s.busySince = time.Time{}
	}
}
