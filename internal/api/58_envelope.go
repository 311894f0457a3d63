package api

import (
	"cmp"
	"context"
	"net/netip"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/protocol"
)

// envelope answers Envelope, version 0 (KIP-590): it handles a request that a broker
// has forwarded, with the rights of that broker's client. See Handler.forward.
//
// ClusterAction on the cluster.
func (h *Handler) envelope(ctx context.Context, r *Request, req *kmsg.EnvelopeRequest) (kmsg.Response, error) {
	resp := kmsg.NewPtrEnvelopeResponse()
	var failed protocol.Code
	resp.ResponseData, failed = h.handleInner(ctx, r, req)
	resp.ErrorCode = int16(failed)
	setInt64Tag(&resp.UnknownTags, clockTag, h.Now().UnixMilli())
	setInt64Tag(&resp.UnknownTags, offsetTag, h.Controller.Image().Offset)
	return resp, nil
}

// handleInner returns header and body of the response to the request in an envelope.
func (h *Handler) handleInner(ctx context.Context, r *Request, req *kmsg.EnvelopeRequest) ([]byte, protocol.Code) {
	inner, failed := unwrap(r, req)
	if failed != protocol.None {
		return nil, failed
	}
	inner.forwarded = true
	key, version := inner.Header.Key, inner.Header.Version
	e := find(key)
	switch {
	case e == nil || len(inner.Body) > int(e.MaxFrame),
		!slices.Contains(forwarded, kmsg.Key(key)) && !slices.Contains(partlyForwarded, kmsg.Key(key)):
		return nil, protocol.InvalidRequest
	case !e.Serves(version):
		return nil, protocol.UnsupportedVersion
	}
	if latest, ok := latestArrival(r.Body); ok && r.Received.UnixMilli() > latest {
		return nil, protocol.NotController // a broker that still waits sends it again
	}
	if len(inner.Body) > smallEnvelope {
		h.largeEnvelope.Lock()
		defer h.largeEnvelope.Unlock()
	}
	var reply Reply
	var err error
	if !h.runActive(ctx, key, func(ctx context.Context) { reply, err = e.Handle(h, ctx, inner) }) {
		return nil, protocol.NotController
	}
	var payload Payload
	if err == nil {
		payload, err = reply.Encode(protocol.AppendResponseHeader(nil, key, version, inner.Header.CorrelationID))
	}
	if cause := cmp.Or(err, inner.unexpected); cause != nil {
		h.forwardedFailed(inner, cause)
	}
	if err != nil {
		return nil, protocol.InvalidRequest
	}
	return payload.Bytes, protocol.None
}

// smallEnvelope is the size in bytes above which envelopes are handled one at a time.
// The server's budget does not cover the decoding of the inner request.
const smallEnvelope = 64 << 10

// unwrap returns the request in an envelope as its client has sent it.
func unwrap(outer *Request, req *kmsg.EnvelopeRequest) (*Request, protocol.Code) {
	header, body, err := protocol.ParseRequestHeader(req.RequestData)
	host, ok := netip.AddrFromSlice(req.ClientHostAddress)
	if err != nil || !ok && len(req.ClientHostAddress) > 0 {
		return nil, protocol.InvalidRequest
	}
	data := kbin.Reader{Src: req.RequestPrincipal} // DefaultPrincipalData
	version, principal, name, byToken := data.Int16(), data.CompactString(), data.CompactString(), data.Bool()
	var groups acl.Groups
	if len(data.Src) > 0 && data.Uvarint() > 0 && data.Uvarint() == groupsTag {
		groups = acl.Groups(data.Span(int(data.Uvarint())))
	}
	if !data.Ok() || version != 0 {
		return nil, protocol.PrincipalDeserializationFailure
	}
	session := *outer.Session
	session.Peer, session.Groups = netip.AddrPortFrom(host.Unmap(), 0), groups
	return &Request{
		Header: header, Body: body, Listener: outer.Listener, Principal: principal + ":" + name, ByToken: byToken,
		Received: outer.Received, Session: &session, Meter: outer.Meter,
	}, protocol.None
}

// latestArrival reads clockTag from the body of an envelope. protocol.Decode drops
// the tagged fields that Kafka does not have.
func latestArrival(body []byte) (ms int64, found bool) {
	r := kbin.Reader{Src: body}
	for range 3 {
		r.CompactNullableBytes()
	}
	tags, tag, size, ms := r.Uvarint(), r.Uvarint(), r.Uvarint(), r.Int64()
	return ms, r.Ok() && tags > 0 && tag == clockTag && size == 8
}
