package api

import (
	"context"
	"encoding/binary"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/controller"
	"ottla/internal/protocol"
)

// forwarded lists the APIs whose handler runs on the active controller, whichever
// broker gets the request.
var forwarded = []kmsg.Key{
	kmsg.CreateTopics, kmsg.DeleteTopics, kmsg.CreateACLs, kmsg.DeleteACLs, kmsg.CreatePartitions,
	kmsg.CreateDelegationToken, kmsg.RenewDelegationToken, kmsg.ExpireDelegationToken, kmsg.ElectLeaders,
	kmsg.AlterPartitionAssignments, kmsg.AlterClientQuotas, kmsg.AlterUserSCRAMCredentials, kmsg.DescribeQuorum,
	kmsg.UpdateFeatures, kmsg.UnregisterBroker, kmsg.AddRaftVoter, kmsg.RemoveRaftVoter, kmsg.UnregisterController,
}

// partlyForwarded lists the APIs whose handler forwards a part of the request, by decide.
var partlyForwarded = []kmsg.Key{kmsg.AlterConfigs, kmsg.IncrementalAlterConfigs}

// Ottla's tagged fields of Envelope, each an int64. Kafka ignores them.
const (
	// clockTag is a time of the controller's clock in ms: the current one in a
	// response, the latest arrival in a request.
	clockTag = 10_000 + iota
	// offsetTag is the controller's metadata offset after the request.
	offsetTag
)

// groupsTag is Ottla's tagged field of a forwarded principal: its acl.Groups.
const groupsTag = 10_000

// catchUpTimeout bounds how long a reply waits until this broker knows the change.
const catchUpTimeout = 5 * time.Second

// forwarding returns a Handle that runs local on the active controller.
func forwarding(local Handle) Handle {
	return func(h *Handler, ctx context.Context, r *Request) (reply Reply, err error) {
		if r.Header.Version > h.forwardable(r.Header.Key, r.Header.Version) {
			return Reply{}, errControllerVersion
		}
		h.auditForwarded(r)
		if err := h.checkGroupACLs(r); err != nil {
			return Refuse(r, err)
		}
		answer, failed := h.forward(ctx, r, r.Body, func(ctx context.Context) { reply, err = local(h, ctx, r) })
		switch {
		case failed != nil:
			return Refuse(r, failed)
		case answer != nil:
			r.muteFor(answer)
			r.noteAnswer(answer)
			return verbatim(answer), nil
		}
		return reply, err
	}
}

// noteAnswer decodes the controller's response for Observed. The client gets its bytes in any case.
func (r *Request) noteAnswer(answer []byte) {
	if resp := r.decoded.ResponseKind(); resp.ReadFrom(answer) == nil {
		r.response = resp
	}
}

// checkGroupACLs refuses all ACLs of a request if one is for a group, and some node would ignore it.
// The controller checks that too, unless it is that node.
func (h *Handler) checkGroupACLs(r *Request) error {
	if kmsg.Key(r.Header.Key) != kmsg.CreateACLs || h.Authorizer == nil || !h.probes(r, acl.Alter, acl.Cluster, acl.ClusterName) {
		return nil
	}
	refused := h.Controller.CheckGroup(acl.Binding{Principal: acl.GroupType})
	if refused == nil {
		return nil
	}
	req, err := protocol.Decode(r.Header.Key, r.Header.Version, r.Body)
	forGroup := func(c kmsg.CreateACLsRequestCreation) bool { return strings.HasPrefix(c.Principal, acl.GroupType) }
	if err == nil && slices.ContainsFunc(req.(*kmsg.CreateACLsRequest).Creations, forGroup) {
		return refused
	}
	return err
}

// decide is forwarding for a handler that sends only a part of its request.
func decide[Q kmsg.Request, R kmsg.Response](ctx context.Context, h *Handler, r *Request, req Q, local func(context.Context, Q) R) (resp R, err error) {
	answer, failed := h.forward(ctx, r, req.AppendTo(nil), func(ctx context.Context) { resp = local(ctx, req) })
	switch {
	case failed != nil:
		return refusal(r.Meter, req, failed).(R), nil
	case answer != nil:
		resp = req.ResponseKind().(R)
		err = resp.ReadFrom(answer)
	}
	return resp, err
}

