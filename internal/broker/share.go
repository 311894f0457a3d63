package broker

import (
	"context"

	"ottla/internal/api"
	"ottla/internal/share"
)

// openShares makes the share partitions and the share coordinator. The group
// coordinator needs them.
func (n *Node) openShares() {
	n.shares = share.NewManager(share.Options{
		NodeID: n.static.NodeID, Replicas: n.replicas, Config: n.config.Load, Image: n.controller.Image,
		Now: n.wall.Now, Elapsed: n.clock.Elapsed, Codecs: n.codecs, Log: n.env.Log, Code: api.CoordinatorCode,
		Request: n.brokers.Request, CreateInternalTopic: n.handler.CreateInternalTopic, CreateTopics: n.handler.CreateTopics,
	})
}

// maxShareMetrics is how many share partitions a scrape asks for.
const maxShareMetrics = 20_000

func (n *Node) shareMetrics() share.Metrics {
	ctx, cancel := context.WithTimeout(context.Background(), groupMetricsTimeout)
	defer cancel()
	return n.shares.Metrics(ctx, maxShareMetrics)
}
