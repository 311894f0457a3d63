package broker

import (
	"fmt"
	"iter"
	"maps"
	"slices"
	"sync"

	"ottla/internal/api"
	"ottla/internal/backup"
	"ottla/internal/controller"
	"ottla/internal/health"
	"ottla/internal/metadata"
)

// reported holds the warnings that were given to SetWarnings.
type reported struct {
	mu       sync.Mutex
	bySource map[string][]health.Finding
}

// SetWarnings replaces the warnings of one source, which health shows for this node.
func (n *Node) SetWarnings(source string, warnings []health.Finding) {
	r := &n.reported
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.bySource == nil {
		r.bySource = map[string][]health.Finding{}
	}
	r.bySource[source] = warnings
}

func (r *reported) all() (warnings []health.Finding) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, source := range slices.Sorted(maps.Keys(r.bySource)) {
		warnings = append(warnings, r.bySource[source]...)
	}
	return warnings
}

// findings collects what needs an operator. Its only I/O asks for the free space.
func (n *Node) findings() []health.Finding {
	id, img, cfg := n.static.NodeID, n.controller.Image(), n.config.Load()
	var all []health.Finding
	if n.staleness() < api.Stale {
		all = append(controller.SickWarnings(img), controller.RackWarnings(img)...)
	}
	all = slices.Concat(all,
		n.fullDiskWarnings(),
		n.stalledDiskWarnings(),
		n.slowDiskWarnings(),
		n.staleWarnings(),
		n.sessionWarnings(),
		n.peerWarnings(img),
		n.clockWarnings(),
		n.storage.Warnings(id, n.static.LogDirs),
		n.repairs.Warnings(id),
		n.overdue.Warnings(id),
		n.replicas.Warnings(id),
		n.server.Warnings(id),
		n.security.Findings(),
		n.budgets.Findings(),
		controller.MemoryWarnings(id, img.NumPartitions(), img.ReplicasOn(id).All, n.static.Ottla.MemoryMax),
		controller.ReleaseWarnings(img, id),
		controller.ShareOrderWarnings(img, id),
		n.controller.PolicyWarnings(),
		cfg.Findings(),
		n.reported.all(),
		backup.RestoreWarnings(img, n.static, cfg),
	)
	if n.static.BrokerRole {
		all = slices.Concat(all, cfg.TopicFindings(storedTopicConfigs(img)), n.disputeWarnings(img, cfg), controller.RuleWarnings(img, cfg), n.rightsWarnings(img))
		all = append(all, n.handler.InternalTopicFindings()...)
	}
	if n.replication != nil {
		all = append(all, n.replication.Warnings()...)
	}
	if n.monitoring != nil {
		all = append(all, n.monitoring.Warnings(id)...)
	}
	for _, s := range n.services {
		all = append(all, s.Warnings()...)
	}
	if balance := n.balancing.status.Load(); balance != nil {
		all = append(all, balance.Warnings...)
	}
	return append(all, n.storage.PauseWarnings(id, all)...)
}

func storedTopicConfigs(img *metadata.Image) iter.Seq2[string, map[string]string] {
	return func(yield func(string, map[string]string) bool) {
		for t := range img.Topics() {
			if !yield(t.Name, img.Configs(metadata.ResourceTopic, t.Name)) {
				return
			}
		}
	}
}

// reportConfigs logs what is not in force, including what the listeners have refused.
func (n *Node) reportConfigs(ofListeners error) {
	var refused []health.Finding
	if ofListeners != nil {
		refused = append(refused, health.Finding{
			Code:    health.ConnectionLimitIgnored,
			Node:    new(n.static.NodeID),
			Message: fmt.Sprintf("node %d ignores a configured limit on connections, because its value is invalid", n.static.NodeID),
			Detail:  ofListeners.Error(),
			Remedy:  "correct it with 'ottla config broker'",
		})
	}
	n.SetWarnings("listeners", refused)
	for _, w := range append(n.config.Load().Findings(), refused...) {
		n.env.Log.Warn(w.Message, "reason", w.Detail, "remedy", w.Remedy)
	}
	for _, name := range n.config.Load().UnusedDynamic() {
		n.env.Log.Warn("the dynamic config " + name + " has no effect in Ottla")
	}
}
