package broker

import (
	"fmt"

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

// recordTruncation is replica.Options.Truncated.
func (n *Node) recordTruncation(removed facts.Offsets) {
	n.activity.Record(activity.Topic(removed.Topic), facts.Event{
		Kind: facts.RecordsTruncated, Offsets: removed, Records: removed.From - removed.To,
		Detail: fmt.Sprintf("broker %d had records that the new leader lacks; they are lost if their producer uses acks=1", n.static.NodeID),
		Remedy: "set acks=all in the producers",
	})
}
