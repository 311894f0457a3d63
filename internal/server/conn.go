package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"ottla/internal/admission"
	"ottla/internal/api"
	"ottla/internal/logging"
	"ottla/internal/meter"
	"ottla/internal/protocol"
	"ottla/internal/security"
	"ottla/internal/socket"
)

// conn is one connection.
//
//  1. Its goroutine reads a request into its own buffer (frame.go), finds the
//     endpoint and calls the handler.
//  2. A ready reply is written at once. Replies to requests that arrived
//     together are written together.
//  3. A reply to Produce that is not ready is parked, and the next request is
//     read. So is the reply to a follower that reads ahead. Only Produce and
//     FlushReport go on then. Any other request waits until all parked replies
//     are written (replies.go).
//  4. An error ends the loop. Parked requests are still answered, as in Kafka.
//     Then the connection closes. If the client or this program caused the
//     error, one line is logged.
//
// Rejected: two goroutines per connection, a reader and a writer, with a channel
// between them. This costs two goroutine switches per request and twice the
// stack memory. Also rejected:
//
//   - Taking a buffer only when the socket is readable. It costs a system call for each request.
//   - TCP_NOTSENT_LOWAT and MSG_MORE, which cost CPU and throughput.
//   - TCP_CORK, fixed receive buffers and smaller sendfile regions, which gain nothing.
//   - GOMAXPROCS above the cores. It helps beside huge requests, and costs CPU for all others.
type conn struct {
	server   *Server
	listener *listener
	nc       net.Conn
	raw      syscall.RawConn // for sendfile and for waiting; nil if nc has none
	polled   syscall.RawConn // raw, also below TLS; only for peerGone
	fresh    fresh
	peer     netip.AddrPort
	session  api.Session
	frame    frame                  // the current request
	header   protocol.RequestHeader // header of the current or previous request
	request  api.Request            // argument of the handler
	consumed func()                 // Request.Consumed, allocated once
	wait     func(n int) bool       // Request.Wait, allocated once
	waits    atomic.Int64           // bytes taken from server.waiters
	waitsAs  atomic.Pointer[string] // see team
	ctx      context.Context
	cancel   context.CancelFunc
	share    share // of the budget for requests
	permit   *permit
	// permitted is false until the first request of an extra connection.
	permitted bool
	// principal is who the client is; empty until it has logged in.
	principal string
	byToken   bool
	counted   string            // the user in whose quota of connections it counts, if any
	login     *login            // nil without SASL
	listed    place             // guarded by listener.unauthenticated
	loginBy   atomic.Int64      // the loginRound by which a login must end; 0: none
	belowTLS  *admission.Socket // nil without TLS
	begun     atomic.Bool       // it has sent a request of a SASL login
	// fingerprint of the current request in server.expected; 0: none.
	fingerprint uint32
	meter       meter.Meter       // meter of the current response
	pay         func(int64) error // reserveResponseMemory, allocated once
	metered     int64             // bytes that the meter has paid for

	// clock is the last reading of the clock; zero after a later read from the
	// connection.
	clock time.Time

	in      input
	out     output // used by the connection's goroutine
	replies replies

	// For watch: the rounds of the last activity, of the first byte of the
	// arriving request, and of the write in progress (0: none).
	active, began, writing atomic.Int64
	size                   atomic.Int64 // bytes of the arriving request
	charged                atomic.Int64 // budget taken by the response that is being written
	state                  atomic.Int32

	// identity is for Server.CloseRevoked. It is nil without a login by SASL.
	identity atomic.Pointer[security.Identity]
	// who is for Server.Clients. introduced counts its updates.
	who        atomic.Pointer[Client]
	introduced uint8

	// dead is closed by kill, which also sets reason.
	dead   chan struct{}
	killed sync.Once
	reason error
}

// state is the current activity of a connection's goroutine.
type state int32

const (
	idle     state = iota // waiting for a request
	arriving              // reading a request
	waiting               // for memory or for its turn, which is not the client's fault
	handling
	muted // by a quota
)

// clients is the kind of listeners whose connections count together for
// max.connections.
const clients = api.OnBroker

// Reasons for closing a connection that are not faults.
var (
	errShutdown = errors.New("the node is shutting down")
	errIdle     = errors.New("connections.max.idle.ms has passed")
	errGone     = errors.New("the client closed the connection while its request was handled")
)

