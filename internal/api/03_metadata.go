package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/facts"
	"ottla/internal/metadata"
	"ottla/internal/meter"
	"ottla/internal/protocol"
)

// metadata answers Metadata, versions 0–13.
//
// Topics are requested by name (KIP-4) or by id (KIP-516, v12). With
// auto.create.topics.enable a missing topic is created before the response is sent, so
// the first response already has its leader. Kafka returns UNKNOWN_TOPIC_OR_PARTITION
// and lets the client retry.
//
// Describe on the topic; Create on the topic or the cluster to auto-create.
func (h *Handler) metadata(ctx context.Context, r *Request, req *kmsg.MetadataRequest) (kmsg.Response, error) {
	img := h.Controller.Image()
	resp := kmsg.NewPtrMetadataResponse()
	resp.ControllerID, resp.AuthorizedOperations = -1, noOperations
	if err := checkMetadataTopics(r.Header.Version, req.Topics); err != nil {
		r.noteCause(err)
		return failMetadata(req, resp, err), nil
	}
	req.Topics = slices.DeleteFunc(req.Topics, func(t kmsg.MetadataRequestTopic) bool { return t.Topic == nil && t.TopicID == metadata.UUID{} })
	stale := h.staleness() >= Stale
	if stale && (len(req.Topics) > 0 || wantsAllTopics(r.Header.Version, req.Topics)) {
		return nil, ErrStale
	}
	view := clusterView{img: img, listener: r.Listener, meter: r.Meter}
	resp.ClusterID = &h.ClusterID
	resp.ControllerID = view.anyBroker(h.Static.NodeID)
	if req.IncludeClusterAuthorizedOperations {
		resp.AuthorizedOperations = h.clusterOperations(r)
	}
	var denied []kmsg.MetadataResponseTopic
	if wantsAllTopics(r.Header.Version, req.Topics) {
		for t := range img.Topics() {
			if !h.probes(r, acl.Describe, acl.Topic, t.Name) {
				continue
			}
			if view.charge(t) != nil {
				break
			}
			resp.Topics = append(resp.Topics, view.topic(t, r.Header.Version))
		}
	} else {
		// Before version 4 a client cannot opt out of auto-creation.
		create := (req.AllowAutoTopicCreation || r.Header.Version < 4) && h.Config().Topics.AutoCreate
		denied = h.deniedTopics(r, req, create)
		if create {
			h.autoCreate(ctx, r, req.Topics)
			view.img = h.Controller.Image()
		}
		resp.Topics = view.topics(req.Topics, r.Header.Version)
	}
	if req.IncludeTopicAuthorizedOperations {
		for i := range resp.Topics {
			resp.Topics[i].AuthorizedOperations = h.Authorizer.Operations(r.caller(), acl.Topic, deref(resp.Topics[i].Topic))
		}
	}
	resp.Topics = append(resp.Topics, denied...)
	resp.Brokers = view.brokers(h.Static.NodeID)
	if stale && len(resp.Brokers) > 1 {
		resp.Brokers = slices.DeleteFunc(resp.Brokers, func(b kmsg.MetadataResponseBroker) bool { return b.NodeID == h.Static.NodeID })
		resp.ControllerID = resp.Brokers[0].NodeID
	}
	return resp, h.answerTags(ctx, r, req, resp)
}

// answerTags answers Ottla's own tagged fields, which come with an empty list of topics.
func (h *Handler) answerTags(ctx context.Context, r *Request, req *kmsg.MetadataRequest, resp *kmsg.MetadataResponse) error {
	if req.Topics == nil || len(req.Topics) > 0 { // the usual requests need not be encoded again
		return nil
	}
	if _, asked := r.privateTag(req, protocol.IdentityTag); asked && h.Identify != nil {
		return setJSONTag(r, &resp.UnknownTags, protocol.IdentityTag, h.Identify(r.caller()))
	}
	if _, asked := r.privateTag(req, protocol.ImageTag); asked && h.staleness() < Stale {
		return setJSONTag(r, &resp.UnknownTags, protocol.ImageTag, h.Controller.Image().Offset)
	}
	if erasure, asked := r.privateTag(req, protocol.ErasureTag); asked && h.NoteErasure != nil {
		var problem []byte
		if err := h.noteErasure(ctx, r, erasure); err != nil {
			problem = []byte(err.Error())
		}
		resp.UnknownTags.Set(protocol.ErasureTag, problem)
	}
	if query, asked := r.privateTag(req, protocol.FactsTag); asked && h.Activity != nil {
		return h.addFacts(ctx, r, query, resp)
	}
	return nil
}

