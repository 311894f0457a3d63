package api

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/activity"
	"ottla/internal/config"
	"ottla/internal/facts"
	"ottla/internal/protocol"
	"ottla/internal/topicrule"
)

// Observed returns a copy of table whose handlers tell Handler.Activity what clients do, and count the error codes of
// their responses. Produce and Fetch have no kmsg.Response, so they report their partitions themselves.
func Observed(table []Endpoint) []Endpoint {
	table = slices.Clone(table)
	for i := range table {
		if e := &table[i]; e.Key < protocol.FlushReport {
			e.Handle = observing(e.Handle)
		}
	}
	return table
}

func observing(handle Handle) Handle {
	return func(h *Handler, ctx context.Context, r *Request) (reply Reply, err error) {
		if kmsg.Key(r.Header.Key) != kmsg.ApiVersions { // it comes before the login, and names the software
			h.identifySender(r)
			r.Session.activity.Request(r.Received)
		}
		reply, err = handle(h, ctx, r)
		if r.Mute > 0 {
			r.Session.activity.Throttled(r.Mute)
		}
		if r.response != nil {
			h.observeErrors(r)
			h.observeChanges(r)
			r.decoded, r.response = nil, nil // an idle connection must not hold them
		}
		return reply, err
	}
}

// sending is who has sent the last request of a connection.
type sending struct {
	facts.Client
	// application is false for the nodes of the cluster.
	application bool
}

// maxClientID is the number of bytes by which clients are told apart.
const maxClientID = 256

// identifySender notices the first request of a connection, and one with another user or client id.
func (h *Handler) identifySender(r *Request) {
	s, id := r.Session, r.Header.ClientID[:min(len(r.Header.ClientID), maxClientID)]
	if s.sender.User == r.Principal && s.sender.ID == id && s.sender.Address != "" {
		return
	}
	s.sender = sending{
		Client:      facts.Client{User: r.Principal, ID: strings.Clone(id), Address: s.Peer.Addr().Unmap().String()},
		application: !s.Controller && r.Principal != acl.Internal && !h.fromBroker(r),
	}
	if s.ClientSoftwareName != "unknown" {
		s.sender.Software = s.ClientSoftwareName + " " + s.ClientSoftwareVersion
	}
	if s.sender.application {
		s.activity.Identify(h.Activity, s.sender.Client, r.Received)
	} else {
		s.activity.Close()
	}
}

// record keeps an event that the sender of a request has caused.
func (h *Handler) record(r *Request, of activity.Resource, e facts.Event) {
	if r.Session.sender.application {
		e.Client = r.Session.sender.Client
		h.Activity.Record(of, e)
	}
}

// Rejected notes why the server closes a connection. r needs no body, and its principal is empty before a login.
func (h *Handler) Rejected(r *Request, reason string) {
	if h == nil || h.Activity == nil {
		return
	}
	h.identifySender(r)
	conn := &r.Session.activity
	conn.Request(r.Received)
	conn.Refused(facts.Refusal{Detail: reason})
	if e := find(r.Header.Key); e != nil && r.Header.Version < e.Min {
		conn.TooOld(fmt.Sprintf("%s v%d", e.Name, r.Header.Version))
	}
}

// Close tells that the connection has ended.
func (s *Session) Close() { s.activity.Close() }

// denied keeps a denial for its user to see.
func (h *Handler) denied(r *Request, op acl.Operation, t acl.ResourceType, name string) {
	if r.denials == maxRefusals {
		return
	}
	r.denials++
	who := r.Session.sender.Client
	if r.forwarded {
		who = facts.Client{User: r.Principal, ID: r.Header.ClientID, Address: r.Session.Peer.Addr().String()}
	}
	h.Activity.Record(activity.User(r.Principal), facts.Event{
		Kind: facts.Denied, Client: who, Request: protocol.APIName(r.Header.Key),
		Right: facts.Right{Operation: op.String(), ResourceType: t.String(), Resource: h.knownName(r, t, name)},
	})
}

// knownName returns the name of a resource if the sender knows it or may know it, and otherwise nothing. A request can
// name a topic by its id, or reach one through a config. The denial must not give that topic's name away.
func (h *Handler) knownName(r *Request, t acl.ResourceType, name string) string {
	if t == acl.Group || t == acl.TransactionalID || t == acl.Cluster || t == acl.Topic && r.namesTopics() || h.probes(r, acl.Describe, t, name) {
		return name
	}
	return ""
}

// namesTopics reports whether it is certain that the sender has named each topic whose rights are checked.
func (r *Request) namesTopics() bool {
	switch req := r.decoded.(type) {
	case *kmsg.MetadataRequest:
		return !r.topicsByID
	case *kmsg.DescribeTopicPartitionsRequest:
		return len(req.Topics) > 0
	case *kmsg.ListOffsetsRequest, *kmsg.DescribeConfigsRequest, *kmsg.DeleteRecordsRequest, *kmsg.CreateTopicsRequest:
		return true
	}
	key := kmsg.Key(r.Header.Key)
	return (key == kmsg.Produce || key == kmsg.Fetch) && r.Header.Version < 13
}

