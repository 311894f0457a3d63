package api

import (
	"bytes"
	"context"
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/protocol"
)

// Endpoint is one API that is served: a row of the Table.
type Endpoint struct {
	Key int16
	// Name is the schema name. The handler's file is named after it.
	Name string
	// Min and Max are the versions that are served.
	Min, Max int16
	// Listeners are those that serve the API.
	Listeners Listeners
	// MaxFrame limits the request size in bytes; 0 means socket.request.max.bytes.
	// protocol.Amplification limits the additional allocations for decoding.
	MaxFrame int32
	Service
	// Rights are what a principal needs. The Handle of a row of Table enforces them.
	Rights Rights
}

// Service is how an API is handled.
type Service struct {
	Kind   Kind
	Handle Handle
}

// Kind classifies an API by what its requests can cost other clients. It determines
// what package server does before and after the handler.
type Kind uint8

// The kinds of APIs.
const (
	// Plain APIs get the request unchanged. The handler rejects duplicate entries or
	// processes them twice, as Kafka does.
	Plain Kind = iota
	// Describes APIs return existing state, which may be large, and wait for no event.
	// Duplicate entries are looked up and answered once (protocol.Distinct). Memory for
	// the response may be reserved while the handler runs.
	Describes
	// Waits APIs block for a time that other clients control. The decoded request does not
	// alias Request.Body, so the handler can release the request's memory (Request.park).
	Waits
	// Pipelined APIs handle the next request while earlier replies wait for Done.
	Pipelined
)

// Handle answers one request. A returned error closes the connection; errors for the
// client go in the response. It may block its connection until ctx is done. ctx is
// canceled when the connection closes or the node shuts down.
type Handle func(*Handler, context.Context, *Request) (Reply, error)

// Listeners is a set of kinds of listeners.
type Listeners uint8

// The kinds of listeners.
const (
	OnBroker     Listeners = 1 << iota // for clients and other brokers
	OnController                       // listeners of controllers
)

// Serves reports whether the API version is supported.
func (e *Endpoint) Serves(version int16) bool { return version >= e.Min && version <= e.Max }

// Table returns the served APIs, by ascending key. The caller must not change it.
func Table() []Endpoint {
	served.once.Do(func() {
		served.rows = rows()
		for i := range served.rows {
			e := &served.rows[i]
			e.Handle = e.Rights.enforce(e.Handle)
		}
	})
	return served.rows
}

// served is built at first use, because handlers refer to the Table.
var served struct {
	once sync.Once
	rows []Endpoint
}

