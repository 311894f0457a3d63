package api

import (
	"context"
	"reflect"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// Rights are what a principal needs for an API: the last column of the Table.
// Without an authorizer they cost nothing.
//
//  1. A right on the cluster is checked before the request is decoded.
//  2. The checks see the decoded request, in order. A check refuses the whole
//     request, or removes the items that the principal may not touch.
//  3. The handler answers what is left. It never sees a forbidden name, so it
//     cannot tell whether that exists.
//  4. The checks amend the response. They add an error for each removed item, and
//     they remove what the principal may not see.
//
// Rejected: checks inside each handler. A forgotten or late check is the most
// common security bug of Kafka-compatible brokers.
type Rights struct {
	cluster acl.Operation // 0: none
	checks  []check
}

// check is one step of Rights. Its error is the answer to the whole request.
type check func(*guard) error

var (
	// anybody may use the API after authentication.
	anybody = Rights{}
	// inHandler marks the APIs whose handler calls Handler.allows itself, because
	// it parses by hand or finds the names in a session or in the metadata.
	inHandler = Rights{}
)

// onCluster requires an operation on the cluster. It works with every Handle.
func onCluster(op acl.Operation) Rights { return Rights{cluster: op} }

// needs requires checks. The service must be plain, describes or waits.
func needs(checks ...check) Rights { return Rights{checks: checks} }

// enforce returns a Handle that requires the rights.
func (rights Rights) enforce(handle Handle) Handle {
	if rights.cluster == 0 && rights.checks == nil {
		return handle
	}
	return func(h *Handler, ctx context.Context, r *Request) (Reply, error) {
		if rights.cluster != 0 && !h.allows(r, rights.cluster, acl.Cluster, acl.ClusterName) {
			return Refuse(r, protocol.ClusterAuthorizationFailed)
		}
		r.checks = rights.checks
		return handle(h, ctx, r)
	}
}

// authorized calls handle between the checks of the request (steps 2 to 4 of
// Rights).
func authorized[R kmsg.Request](ctx context.Context, h *Handler, r *Request, req R, handle answer[R]) (kmsg.Response, error) {
	checks := r.checks
	if r.checks = nil; checks == nil || h.Authorizer == nil {
		return handle(h, ctx, r, req)
	}
	g := &guard{h: h, r: r, req: req}
	for _, check := range checks {
		if reason := check(g); reason != nil {
			return g.refusal(reason), r.Meter.Err()
		}
	}
	resp, err := handle(h, ctx, r, req)
	if err != nil {
		return nil, err
	}
	for _, amend := range g.amends {
		amend(resp)
	}
	return resp, nil
}

// auditForwarded runs the checks of a request that a dedicated controller will decide,
// only for ottla.audit.topic. Such a controller cannot write to a topic.
func (h *Handler) auditForwarded(r *Request) {
	if h.Authorizer == nil || h.Static.ControllerRole || h.Static.Security.AuditTopic == "" {
		return
	}
	nothing := whole(Plain, func(_ *Handler, _ context.Context, _ *Request, req kmsg.Request) (kmsg.Response, error) {
		return req.ResponseKind(), nil
	})
	_, _ = find(r.Header.Key).Rights.enforce(nothing)(h, context.Background(), r) // the controller's answer counts
}

// caller is the sender of the request, as the authorizer knows it.
func (r *Request) caller() acl.Caller {
	return acl.Caller{Principal: r.Principal, Groups: r.Session.Groups, Host: r.Session.Peer.Addr(), Request: protocol.APIName(r.Header.Key)}
}

// allows decides an operation that the request asks for. The audit log gets the
// decision.
func (h *Handler) allows(r *Request, op acl.Operation, t acl.ResourceType, name string) bool {
	if h.Authorizer == nil {
		return true
	}
	// Whoever may use all transactional ids could otherwise commit half a delivery.
	reserved := t == acl.TransactionalID && op == acl.Write && strings.HasPrefix(name, config.DelayTransactionalIDs)
	allowed := !reserved && h.Authorizer.Authorize(r.caller(), op, t, name)
	if !allowed {
		h.denied(r, op, t, name)
	}
	return allowed
}

// allowsRecords is allows for the topics of Produce and Fetch. Only the connection's
// goroutine may call it.
func (h *Handler) allowsRecords(r *Request, op acl.Operation, topic string) bool {
	if h.Authorizer == nil {
		return true
	}
	caller := r.caller()
	allowed := h.Authorizer.AuthorizeWith(&r.Session.decided, &caller, op, acl.Topic, topic)
	if !allowed {
		h.denied(r, op, acl.Topic, topic)
	}
	return allowed
}

// probes is allows without the audit log, for filtering a list.
func (h *Handler) probes(r *Request, op acl.Operation, t acl.ResourceType, name string) bool {
	return h.Authorizer == nil || h.Authorizer.Probe(r.caller(), op, t, name)
}

// overrides checks a right on the cluster that has an alternative. The audit log
// gets it only if it is granted.
func (h *Handler) overrides(r *Request, op acl.Operation) bool {
	return h.probes(r, op, acl.Cluster, acl.ClusterName) && h.allows(r, op, acl.Cluster, acl.ClusterName)
}

// mayCreate reports whether the sender may create a topic.
func (h *Handler) mayCreate(r *Request, topic string) bool {
	return h.overrides(r, acl.Create) || h.allows(r, acl.Create, acl.Topic, topic)
}

// guard is one request while its checks run.
type guard struct {
	h      *Handler
	r      *Request
	req    kmsg.Request
	amends []func(kmsg.Response)
	// instead is the response to a refused request, if a check has built its own.
	instead kmsg.Response
}

// typed makes a check of a function for one type of request.
func typed[R kmsg.Request](f func(*guard, R) error) check {
	return func(g *guard) error { return f(g, g.req.(R)) }
}

// amend registers a change of the handler's response.
func amend[R kmsg.Response](g *guard, change func(R)) {
	g.amends = append(g.amends, func(resp kmsg.Response) { change(resp.(R)) })
}

func (g *guard) refusal(reason error) kmsg.Response {
	if g.instead != nil {
		return g.instead
	}
	return refusal(g.r.Meter, g.req, reason)
}

// denials are the error codes by resource type.
var denials = [...]protocol.Code{
	acl.Topic:           protocol.TopicAuthorizationFailed,
	acl.Group:           protocol.GroupAuthorizationFailed,
	acl.Cluster:         protocol.ClusterAuthorizationFailed,
	acl.TransactionalID: protocol.TransactionalIDAuthorizationFailed,
	acl.DelegationToken: protocol.DelegationTokenAuthorizationFailed,
	acl.User:            protocol.DelegationTokenAuthorizationFailed,
}

// require returns the error code of a denied operation.
func (g *guard) require(op acl.Operation, t acl.ResourceType, name string) error {
	if g.h.allows(g.r, op, t, name) {
		return nil
	}
	return denials[t]
}

// hides reports whether the sender may not know of a resource.
func (g *guard) hides(t acl.ResourceType, name string) bool {
	return !g.h.probes(g.r, acl.Describe, t, name)
}

// requireTopic is require for an item that names a topic, by id or by name. An
// unknown id is refused here: it could be known when the handler looks it up.
func (g *guard) requireTopic(op acl.Operation, item reflect.Value) error {
	name, known := g.topicOf(item)
	if !known {
		return protocol.UnknownTopicID
	}
	return g.require(op, acl.Topic, name)
}

func (g *guard) topicOf(item reflect.Value) (name string, known bool) {
	if item.Kind() == reflect.String {
		return item.String(), true
	}
	id := item.FieldByName("TopicID")
	if !id.IsValid() || id.IsZero() {
		return textOf(item, "Topic"), true
	}
	t := g.h.Controller.Image().TopicByID(metadata.UUID(id.Bytes()))
	if t == nil {
		return "", false
	}
	return t.Name, true
}

// each judges the items of a list of the request. It moves the refused ones to a
// list of the response. Both lists are given by the names of their fields.
func (g *guard) each(asked, answered string, judge func(item reflect.Value) error) {
	if refused := sift(g.r.Meter, fieldsOf(g.req).FieldByName(asked), judge); len(refused) > 0 {
		amend(g, func(resp kmsg.Response) { refused.appendTo(g.r.Meter, fieldsOf(resp).FieldByName(answered)) })
	}
}

// onGroup requires an operation on the group of the request.
func onGroup(op acl.Operation) check {
	return func(g *guard) error { return g.require(op, acl.Group, groupOf(fieldsOf(g.req))) }
}

// onTransactionalID requires an operation on the transactional id of the request.
func onTransactionalID(op acl.Operation) check {
	return func(g *guard) error {
		return g.require(op, acl.TransactionalID, textOf(fieldsOf(g.req), "TransactionalID"))
	}
}

// eachTopic requires an operation on each of the request's Topics.
func eachTopic(op acl.Operation) check {
	return func(g *guard) error {
		g.each("Topics", "Topics", func(item reflect.Value) error { return g.requireTopic(op, item) })
		return nil
	}
}

// eachGroup requires an operation on each of the request's groups.
func eachGroup(op acl.Operation) check {
	return func(g *guard) error {
		asked := "Groups"
		if !fieldsOf(g.req).FieldByName(asked).IsValid() {
			asked = "GroupIDs"
		}
		g.each(asked, "Groups", func(item reflect.Value) error { return g.require(op, acl.Group, groupOf(item)) })
		return nil
	}
}

// clusterOr requires an operation on the cluster, or else a check.
func clusterOr(op acl.Operation, otherwise check) check {
	return func(g *guard) error {
		if g.h.overrides(g.r, op) {
			return nil
		}
		return otherwise(g)
	}
}

// clusterAction requires the right of the cluster's own nodes.
func clusterAction(g *guard) error { return g.require(acl.ClusterAction, acl.Cluster, acl.ClusterName) }
