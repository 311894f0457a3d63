// Package dial opens the outgoing connections of nodes and commands. It gets through if any
// address of a name works, also while name servers are slow or silent, and it tells at which
// step a peer fails.
package dial

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"
)

// Func opens a connection to host:port.
type Func = func(ctx context.Context, network, addr string) (net.Conn, error)

// Handshake starts TLS on a socket.
type Handshake func(ctx context.Context, socket net.Conn) (net.Conn, error)

// Dialer connects to hosts by name. Any goroutine may use it.
//
//  1. Each dial looks the name up, or joins the look-up that is under way. That outlives the
//     dial, so a caller whose deadline is too short for it succeeds with a later attempt.
//  2. If the answer is late, or no name server gives one, the dial tries the name's last
//     addresses. If they fail, it waits for the answer after all.
//  3. The addresses race, each with a head start before the next. One that has failed starts
//     last the next time, so that short attempts come round to all of them.
//
// Rejected: a cache with a time to live. While name servers work, it would only delay the news
// that a node has moved.
type Dialer struct {
	lookUp  func(ctx context.Context, host string) ([]net.IPAddr, error)
	connect Func

	mu    sync.Mutex
	names map[string]*name
	turn  int // counts events, to put them in order
}

const (
	// headStart is the time that a look-up or an address has before the next way is tried (RFC 8305).
	headStart = 250 * time.Millisecond
	// lookUpTimeout leaves time for a silent name server in each of several search domains.
	lookUpTimeout = 2 * time.Minute
	maxNames      = 1024
)

// ErrNoAnswerYet is the cause of a dial that has ended before its look-up.
var ErrNoAnswerYet = errors.New("the name servers have not answered in time")

// System uses the resolver and the network of the machine.
var System Func = New(net.DefaultResolver.LookupIPAddr, new(net.Dialer).DialContext).Dial

// New returns a dialer that gives connect only IP addresses.
func New(lookUp func(context.Context, string) ([]net.IPAddr, error), connect Func) *Dialer {
	return &Dialer{lookUp: lookUp, connect: connect, names: map[string]*name{}}
}

// toBroker is what Broker tells a Dialer. It travels in the context, because any Func may stand between them.
type toBroker struct {
	handshake Handshake
	taken     bool // by a Dialer, which has then run the handshake
}

type brokerKey struct{}

// Broker connects to a Kafka listener. handshake may be nil. If open is a Dialer's, the handshake
// is part of the race, and a connection to a remembered address is closed when the name turns out
// to have moved: the address may belong to another broker by now, which would answer for good.
func Broker(ctx context.Context, open Func, addr string, handshake Handshake) (net.Conn, error) {
	to := &toBroker{handshake: handshake}
	conn, err := open(context.WithValue(ctx, brokerKey{}, to), "tcp", addr)
	if err != nil || to.taken {
		return conn, err
	}
	return handshake.run(ctx, conn, addr)
}

func (h Handshake) run(ctx context.Context, socket net.Conn, addr string) (net.Conn, error) {
	if h == nil {
		return socket, nil
	}
	conn, err := h(ctx, socket)
	if err != nil {
		_ = socket.Close() // the first error counts
		return nil, &Error{Step: TLS, Addr: addr, Err: err}
	}
	return conn, nil
}

// Within calls open with a time limit that a slow look-up does not use up. It is for callers that try only once.
func Within(ctx context.Context, limit time.Duration, open func(context.Context) (net.Conn, error)) (net.Conn, error) {
	try := func() (net.Conn, error) {
		attempt, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		return open(attempt)
	}
	conn, err := try()
	slow := errors.Is(err, ErrNoAnswerYet)
	for errors.Is(err, ErrNoAnswerYet) && ctx.Err() == nil {
		conn, err = try()
	}
	if slow && StepOf(err) != LookUp && isTimeout(err) && ctx.Err() == nil { // the answer may have left no time to connect
		return try()
	}
	return conn, err
}