// rows lists what is served, by key: one row for each file NN_name.go. Versions
// are those that Apache Kafka 4.4.0 advertises (Produce: see advertise).
//
//	key, name, versions, listeners, frame cap, kind and handler, rights
func rows() []Endpoint {
	return []Endpoint{
		{0, "Produce", 3, 13, OnBroker, 0, Service{Pipelined, (*Handler).produce}, inHandler},
		{1, "Fetch", 4, 18, OnBroker | OnController, listFrame, Service{Plain, (*Handler).fetch}, inHandler},
		{2, "ListOffsets", 1, 11, OnBroker, listFrame, waits((*Handler).listOffsets), needs(typed(mayListOffsets))},
		{3, "Metadata", 0, 13, OnBroker, listFrame, describes((*Handler).metadata), inHandler},
		{8, "OffsetCommit", 2, 10, OnBroker, largeFrame, plain((*Handler).offsetCommit), needs(onGroup(acl.Read), eachTopic(acl.Read))},
		{9, "OffsetFetch", 1, 10, OnBroker, listFrame, describes((*Handler).offsetFetch), groupOffsetsRights},
		{10, "FindCoordinator", 0, 6, OnBroker, listFrame, plain((*Handler).findCoordinator), findCoordinatorRights},
		{11, "JoinGroup", 0, 9, OnBroker, largeFrame, waits((*Handler).joinGroup), needs(onGroup(acl.Read))},
		{12, "Heartbeat", 0, 4, OnBroker, smallFrame, plain((*Handler).heartbeat), needs(onGroup(acl.Read))},
		{13, "LeaveGroup", 0, 5, OnBroker, smallFrame, plain((*Handler).leaveGroup), needs(onGroup(acl.Read))},
		{14, "SyncGroup", 0, 5, OnBroker, largeFrame, waits((*Handler).syncGroup), needs(onGroup(acl.Read))},
		{15, "DescribeGroups", 0, 6, OnBroker, smallFrame, describes((*Handler).describeGroups), groupDescribeRights},
		{16, "ListGroups", 0, 6, OnBroker, smallFrame, describes((*Handler).listGroups), needs(clusterOr(acl.Describe, listedGroups))},
		{17, "SaslHandshake", 0, 1, OnBroker | OnController, smallFrame, plain((*Handler).saslHandshake), anybody},
		{18, "ApiVersions", 0, 5, OnBroker | OnController, smallFrame, Service{Plain, (*Handler).apiVersions}, anybody},
		{19, "CreateTopics", 2, 7, OnBroker | OnController, largeFrame, plain((*Handler).createTopics), needs(restoredTopics, clusterOr(acl.Create, eachTopic(acl.Create)), createdTargets, createdConfigs)},
		{20, "DeleteTopics", 1, 6, OnBroker | OnController, listFrame, plain((*Handler).deleteTopics), needs(clusterOr(acl.Delete, deletedTopics))},
		{21, "DeleteRecords", 0, 2, OnBroker, listFrame, waits((*Handler).deleteRecords), needs(eachTopic(acl.Delete))},
		{22, "InitProducerId", 0, 5, OnBroker, smallFrame, plain((*Handler).initProducerID), initProducerIDRights},
		{23, "OffsetForLeaderEpoch", 2, 4, OnBroker, listFrame, describes((*Handler).offsetForLeaderEpoch), needs(clusterOr(acl.ClusterAction, eachTopic(acl.Describe)))},
		{24, "AddPartitionsToTxn", 0, 5, OnBroker, smallFrame, plain((*Handler).addPartitionsToTxn), addPartitionsToTxnRights},
		{25, "AddOffsetsToTxn", 0, 4, OnBroker, smallFrame, plain((*Handler).addOffsetsToTxn), needs(onTransactionalID(acl.Write), onGroup(acl.Read))},
		{26, "EndTxn", 0, 5, OnBroker, smallFrame, plain((*Handler).endTxn), needs(onTransactionalID(acl.Write))},
		{27, "WriteTxnMarkers", 1, 2, OnBroker, smallFrame, plain((*Handler).writeTxnMarkers), needs(clusterOr(acl.Alter, clusterAction))},
		{28, "TxnOffsetCommit", 0, 6, OnBroker, listFrame, plain((*Handler).txnOffsetCommit), needs(onTransactionalID(acl.Write), onGroup(acl.Read), eachTopic(acl.Read))},
		{29, "DescribeAcls", 1, 3, OnBroker | OnController, smallFrame, plain((*Handler).describeAcls), onCluster(acl.Describe)},
		{30, "CreateAcls", 1, 3, OnBroker | OnController, smallFrame, plain((*Handler).createAcls), onCluster(acl.Alter)},
		{31, "DeleteAcls", 1, 3, OnBroker | OnController, smallFrame, plain((*Handler).deleteAcls), onCluster(acl.Alter)},
		{32, "DescribeConfigs", 1, 4, OnBroker | OnController, listFrame, describes((*Handler).describeConfigs), needs(eachConfigResource(acl.DescribeConfigs))},
		{33, "AlterConfigs", 0, 2, OnBroker | OnController, listFrame, plain((*Handler).alterConfigs), needs(eachConfigResource(acl.AlterConfigs), alteredTargets)},
		{34, "AlterReplicaLogDirs", 1, 2, OnBroker, largeFrame, plain((*Handler).alterReplicaLogDirs), onCluster(acl.Alter)},
		{35, "DescribeLogDirs", 1, 5, OnBroker, listFrame, describes((*Handler).describeLogDirs), needs(describedLogDirs)},
		{36, "SaslAuthenticate", 0, 2, OnBroker | OnController, smallFrame, plain((*Handler).saslAuthenticate), anybody},
		{37, "CreatePartitions", 0, 3, OnBroker | OnController, listFrame, plain((*Handler).createPartitions), needs(eachTopic(acl.Alter))},
		{38, "CreateDelegationToken", 1, 3, OnBroker | OnController, smallFrame, plain((*Handler).createDelegationToken), inHandler},
		{39, "RenewDelegationToken", 1, 2, OnBroker | OnController, smallFrame, plain((*Handler).renewDelegationToken), inHandler},
		{40, "ExpireDelegationToken", 1, 2, OnBroker | OnController, smallFrame, plain((*Handler).expireDelegationToken), inHandler},
		{41, "DescribeDelegationToken", 1, 3, OnBroker | OnController, smallFrame, plain((*Handler).describeDelegationToken), inHandler},
		{42, "DeleteGroups", 0, 3, OnBroker, listFrame, plain((*Handler).deleteGroups), needs(eachGroup(acl.Delete))},
		{43, "ElectLeaders", 0, 2, OnBroker | OnController, listFrame, plain((*Handler).electLeaders), onCluster(acl.Alter)},
		{44, "IncrementalAlterConfigs", 0, 1, OnBroker | OnController, largeFrame, plain((*Handler).incrementalAlterConfigs), needs(eachConfigResource(acl.AlterConfigs), alteredTargets)},
		{45, "AlterPartitionReassignments", 0, 1, OnBroker | OnController, listFrame, plain((*Handler).alterPartitionReassignments), onCluster(acl.Alter)},
		{46, "ListPartitionReassignments", 0, 0, OnBroker | OnController, listFrame, describes((*Handler).listPartitionReassignments), onCluster(acl.Describe)},
		{47, "OffsetDelete", 0, 0, OnBroker, listFrame, plain((*Handler).offsetDelete), needs(onGroup(acl.Delete), eachTopic(acl.Read))},
		{48, "DescribeClientQuotas", 0, 1, OnBroker, smallFrame, plain((*Handler).describeClientQuotas), onCluster(acl.DescribeConfigs)},
		{49, "AlterClientQuotas", 0, 1, OnBroker | OnController, smallFrame, plain((*Handler).alterClientQuotas), onCluster(acl.AlterConfigs)},
		{50, "DescribeUserScramCredentials", 0, 0, OnBroker | OnController, smallFrame, plain((*Handler).describeUserScramCredentials), onCluster(acl.Describe)},
		{51, "AlterUserScramCredentials", 0, 0, OnBroker | OnController, smallFrame, plain((*Handler).alterUserScramCredentials), onCluster(acl.Alter)},
		{52, "Vote", 0, 2, OnController, smallFrame, plain((*Handler).vote), onCluster(acl.ClusterAction)},
		{53, "BeginQuorumEpoch", 0, 1, OnController, smallFrame, plain((*Handler).beginQuorumEpoch), onCluster(acl.ClusterAction)},
		{54, "EndQuorumEpoch", 0, 1, OnController, smallFrame, plain((*Handler).endQuorumEpoch), onCluster(acl.ClusterAction)},
		{55, "DescribeQuorum", 0, 2, OnBroker | OnController, smallFrame, plain((*Handler).describeQuorum), onCluster(acl.Describe)},
		{56, "AlterPartition", 2, 3, OnController, smallFrame, plain((*Handler).alterPartition), onCluster(acl.ClusterAction)},
		{57, "UpdateFeatures", 0, 2, OnBroker | OnController, smallFrame, plain((*Handler).updateFeatures), onCluster(acl.Alter)},
		{58, "Envelope", 0, 0, OnController, largeFrame, plain((*Handler).envelope), onCluster(acl.ClusterAction)},
		{59, "FetchSnapshot", 0, 1, OnController, smallFrame, plain((*Handler).fetchSnapshot), onCluster(acl.ClusterAction)},
		{60, "DescribeCluster", 0, 2, OnBroker | OnController, smallFrame, describes((*Handler).describeCluster), needs(describedCluster)},
		{61, "DescribeProducers", 0, 0, OnBroker, smallFrame, describes((*Handler).describeProducers), needs(eachTopic(acl.Read))},
		{62, "BrokerRegistration", 0, 4, OnController, smallFrame, plain((*Handler).brokerRegistration), onCluster(acl.ClusterAction)},
		{63, "BrokerHeartbeat", 0, 2, OnController, smallFrame, plain((*Handler).brokerHeartbeat), onCluster(acl.ClusterAction)},
		{64, "UnregisterBroker", 0, 0, OnBroker | OnController, smallFrame, plain((*Handler).unregisterBroker), onCluster(acl.Alter)},
		{65, "DescribeTransactions", 0, 0, OnBroker, smallFrame, describes((*Handler).describeTransactions), needs(describedTransactions)},
		{66, "ListTransactions", 0, 2, OnBroker, smallFrame, describes((*Handler).listTransactions), needs(listedTransactions)},
		{67, "AllocateProducerIds", 0, 0, OnController, smallFrame, plain((*Handler).allocateProducerIDs), onCluster(acl.ClusterAction)},
		{68, "ConsumerGroupHeartbeat", 0, 1, OnBroker, largeFrame, plain((*Handler).consumerGroupHeartbeat), groupHeartbeatRights},
		{69, "ConsumerGroupDescribe", 0, 1, OnBroker, smallFrame, describes((*Handler).consumerGroupDescribe), groupDescribeRights},
		{70, "ControllerRegistration", 0, 0, OnController, smallFrame, plain((*Handler).controllerRegistration), onCluster(acl.ClusterAction)},
		{71, "GetTelemetrySubscriptions", 0, 0, OnBroker, smallFrame, plain((*Handler).getTelemetrySubscriptions), anybody},
		{72, "PushTelemetry", 0, 0, OnBroker, largeFrame, plain((*Handler).pushTelemetry), anybody},
		{73, "AssignReplicasToDirs", 0, 0, OnController, smallFrame, plain((*Handler).assignReplicasToDirs), onCluster(acl.ClusterAction)},
		{74, "ListConfigResources", 0, 1, OnBroker, smallFrame, describes((*Handler).listConfigResources), onCluster(acl.DescribeConfigs)},
		{75, "DescribeTopicPartitions", 0, 0, OnBroker, listFrame, describes((*Handler).describeTopicPartitions), inHandler},
		{76, "ShareGroupHeartbeat", 1, 1, OnBroker, smallFrame, plain((*Handler).shareGroupHeartbeat), groupHeartbeatRights},
		{77, "ShareGroupDescribe", 1, 1, OnBroker, smallFrame, describes((*Handler).shareGroupDescribe), groupDescribeRights},
		{78, "ShareFetch", 1, 2, OnBroker, listFrame, Service{Plain, (*Handler).shareFetch}, inHandler},
		{79, "ShareAcknowledge", 1, 2, OnBroker, listFrame, plain((*Handler).shareAcknowledge), inHandler},
		{80, "AddRaftVoter", 0, 1, OnBroker | OnController, smallFrame, plain((*Handler).addRaftVoter), onCluster(acl.Alter)},
		{81, "RemoveRaftVoter", 0, 0, OnBroker | OnController, smallFrame, plain((*Handler).removeRaftVoter), onCluster(acl.Alter)},
		{82, "UpdateRaftVoter", 0, 0, OnController, smallFrame, plain((*Handler).updateRaftVoter), onCluster(acl.ClusterAction)},
		{83, "InitializeShareGroupState", 0, 0, OnBroker, smallFrame, plain((*Handler).initializeShareGroupState), onCluster(acl.ClusterAction)},
		{84, "ReadShareGroupState", 0, 0, OnBroker, smallFrame, plain((*Handler).readShareGroupState), onCluster(acl.ClusterAction)},
		{85, "WriteShareGroupState", 0, 1, OnBroker, listFrame, plain((*Handler).writeShareGroupState), onCluster(acl.ClusterAction)},
		{86, "DeleteShareGroupState", 0, 0, OnBroker, smallFrame, plain((*Handler).deleteShareGroupState), onCluster(acl.ClusterAction)},
		{87, "ReadShareGroupStateSummary", 0, 1, OnBroker, smallFrame, plain((*Handler).readShareGroupStateSummary), onCluster(acl.ClusterAction)},
		{88, "StreamsGroupHeartbeat", 0, 1, OnBroker, smallFrame, plain((*Handler).streamsGroupHeartbeat), groupHeartbeatRights},
		{89, "StreamsGroupDescribe", 0, 1, OnBroker, smallFrame, describes((*Handler).streamsGroupDescribe), groupDescribeRights},
		{90, "DescribeShareGroupOffsets", 0, 1, OnBroker, listFrame, describes((*Handler).describeShareGroupOffsets), groupOffsetsRights},
		{91, "AlterShareGroupOffsets", 0, 0, OnBroker, listFrame, plain((*Handler).alterShareGroupOffsets), needs(onGroup(acl.Read), eachTopic(acl.Read))},
		{92, "DeleteShareGroupOffsets", 0, 0, OnBroker, smallFrame, plain((*Handler).deleteShareGroupOffsets), needs(onGroup(acl.Delete), eachTopic(acl.Read))},
		{93, "StreamsGroupTopologyDescriptionUpdate", 0, 0, OnBroker, smallFrame, plain((*Handler).streamsGroupTopologyDescriptionUpdate), needs(onGroup(acl.Read))},
		{94, "UnregisterController", 0, 0, OnBroker | OnController, smallFrame, plain((*Handler).unregisterController), onCluster(acl.Alter)},
	}
}

