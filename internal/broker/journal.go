package broker

import (
	"context"
	"slices"

	"ottla/internal/controller"
	"ottla/internal/metadata"
)

// epochAfterLoss is the previous broker epoch of a broker that may have lost flushed records.
// No registration has it, so the controller takes the broker out of ISR and ELR (R11).
// With -1 it would trust ottla.durability=fsync.
const epochAfterLoss = 0

// lossReported follows the registration.
func (n *Node) lossReported(context.Context) error {
	n.storage.LossReported()
	return nil
}

// replicated is storage.Options.Replicated. The stored metadata has each ISR on which this node has
// acknowledged records.
func (n *Node) replicated() bool {
	if n.static.Standalone() {
		return false
	}
	img, err := n.readImage()
	if err != nil {
		n.env.Log.Warn("cannot tell whether other nodes have the records of the journal", "error", err)
		return false
	}
	return othersHaveAll(img, n.static.NodeID)
}

// othersHaveAll tells whether each partition of a broker has another electable replica,
// and would be elected by the length of its log. Otherwise the broker may lead without its last records.
func othersHaveAll(img *metadata.Image, broker int32) bool {
	if controller.HasKafkaController(img) {
		return false
	}
	for t := range img.Topics() {
		for p := range t.Partitions() {
			complete := slices.ContainsFunc(p.Replicas, func(id int32) bool { return id != broker && p.Electable(id) })
			if slices.Contains(p.Replicas, broker) && (!complete || !controller.ComparesLogs(img, p.Replicas)) {
				return false
			}
		}
	}
	return img.Broker(broker) != nil // otherwise the copy is too old to tell
}
