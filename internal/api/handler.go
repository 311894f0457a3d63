// Package api handles Kafka requests. Each API has one file, named NN_schema_name.go
// after its key and schema. Table lists them all.
//
// A handler decodes the request, calls the responsible package (replica, controller,
// metadata, config) and encodes the response. It makes no decisions itself. Errors for
// the client go in the response. An error returned by a handler closes the connection.
//
// Start reading at Table (table.go), then request.go and reply.go, the interface to
// package server. 00_produce.go and 01_fetch.go are the hot path.
package api

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/activity"
	"ottla/internal/clientmetrics"
	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/facts"
	"ottla/internal/group"
	"ottla/internal/health"
	"ottla/internal/metadata"
	"ottla/internal/metrics"
	"ottla/internal/mirror/link"
	"ottla/internal/protocol"
	"ottla/internal/quota"
	"ottla/internal/raft"
	"ottla/internal/replica"
	"ottla/internal/replication"
	"ottla/internal/service"
	"ottla/internal/share"
	"ottla/internal/storage"
	"ottla/internal/txn"
	"ottla/internal/xsync"
)

// Handler holds the dependencies of a node's handlers. Its fields do not change once
// the first request is handled.
type Handler struct {
	// ClusterID is the cluster id in Kafka's text format.
	ClusterID string
	// Static is the startup configuration. Config returns the current one, including
	// dynamic changes.
	Static *config.Broker
	Config func() *config.Broker
	// WorkDir is the folder in which relative log dirs begin.
	WorkDir string
	// Controller decides metadata changes and provides the committed Image.
	Controller Controller
	// Replicas are the partitions of this broker.
	Replicas *replica.Manager
	// Groups is the group coordinator. It has one method per API, which always returns a
	// complete response. The handler only calls it.
	Groups *group.Coordinator
	// Transactions is the transaction coordinator.
	Transactions *txn.Coordinator
	// Shares has the share sessions, the share partitions and the share coordinator.
	Shares *share.Manager
	// Storage manages the log dirs of this broker.
	Storage *storage.Manager
	// Cluster reaches the active controller. Nil: Controller is always the active one.
	Cluster Cluster
	// Transport answers the requests of the metadata quorum.
	Transport *raft.Transport
	// Services answers the private requests of other nodes.
	Services *service.Router
	// Status describes this node for health, with the partitions that wanted selects. It may be nil.
	Status func(wanted func(topic string, partition int32) bool) *health.NodeStatus
	// Delays adds only the partitions of delay topics to a status. It is set if Status is.
	Delays func(s *health.NodeStatus, wanted func(topic string, partition int32) bool)
	// AskControllers returns the status of the voters that clients cannot reach. It is set if Status is.
	AskControllers func(context.Context) health.Answers
	// LagHistory returns the history of a group that this node coordinates, with only the topics that visible accepts.
	// It may be nil, and so may its result.
	LagHistory func(group string, visible func(topic string) bool) *facts.LagHistory
	// TotalLag returns the history of all those groups together. It may be nil.
	TotalLag func() facts.LagSeries
	// Troubles is monitoring.Troubles.Of. It may be nil.
	Troubles func() map[string][]string
	// BucketCommand is nil without a bucket.
	BucketCommand func(context.Context, health.BucketCommand) error
	// NoteErasure keeps restores from bringing an erased key back. It may be nil.
	NoteErasure func(context.Context, protocol.Erasure) error
	// Mirrors describes this broker's part in the mirrors. MirrorCommand carries out a command of 'ottla mirror'.
	Mirrors       func(refresh bool) []link.Status
	MirrorCommand func(context.Context, *link.Command) (*link.Result, error)
	// OfferCut makes a consistent cut for a mirror in another cluster.
	OfferCut func(context.Context, *link.CutRequest, link.Rights) (*link.ConsistentCut, error)
	// Quorum describes the metadata quorum.
	Quorum func() raft.Status
	// Outdated reports whether the controller may have elected other leaders without this
	// broker's knowledge: its session has expired, or its metadata lags. It may be nil.
	Outdated func() bool
	// Staleness reports whether it is known to have done so. It may be nil.
	Staleness func() Staleness
	// ProducerID allocates an unused producer id (T1).
	ProducerID func(context.Context) (int64, error)
	// Writes decides whether a topic takes records.
	Writes *service.WriteCheck
	// FullTopics asks a leader for which topics a storage quota refuses a writer. It gets one partition of each.
	FullTopics func(ctx context.Context, w service.Writer, leader int32, partitions map[string]int32) []string
	// Quotas are the client quotas; nil is none. It is set before any listener serves.
	Quotas *quota.Manager
	// Telemetry receives the metrics of clients. It is set with Quotas.
	Telemetry *clientmetrics.Receiver
	// Activity keeps what clients do, and Metrics counts error codes. Both may be nil.
	Activity *activity.Store
	Metrics  *metrics.Metrics
	// Sessions are the fetch sessions.
	Sessions *FetchSessions
	// Followers is what the fetch sessions of other brokers share.
	Followers *replication.Followers
	// Authorizer decides the rights of principals; nil allows everything.
	Authorizer *acl.Authorizer
	// Identify answers protocol.IdentityTag; it may be nil.
	Identify func(acl.Caller) *acl.Identity
	// CheckSecurity tries the key stores of an altered configuration; it may be nil.
	CheckSecurity func(*config.Broker) error
	// AskBroker sends a request to another broker; it may be nil.
	AskBroker func(ctx context.Context, id int32, req kmsg.Request) (kmsg.Response, error)
	// Clock returns the value of protocol.ClockTag; it may be nil.
	Clock func() []byte
	// LogLevel is the level of the node's logger, which clients may alter
	// (KIP-412).
	LogLevel *slog.LevelVar
	Log      *slog.Logger
	// Now is the wall clock.
	Now func() time.Time

	largeEnvelope xsync.Mutex
	refusedTopics refusedTopics

	produces, fetches sync.Pool // of *produceCall and *fetchCall
}

