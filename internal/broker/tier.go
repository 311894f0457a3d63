package broker

import (
	"context"

	"ottla/internal/protocol"
	"ottla/internal/replica"
	"ottla/internal/tier"
)

// openTier makes the tiering of a broker with a bucket, and returns it for the replicas.
func (n *Node) openTier() replica.Tier {
	if n.bucket == nil || !n.static.BrokerRole {
		return nil
	}
	n.tier = tier.New(tier.Options{
		NodeID: n.static.NodeID, ClusterID: n.clusterID, Bucket: n.bucket, Config: n.config.Load,
		Ask: func(ctx context.Context, broker int32, request []byte) ([]byte, error) {
			return n.brokers.Private(ctx, broker, protocol.TierRequest, request)
		},
		CreateInternalTopic: n.createCatalog, Backup: n.openBackup(),
		Now: n.wall.Now, Expiry: n.expiry, Elapsed: n.clock.Elapsed, Random: n.env.random("tier"), Codecs: n.codecs, Log: n.env.Log,
	})
	n.handler.Tier = n.tier.Answer
	return n.tier
}
