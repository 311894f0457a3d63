// Package interbroker sends Kafka requests from one node to another.
//
// A Conn is one connection with one request at a time, because the server
// handles one request of a connection at a time. Work that must not wait for
// other work (heartbeats, each fetcher) has its own Conn. Short requests to any
// broker share a Pool.
//
// Nothing here retries a request: only the caller knows whether that is safe.
//
// Start reading at Conn, then body.go and pool.go.
package interbroker

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
)

// Dial opens a connection to host:port. The connection is already encrypted and
// authenticated, if the listener requires it.
type Dial func(ctx context.Context, addr string) (net.Conn, error)

// Conn is a connection to another node. One goroutine at a time may use it; any
// goroutine may call Tell and Close. An error of the network, and the end of a request's
// context, close the connection.
type Conn struct {
	nc          net.Conn // never replaced: the end of an earlier context may call Close at any time
	reads       *Reads   // nil unless CountReads was called
	clientID    string
	versions    *Versions
	correlation int32
	out         []byte // reused by the next request
	in          Body
}

// Versions is a node's answer to ApiVersions. It is immutable.
type Versions struct {
	APIs map[int16]kmsg.ApiVersionsResponseApiKey
	// Features are the finalized levels of its cluster.
	Features map[string]int16
	// readAhead is true if the node has repeated protocol.ReadAheadTag.
	readAhead bool
}

// API names a request for RoundTrip and Send.
type API struct {
	Key, Version int16
	// Flexible means that the headers have tagged fields (KIP-482).
	Flexible bool
	// Repeats means that a request may get several responses. Each call of Response begins the next.
	Repeats bool
}

// Open dials a node and asks for its API versions.
func Open(ctx context.Context, dial Dial, addr, clientID string) (*Conn, error) {
	nc, err := dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	c := New(nc, clientID)
	if _, err := c.Negotiate(ctx); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// New wraps a connection without asking for API versions. Request then sends the
// version that the caller has set. A handshake can use it and go on with nc
// afterwards.
func New(nc net.Conn, clientID string) *Conn {
	c := &Conn{nc: nc, clientID: clientID}
	c.in.conn = c
	return c
}

// Reads shows other goroutines how a connection is read.
type Reads struct {
	// Bytes counts those of responses.
	Bytes atomic.Int64
	// Unattended is true while its user does something else than wait for the network.
	Unattended atomic.Bool
}

// CountReads keeps reads up to date from now on.
func (c *Conn) CountReads(reads *Reads) {
	c.reads = reads
	reads.Unattended.Store(true)
}

func (c *Conn) attend() {
	if c.reads != nil {
		c.reads.Unattended.Store(false)
	}
}

// readAtLeast is io.ReadAtLeast on the connection. It counts each read, because a large response may take long.
func (c *Conn) readAtLeast(p []byte, least int) (int, error) {
	return io.ReadAtLeast((*countedReader)(c), p, least)
}

type countedReader Conn

func (c *countedReader) Read(p []byte) (int, error) {
	(*Conn)(c).attend()
	n, err := c.nc.Read(p)
	if c.reads != nil {
		c.reads.Bytes.Add(int64(n))
		c.reads.Unattended.Store(true)
	}
	return n, err
}

// Negotiate asks for the versions that Request uses from now on.
func (c *Conn) Negotiate(ctx context.Context) (*Versions, error) {
	req := kmsg.NewPtrApiVersionsRequest()
	req.Version, req.ClientSoftwareName, req.ClientSoftwareVersion = 3, "ottla", "node"
	req.UnknownTags.Set(protocol.ReadAheadTag, nil)
	resp, err := req.RequestWith(ctx, c)
	if err != nil {
		return nil, err
	}
	if code := protocol.Code(resp.ErrorCode); code != protocol.None {
		return nil, fmt.Errorf("ApiVersions of %s: %w", c.nc.RemoteAddr(), code)
	}
	c.versions = &Versions{APIs: make(map[int16]kmsg.ApiVersionsResponseApiKey, len(resp.ApiKeys)), Features: map[string]int16{}}
	for _, k := range resp.ApiKeys {
		c.versions.APIs[k.ApiKey] = k
	}
	for _, f := range resp.FinalizedFeatures {
		c.versions.Features[f.Name] = f.MaxVersionLevel
	}
	_, c.versions.readAhead = protocol.Tag(&resp.UnknownTags, protocol.ReadAheadTag)
	return c.versions, nil
}

// AllowsReadAhead tells whether the peer has agreed to protocol.ReadAheadTag.
func (c *Conn) AllowsReadAhead() bool { return c.versions != nil && c.versions.readAhead }

// Version returns the highest version of an API that the peer serves, at most
// highest. If there is none, the error wraps protocol.UnsupportedVersion.
func (c *Conn) Version(key, highest int16) (int16, error) {
	served, ok := c.versions.APIs[key]
	if !ok || served.MinVersion > highest {
		return 0, fmt.Errorf("%s of %s: %w", protocol.APIName(key), c.nc.RemoteAddr(), protocol.UnsupportedVersion)
	}
	return min(served.MaxVersion, highest), nil
}

// Request sends req and returns its response, which the caller owns. It sets the
// version of req to the highest that both sides know. A version above 0 that the
// caller has set is an upper limit. Conn is a kmsg.Requestor.
func (c *Conn) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	if c.versions != nil {
		highest := req.GetVersion()
		if highest == 0 {
			highest = req.MaxVersion()
		}
		version, err := c.Version(req.Key(), highest)
		if err != nil {
			return nil, err
		}
		req.SetVersion(version)
	}
	body, err := c.RoundTrip(ctx, API{Key: req.Key(), Version: req.GetVersion(), Flexible: req.IsFlexible()}, req.AppendTo)
	if err != nil {
		return nil, err
	}
	c.Release() // the response aliases the buffer
	resp := req.ResponseKind()
	if err := resp.ReadFrom(body); err != nil {
		return nil, c.fail(ctx, req.Key(), err)
	}
	return resp, nil
}