// fault is a reason for closing a connection that is logged.
type fault struct {
	reason string
	remedy string // empty if there is none, or if the reason has it
	// kind groups faults for the limit of log lines. Clients cannot choose it.
	kind  string
	api   string // name and version; empty if no request caused it
	stack []byte // of a panic
	// passing is true if the client should try again.
	passing bool
}

func (f *fault) Error() string { return f.reason }

// blame returns a fault for the error of a request.
func blame(key, version int16, err error) *fault {
	name := protocol.APIName(key)
	return &fault{reason: err.Error(), kind: name, api: fmt.Sprintf("%s %d", name, version)}
}

// panicked returns a fault for a panic.
func panicked(key, version int16, value any) *fault {
	f := blame(key, version, fmt.Errorf("panic: %v", value))
	f.kind = "panic in " + f.kind
	f.stack = debug.Stack()
	return f
}

// violation returns a fault for a violation of the protocol.
func violation(format string, args ...any) error {
	return &fault{reason: fmt.Sprintf(format, args...), kind: format}
}

// exceeded returns a fault for a client that has met a limit.
func exceeded(remedy, format string, args ...any) error {
	return &fault{reason: fmt.Sprintf(format, args...), remedy: remedy, kind: format}
}

func newConn(l *listener, nc net.Conn, peer netip.AddrPort) *conn {
	s := l.server
	c := &conn{server: s, listener: l, nc: nc, peer: peer, dead: make(chan struct{}), share: share{budget: l.budget}}
	c.principal = api.Anonymous
	c.fresh.init(nc)
	c.out = newOutput(c)
	c.in.first = c.readFirst
	c.consumed = func() {
		c.request.Consumed = nil
		c.release()
	}
	c.pay = c.reserveResponseMemory
	c.wait = c.takeWaiter
	c.replies.init(c)
	c.ctx, c.cancel = context.WithCancel(s.ctx)
	c.session = api.Session{
		ConnectionID: fmt.Sprintf("%s-%s-%d", nc.LocalAddr(), nc.RemoteAddr(), s.nextID.Add(1)-1),
		Peer:         peer, Controller: l.kind == api.OnController,
		ClientSoftwareName: "unknown", ClientSoftwareVersion: "unknown",
	}
	if source, ok := nc.(syscall.Conn); ok {
		c.raw, _ = source.SyscallConn() // without it, regions are read and written
		c.polled = c.raw
	}
	c.tune()
	c.touch()
	return c
}

const (
	// kafkaBufferBytes is the default of socket.send.buffer.bytes and
	// socket.receive.buffer.bytes. It counts as "not set": the kernel's tuning,
	// which depends on the round-trip time, is faster than any fixed size.
	kafkaBufferBytes = 100 << 10
	// localSendBytes is the send buffer for clients on this machine, unless a size
	// is set. There is no round-trip time to fill, and the data of a larger buffer
	// has left the processor's cache when it is read. Measured with 10 and 50
	// readers: 1.4 and 1.5 times the MB/s of the kernel's tuning; equal with one.
	localSendBytes = 200 << 10
)

// tune sets the sizes of the socket's buffers if they are configured.
func (c *conn) tune() {
	tcp, ok := c.nc.(interface {
		net.Conn
		SetWriteBuffer(bytes int) error
		SetReadBuffer(bytes int) error
	})
	if !ok {
		return
	}
	if n := sendBuffer(c.server.config.SendBufferBytes, addrPort(tcp.RemoteAddr()).Addr(), addrPort(tcp.LocalAddr()).Addr()); n > 0 {
		_ = tcp.SetWriteBuffer(n) // a hint
	}
	if n := c.server.config.ReceiveBufferBytes; n > 0 && n != kafkaBufferBytes {
		_ = tcp.SetReadBuffer(int(n)) // a hint
	}
}

// sendBuffer returns the size of the send buffer, which depends on
// socket.send.buffer.bytes and both addresses. 0 leaves it to the kernel.
func sendBuffer(chosen int32, peer, local netip.Addr) int {
	switch {
	case chosen != kafkaBufferBytes:
		return int(max(chosen, 0))
	case peer.IsLoopback() || peer == local:
		return localSendBytes
	}
	return 0
}

// touch records activity of the client.
func (c *conn) touch() { c.active.Store(c.server.tick.Load()) }

// enter sets the activity of the goroutine.
func (c *conn) enter(s state) { c.state.Store(int32(s)) }

