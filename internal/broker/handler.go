package broker

import (
	"context"

	"ottla/internal/api"
	"ottla/internal/backup"
	"ottla/internal/clientmetrics"
	"ottla/internal/config"
	"ottla/internal/iosched"
	"ottla/internal/protocol"
	"ottla/internal/replication"
	"ottla/internal/service"
)

// initControllerHandler gives the handler what the controller listener needs. That
// listener serves before the node has a log.
func (n *Node) initControllerHandler() {
	n.router = &service.Router{NodeID: n.static.NodeID, Image: n.controller.Image, Controller: n.ottlaController, Send: n.sendPrivate}
	n.router.Handle(controllerStatus.ControllerRoute(), n.tellStatus)
	n.handler = api.Handler{
		Static: n.static, Config: n.config.Load, Now: n.env.Now, Log: n.env.Log, LogLevel: n.env.LogLevel,
		Controller: n.controller, Cluster: n.link, Transport: n.transport, Services: n.router,
		Authorizer: n.security.Authorizer, Identify: n.security.Identify, CheckSecurity: n.security.Check, Quotas: n.quotas,
		AskBroker: n.brokers.Request, Clock: n.tellClock, WorkDir: n.env.WorkDir, Activity: n.activity, Metrics: &n.metrics,
		Telemetry: clientmetrics.New(n.static.TelemetryMaxBytes, n.codecs, n.env.Elapsed, n.env.random("telemetry")),
	}
}

// initBrokerHandler adds what needs the logs. Requests that use it wait for handlerReady.
func (n *Node) initBrokerHandler() {
	h := &n.handler
	h.ClusterID, h.Quorum, h.Outdated, h.Staleness = n.clusterID, n.quorum.Status, n.outdated, n.staleness
	h.Storage, h.Replicas, h.Writes = n.storage, n.replicas, n.host.Writes
	h.Groups, h.Transactions, h.Shares, h.ProducerID = n.groups, n.transactions, n.shares, n.producerIDs.Next
	h.FullTopics = n.fullTopics
	h.Status, h.Delays = n.describeHealth, n.describeDelays
	h.AskControllers = n.askControllers
	h.LagHistory, h.TotalLag, h.Troubles = n.lags.Of, n.lags.Total, n.groupTroubles
	h.Mirrors, h.MirrorCommand, h.OfferCut = n.mirrors.Answer, n.mirrors.Do, n.mirrors.Offer
	h.NoteErasure = func(ctx context.Context, e protocol.Erasure) error { return backup.NoteErasure(ctx, n.router, e) }
	if n.backup != nil {
		h.BucketCommand = n.backup.Do
	}
	h.Sessions = api.NewFetchSessions(n.env.Now, n.env.random("fetch sessions"), config.MemoryFetchSessions.Of(n.static.Ottla.MemoryMax), func() int {
		return int(n.config.Load().Network.FetchSessions)
	})
	h.Followers = &replication.Followers{
		Elapsed:  n.clock.Elapsed,
		Produced: &n.metrics.Topics.BytesIn,
		Replicas: n.replicas, Image: n.controller.Image, Config: n.config.Load, Metrics: &n.metrics.Replication,
		Throttle: iosched.NewThrottle(n.clock.Elapsed, func() int64 { return n.config.Load().Replication.LeaderRate }),
	}
}
