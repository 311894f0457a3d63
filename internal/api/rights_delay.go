package api

import (
	"reflect"

	"ottla/internal/acl"
	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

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