// serve is the connection's goroutine.
func (c *conn) serve() {
	reason := c.requests()
	if c.login != nil && c.login.failure != nil {
		reason = c.login.failure
	}
	c.enter(handling)
	if err := c.out.flush(); err == nil {
		c.replies.drain()
		if !c.resets(reason) {
			c.hangUp(reason)
		}
	}
	c.kill(reason)
	c.replies.drain()
	c.close(reason)
}

// requests handles requests one after the other until an error.
func (c *conn) requests() (err error) {
	defer func() {
		if v := recover(); v != nil {
			err = panicked(c.header.Key, c.header.Version, v)
		}
	}()
	if err := c.handshake(); err != nil {
		return err
	}
	for {
		if err := c.readFrame(); err != nil {
			return err
		}
		err := c.handle()
		c.out.releaseLargeRequestSlot()
		c.release()
		if err != nil {
			return err
		}
		c.cutClientID()
		if c.introduced < introductions {
			c.introduce()
		}
		if c.request.Mute > 0 {
			if err := c.mute(c.request.Mute); err != nil {
				return err
			}
		}
		if !c.more() {
			if err := c.out.flush(); err != nil {
				return err
			}
		}
		c.touch()
	}
}

// keptClientID is the number of bytes of a client id that an idle connection
// keeps. Client libraries send fewer.
const keptClientID = 256

// cutClientID cuts the client id of the last request, which the header keeps in
// case that the next request has the same. Otherwise each idle connection could
// hold 32 KiB.
func (c *conn) cutClientID() {
	if len(c.header.ClientID) > keptClientID {
		c.header.ClientID = strings.Clone(c.header.ClientID[:keptClientID])
		c.request.Header.ClientID = c.header.ClientID
	}
}

const fetchKey = 1

// handle answers the current request, or parks the reply.
func (c *conn) handle() error {
	c.enter(handling)
	e := c.frame.endpoint
	body, err := c.header.Parse(c.frame.bytes)
	if err != nil {
		return blame(c.header.Key, c.header.Version, err)
	}
	if !c.permitted {
		if err := c.awaitPermit(); err != nil {
			return err
		}
	}
	if e.Kind != api.Pipelined && c.header.Key != fetchKey { // other small requests may be much work
		socket.WakeMonitor()
	}
	if e.Kind != api.Pipelined {
		if err := c.turn(); err != nil {
			return err
		}
	}
	r := &c.request
	*r = api.Request{
		Header: c.header, Body: body, Listener: c.listener.config.Name, Principal: cmp.Or(c.session.ActingAs, c.principal), ByToken: c.byToken,
		Received: c.received(), Session: &c.session, Meter: &c.meter,
	}
	if e.Kind != api.Pipelined {
		c.metered = 0
		c.meter.Reset(c.ctx, c.server.maxAnswer, c.pay)
	}
	if c.login != nil {
		if taken, err := c.authenticate(r); taken {
			return err
		}
	}
	if err := c.charge(r); err != nil {
		return err
	}
	if c.frame.charged > 0 {
		r.Consumed = c.consumed
	}
	r.Wait = c.wait
	c.server.metrics.BytesIn.Add(int64(len(c.frame.bytes)) + 4)
	if err := c.reserveExpected(e, r); err != nil {
		return err
	}
	if err := c.acquireLargeRequestSlot(e, r); err != nil {
		return err
	}
	reply, err := e.Handle(c.server.options.Handler, c.ctx, r)
	c.release()
	if err != nil {
		c.server.waiters.give(&c.waits)
		return c.refused(err)
	}
	p := parked{reply: reply, key: c.header.Key, version: c.header.Version, correlation: c.header.CorrelationID, received: r.Received, ofFollower: r.OfFollower}
	err = c.answer(e, &p)
	c.server.waiters.give(&c.waits)
	return err
}

// received returns the arrival time of the current request. For requests that
// arrived together the clock is read only once, so the time in which an earlier
// one is handled counts for the later ones.
func (c *conn) received() time.Time {
	if c.clock.IsZero() {
		c.clock = c.server.options.Now()
	}
	return c.clock
}

// turn waits until all earlier requests are answered.
func (c *conn) turn() error {
	if err := c.out.flush(); err != nil {
		return err
	}
	c.enter(waiting)
	c.replies.drain()
	c.enter(handling)
	return nil
}