// Controller is the part of the controller that serves client requests. A method
// returns when its change is committed and applied locally, or when ctx is done.
// Errors are reported in the response.
type Controller interface {
	// Image is the committed metadata.
	Image() *metadata.Image
	// KRaftVersion is the finalized level of kraft.version.
	KRaftVersion() int16
	// Active tells whether this node is the active controller, and in which epoch.
	Active() (epoch int32, active bool)
	// CheckGroup refuses an ACL for a group if some node would ignore it.
	CheckGroup(acl.Binding) error
	// BrokerConnected ties a broker's session to the context of its connection.
	BrokerConnected(conn context.Context, broker int32, epoch int64)
	RegisterBroker(context.Context, *kmsg.BrokerRegistrationRequest) *kmsg.BrokerRegistrationResponse
	BrokerHeartbeat(context.Context, *kmsg.BrokerHeartbeatRequest) *kmsg.BrokerHeartbeatResponse
	RegisterController(context.Context, *kmsg.ControllerRegistrationRequest) *kmsg.ControllerRegistrationResponse
	AllocateProducerIDs(context.Context, *kmsg.AllocateProducerIDsRequest) *kmsg.AllocateProducerIDsResponse
	AssignReplicasToDirs(context.Context, *kmsg.AssignReplicasToDirsRequest) *kmsg.AssignReplicasToDirsResponse
	CreateTopics(context.Context, *kmsg.CreateTopicsRequest) *kmsg.CreateTopicsResponse
	DeleteTopics(context.Context, *kmsg.DeleteTopicsRequest) *kmsg.DeleteTopicsResponse
	CreateACLs(context.Context, *kmsg.CreateACLsRequest) (kmsg.Response, error)
	DeleteACLs(context.Context, *kmsg.DeleteACLsRequest) (kmsg.Response, error)
	AlterUserSCRAMCredentials(context.Context, *kmsg.AlterUserSCRAMCredentialsRequest) (kmsg.Response, error)
	CreateToken(ctx context.Context, draft controller.Token, lifetime int64) (*controller.Token, error)
	ChangeToken(context.Context, controller.TokenChange) (*controller.Token, error)
	CreatePartitions(context.Context, *kmsg.CreatePartitionsRequest) *kmsg.CreatePartitionsResponse
	IncrementalAlterConfigs(context.Context, *kmsg.IncrementalAlterConfigsRequest) *kmsg.IncrementalAlterConfigsResponse
	AlterConfigs(context.Context, *kmsg.AlterConfigsRequest) *kmsg.AlterConfigsResponse
	AlterClientQuotas(context.Context, *kmsg.AlterClientQuotasRequest) *kmsg.AlterClientQuotasResponse
	ElectLeaders(context.Context, *kmsg.ElectLeadersRequest) *kmsg.ElectLeadersResponse
	AlterPartitionReassignments(context.Context, *kmsg.AlterPartitionAssignmentsRequest) *kmsg.AlterPartitionAssignmentsResponse
	AlterPartition(context.Context, *kmsg.AlterPartitionRequest) *kmsg.AlterPartitionResponse
	UnregisterBroker(context.Context, *kmsg.UnregisterBrokerRequest) *kmsg.UnregisterBrokerResponse
	UnregisterController(context.Context, *kmsg.UnregisterControllerRequest) (kmsg.Response, error)
	UpdateFeatures(context.Context, *kmsg.UpdateFeaturesRequest) *kmsg.UpdateFeaturesResponse
}
