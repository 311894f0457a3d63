package api

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/protocol"
	"ottla/internal/txn"
)

// WithUnstable returns the table with the versions of unstable.api.versions.enable, if enabled.
// Kafka 4.4.0 has one: InitProducerId 6.
func WithUnstable(table []Endpoint, enabled bool) []Endpoint {
	if !enabled {
		return table
	}
	table = slices.Clone(table)
	e := &table[slices.IndexFunc(table, func(e Endpoint) bool { return e.Key == kmsg.InitProducerID.Int16() })]
	stable, unstable := e.Handle, initProducerIDRights.enforce((*Handler).initTwoPhase)
	e.Max = twoPhaseVersion
	e.Handle = func(h *Handler, ctx context.Context, r *Request) (Reply, error) {
		if r.Header.Version == twoPhaseVersion {
			return unstable(h, ctx, r)
		}
		return stable(h, ctx, r)
	}
	return table
}

const twoPhaseVersion = 6

// initTwoPhase answers InitProducerId 6 (KIP-939), which kmsg does not have. Like Kafka 4.4.0, it
// cannot keep a prepared transaction for a new instance of the producer.
func (h *Handler) initTwoPhase(ctx context.Context, r *Request) (Reply, error) {
	b := kbin.Reader{Src: r.Body}
	req := &kmsg.InitProducerIDRequest{
		Version: twoPhaseVersion, TransactionalID: b.CompactNullableString(), TransactionTimeoutMillis: b.Int32(),
		ProducerID: b.Int64(), ProducerEpoch: b.Int16(),
	}
	twoPhase, keepPrepared := b.Bool(), b.Bool()
	if !b.Ok() {
		return Reply{}, fmt.Errorf("%w: body of InitProducerId %d", protocol.ErrMalformed, twoPhaseVersion)
	}
	resp, err := authorized(ctx, h, r, req, func(h *Handler, ctx context.Context, r *Request, req *kmsg.InitProducerIDRequest) (kmsg.Response, error) {
		switch id := req.TransactionalID; {
		case id != nil && twoPhase && !h.allows(r, acl.TwoPhaseCommit, acl.TransactionalID, *id):
			return refusal(r.Meter, req, protocol.TransactionalIDAuthorizationFailed), nil
		case id != nil && keepPrepared:
			return refusal(r.Meter, req, protocol.UnsupportedVersion), nil
		}
		return h.initProducer(ctx, req, twoPhase), nil
	})
	if err != nil {
		return Reply{}, err
	}
	resp.SetVersion(0) // the same fields, without tagged ones
	return Reply{Encode: func(dst []byte) (Payload, error) {
		ongoing := txn.NoProducer
		dst = kbin.AppendInt16(kbin.AppendInt64(resp.AppendTo(dst), ongoing.ID), ongoing.Epoch)
		return Payload{Bytes: append(dst, 0)}, nil
	}}, nil
}