// RoundTrip sends the request whose body appendBody appends. It returns the body
// of the response, which is valid until the next request.
func (c *Conn) RoundTrip(ctx context.Context, api API, appendBody func([]byte) []byte) ([]byte, error) {
	defer context.AfterFunc(ctx, c.Close)()
	body, err := c.Stream(ctx, api, appendBody)
	if err != nil {
		return nil, err
	}
	whole, err := body.Peek(body.Len())
	body.Discard(len(whole))
	return whole, err
}

// Stream is RoundTrip for a large response. It returns when the body begins. The caller
// must read all of it before the next request. Only Close interrupts a read, not ctx.
func (c *Conn) Stream(ctx context.Context, api API, appendBody func([]byte) []byte) (*Body, error) {
	if err := c.Begin(ctx, api, appendBody); err != nil {
		return nil, err
	}
	return c.Response(ctx, api)
}

// Response is the second half of Stream: it waits for the response to the request of Begin.
func (c *Conn) Response(ctx context.Context, api API) (*Body, error) {
	return &c.in, c.in.begin(ctx, api)
}

// Tell is like Send, but may run while another goroutine waits for a response. Only Close interrupts it.
func (c *Conn) Tell(ctx context.Context, api API, body []byte) error {
	request := c.appendRequest(make([]byte, 0, 16+len(c.clientID)+len(body)), api, 0, func(b []byte) []byte { return append(b, body...) })
	if _, err := c.nc.Write(request); err != nil {
		return c.fail(ctx, api.Key, err)
	}
	return nil
}

// Send sends a request that has no response.
func (c *Conn) Send(ctx context.Context, api API, appendBody func([]byte) []byte) error {
	defer context.AfterFunc(ctx, c.Close)()
	return c.Begin(ctx, api, appendBody)
}

// Wait blocks until the peer or Close closes the connection. It is for a
// connection that expects no further response, and may run beside Send.
func (c *Conn) Wait() {
	_, _ = c.nc.Read(make([]byte, 1)) // any result means that the connection is of no more use
	c.Close()
}

// Release drops the buffers for requests and responses. They only grow otherwise.
// The last response stays valid.
func (c *Conn) Release() { c.out, c.in.buffer, c.in.unread = nil, nil, nil }

// Close closes the connection and ends a request in progress. It may be called
// more than once.
func (c *Conn) Close() { _ = c.nc.Close() } // nothing is buffered, so nothing can be lost

// Begin is the first half of Stream: it writes the request.
func (c *Conn) Begin(ctx context.Context, api API, appendBody func([]byte) []byte) error {
	if err := ctx.Err(); err != nil {
		return c.fail(ctx, api.Key, err)
	}
	c.correlation++
	c.out = c.appendRequest(c.out[:0], api, c.correlation, appendBody)
	c.attend()
	if _, err := c.nc.Write(c.out); err != nil {
		return c.fail(ctx, api.Key, err)
	}
	return nil
}

// appendRequest builds a request in the memory of an empty buffer.
func (c *Conn) appendRequest(b []byte, api API, correlation int32, appendBody func([]byte) []byte) []byte {
	b = append(b, 0, 0, 0, 0)
	b = kbin.AppendInt16(kbin.AppendInt16(b, api.Key), api.Version)
	b = kbin.AppendString(kbin.AppendInt32(b, correlation), c.clientID)
	if api.Flexible {
		b = append(b, 0)
	}
	b = appendBody(b)
	binary.BigEndian.PutUint32(b, uint32(len(b)-4))
	return b
}

// fail closes the connection and says which request failed.
func (c *Conn) fail(ctx context.Context, key int16, err error) error {
	c.Close()
	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return fmt.Errorf("%s to %s: %w", protocol.APIName(key), c.nc.RemoteAddr(), err)
}