// observeChanges records the changes that a response confirms. The broker that the client talks to does so, and not
// the controller, because clients cannot ask a dedicated controller.
func (h *Handler) observeChanges(r *Request) {
	switch resp := r.response.(type) {
	case *kmsg.CreateTopicsResponse:
		if req, ok := r.decoded.(*kmsg.CreateTopicsRequest); ok && !req.ValidateOnly {
			h.recordCreated(r, facts.TopicCreated, resp)
		}
	case *kmsg.CreatePartitionsResponse:
		if req, ok := r.decoded.(*kmsg.CreatePartitionsRequest); ok && !req.ValidateOnly {
			h.recordExtended(r, req, resp)
		}
	case *kmsg.DeleteTopicsResponse:
		for _, t := range resp.Topics {
			if t.ErrorCode == 0 {
				h.record(r, activity.Topic(deref(t.Topic)), facts.Event{Kind: facts.TopicDeleted})
			}
		}
	case *kmsg.IncrementalAlterConfigsResponse, *kmsg.AlterConfigsResponse:
		h.recordUnprotected(r)
	case *kmsg.DeleteGroupsResponse:
		for _, g := range resp.Groups {
			if g.ErrorCode == 0 {
				h.record(r, activity.Group(g.Group), facts.Event{Kind: facts.GroupDeleted})
			}
		}
	case *kmsg.AlterShareGroupOffsetsResponse:
		if req, ok := r.decoded.(*kmsg.AlterShareGroupOffsetsRequest); ok && !hasErrors(resp) {
			h.recordShareReset(r, req)
		}
	case *kmsg.InitProducerIDResponse:
		// A producer that sends its id only raises its own epoch.
		if req, ok := r.decoded.(*kmsg.InitProducerIDRequest); ok && resp.ErrorCode == 0 && req.TransactionalID != nil && req.ProducerID < 0 {
			detail := fmt.Sprintf("it has the producer id %d and the epoch %d", resp.ProducerID, resp.ProducerEpoch)
			h.record(r, activity.Transaction(*req.TransactionalID), facts.Event{Kind: facts.ProducerStarted, Detail: detail})
		}
	}
}

func (h *Handler) recordCreated(r *Request, kind facts.Kind, resp *kmsg.CreateTopicsResponse) {
	for _, t := range resp.Topics {
		if t.ErrorCode == 0 {
			h.record(r, activity.Topic(t.Topic), facts.Event{Kind: kind})
		}
	}
}

func (h *Handler) recordExtended(r *Request, req *kmsg.CreatePartitionsRequest, resp *kmsg.CreatePartitionsResponse) {
	counts := map[string]int32{}
	for _, t := range req.Topics {
		counts[t.Topic] = t.Count
	}
	for _, t := range resp.Topics {
		if t.ErrorCode == 0 {
			h.record(r, activity.Topic(t.Topic), facts.Event{Kind: facts.PartitionsAdded, Detail: fmt.Sprintf("it has %d partitions now", counts[t.Topic])})
		}
	}
}

// recordUnprotected records the topics whose protection a request has turned off.
func (h *Handler) recordUnprotected(r *Request) {
	off := map[string]bool{}
	asked := func(kind kmsg.ConfigResourceType, topic, name string, value *string) {
		if kind == kmsg.ConfigResourceTypeTopic && name == config.TopicProtected && value != nil {
			off[topic] = !topicrule.IsProtected(map[string]string{name: *value})
		}
	}
	answered := func(kind kmsg.ConfigResourceType, topic string, code int16) {
		if kind == kmsg.ConfigResourceTypeTopic && off[topic] && code == 0 {
			h.record(r, activity.Topic(topic), facts.Event{Kind: facts.ProtectionRemoved})
		}
	}
	if req, ok := r.decoded.(*kmsg.IncrementalAlterConfigsRequest); ok && !req.ValidateOnly {
		for _, at := range req.Resources {
			for _, c := range at.Configs {
				asked(at.ResourceType, at.ResourceName, c.Name, c.Value)
			}
		}
		for _, at := range r.response.(*kmsg.IncrementalAlterConfigsResponse).Resources {
			answered(at.ResourceType, at.ResourceName, at.ErrorCode)
		}
	}
	if req, ok := r.decoded.(*kmsg.AlterConfigsRequest); ok && !req.ValidateOnly {
		for _, at := range req.Resources {
			for _, c := range at.Configs {
				asked(at.ResourceType, at.ResourceName, c.Name, c.Value)
			}
		}
		for _, at := range r.response.(*kmsg.AlterConfigsResponse).Resources {
			answered(at.ResourceType, at.ResourceName, at.ErrorCode)
		}
	}
}

func hasErrors(resp kmsg.Response) (found bool) {
	protocol.EachError(resp, func(protocol.Code, string) { found = true })
	return found
}

// recordShareReset leaves out the former start offsets, which only the share coordinators know.
func (h *Handler) recordShareReset(r *Request, req *kmsg.AlterShareGroupOffsetsRequest) {
	for _, t := range req.Topics {
		if len(t.Partitions) > 0 {
			moved := facts.Offsets{Topic: t.Topic, Partition: t.Partitions[0].Partition, From: -1, To: t.Partitions[0].StartOffset, Partitions: len(t.Partitions)}
			h.record(r, activity.Group(req.GroupID), facts.Event{Kind: facts.OffsetsReset, Offsets: moved})
		}
	}
}
