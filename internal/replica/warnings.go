package replica

import (
	"fmt"
	"slices"

	"ottla/internal/health"
	"ottla/internal/metadata"
)

// Warnings returns the findings about the folders of a node.
func (m *Manager) Warnings(node int32) []health.Finding {
	return slices.Concat(m.strayWarnings(node), m.doubtWarnings(node))
}

// doubtWarnings names the replicas that lack records, and whose partition has no leader to copy them from.
func (m *Manager) doubtWarnings(node int32) []health.Finding {
	w := health.Finding{
		Code:    health.ReplicasIncomplete,
		Node:    &node,
		Message: fmt.Sprintf("replicas on broker %d lack records, and their partitions have no leader", node),
		Remedy: "start the brokers of the other replicas, or put the files back and restart. If the partitions still have no leader, " +
			"see what 'ottla cluster elect --unclean' would lose, then run 'ottla cluster elect --unclean --execute'",
	}
	for k, placed := range m.lacking() {
		if placed.Leader != metadata.NoLeader || len(placed.Replicas) == 1 {
			continue
		}
		w.Topics = append(w.Topics, k.topic)
		if d := m.doubtOf(k); d != nil {
			w.Detail = max(w.Detail, d.File+": "+d.Reason)
		} else {
			w.Detail = max(w.Detail, fmt.Sprintf("the folder %s-%d is missing or cannot be opened", k.topic, k.partition))
		}
	}
	return w.IfAnyTopic()
}
