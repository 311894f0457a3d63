package broker

import (
	"fmt"
	"maps"
	"slices"
	"sync"

	"ottla/internal/health"
)

// reported holds the warnings that were given to SetWarnings.
type reported struct {
	mu       sync.Mutex
	bySource map[string][]health.Finding
}

// SetWarnings replaces the warnings of one source, which health shows for this node.
// Of the warnings of several brokers with the same Message, a client shows those of the first.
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

// warnings returns what needs an operator and is known only to this node. Its only I/O asks for
// the free space.
func (n *Node) warnings() []health.Finding {
	return slices.Concat(
		n.fullDiskWarnings(),
		n.offlineDirWarnings(),
		n.connectionWarnings(),
		n.refusalWarnings(),
		n.memoryWarnings(),
		n.stalledDiskWarnings(),
		n.slowDiskWarnings(),
		n.staleWarnings(),
		n.clockWarnings(),
		n.configWarnings(),
		n.topicConfigWarnings(),
		n.sessionWarnings(),
		n.reported.all(),
		n.journalWarnings(),
		n.brokenWarnings(),
		n.emptiedWarnings(),
		n.shares.Warnings(),
		n.delays.Warnings(),
		n.mirrors.Warnings(),
	)
}

// brokenWarnings names the partitions whose folder was not opened. The metadata may still show a leader.
func (n *Node) brokenWarnings() []health.Finding {
	broken := n.storage.Broken()
	if len(broken) == 0 {
		return nil
	}
	w := health.Finding{Message: fmt.Sprintf("broker %d does not serve partitions whose folders are damaged", n.static.NodeID)}
	for tp, err := range broken {
		w.Topics, w.Detail = append(w.Topics, tp.Topic), max(w.Detail, err.Error())
	}
	slices.Sort(w.Topics)
	w.Topics = slices.Compact(w.Topics)
	w.Remedy = "stop the node, repair what 'ottla storage verify' and the log name, and start it again"
	return []health.Finding{w}
}

// emptiedWarnings names the topics that may have lost a folder before this start.
func (n *Node) emptiedWarnings() []health.Finding {
	topics := n.replicas.Emptied()
	if len(topics) == 0 {
		return nil
	}
	return []health.Finding{{
		Message: fmt.Sprintf("broker %d has begun partitions empty whose folders were missing after a crash", n.static.NodeID),
		Topics:  topics,
		Remedy:  "unless these topics were just created again, stop the node and put the folders back; a restart ends this warning",
	}}
}

// describeHealth adds the warnings to the state of the bucket. Released clients show them from there.
func (n *Node) describeHealth(wanted func(topic string, partition int32) bool) *health.Bucket {
	b := n.describeBucket(wanted)
	b.Warnings = slices.Concat(n.sickWarnings(), n.warnings(), b.Warnings)
	n.describeBalance(b)
	n.describeDelays(b, wanted)
	return b
}
