package broker

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/api"
	"ottla/internal/backup"
	"ottla/internal/config"
	"ottla/internal/group"
	"ottla/internal/protocol"
	"ottla/internal/rewind"
	"ottla/internal/service"
	"ottla/internal/share"
	"ottla/internal/tier"
	"ottla/internal/txn"
	"ottla/internal/xsync"
)

// services is the list of services. They are opened and get the metadata in this order, and are
// closed in the reverse. So each may use those before it. A row returns nil on a node without
// its service. Only tests change the list.
var services = []func(*Node) service.Service{
	(*Node).openShares,
	(*Node).openGroups,
	(*Node).openTransactions,
	(*Node).openRewind,
	(*Node).openBackup,
	(*Node).openTier,
	(*Node).openDelays,
	(*Node).openMirrors,
}

// openServices creates the replicas and the services. They are idle until publish gives them
// partitions, which it never does on a dedicated controller.
func (n *Node) openServices(context.Context) error {
	n.producerIDs = newProducerIDs(n.env.random("producer ids"), n.allocateProducerIDs)
	n.openReplicas()
	n.host = service.Host{
		Router: n.router, ClusterID: n.clusterID, Replicas: n.replicas, Config: n.config.Load,
		Now: n.wall.Now, Elapsed: n.clock.Elapsed, Expiry: n.expiry, Codecs: n.codecs, Log: n.env.Log,
		Request: n.brokers.Request, CreateInternalTopic: n.createInternalTopic, Activity: n.activity,
		Writes: &service.WriteCheck{
			NodeID: n.static.NodeID, Image: n.controller.Image, Replicas: n.replicas, Codecs: n.codecs,
			Authorizer: n.security.Authorizer, Quotas: n.quotas, ValidateSchemas: n.validateSchemas,
		},
	}
	service.Serve(n.router, kindSpace, n.tellFullTopics)
	for _, open := range services {
		if s := open(n); s != nil {
			n.services = append(n.services, s)
		}
	}
	return nil
}

func (n *Node) closeServices() {
	for _, s := range slices.Backward(n.services) {
		s.Close()
	}
	n.brokers.Close()
	n.markers.Close()
	n.backupPeers.Close()
	n.servicePeers.Close()
}

// createInternalTopic waits for createBucket, which would take a new catalog for a sign of objects.
func (n *Node) createInternalTopic(ctx context.Context, name string) {
	select {
	case <-n.current:
		n.handler.CreateInternalTopic(ctx, name)
	case <-ctx.Done():
	}
}

// retryInternalTopics runs until ctx ends.
func (n *Node) retryInternalTopics(ctx context.Context) {
	for n.static.BrokerRole && xsync.Sleep(ctx, 10*time.Second) {
		n.handler.RetryInternalTopics(ctx)
	}
}

// listGroups may be handed on before n.groups is opened.
func (n *Node) listGroups(ctx context.Context, req *kmsg.ListGroupsRequest) *kmsg.ListGroupsResponse {
	return n.groups.ListGroups(ctx, nil, req)
}

func (n *Node) openShares() service.Service {
	n.shares = share.NewManager(share.Options{
		Host: n.host, Code: api.LoggedCoordinatorCode(n.env.Log, share.Topic), CreateTopics: n.handler.CreateTopicsFor, Outdated: n.outdated,
		ListGroups: n.listGroups, Reserve: n.newReserve(acl.Group, acl.Read),
		MemoryReserve: n.newReserve(acl.Group, acl.Read), SessionReserve: n.newReserve(acl.Group, acl.Read),
	})
	return n.shares
}

func (n *Node) openGroups() service.Service {
	n.groups = group.NewCoordinator(group.Options{
		NodeID: n.static.NodeID, Replicas: n.replicas, Config: n.config.Load, Now: n.wall.Now, Expiry: n.expiry, Elapsed: n.clock.Elapsed,
		Random: n.env.random("groups"), Codecs: n.codecs, Log: n.env.Log, Shares: n.shares.Persister,
		Code: api.LoggedCoordinatorCode(n.env.Log, group.Topic), Activity: n.activity, Reserve: n.newReserve(acl.Group, acl.Read),
		Outdated: n.outdated,
	})
	return n.groups
}

func (n *Node) openRewind() service.Service {
	shards := map[string]rewind.Shard{group.Topic: n.groups.Rewind, share.Topic: n.shares.Coordinator.Rewind}
	n.rewinds = rewind.Open(n.host, shards, n.transactions.Decide)
	return n.rewinds
}

func (n *Node) openTransactions() service.Service {
	n.transactions = txn.NewCoordinator(txn.Options{
		NodeID: n.static.NodeID, Replicas: n.replicas, Config: n.config.Load, Image: n.controller.Image,
		ProducerID: n.producerIDs.Next, RunsKafka: n.runsKafka, Outdated: n.outdated,
		Ask: n.brokers.Request, SendMarkers: n.markers.Request,
		WriteGroupMarker: n.groups.WriteMarker, GroupTopic: group.Topic, MarkerCode: api.MarkerCode,
		Code: api.LoggedCoordinatorCode(n.env.Log, txn.Topic), Activity: n.activity, Reserve: n.newReserve(acl.TransactionalID, acl.Write),
		Now: n.wall.Now, Expiry: n.expiry, Elapsed: n.clock.Elapsed, Codecs: n.codecs, Log: n.env.Log,
	})
	return n.transactions
}

func (n *Node) openBackup() service.Service {
	backup.ServeAsController(n.router, n.controller)
	if n.bucket == nil {
		n.router.Handle(backup.Route, n.refuseWithoutBucket)
		return nil
	}
	n.backup = backup.New(backup.Options{
		Router: n.router, Replicas: n.replicas, Writes: n.host.Writes, Config: n.static, Published: n.publisher.await, Hold: n.transactions.Hold,
		Now: n.wall.Now, Expiry: n.backupExpiry, Elapsed: n.env.Elapsed, Random: n.env.random("backup"), Codecs: n.codecs, Log: n.env.Log,
	})
	return n.backup
}

func (n *Node) backupExpiry() int64 {
	if cfg := n.config.Load(); cfg.Paused(config.BackupRetention) || cfg.Paused(config.BackupEnable) {
		return 0
	}
	return n.wall.Expiry()
}

func (n *Node) openTier() service.Service {
	if n.bucket == nil {
		n.router.Handle(tier.Route, n.refuseWithoutBucket)
		return nil
	}
	n.tier = tier.Start(tier.Options{Host: n.host, Bucket: n.bucket, Backup: n.backup, Random: n.env.random("tier")})
	n.backup.Attach(n.tier)
	return n.tier
}

func (n *Node) refuseWithoutBucket(context.Context, []byte) ([]byte, error) {
	return nil, protocol.Errorf(protocol.InvalidRequest, "broker %d has no bucket; set ottla.bucket.url on all brokers", n.static.NodeID)
}
