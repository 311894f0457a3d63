package api

import (
	"context"
	"reflect"

	"ottla/internal/acl"
	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/record"
	"ottla/internal/replica"
)

// checkDelayed checks a batch for a delay topic. It ends in the target, so the sender needs Write there.
func (c *produceCall) checkDelayed(ctx context.Context, r *Request, partition *replica.Partition, batch record.Batch, target string) error {
	if !c.h.allowsRecords(r, acl.Write, target) {
		return protocol.Errorf(protocol.TopicAuthorizationFailed, "Records of a delay topic also need the right to write to its target.")
	}
	if c.noRegistry != nil { // a request waits for the registry only once
		return c.noRegistry
	}
	err := c.h.CheckDelayed(ctx, partition, batch, func() bool { return c.h.allows(r, acl.Delete, acl.Topic, partition.TopicPartition().Topic) })
	if err != nil && code(err) == protocol.RequestTimedOut {
		c.noRegistry = err
	}
	return err
}

// CheckTopicStorage applies the storage quota of a topic to a write that has no client.
func (h *Handler) CheckTopicStorage(topic string, bytes int) error {
	if !h.Quotas.AnyStorage() {
		return nil
	}
	return h.Quotas.StoreWithoutClient(topic, bytes, clientTopics{h: h})
}

// createdDelayTargets requires Write on the target of each new delay topic.
func createdDelayTargets(g *guard) error {
	g.each("Topics", "Topics", func(item reflect.Value) error { return g.requireDelayTargets(item, nil) })
	return nil
}

// alteredDelayTargets also requires Read on the topic, whose records then go elsewhere.
func alteredDelayTargets(g *guard) error {
	g.each("Resources", "Resources", func(item reflect.Value) error {
		if int8(item.FieldByName("ResourceType").Int()) != metadata.ResourceTopic {
			return nil
		}
		return g.requireDelayTargets(item, new(textOf(item, "ResourceName")))
	})
	return nil
}

func (g *guard) requireDelayTargets(item reflect.Value, source *string) error {
	configs := item.FieldByName("Configs")
	for i := range configs.Len() {
		c := configs.Index(i)
		target := c.FieldByName("Value").Interface().(*string)
		if textOf(c, "Name") != config.DelayTarget || target == nil {
			continue
		}
		if g.require(acl.Write, acl.Topic, *target) != nil || source != nil && g.require(acl.Read, acl.Topic, *source) != nil {
			return protocol.Errorf(protocol.TopicAuthorizationFailed, "%s needs the right to write to the target, and to read an existing topic.", config.DelayTarget)
		}
	}
	return nil
}