// refused returns the reason for closing the connection after a handler
// returned err.
func (c *conn) refused(err error) error {
	if c.ctx.Err() != nil && errors.Is(err, context.Canceled) {
		return errShutdown
	}
	c.server.metrics.API(c.header.Key).Refused.Add(1)
	if errors.Is(err, meter.ErrTooLarge) {
		c.server.largest.refuse(c)
	}
	if errors.Is(err, api.ErrStale) {
		return errSentAway
	}
	return blame(c.header.Key, c.header.Version, err)
}

// answer writes the reply if it is ready, and parks it or waits for it
// otherwise.
func (c *conn) answer(e *api.Endpoint, p *parked) error {
	switch {
	case p.ready() && (p.reply.None && p.reply.Encode == nil || c.replies.empty()): // no response needs no turn
		return c.out.append(p)
	case e.Kind == api.Pipelined || p.reply.Wait != nil:
		if err := c.out.flush(); err != nil {
			p.release()
			return err
		}
		if c.out.share.held > 0 {
			c.out.give(0) // the goroutine that writes the reply takes its own memory
		}
		c.enter(waiting)
		return c.replies.park(p)
	}
	select {
	case <-p.reply.Done:
		return c.out.append(p)
	case <-c.dead:
		p.release()
		return c.reason
	}
}

// nudge ends a wait for the next request because the server is closing.
func (c *conn) nudge() { _ = c.nc.SetReadDeadline(longAgo) } // a failure means it is closed

// longAgo is a deadline in the past.
var longAgo = time.Unix(1, 0)

// kill closes the connection. Any goroutine may call it; the connection's own
// goroutine then ends.
func (c *conn) kill(reason error) {
	c.killed.Do(func() {
		c.reason = reason
		close(c.dead)
		c.cancel()
		if !c.resets(reason) {
			c.fresh.end()
		}
		_ = c.nc.Close() // nobody is told
	})
}

// close ends the connection's goroutine. No reply may be parked.
func (c *conn) close(reason error) {
	c.kill(reason)
	c.dropInput()
	c.out.drop()
	c.share.give(c.share.held)
	c.server.waiters.give(&c.waits)
	c.server.remove(c)
	c.listener.unauthenticated.remove(c)
	if _, ok := c.nc.(tlsConn); ok {
		c.server.tlsConns.Add(-1)
	}
	if c.counted != "" {
		c.server.options.Quotas.LogOut(c.counted)
	}
	c.listener.limits.give(c.permit)
	c.report(c.reason)
	c.noteFault(c.reason)
	c.session.Close()
}

// noteFault adds a fault to the list of clients. It leaves out peers that have not sent the header of a request.
func (c *conn) noteFault(reason error) {
	var f *fault
	if errors.As(reason, &f) && c.header != (protocol.RequestHeader{}) {
		c.server.options.Handler.Rejected(&api.Request{
			Header: c.header, Listener: c.listener.config.Name, Principal: cmp.Or(c.session.ActingAs, c.principal),
			Received: c.server.options.Now(), Session: &c.session,
		}, f.reason)
	}
}

// report logs one line for a connection that closed because of a fault.
func (c *conn) report(reason error) {
	level := slog.LevelDebug
	var f *fault
	if errors.As(reason, &f) {
		level = slog.LevelWarn
		if f.stack != nil {
			level = slog.LevelError
		}
	}
	log := c.server.log
	if !log.Enabled(c.server.ctx, level) {
		return
	}
	why := logging.Reason{Text: reason.Error()}
	if f != nil {
		why.Kind = f.kind
	}
	attrs := []any{
		"listener", c.listener.config.Name, "peer", c.peer.String(), "reason", why,
		"connection", c.session.ConnectionID, "client", c.header.ClientID, "software", c.session.ClientSoftwareName,
	}
	if f != nil && f.remedy != "" {
		attrs = append(attrs, "remedy", f.remedy)
	}
	if f != nil && f.api != "" {
		attrs = append(attrs, "api", f.api)
	}
	if f != nil && f.stack != nil {
		attrs = append(attrs, "stack", logging.Trace(f.stack))
	}
	log.Log(logging.CausedBy(c.peer.Addr().String(), ""), level, "connection closed", attrs...)
}

// ended converts a read error to the reason for closing the connection.
func (c *conn) ended(err error, inside bool) error {
	select {
	case <-c.dead:
		return c.reason
	default:
	}
	switch {
	case c.server.closing.Load() && errors.Is(err, os.ErrDeadlineExceeded):
		return errShutdown
	case !inside:
		return err
	case errors.Is(err, io.EOF):
		return violation("the connection ended in the middle of a request")
	}
	return violation("the connection broke in the middle of a request: %v", err)
}
