package controller

import (
	"context"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// The erasures are part of each restore point whose metadata has changed, so their number is limited.
const maxErasures, maxErasuresOfTopic = 100_000, 20_000

// ChangeErasures stores an erasure, and forgets those that no restore point needs any more.
func (c *Controller) ChangeErasures(ctx context.Context, add protocol.Erasure, forget []metadata.Erasure) error {
	_, err := submit(ctx, c, func(v *view) (out outcome[struct{}], err error) {
		out.records, err = noteErasure(v, add)
		for _, e := range forget {
			if m := e.Record(); v.img.HasErasure(e) {
				m.Value = nil
				out.records = append(out.records, m)
			}
		}
		return out, err
	})
	return err
}

func noteErasure(v *view, e protocol.Erasure) (records []metadata.Message, _ error) {
	if len(e.Keys) == 0 || v.img.TopicByName(metadata.TierTopic) == nil { // without a bucket nothing can be restored
		return nil, nil
	}
	t := v.img.TopicByName(e.Topic)
	if t == nil {
		return nil, protocol.Errorf(protocol.UnknownTopicOrPartition, "there is no topic %s", e.Topic)
	}
	if len(v.img.Configs(metadata.ResourceErasures, t.Name))+len(e.Keys) > maxErasuresOfTopic || v.img.CountErasures()+len(e.Keys) > maxErasures {
		return nil, protocol.Errorf(protocol.PolicyViolation,
			"the cluster keeps at most %d erasures of a topic, and %d in all. Each is kept until the restore points before it have expired", maxErasuresOfTopic, maxErasures)
	}
	for _, k := range e.Keys {
		note := metadata.Erasure{Topic: t.Name, Hash: k.Hash, TopicID: t.ID, Partition: k.Partition, Offset: k.Offset, Serial: v.nextOffset()}
		records = append(records, note.Record())
	}
	return records, bounded(records)
}

// checkErasuresApply refuses a restore while a broker would ignore the erasures. The release that
// applies them has also added FeatureNotice.
func checkErasuresApply(v *view) error {
	for b := range v.img.Brokers() {
		if b.ID != v.nodeID && !hasFeature(b, FeatureNotice) && v.img.CountErasures() > 0 {
			return protocol.Errorf(protocol.InvalidConfig, "Broker %d runs an older release, which would restore erased keys. Upgrade it first.", b.ID)
		}
	}
	return nil
}