// forward has the active controller answer a request (KIP-590). It returns the body
// of the response, or nil if local has answered.
//
//  1. If this node is the active controller, local runs.
//  2. Otherwise the request goes there in an Envelope, with the client's principal
//     and address.
//  3. If the controller changes or cannot be reached, this is repeated until the
//     request's timeout, at most request.timeout.ms. As in Kafka, a repeated request
//     may find its own change: TOPIC_ALREADY_EXISTS.
//  4. The reply waits until this broker knows the change. So a client reads its own
//     writes from the same broker.
func (h *Handler) forward(ctx context.Context, r *Request, body []byte, local func(context.Context)) (answer []byte, failed error) {
	if r.Session.Controller || h.Cluster == nil {
		local(ctx)
		return nil, nil
	}
	if h.runActive(ctx, r.Header.Key, local) {
		h.catchUp(ctx, h.Controller.Image().Offset, h.Static.Network.RequestTimeout)
		return nil, nil
	}
	req, err := protocol.Decode(r.Header.Key, r.Header.Version, body)
	if err != nil {
		return nil, err
	}
	r.decoded = req
	timeout := h.Static.Network.RequestTimeout
	if timed, ok := req.(kmsg.TimeoutRequest); ok && timed.Timeout() > 0 {
		timeout = min(timeout, time.Duration(timed.Timeout())*time.Millisecond)
	}
	within, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	envelope, offset := newEnvelope(r, req.IsFlexible(), body), int64(-1)
	err = h.Cluster.ToController(within, func(within context.Context, to kmsg.Requestor) bool {
		if to == nil {
			return h.runActive(ctx, r.Header.Key, local)
		}
		resp, err := h.sendEnvelope(within, to, envelope)
		if err != nil || protocol.Code(resp.ErrorCode) == protocol.NotController {
			return false
		}
		offset = h.decidedAt(within, to, resp)
		answer, failed = openEnvelope(r, resp)
		return true
	})
	if err != nil {
		return nil, protocol.Errorf(protocol.RequestTimedOut, "No active controller has answered within %v.", timeout)
	}
	h.catchUp(ctx, max(offset, h.Controller.Image().Offset), catchUpTimeout)
	return answer, failed
}

// runActive calls f if this node is the active controller. It returns false unless
// the node was active throughout, or may have removed itself from the voters.
func (h *Handler) runActive(ctx context.Context, key int16, f func(context.Context)) bool {
	before, active := h.Controller.Active()
	if !active || controller.Refuses(ctx, f) {
		return false
	}
	after, active := h.Controller.Active()
	return active && after == before || kmsg.Key(key) == kmsg.RemoveRaftVoter
}

func (h *Handler) catchUp(ctx context.Context, offset int64, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	h.Cluster.Published(ctx, offset)
}

// sendEnvelope sends an envelope that expires if the network holds it longer than
// controller.quorum.request.timeout.ms. Otherwise a late CreateTopics could bring
// back a topic that its client has created and deleted since. The clocks of two
// nodes may differ, so an empty envelope asks for the controller's time first.
// Kafka knows no such limit, and would log an empty envelope as an error.
func (h *Handler) sendEnvelope(ctx context.Context, to kmsg.Requestor, envelope *kmsg.EnvelopeRequest) (*kmsg.EnvelopeResponse, error) {
	if h.kafkaController() != nil {
		return envelope.RequestWith(ctx, to)
	}
	probing, cancel := context.WithTimeout(ctx, h.Static.Metadata.RequestTimeout)
	defer cancel()
	probe, err := kmsg.NewPtrEnvelopeRequest().RequestWith(probing, to)
	if err != nil {
		return nil, err
	}
	if now, ok := int64Tag(&probe.UnknownTags, clockTag); ok {
		setInt64Tag(&envelope.UnknownTags, clockTag, now+h.Static.Metadata.RequestTimeout.Milliseconds())
	}
	return envelope.RequestWith(ctx, to)
}

// decidedAt returns a metadata offset that has the change of an answered envelope, or -1.
func (h *Handler) decidedAt(ctx context.Context, to kmsg.Requestor, resp *kmsg.EnvelopeResponse) int64 {
	if offset, found := int64Tag(&resp.UnknownTags, offsetTag); found {
		return offset
	}
	end, _ := h.Transport.HighWatermark(ctx, to) // the change is made, so the client gets its answer anyway
	return end - 1
}