// Dial is a Func. Its errors wrap those of package net.
func (d *Dialer) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(addr)
	if _, notIP := netip.ParseAddr(host); err != nil || host == "" || notIP == nil {
		return d.connect(ctx, network, addr)
	}
	r := &race{Dialer: d, name: d.find(host), network: network, port: port, failed: map[string]error{}}
	if to, ok := ctx.Value(brokerKey{}).(*toBroker); ok {
		to.taken, r.toBroker, r.handshake = true, true, to.handshake
	}
	return r.run(ctx)
}

// race is one dial of a name.
type race struct {
	*Dialer
	name          *name
	network, port string
	toBroker      bool
	handshake     Handshake

	tried  []string
	failed map[string]error
}

type attempt struct {
	ip     string
	socket *watched
	conn   net.Conn
	err    error
}

func (r *race) run(ctx context.Context) (net.Conn, error) {
	l, results, over := r.ask(r.name), make(chan attempt), make(chan struct{})
	defer close(over)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for answer, next, ended := l.done, l.late, ctx.Done(); ; {
		select {
		case <-answer:
			answer = nil
		case <-ended:
			ended = nil
		case <-next:
		case got := <-results:
			if got.err == nil {
				r.rank(r.name, r.tried, got.ip)
				if r.toBroker && !l.names(got.ip) {
					go r.confirm(r.name, l, got.ip, got.socket)
				}
				return got.conn, nil
			}
			r.failed[got.ip] = got.err
		}
		next = nil
		if ip, ok := r.best(r.name, r.tried); ok && ctx.Err() == nil {
			r.tried, next = append(r.tried, ip), after(headStart)
			go func() {
				got := r.try(ctx, ip)
				select {
				case results <- got:
				case <-over:
					if got.err == nil {
						_ = got.socket.Close() // another address has won
					}
				}
			}()
		} else if len(r.failed) == len(r.tried) && (answer == nil || ctx.Err() != nil) {
			r.rank(r.name, r.tried, "")
			return nil, r.failure(ctx, l)
		}
	}
}

func (r *race) try(ctx context.Context, ip string) attempt {
	addr := net.JoinHostPort(ip, r.port)
	plain, err := r.connect(ctx, r.network, addr)
	if err != nil {
		return attempt{ip: ip, err: err}
	}
	socket := watch(plain, func(err error) {
		if err != nil { // it accepts connections and does not answer, like a proxy without a server
			r.rank(r.name, []string{ip}, "")
		}
	})
	conn, err := r.handshake.run(ctx, socket, addr)
	return attempt{ip, socket, conn, err}
}

// failure names each address, but wraps only one cause. Callers take a refused connection for the
// end of a process. So that is not the cause if the address may be outdated, or if another is silent.
func (r *race) failure(ctx context.Context, l *lookUp) error {
	unanswered := &net.DNSError{Name: r.name.host, Err: ErrNoAnswerYet.Error(), IsTimeout: true, UnwrapErr: errors.Join(ErrNoAnswerYet, ctx.Err())}
	var causes []error
	switch {
	case !l.ended():
		causes = append(causes, &net.OpError{Op: "dial", Net: r.network, Err: unanswered})
	case l.err != nil:
		causes = append(causes, &net.OpError{Op: "dial", Net: r.network, Err: l.err})
	default:
		for _, ip := range l.ips { // the resolver puts an address with a route first
			if err := r.failed[ip]; err != nil {
				causes = append(causes, err)
			}
		}
	}
	if len(causes) == 0 {
		return &net.OpError{Op: "dial", Net: r.network, Err: cmp.Or[error](ctx.Err(), unanswered)}
	}
	cause := causes[max(0, slices.IndexFunc(causes, func(err error) bool { return StepOf(err) == TLS || isTimeout(err) }))]
	var others []string
	for _, ip := range r.tried {
		if err := r.failed[ip]; !errors.Is(err, cause) {
			others = append(others, err.Error())
		}
	}
	if len(others) == 0 {
		return cause
	}
	return fmt.Errorf("%w (also tried: %s)", cause, strings.Join(others, "; "))
}

func isTimeout(err error) bool {
	failure, ok := errors.AsType[net.Error](err)
	return ok && failure.Timeout()
}

func after(d time.Duration) chan struct{} {
	c := make(chan struct{})
	time.AfterFunc(d, func() { close(c) })
	return c
}
