package broker

import (
	"context"
	"slices"
	"time"

	"ottla/internal/config"
	"ottla/internal/xsync"
)

// shorterRetentionWait is how long a start that keeps less than the last one deletes nothing by
// that key. It gives an operator the chance to see the warning.
const shorterRetentionWait = time.Hour

// settleRetention ends that wait.
func (n *Node) settleRetention(ctx context.Context) {
	if !xsync.Sleep(ctx, shorterRetentionWait) {
		return
	}
	if before, _ := n.changeConfig((*config.Broker).Settled); slices.ContainsFunc(before.Ignored(), config.Ignored.Waits) {
		n.env.Log.Info("the shorter retention of this start is now in force")
		n.replicas.Reconfigure()
	}
}

// confirmRetention acts on a new value of ottla.retention.confirm. A stored value says nothing about this start.
func (n *Node) confirmRetention(before, after *config.Broker) *config.Broker {
	was, _, _ := before.Value(config.RetentionConfirm)
	if is, _, _ := after.Value(config.RetentionConfirm); is == was || is == "0" || n.monitored.Load() == nil {
		return after
	}
	return after.Settled()
}

// HoldTopics pauses retention and compaction of these topics on this broker, and of no others.
func (n *Node) HoldTopics(names []string) { n.replicas.Hold(names) }