func newEnvelope(r *Request, flexible bool, body []byte) *kmsg.EnvelopeRequest {
	header := kbin.AppendInt16(kbin.AppendInt16(nil, r.Header.Key), r.Header.Version)
	header = kbin.AppendString(kbin.AppendInt32(header, r.Header.CorrelationID), r.Header.ClientID)
	if flexible {
		header = append(header, 0)
	}
	principal := kmsg.DefaultPrincipalData{TokenAuthenticated: r.ByToken}
	principal.Type, principal.Name, _ = strings.Cut(r.Principal, ":")
	if r.Session.Groups != "" {
		principal.UnknownTags.Set(groupsTag, []byte(r.Session.Groups))
	}
	return &kmsg.EnvelopeRequest{RequestData: slices.Concat(header, body), RequestPrincipal: principal.AppendTo(nil), ClientHostAddress: r.Session.Peer.Addr().AsSlice()}
}

// openEnvelope returns the body of the response in an envelope. An error of the
// envelope concerns this broker, so the client gets UNKNOWN_SERVER_ERROR.
func openEnvelope(r *Request, resp *kmsg.EnvelopeResponse) ([]byte, error) {
	header := len(protocol.AppendResponseHeader(nil, r.Header.Key, r.Header.Version, 0))
	if code := protocol.Code(resp.ErrorCode); code != protocol.None || len(resp.ResponseData) < header {
		return nil, protocol.Errorf(protocol.UnknownServerError, "The controller has refused the request that this broker forwarded: %v. See the controller's log.", code)
	}
	return resp.ResponseData[header:], nil
}

func setInt64Tag(tags *kmsg.Tags, tag uint32, value int64) {
	tags.Set(tag, kbin.AppendInt64(nil, value))
}

func int64Tag(tags *kmsg.Tags, tag uint32) (value int64, found bool) {
	if b, _ := protocol.Tag(tags, tag); len(b) == 8 {
		return int64(binary.BigEndian.Uint64(b)), true
	}
	return 0, false
}

// CreateTopics creates topics in the name of this node, at the active controller.
// It waits until this broker knows them, at most catchUpTimeout.
func (h *Handler) CreateTopics(ctx context.Context, req *kmsg.CreateTopicsRequest) (resp *kmsg.CreateTopicsResponse) {
	if h.Cluster == nil {
		return h.Controller.CreateTopics(ctx, req)
	}
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	err := h.Cluster.ToController(ctx, func(ctx context.Context, to kmsg.Requestor) bool {
		if to == nil {
			return h.runActive(ctx, req.Key(), func(ctx context.Context) { resp = h.Controller.CreateTopics(ctx, req) })
		}
		h.setTopicDefaults(req)
		var err error
		resp, err = req.RequestWith(ctx, to)
		return err == nil && (len(resp.Topics) == 0 || protocol.Code(resp.Topics[0].ErrorCode) != protocol.NotController)
	})
	if err != nil {
		return refusal(nil, req, err).(*kmsg.CreateTopicsResponse)
	}
	for _, t := range resp.Topics {
		exists := t.ErrorCode == 0 || protocol.Code(t.ErrorCode) == protocol.TopicAlreadyExists
		for img := h.Controller.Image(); exists && img.TopicByName(t.Topic) == nil && ctx.Err() == nil; img = h.Controller.Image() {
			h.Cluster.Published(ctx, img.Offset+1)
		}
	}
	h.Cluster.Published(ctx, h.Controller.Image().Offset)
	return resp
}

// setTopicDefaults gives the topics that this broker creates its configured size, as a Kafka
// broker does. The files of dedicated controllers often lack these keys.
func (h *Handler) setTopicDefaults(req *kmsg.CreateTopicsRequest) {
	own := h.Config().Topics
	for i := range req.Topics {
		t := &req.Topics[i]
		if t.NumPartitions == -1 && own.PartitionsSet {
			t.NumPartitions = own.Partitions
		}
		if t.ReplicationFactor == -1 && own.FactorSet {
			t.ReplicationFactor = own.ReplicationFactor
		}
	}
}
