// Package answers knows the error codes that clients expect from each API. Java's producer and consumers
// throw an exception at any other code, which ends most applications, and librdkafka gives up a transaction.
//
// The table follows the handlers of Java's clients and of librdkafka. The admin APIs are missing, because
// their clients pass each code on to the caller.
package answers

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metrics"
	"ottla/internal/protocol"
)

// The codes that several APIs share.
const (
	// mistaken answers a request that no client sends, or a setting that the application must correct.
	mistaken = "INVALID_REQUEST UNSUPPORTED_VERSION INVALID_GROUP_ID "
	moved    = "NOT_COORDINATOR COORDINATOR_NOT_AVAILABLE "
	loading  = moved + "COORDINATOR_LOAD_IN_PROGRESS "
	member   = "GROUP_AUTHORIZATION_FAILED UNKNOWN_MEMBER_ID FENCED_INSTANCE_ID "
	classic  = member + "ILLEGAL_GENERATION REBALANCE_IN_PROGRESS "
	topic    = "UNKNOWN_TOPIC_OR_PARTITION UNKNOWN_TOPIC_ID TOPIC_AUTHORIZATION_FAILED "
	leader   = topic + "NOT_LEADER_OR_FOLLOWER REPLICA_NOT_AVAILABLE KAFKA_STORAGE_ERROR FENCED_LEADER_EPOCH UNKNOWN_LEADER_EPOCH OFFSET_NOT_AVAILABLE "
	fetching = leader + "INCONSISTENT_TOPIC_ID CORRUPT_MESSAGE UNKNOWN_SERVER_ERROR "
	producer = "TRANSACTIONAL_ID_AUTHORIZATION_FAILED INVALID_PRODUCER_EPOCH PRODUCER_FENCED INVALID_TXN_STATE INVALID_PRODUCER_ID_MAPPING " +
		"CONCURRENT_TRANSACTIONS TRANSACTION_ABORTABLE "
	commit    = loading + classic + topic + "REQUEST_TIMED_OUT STALE_MEMBER_EPOCH GROUP_ID_NOT_FOUND OFFSET_METADATA_TOO_LARGE INVALID_COMMIT_OFFSET_SIZE "
	heartbeat = loading + member + "TOPIC_AUTHORIZATION_FAILED FENCED_MEMBER_EPOCH GROUP_ID_NOT_FOUND GROUP_MAX_SIZE_REACHED UNRELEASED_INSTANCE_ID "
	sharing   = "SHARE_SESSION_NOT_FOUND INVALID_SHARE_SESSION_EPOCH SHARE_SESSION_LIMIT_REACHED GROUP_AUTHORIZATION_FAILED "
)

// expected has the names of the codes, besides mistaken. A nil list would allow nothing, so an API that takes any
// code has no entry. Produce has none: its clients repeat a retriable code, and fail only the batch at any other.
var expected = map[kmsg.Key]string{
	kmsg.Fetch: fetching + "OFFSET_OUT_OF_RANGE UNSUPPORTED_COMPRESSION_TYPE FETCH_SESSION_ID_NOT_FOUND INVALID_FETCH_SESSION_EPOCH FETCH_SESSION_TOPIC_ID_ERROR",
	// The client repeats ListOffsets and OffsetForLeaderEpoch after any code, until its timeout.
	kmsg.Metadata:               topic + "LEADER_NOT_AVAILABLE LISTENER_NOT_FOUND REPLICA_NOT_AVAILABLE INVALID_TOPIC_EXCEPTION INVALID_REPLICATION_FACTOR",
	kmsg.FindCoordinator:        "COORDINATOR_NOT_AVAILABLE GROUP_AUTHORIZATION_FAILED TRANSACTIONAL_ID_AUTHORIZATION_FAILED CLUSTER_AUTHORIZATION_FAILED",
	kmsg.JoinGroup:              loading + member + "REBALANCE_IN_PROGRESS MEMBER_ID_REQUIRED INCONSISTENT_GROUP_PROTOCOL INVALID_SESSION_TIMEOUT GROUP_MAX_SIZE_REACHED",
	kmsg.SyncGroup:              moved + classic + "INCONSISTENT_GROUP_PROTOCOL",
	kmsg.Heartbeat:              moved + classic,
	kmsg.OffsetCommit:           commit,
	kmsg.OffsetFetch:            loading + member + topic + "STALE_MEMBER_EPOCH UNSTABLE_OFFSET_COMMIT",
	kmsg.InitProducerID:         loading + producer + "CLUSTER_AUTHORIZATION_FAILED INVALID_TRANSACTION_TIMEOUT",
	kmsg.AddPartitionsToTxn:     loading + producer + topic + "OPERATION_NOT_ATTEMPTED CLUSTER_AUTHORIZATION_FAILED",
	kmsg.AddOffsetsToTxn:        loading + producer + "GROUP_AUTHORIZATION_FAILED",
	kmsg.EndTxn:                 loading + producer,
	kmsg.TxnOffsetCommit:        commit + producer,
	kmsg.ConsumerGroupHeartbeat: heartbeat + "UNSUPPORTED_ASSIGNOR INVALID_REGULAR_EXPRESSION",
	kmsg.ShareGroupHeartbeat:    heartbeat,
	kmsg.StreamsGroupHeartbeat:  heartbeat + "STREAMS_INVALID_TOPOLOGY STREAMS_INVALID_TOPOLOGY_EPOCH STREAMS_TOPOLOGY_FENCED",
	// ShareFetch also has the results of acknowledgements, which go to a callback of the application.
	kmsg.ShareFetch: fetching + sharing + "INVALID_RECORD_STATE REQUEST_TIMED_OUT COORDINATOR_NOT_AVAILABLE",
}

// Expected tells whether clients expect a code from an API.
func Expected(key kmsg.Key, code protocol.Code) bool {
	names, listed := expected[key]
	return !listed || slices.Contains(strings.Fields(mistaken+names), code.Name())
}

// Unexpected describes the answers of a node that no client expects.
func Unexpected(m *metrics.Metrics) (found []string) {
	m.EachAPI(func(key int16, a *metrics.API) {
		a.EachError(func(code int16, count int64) {
			if !Expected(kmsg.Key(key), protocol.Code(code)) {
				found = append(found, fmt.Sprintf("%s was answered with %s %d times", protocol.APIName(key), protocol.Code(code).Name(), count))
			}
		})
	})
	return found
}