// find returns the row of an API, nil when it is not served.
func find(key int16) *Endpoint {
	table := Table()
	for i := range table {
		if table[i].Key == key {
			return &table[i]
		}
	}
	return nil
}

// Request size limits. Only Produce may be as large as socket.request.max.bytes.
const (
	smallFrame = 1 << 20
	// listFrame is for requests that can list many topics, partitions or groups. It fits
	// 15,000 names of maximum length.
	listFrame = 4 << 20
	// largeFrame is for requests that also carry text.
	largeFrame = 8 << 20
)

// plain, describes and waits are the services of APIs whose request is decoded
// as a whole and whose response is sent as a whole.
func plain[R kmsg.Request](handle answer[R]) Service { return Service{Plain, whole(Plain, handle)} }

func describes[R kmsg.Request](handle answer[R]) Service {
	return Service{Describes, whole(Describes, handle)}
}

func waits[R kmsg.Request](handle answer[R]) Service { return Service{Waits, whole(Waits, handle)} }

// answer is a handler of decoded messages. It charges Request.Meter for its lookups
// and for what it builds. The request's names, ids and codes are exempt, because the
// decoding charge covers them. It may stop when a charge fails. The request then fails
// with the meter's error, and the connection closes.
type answer[R kmsg.Request] func(*Handler, context.Context, *Request, R) (kmsg.Response, error)

// whole adapts an answer to a Handle. The memory reserved for decoding is held until
// the response is ready or the handler parks the request.
func whole[R kmsg.Request](kind Kind, handle answer[R]) Handle {
	return func(h *Handler, ctx context.Context, r *Request) (Reply, error) {
		body := r.Body
		if kind == Waits && r.Consumed != nil {
			body = bytes.Clone(body)
		}
		decoded, err := protocol.Decode(r.Header.Key, r.Header.Version, body)
		if err != nil {
			return Reply{}, err
		}
		if kind == Describes {
			protocol.Distinct(decoded)
		}
		request, ok := decoded.(R)
		if !ok {
			return Reply{}, fmt.Errorf("api %d decodes to %T", r.Header.Key, decoded)
		}
		r.decoded = decoded
		response, err := authorized(ctx, h, r, request, handle)
		if err == nil {
			err = r.Meter.Err()
		}
		if err != nil {
			return Reply{}, err
		}
		return respond(r, response), nil
	}
}
