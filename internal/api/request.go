package api

import (
	"bytes"
	"net/netip"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/activity"
	"ottla/internal/meter"
	"ottla/internal/protocol"
	"ottla/internal/quota"
	"ottla/internal/raft"
	"ottla/internal/security"
)

// Request is one request as a connection read it. It is valid until Handle
// returns.
type Request struct {
	Header protocol.RequestHeader
	// Body aliases the connection's buffer. It is valid until Handle returns or calls
	// Consumed. Anything that Encode needs must be copied before then. Produce may modify
	// it (the base offset and leader epoch of a batch).
	Body []byte
	// Listener is the name of the listener that received the request, such as PLAINTEXT.
	// Responses use the broker endpoints with that name.
	Listener string
	// Principal is the sender at the time the request was read. Clients can reauthenticate
	// while responses are outstanding.
	Principal string
	// ByToken means that the principal logged in with a delegation token.
	ByToken bool
	// Received is when the whole request had arrived.
	Received time.Time
	// Session is the state of the connection.
	Session *Session
	// Meter limits the cost of the response; nil means no limit.
	Meter *meter.Meter
	// Consumed releases the request's whole share of the memory budget and invalidates
	// Body. A handler calls it when it no longer needs Body and holds little else. It is
	// nil if the request holds no budget.
	Consumed func()
	// Wait reserves n bytes from a separate budget until the handler returns. A handler
	// that holds about n bytes calls it before a wait whose length other clients control.
	// If it returns false, the budget is exhausted and the handler must respond
	// immediately. Nil means no limit.
	Wait func(n int) bool
	// Mute is set by Handle: the server reads no further request for this time.
	Mute time.Duration
	// OfFollower is set by Handle for the Fetch of a follower.
	OfFollower bool
	usage      usage

	forwarded bool    // it came in an Envelope
	checks    []check // the checks of Rights that have not run yet

	// The rest is for Observed. decoded and response are nil for an API that is parsed by hand.
	decoded           kmsg.Request
	response          kmsg.Response
	unexpected        error // the cause of an UNKNOWN_SERVER_ERROR
	expected          bool  // the response has such an error in the normal course of things
	refusals, denials uint8 // how many have been recorded
	topicsByID        bool  // of Metadata
}

// privateTag returns a tagged field of the request that protocol.Decode has dropped. It finds the
// field only if it is the sole difference between the body and decoded.
func (r *Request) privateTag(decoded kmsg.Request, tag uint32) (value []byte, found bool) {
	known := decoded.AppendTo(make([]byte, 0, len(r.Body)))
	rest, same := bytes.CutPrefix(r.Body, known[:len(known)-1]) // the last byte counts the tagged fields
	b := kbin.Reader{Src: rest}
	count, number := b.Uvarint(), b.Uvarint()
	value = b.Span(int(b.Uvarint()))
	return value, same && b.Ok() && count == 1 && number == tag
}

// park calls Wait, then Consumed. A waiting request must hold none of the request
// budget, or a few waiters could block all clients.
func (r *Request) park(n int) bool {
	r.usage.stop()
	if r.Wait != nil && !r.Wait(n) {
		return false
	}
	if r.Consumed != nil {
		r.Consumed()
	}
	return true
}

// Anonymous is the principal of a listener without authentication.
const Anonymous = security.Anonymous

// Session is the server's state for one connection. Handlers access it only during a
// request. A connection handles one request at a time.
type Session struct {
	// ConnectionID has Kafka's format: local address:port-remote address:port-n. The
	// number n is unique within the node.
	ConnectionID string
	// Peer is the remote address.
	Peer netip.AddrPort
	// evictedTurn is step 4 of evictedReads.
	evictedTurn *fetchKey
	// ActingAs replaces the principal of the connection, if it is not empty (ActAs).
	ActingAs string
	// Groups are those of the principal in force.
	Groups acl.Groups
	// charged replaces it only in quotas (ChargeTo).
	charged string
	// Controller is true for a connection to a controller listener.
	Controller bool
	// voter is the sender of the connection's raft messages, nil for none.
	voter *raft.ReplicaKey
	// ClientSoftwareName and ClientSoftwareVersion come from ApiVersions (KIP-511). They
	// are "unknown" until then.
	ClientSoftwareName, ClientSoftwareVersion string
	// fetchThrottled tells that the connection was muted after its last fetch.
	fetchThrottled bool
	payer          *quota.Payer // nil until a request is charged
	drawn          uint64       // see Request.weight
	decided        acl.Memo
	// client caches the result of Request.client.
	client  string
	refused refusedBatches
	space   knownSpace
	// Observed maintains sender and activity.
	sender   sending
	activity activity.Conn

	follower *followerFetch // nil until a follower fetches
}

// ClientHost returns the peer's address with a leading slash, as in Kafka's responses.
func (s *Session) ClientHost() string { return "/" + s.Peer.Addr().Unmap().String() }

// IsFollower reports whether a follower has fetched on the connection.
func (s *Session) IsFollower() bool { return s.follower != nil }