// deniedTopics removes from a request the topics that the sender may not describe,
// or would create without the right. It returns their answers. These never tell the
// id of a name, or the name of an id.
func (h *Handler) deniedTopics(r *Request, req *kmsg.MetadataRequest, create bool) (denied []kmsg.MetadataResponseTopic) {
	if h.Authorizer == nil {
		return nil
	}
	view, byID := clusterView{img: h.Controller.Image()}, usesIDs(req.Topics)
	r.topicsByID = byID
	kept := req.Topics[:0]
	for _, t := range req.Topics {
		found, name, reason := view.find(t, byID), deref(t.Topic), protocol.TopicAuthorizationFailed
		if byID { // a name beside ids is neither described nor created
			if t.Topic = nil; found != nil {
				name = found.Name
			}
		}
		switch {
		case byID && t.TopicID == metadata.UUID{}:
			continue
		case byID && found == nil:
			reason = protocol.UnknownTopicID
		case !h.allows(r, acl.Describe, acl.Topic, name):
		case found != nil || !create || h.mayCreate(r, name):
			kept = append(kept, t)
			continue
		}
		if r.Meter.Charge(2*meter.Size[kmsg.MetadataResponseTopic]()) == nil {
			denied = append(denied, newMetadataTopic(t.Topic, t.TopicID, reason))
		}
	}
	req.Topics = kept
	return denied
}

// wantsAllTopics reports whether the request is for all topics. Version 0 has no null
// list and uses the empty list instead.
func wantsAllTopics(version int16, topics []kmsg.MetadataRequestTopic) bool {
	return topics == nil || version == 0 && len(topics) == 0
}

// checkMetadataTopics rejects topics that are invalid in the request's version. Ids
// and null names need version 12, although 10 and 11 have the fields.
func checkMetadataTopics(version int16, topics []kmsg.MetadataRequestTopic) error {
	for _, t := range topics {
		if version < 12 && t.Topic == nil {
			return protocol.Errorf(protocol.InvalidRequest, "Topic name can not be null for version %d", version)
		}
		if version < 12 && t.TopicID != (metadata.UUID{}) {
			return protocol.Errorf(protocol.InvalidRequest, "Topic IDs are not supported in requests for version %d", version)
		}
	}
	return nil
}

// failMetadata gives every topic of the request the same error.
func failMetadata(req *kmsg.MetadataRequest, resp *kmsg.MetadataResponse, err error) *kmsg.MetadataResponse {
	for _, t := range req.Topics {
		topic := newMetadataTopic(t.Topic, t.TopicID, code(err))
		if topic.Topic == nil {
			topic.Topic = new(string)
		}
		resp.Topics = append(resp.Topics, topic)
	}
	if req.Version >= 13 {
		resp.ErrorCode = int16(code(err))
	}
	return resp
}

// autoCreate creates missing requested topics with the broker's defaults. After a
// failure the response reports an unknown topic or an invalid name. Clients
// cannot auto-create internal topics.
func (h *Handler) autoCreate(ctx context.Context, r *Request, topics []kmsg.MetadataRequestTopic) {
	img := h.Controller.Image()
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Version = 7
	create.TimeoutMillis = int32(h.Config().Network.RequestTimeout.Milliseconds())
	seen := map[string]bool{}
	for _, t := range topics {
		if t.Topic == nil || seen[*t.Topic] || img.TopicByName(*t.Topic) != nil || controller.ValidTopicName(*t.Topic) != nil || isInternalTopic(*t.Topic) {
			continue
		}
		if seen[*t.Topic] = true; !h.mayCreate(r, *t.Topic) { // it was deleted after deniedTopics
			continue
		}
		if !h.mayMutate(r, int(h.Config().Topics.Partitions)) {
			break
		}
		topic := kmsg.NewCreateTopicsRequestTopic()
		topic.Topic, topic.NumPartitions, topic.ReplicationFactor = *t.Topic, -1, -1
		create.Topics = append(create.Topics, topic)
	}
	if len(create.Topics) == 0 {
		return
	}
	created := h.CreateTopicsFor(ctx, r.caller(), create)
	h.recordCreated(r, facts.TopicAutoCreated, created)
	for _, t := range created.Topics {
		if protocol.Code(t.ErrorCode) == protocol.PolicyViolation { // clients expect no such code in the response
			h.Log.Warn("a topic is not created automatically", "topic", t.Topic, "reason", deref(t.ErrorMessage))
			return
		}
	}
}

