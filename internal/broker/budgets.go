package broker

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"ottla/internal/acl"
	"ottla/internal/budgets"
	"ottla/internal/controller"
	"ottla/internal/metadata"
	"ottla/internal/monitoring"
	"ottla/internal/security"
)

// Budgets returns the monitor of the node's limits.
func (n *Node) Budgets() *budgets.Monitor { return n.budgets }

// watchBudgets lists the owners of budgets. Package node adds records over HTTP.
func (n *Node) watchBudgets() {
	n.budgets.Watch(n.server.Budgets, n.activity.Budgets, n.partitionBudget, monitoring.ScrapeBudget(&n.metrics, n.static.Ottla.MemoryMax))
	if n.static.BrokerRole {
		n.budgets.Watch(n.groups.Budgets, n.transactions.Budgets, n.shares.Budgets, n.handler.Sessions.Budgets, n.producerBudget, n.segmentBudget, n.bufferBudget, n.groupConfigBudget)
	}
	if n.monitoring != nil {
		n.budgets.Watch(n.monitoring.Budgets)
	}
	if n.tier != nil {
		n.budgets.Watch(n.tier.Budgets)
	}
}

// newReserve returns a reserve whose teams are the prefixes on which an ACL allows the operation that takes memory.
func (n *Node) newReserve(t acl.ResourceType, takes acl.Operation) *budgets.Reserve {
	if n.security.Authorizer == nil {
		return nil
	}
	return &budgets.Reserve{Elapsed: n.clock.Elapsed, Prefixes: func() (prefixes []string) {
		for record := range n.controller.Image().ACLs() {
			b := security.Binding(record)
			if b.Type == t && b.Pattern == acl.Prefixed && b.Permission == acl.Allow && (b.Operation == takes || b.Operation == acl.All) {
				prefixes = append(prefixes, b.Name)
			}
		}
		return prefixes
	}}
}

func (n *Node) partitionBudget(u *budgets.Uses) {
	img := n.controller.Image()
	u[budgets.Partitions] = budgets.Use{
		Used:  controller.PartitionMemory(img.NumPartitions(), img.ReplicasOn(n.static.NodeID).All),
		Limit: cmp.Or(n.static.Ottla.MemoryMax, math.MaxInt64),
		Users: func(_ context.Context, tally *budgets.Tally) {
			for t := range img.Topics() {
				replicas := 0
				for p := range t.Partitions() {
					if slices.Contains(p.Replicas, n.static.NodeID) {
						replicas++
					}
				}
				tally.AddAlike("topic", t.Name, controller.PartitionMemory(t.NumPartitions(), replicas))
			}
		},
	}
}

func (n *Node) groupConfigBudget(u *budgets.Uses) {
	u[budgets.GroupConfigs] = budgets.Use{Used: int64(n.controller.Image().CountResources(metadata.ResourceGroup)), Limit: controller.MaxNamedResources}
}

func (n *Node) producerBudget(u *budgets.Uses) {
	used, limit := n.storage.ProducerIDs()
	u[budgets.ProducerIDs] = budgets.Use{Used: used, Limit: limit, Users: func(_ context.Context, t *budgets.Tally) {
		n.storage.ProducerIDsByTopic(func(topic string, ids int) { t.Add("topic", topic, int64(ids)) })
	}}
}

func (n *Node) segmentBudget(u *budgets.Uses) {
	used, limit, byInodes := n.storage.Segments()
	u[budgets.Segments] = budgets.Use{Used: used, Limit: limit, Users: func(_ context.Context, t *budgets.Tally) {
		n.storage.SegmentsByTopic(func(topic string, segments int64) { t.AddAlike("topic", topic, segments) })
	}}
	if byInodes {
		u[budgets.Segments].SetBy = "the number of inodes"
	}
}

// quotaDelay is storage.Options.QuotaDelay. No topic may keep deleted files for longer than the broker's default.
func (n *Node) quotaDelay() (longest time.Duration, limited bool) {
	if !n.quotas.AnyStorage() {
		return 0, false
	}
	defaults, _ := n.Config().Topic(nil) // only an override can be invalid
	return defaults.FileDeleteDelay, true
}

func (n *Node) bufferBudget(u *budgets.Uses) {
	used, limit := n.storage.Buffered()
	u[budgets.WriteBuffer] = budgets.Use{Used: used, Limit: limit}
}
