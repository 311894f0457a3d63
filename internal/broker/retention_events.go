package broker

import (
	"ottla/internal/activity"
	"ottla/internal/facts"
	"ottla/internal/replica"
)

// recordRetention records what retention has deleted, if this node leads the partition. Its followers delete the same records.
func (n *Node) recordRetention(e facts.Event) {
	if p, err := n.replicas.Partition(e.Offsets.Topic, e.Offsets.Partition); err == nil && p.Leads(replica.NoEpoch) == nil {
		n.activity.Record(activity.Topic(e.Offsets.Topic), e)
	}
}