// clusterView is the cluster as a client of one listener sees it.
type clusterView struct {
	img      *metadata.Image
	listener string
	meter    *meter.Meter
}

// charge charges the meter for a response topic before it is built.
func (v clusterView) charge(t *metadata.Topic) error {
	return v.meter.Charge(meter.Size[kmsg.MetadataResponseTopic]() + len(t.Name) + t.NumPartitions()*metadataPartition)
}

// metadataPartition is the size of a partition in a Metadata or
// DescribeTopicPartitions response, including its offline replicas.
var metadataPartition = 16 + max(
	meter.Size[kmsg.MetadataResponseTopicPartition](), meter.Size[kmsg.DescribeTopicPartitionsResponseTopicPartition](),
)

// alive returns a broker's endpoint if the broker is registered and not fenced.
func (v clusterView) alive(id int32) (metadata.BrokerEndpoint, bool) {
	b := v.img.Broker(id)
	if b == nil || b.Fenced {
		return metadata.BrokerEndpoint{}, false
	}
	return b.Listener(v.listener)
}

// anyBroker returns the broker to report as the controller, preferably this one. Any
// broker works, because all forward controller requests.
func (v clusterView) anyBroker(self int32) int32 {
	if _, ok := v.alive(self); ok {
		return self
	}
	for b := range v.img.Brokers() {
		if _, ok := v.alive(b.ID); ok {
			return b.ID
		}
	}
	return -1
}

// brokers lists the live brokers, or this broker if there are none. A stopping broker
// is fenced before its connections close. Some clients cannot handle an empty list and
// drop their last known address (librdkafka 2.16 then hangs).
func (v clusterView) brokers(self int32) []kmsg.MetadataResponseBroker {
	var brokers []kmsg.MetadataResponseBroker
	for b := range v.img.Brokers() {
		endpoint, ok := v.alive(b.ID)
		if b.ID == self && v.anyBroker(self) < 0 {
			endpoint, ok = b.Listener(v.listener)
		}
		if !ok {
			continue
		}
		broker := kmsg.NewMetadataResponseBroker()
		broker.NodeID, broker.Rack = b.ID, b.Rack
		broker.Host, broker.Port = endpoint.Host, int32(endpoint.Port)
		brokers = append(brokers, broker)
	}
	return brokers
}

// topics describes each requested topic once. Unknown ids come first, as in Kafka. If
// the request uses ids, names without an id are skipped.
func (v clusterView) topics(asked []kmsg.MetadataRequestTopic, version int16) []kmsg.MetadataResponseTopic {
	var unknown, found, missing []kmsg.MetadataResponseTopic
	byID := usesIDs(asked)
	seen := map[string]bool{}
	for _, t := range asked {
		key := string(t.TopicID[:])
		if !byID {
			key = *t.Topic
		}
		if seen[key] || byID && t.TopicID == (metadata.UUID{}) {
			continue
		}
		seen[key] = true
		if v.meter.Charge(meter.Lookup) != nil {
			break
		}
		switch topic := v.find(t, byID); {
		case topic != nil && v.charge(topic) != nil:
			return nil
		case topic != nil:
			found = append(found, v.topic(topic, version))
		case byID:
			unknown = append(unknown, newMetadataTopic(nil, t.TopicID, protocol.UnknownTopicID))
		default:
			missing = append(missing, newMetadataTopic(t.Topic, t.TopicID, missingTopic(*t.Topic)))
		}
	}
	return append(append(unknown, found...), missing...)
}

