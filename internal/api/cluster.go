package api

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/protocol"
	"ottla/internal/raft"
)

// Cluster is how handlers reach the active controller.
type Cluster interface {
	// ToController calls try until it returns true, or until ctx is done; then the
	// error is REQUEST_TIMED_OUT. try gets the active controller, nil for this node.
	// A request to it ends when the controller changes.
	ToController(ctx context.Context, try func(context.Context, kmsg.Requestor) bool) error
	// Published waits until this node has acted on the metadata up to an offset, or
	// until ctx is done.
	Published(ctx context.Context, offset int64)
}

// Served returns the rows of the Table as a node serves them: with forwarding, and
// with the private requests of nodes.
//
// A controller listener opens before the node has its metadata log. Until ready is
// closed it answers only handshakes and what a login needs. Other requests wait.
// Envelopes, and all but super users, wait until current is closed: they have no rights
// before, and a refusal would end a broker of Apache Kafka.
func Served(ready, current <-chan struct{}) []Endpoint {
	table := slices.Clone(Table())
	for i := range table {
		e := &table[i]
		if slices.Contains(forwarded, kmsg.Key(e.Key)) {
			e.Handle = forwarding(e.Handle)
		}
		switch key := kmsg.Key(e.Key); {
		case key == kmsg.Envelope:
			e.Handle = byListener(current, current, e.Handle, e.Handle)
		case key == kmsg.Fetch:
			e.Handle = byListener(ready, current, e.Handle, nodesOnly.enforce(whole(Plain, (*Handler).fetchMetadata)))
		case e.Listeners&OnController != 0 && key != kmsg.ApiVersions && key != kmsg.SASLHandshake && key != kmsg.SASLAuthenticate:
			e.Handle = byListener(ready, current, e.Handle, e.Handle)
		}
	}
	private := func(key int16, on Listeners, maxFrame int32, handle Handle) Endpoint {
		return Endpoint{Key: key, Name: protocol.APIName(key), Listeners: on, MaxFrame: maxFrame, Service: Service{Plain, handle}}
	}
	flushReport := private(protocol.FlushReport, OnBroker, listFrame, (*Handler).flushReport)
	flushReport.Kind = Pipelined // it must pass the fetch that waits
	return append(table, flushReport,
		private(protocol.ServiceRequest, OnBroker|OnController, listFrame, byListener(ready, current, (*Handler).opaque, (*Handler).opaque)),
		private(protocol.TierRequest, OnBroker, listFrame, (*Handler).opaque),
		private(protocol.BackupRequest, OnBroker|OnController, listFrame, byListener(ready, current, (*Handler).opaque, (*Handler).opaque)),
		private(protocol.QuorumHandshake, OnController, handshakeFrame, nodesOnly.enforce((*Handler).quorumHandshake)),
		private(protocol.QuorumMessage, OnController, raft.MaxBatchBytes+smallFrame, (*Handler).quorumMessage))
}

var nodesOnly = onCluster(acl.ClusterAction)

// handshakeFrame is the cap of a handshake, which has two ids and a few addresses.
const handshakeFrame = 8 << 10

// startWait bounds how long a request waits for the start. Its sender may have left long ago.
const startWait = 30 * time.Second

func byListener(ready, current <-chan struct{}, broker, controller Handle) Handle {
	return func(h *Handler, ctx context.Context, r *Request) (Reply, error) {
		if !r.Session.Controller {
			return broker(h, ctx, r)
		}
		started := ready
		if h.Authorizer != nil && !h.Authorizer.IsSuperUser(r.Principal) {
			started = current
		}
		if err := awaitStart(ctx, started); err != nil {
			return Reply{}, err
		}
		return controller(h, ctx, r)
	}
}

func awaitStart(ctx context.Context, started <-chan struct{}) error {
	select {
	case <-started:
		return nil // without a timer
	default:
	}
	select {
	case <-started:
		return nil
	case <-time.After(startWait):
		return errors.New("the controller has not started yet")
	case <-ctx.Done():
		return ctx.Err()
	}
}

// fetchMetadata answers Fetch on a controller listener: an observer copies the
// metadata log.
func (h *Handler) fetchMetadata(ctx context.Context, r *Request, req *kmsg.FetchRequest) (kmsg.Response, error) {
	if r.Consumed != nil { // it holds a part of the budget, so it may not wait
		req.MaxWaitMillis = 0
	}
	return h.Transport.Fetch(ctx, req)
}

func (h *Handler) quorumHandshake(ctx context.Context, r *Request) (Reply, error) {
	answer, from, err := h.Transport.AnswerHandshake(ctx, r.Body)
	r.Session.voter = from
	return verbatim(answer), err
}

// quorumMessage takes a raft message. The rights were checked with the handshake.
func (h *Handler) quorumMessage(ctx context.Context, r *Request) (Reply, error) {
	if r.Session.voter == nil {
		return Reply{}, errors.New("a raft message without an accepted handshake")
	}
	answer, err := h.Transport.Receive(ctx, *r.Session.voter, r.Body)
	if answer {
		return verbatim(nil), err
	}
	return Reply{None: true}, err
}

// opaque passes the body of a private request to its service.
func (h *Handler) opaque(ctx context.Context, r *Request) (Reply, error) {
	result := func(body []byte, err error) (Reply, error) {
		return verbatim(protocol.AppendResult(nil, body, err)), nil
	}
	if !h.allows(r, acl.ClusterAction, acl.Cluster, acl.ClusterName) {
		return result(nil, protocol.ClusterAuthorizationFailed)
	}
	body := bytes.Clone(r.Body)
	if !r.park(len(body)) {
		return result(nil, protocol.Errorf(protocol.RequestTimedOut, "too many requests wait on broker %d", h.Static.NodeID))
	}
	return result(h.Services.Answer(ctx, r.Header.Key, r.Session.Controller, body))
}

// verbatim is the reply that sends an encoded body.
func verbatim(body []byte) Reply {
	return Reply{Repeatable: true, Encode: func(dst []byte) (Payload, error) { return Payload{Bytes: append(dst, body...)}, nil }}
}
