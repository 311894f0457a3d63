package broker

import (
	"fmt"
	"strconv"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/xsync"
)

// publish delivers a committed metadata change in this order: to the current
// configuration, the replicas, then the services, which load in their own goroutines.
//
// The image is outdated until it contains this incarnation's registration: a replay
// creates and deletes topics that are long gone. So publish delivers nothing before
// that point, and then everything at once (M12).
func (n *Node) publish(img *metadata.Image, delta *metadata.Delta) {
	n.followSecurity(delta)
	n.handler.Telemetry.Follow(img, delta)
	n.quotas.Follow(img, delta)
	if _, active := n.controller.Active(); active && !n.static.Standalone() {
		n.changes.add(delta, n.env.Elapsed())
	}
	if !n.static.BrokerRole {
		if n.monitored.Load() != nil && img.Offset > n.monitoredFrom { // a replay has elections of long ago
			n.metrics.UncleanElections.Add(int64(delta.UncleanElections()))
		}
		n.reconfigure(img, delta)
		return
	}
	if b := img.Broker(n.static.NodeID); n.caughtUp && b != nil && b.IncarnationID != n.incarnation {
		n.expel(fmt.Errorf("another process has registered as broker %d: each node needs its own node.id", b.ID))
		return
	}
	if !n.caughtUp {
		b := img.Broker(n.static.NodeID)
		if b == nil || b.IncarnationID != n.incarnation {
			return
		}
		n.caughtUp = true
		n.warnOfIgnored(img)
		delta = metadata.Diff(metadata.Empty(), img)
	}
	if unclean := delta.UncleanElections(); unclean > 0 {
		n.metrics.UncleanElections.Add(int64(unclean))
		n.env.Log.Warn("leaders were elected that may lack acknowledged records", "partitions", unclean)
	}
	delta = n.followPeers(img, delta)
	n.reconfigure(img, delta)
	if err := n.replicas.Apply(img, delta); err != nil {
		n.env.Log.Error("some partitions cannot be served", "error", err)
	}
	for _, s := range n.services {
		s.Follow(img, delta)
	}
	n.noteAssignments(img, delta)
	if len(delta.Brokers) > 0 { // a controlled shutdown waits for the offsets of all brokers
		n.publisher.reach(img.Offset)
		xsync.Signal(n.beatSoon)
	} else if len(delta.Topics) > 0 && n.replicas.HasLogEnds() { // an election may wait for them
		xsync.Signal(n.beatSoon)
	}
}

// reconfigure applies dynamic config changes.
func (n *Node) reconfigure(img *metadata.Image, delta *metadata.Delta) {
	self := strconv.Itoa(int(n.static.NodeID))
	for _, r := range delta.Configs {
		if r.Type != metadata.ResourceBroker || r.Name != "" && r.Name != self {
			continue
		}
		before, next := n.changeConfig(func(c *config.Broker) *config.Broker {
			next, _ := c.With(img.Configs(metadata.ResourceBroker, self), img.Configs(metadata.ResourceBroker, ""))
			return n.confirmRetention(c, next)
		})
		n.reportConfigs(n.server.Reconfigure(next))
		n.confirmClock(before, next)
		n.storage.Reconfigure(next.Logs, next.Producers)
		xsync.Signal(n.beatSoon) // with the cordoned log dirs
		return
	}
}

// changeConfig replaces the current configuration. change may be called again.
func (n *Node) changeConfig(change func(*config.Broker) *config.Broker) (before, next *config.Broker) {
	for {
		before = n.config.Load()
		if next = change(before); n.config.CompareAndSwap(before, next) {
			return before, next
		}
	}
}

// topicConfig applies a topic's overrides to the current configuration.
func (n *Node) topicConfig(overrides map[string]string) (config.Topic, error) {
	return n.config.Load().TopicInForce(overrides)
}