func usesIDs(asked []kmsg.MetadataRequestTopic) bool {
	for _, t := range asked {
		if t.TopicID != (metadata.UUID{}) || t.Topic == nil {
			return true
		}
	}
	return false
}

func (v clusterView) find(t kmsg.MetadataRequestTopic, byID bool) *metadata.Topic {
	if byID {
		return v.img.TopicByID(t.TopicID)
	}
	return v.img.TopicByName(*t.Topic)
}

// missingTopic is the error of a topic that does not exist.
func missingTopic(name string) protocol.Code {
	if controller.ValidTopicName(name) != nil {
		return protocol.InvalidTopicException
	}
	return protocol.UnknownTopicOrPartition
}

func newMetadataTopic(name *string, id metadata.UUID, err protocol.Code) kmsg.MetadataResponseTopic {
	t := kmsg.NewMetadataResponseTopic()
	t.ErrorCode, t.Topic, t.TopicID = int16(err), name, id
	t.IsInternal = name != nil && isInternalTopic(*name)
	t.Partitions = []kmsg.MetadataResponseTopicPartition{}
	return t
}

func (v clusterView) topic(t *metadata.Topic, version int16) kmsg.MetadataResponseTopic {
	topic := newMetadataTopic(&t.Name, t.ID, protocol.None)
	topic.Partitions = make([]kmsg.MetadataResponseTopicPartition, 0, t.NumPartitions())
	for p := range t.Partitions() {
		topic.Partitions = append(topic.Partitions, v.partition(p, version))
	}
	return topic
}

func (v clusterView) partition(p *metadata.Partition, version int16) kmsg.MetadataResponseTopicPartition {
	out := kmsg.NewMetadataResponseTopicPartition()
	out.Partition, out.LeaderEpoch = p.ID, p.LeaderEpoch
	out.Replicas, out.ISR = p.Replicas, p.ISR
	out.OfflineReplicas = v.offline(p)
	if version == 0 {
		out.Replicas, out.ISR = v.onlyAlive(p.Replicas), v.onlyAlive(p.ISR)
	}
	if _, ok := v.alive(p.Leader); !ok {
		out.Leader = metadata.NoLeader
		out.ErrorCode = int16(v.unreachable(p.Leader, version))
		return out
	}
	out.Leader = p.Leader
	if len(out.Replicas) < len(p.Replicas) || len(out.ISR) < len(p.ISR) {
		out.ErrorCode = int16(protocol.ReplicaNotAvailable)
	}
	return out
}

// unreachable returns the error for a leader with no address on the client's listener.
// From version 6 a registered leader without that listener has its own error code.
func (v clusterView) unreachable(leader int32, version int16) protocol.Code {
	if v.img.Broker(leader) != nil && version >= 6 {
		return protocol.ListenerNotFound
	}
	return protocol.LeaderNotAvailable
}

func (v clusterView) onlyAlive(ids []int32) []int32 {
	out := make([]int32, 0, len(ids))
	for _, id := range ids {
		if _, ok := v.alive(id); ok {
			out = append(out, id)
		}
	}
	return out
}

// offline lists the replicas whose broker is unavailable or whose log dir is offline.
func (v clusterView) offline(p *metadata.Partition) []int32 {
	offline := []int32{}
	for i, id := range p.Replicas {
		_, ok := v.alive(id)
		if !ok || i < len(p.Directories) && isLostDir(v.img.Broker(id), p.Directories[i]) {
			offline = append(offline, id)
		}
	}
	return offline
}

// isLostDir reports whether a log dir is known to be lost. The reserved ids
// "migrating" and "unassigned" mean that the broker has yet to report the dir.
func isLostDir(b *metadata.Broker, dir metadata.UUID) bool {
	switch dir {
	case metadata.DirMigrating, metadata.DirUnassigned:
		return false
	case metadata.DirLost:
		return true
	}
	return !b.HasLogDir(dir)
}

// isInternalTopic reports whether name is a topic that only brokers write.
func isInternalTopic(name string) bool { return config.Internal(name).BrokersWrite }

// Handlers answer with all operations of a resource. Their Rights reduce them.
var (
	groupOperations   = acl.Supported(acl.Group)
	clusterOperations = acl.Supported(acl.Cluster)
)
