package broker

import (
	"ottla/internal/api"
	"ottla/internal/group"
	"ottla/internal/txn"
)

// openTransactions makes the transaction coordinator. It leads nothing before the broker has
// registered.
func (n *Node) openTransactions() {
	n.markers = n.newBrokerPool()
	n.transactions = txn.NewCoordinator(txn.Options{
		NodeID: n.static.NodeID, Replicas: n.replicas, Config: n.config.Load, Image: n.controller.Image,
		ProducerID: n.producerIDs.Next, RunsKafka: n.runsKafka,
		Ask: n.brokers.Request, SendMarkers: n.markers.Request,
		WriteGroupMarker: n.groups.WriteMarker, GroupTopic: group.Topic, MarkerCode: api.MarkerCode,
		Code: api.CoordinatorCode, Now: n.wall.Now, Expiry: n.expiry, Elapsed: n.clock.Elapsed, Codecs: n.codecs, Log: n.env.Log,
	})
}

func (n *Node) closeTransactions() {
	if n.transactions != nil {
		n.transactions.Close()
		n.markers.Close()
	}
}
