package dial

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"
)

// Step is a part of the way to a peer.
type Step string

// The steps, in their order.
const (
	LookUp     Step = "look-up"
	Connection Step = "connection"
	TLS        Step = "TLS handshake"
	Login      Step = "login"
)

var remedies = map[Step]string{
	LookUp:     "check the name, and that the name servers of this machine answer",
	Connection: "check that the node runs and listens there, and that no firewall or route blocks the way",
	TLS:        "check the certificates of both nodes, and that the listener there has TLS",
	Login:      "give both nodes the same mechanism and credentials for that listener",
}

// Error is the failure of a step.
type Error struct {
	Step Step
	Addr string
	Err  error
}

func (e *Error) Error() string { return fmt.Sprintf("the %s for %s fails: %v", e.Step, e.Addr, e.Err) }
func (e *Error) Unwrap() error { return e.Err }

// Remedy is for the operator of a node.
func (e *Error) Remedy() string { return remedies[e.Step] }

// StepOf returns the step at which a dial has failed, or "" for another error.
func StepOf(err error) Step {
	if failure, ok := errors.AsType[*Error](err); ok {
		return failure.Step
	}
	switch op, _ := errors.AsType[*net.OpError](err); {
	case errors.As(err, new(*net.DNSError)):
		return LookUp
	case op != nil && op.Op == "dial":
		return Connection
	case op != nil && op.Op == "remote error": // with TLS 1.3 only the first read shows that a certificate is refused
		return TLS
	}
	return ""
}

// Blocked tells whether a dial has failed on its way. A connection that is refused or closed does not
// count: the machine was reached, and its process is down or not ready.
func Blocked(err error) bool {
	return StepOf(err) != "" && !errors.Is(err, syscall.ECONNREFUSED) && !errors.Is(err, errClosed)
}

// watched is a connection that reports how its first read ends.
type watched struct {
	net.Conn
	report        func(error)
	read, closing sync.Once
	closed        chan struct{}
}

func watch(conn net.Conn, report func(error)) *watched {
	return &watched{Conn: conn, report: report, closed: make(chan struct{})}
}

func (w *watched) Read(b []byte) (int, error) {
	n, err := w.Conn.Read(b)
	w.read.Do(func() { w.report(err) })
	return n, err
}

func (w *watched) Close() error {
	w.closing.Do(func() { close(w.closed) })
	return w.Conn.Close()
}

// Peers knows which addresses a node keeps failing to reach, and logs them. Any goroutine may use it.
type Peers struct {
	Elapsed func() time.Duration
	Log     *slog.Logger

	mu      sync.Mutex
	failing map[string]*streak
}

// streak is a series of failures at one address. It is over at until, because a node that needs the peer tries again.
type streak struct {
	last                 *Error
	since, until, logged time.Duration // logged is 0 until the streak has lasted
}

const (
	// lasting is longer than a restart of a peer usually takes, and than the pause between two attempts.
	lasting  = 10 * time.Second
	logEvery = time.Minute
	maxPeers = 1024
)

var (
	// ErrSilent is the failure of a connection whose first request gets no answer.
	ErrSilent = errors.New("the port accepts connections, but nothing answers, so the node hangs or is still starting, or a proxy has lost it")
	errClosed = errors.New("the peer closes it without an answer, so it is not ready, or its listener has another security protocol")
)

// Dial calls open and notes the outcome. A peer counts as reached when it has sent something.
func (p *Peers) Dial(addr string, open func() (net.Conn, error)) (net.Conn, error) {
	began := p.Elapsed()
	conn, err := open()
	if err != nil {
		p.note(addr, began, err)
		return nil, err
	}
	return watch(conn, func(err error) {
		switch {
		case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET):
			err = &Error{Step: Connection, Addr: addr, Err: errClosed}
		case err != nil && StepOf(err) == "":
			err = &Error{Step: Connection, Addr: addr, Err: ErrSilent}
		}
		p.note(addr, began, err)
	}), nil
}

func (p *Peers) note(addr string, began time.Duration, err error) {
	if err != nil && (StepOf(err) == "" || errors.Is(err, context.Canceled)) {
		return
	}
	now := p.Elapsed()
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.failing, func(_ string, s *streak) bool { return s.until < now })
	s := p.failing[addr]
	if err == nil {
		delete(p.failing, addr)
		if s != nil && s.logged > 0 {
			p.Log.Info("a node can be reached again", "address", addr)
		}
		return
	}
	if s == nil {
		if len(p.failing) == 0 || len(p.failing) >= maxPeers {
			p.failing = map[string]*streak{}
		}
		s = &streak{since: now}
		p.failing[addr] = s
	}
	s.last, s.until = &Error{Step: StepOf(err), Addr: addr, Err: err}, now+(now-began)+lasting
	if own, ok := err.(*Error); ok && own.Addr == addr { //nolint:errorlint // a wrapper may have more to say
		s.last = own
	}
	if now-s.since >= lasting && (s.logged == 0 || now-s.logged >= logEvery) {
		s.logged = now
		p.Log.Warn("a node cannot be reached", "address", addr, "step", s.last.Step, "error", err, "remedy", s.last.Remedy())
	}
}

// Failures returns the latest failure at each address, in their order. With lasted it leaves out those that have just begun.
func (p *Peers) Failures(lasted bool) (failures []*Error) {
	now := p.Elapsed()
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, addr := range slices.Sorted(maps.Keys(p.failing)) {
		if s := p.failing[addr]; now <= s.until && (!lasted || s.logged > 0) {
			failures = append(failures, s.last)
		}
	}
	return failures
}
