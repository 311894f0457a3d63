package health

import "fmt"

// Hidden is what a broker tells of the topics that the caller may not describe, and that Metadata
// therefore leaves out.
//
// Rejected: a comparison with the numbers of all replicas. It fails while topics come and go.
type Hidden struct {
	// Replicas has their number by broker.
	Replicas map[int32]int `json:"replicas,omitempty"`
	// OutOfSync counts the partitions that lack a leader or a member of the ISR.
	OutOfSync int `json:"out_of_sync_partitions,omitempty"`
}

const seeAllTopics = "log in as a user who may describe all topics"

// merge returns the higher figures of two brokers, one of which may lag. Either may be nil.
func (h *Hidden) merge(other *Hidden) *Hidden {
	if h == nil {
		return other
	}
	if other == nil {
		return h
	}
	most := &Hidden{Replicas: map[int32]int{}, OutOfSync: max(h.OutOfSync, other.OutOfSync)}
	for _, counts := range []map[int32]int{h.Replicas, other.Replicas} {
		for id, n := range counts {
			most.Replicas[id] = max(most.Replicas[id], n)
		}
	}
	return most
}

// On returns an error if one of these brokers has hidden replicas. h may be nil.
func (h *Hidden) On(brokers ...int32) error {
	for _, id := range brokers {
		if h != nil && h.Replicas[id] > 0 {
			return fmt.Errorf("broker %d has replicas of topics that you may not describe: %s", id, seeAllTopics)
		}
	}
	return nil
}

// checkHidden lets AnyNode pass while the hidden partitions are whole, as it would if they were seen.
func (c *Cluster) checkHidden(r *Report, node int32, h *Hidden) {
	if h == nil {
		return
	}
	if err := h.On(node); err != nil {
		r.Problems = append(r.Problems, Finding{Code: HiddenReplicas, Node: &node, Message: err.Error()})
	}
	if node != AnyNode || len(h.Replicas) == 0 {
		return
	}
	whole, runs := h.OutOfSync == 0, c.running()
	for id := range h.Replicas {
		whole = whole && runs[id]
	}
	if whole {
		r.Warnings = append(r.Warnings, Finding{Code: HiddenTopics, Message: "these warnings leave out the topics that you may not describe", Remedy: seeAllTopics})
	} else {
		r.Problems = append(r.Problems, Finding{Code: HiddenOutOfSync, Message: "topics that you may not describe have replicas that are not in sync", Remedy: seeAllTopics})
	}
}
