package api

import (
	"cmp"
	"context"
	"reflect"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/runas"
)

// This file has the rights for the configs by which the broker writes for a user. Each write asks again.

// withSender lets the controller note for whom a config is set, and whose partitions it counts.
func (h *Handler) withSender(ctx context.Context, r *Request) context.Context {
	charged := cmp.Or(r.Session.charged, r.Principal)
	if h.fromNode(r) {
		charged = "" // whatever its login is
	}
	return h.withCaller(ctx, r.caller(), charged)
}

// fromNode tells whether a node asks the controller in its own name.
func (h *Handler) fromNode(r *Request) bool {
	return r.Session.Controller && !r.forwarded && h.probes(r, acl.ClusterAction, acl.Cluster, acl.ClusterName)
}

func (h *Handler) withCaller(ctx context.Context, caller acl.Caller, charged string) context.Context {
	s := controller.Sender{Caller: caller, Authorizer: h.Authorizer}
	if h.Authorizer == nil && caller.Principal == Anonymous {
		s = controller.Sender{}
	}
	if name, isUser := strings.CutPrefix(charged, "User:"); isUser {
		s.User = name
	}
	return controller.WithSender(ctx, s)
}

// createdTargets requires Write on the target of each new delay topic.
func createdTargets(g *guard) error {
	g.each("Topics", "Topics", func(item reflect.Value) error { return g.requireDelayTarget(valuesOf(item), "") })
	return nil
}

// alteredTargets does so for the target of a topic, and for the dead-letter topic of a group.
func alteredTargets(g *guard) error {
	g.each("Resources", "Resources", func(item reflect.Value) error {
		switch name := textOf(item, "ResourceName"); int8(item.FieldByName("ResourceType").Int()) {
		case metadata.ResourceTopic:
			return g.requireDelayTarget(valuesOf(item), name)
		case metadata.ResourceGroup:
			return g.requireLetterTopic(valuesOf(item), name)
		}
		return nil
	})
	return nil
}

// valuesOf returns what an item of a request sets of those configs. The last value wins, as in the controller.
func valuesOf(item reflect.Value) (values map[string]string) {
	configs := item.FieldByName("Configs")
	for i := range configs.Len() {
		c := configs.Index(i)
		value := c.FieldByName("Value").Interface().(*string)
		if op := c.FieldByName("Op"); value == nil || op.IsValid() && kmsg.IncrementalAlterConfigOp(op.Int()) == opDelete {
			continue
		}
		switch name := textOf(c, "Name"); name {
		case config.DelayTarget, config.DeadLetterTopic, config.DeadLetterCopy, config.RunAs:
			if values == nil {
				values = map[string]string{}
			}
			values[name] = *value
		}
	}
	return values
}

// assignsUser reports whether an administrator names the user, whose rights then count instead.
func (g *guard) assignsUser(values map[string]string) bool {
	return values[config.RunAs] != "" && g.h.overrides(g.r, acl.Alter)
}

// requireDelayTarget also requires Read on an existing topic, whose records then go elsewhere.
func (g *guard) requireDelayTarget(values map[string]string, existing string) error {
	target, set := values[config.DelayTarget]
	if g.assignsUser(values) || !set {
		return nil
	}
	if g.require(acl.Write, acl.Topic, target) != nil || existing != "" && g.require(acl.Read, acl.Topic, existing) != nil {
		return protocol.Errorf(protocol.TopicAuthorizationFailed, "%s needs the right to write to the target, and to read an existing topic.", config.DelayTarget)
	}
	return nil
}

func (g *guard) requireLetterTopic(values map[string]string, group string) error {
	stored := g.h.Controller.Image().Configs(metadata.ResourceGroup, group)
	topic := runas.TargetOf(metadata.ResourceGroup, values)
	if _, set := values[config.DeadLetterTopic]; !set && runas.Copies(values) && !runas.Copies(stored) {
		topic = runas.TargetOf(metadata.ResourceGroup, stored)
	}
	if g.assignsUser(values) || topic == "" || g.require(acl.Write, acl.Topic, topic) == nil {
		return nil
	}
	return protocol.Errorf(protocol.TopicAuthorizationFailed,
		"Dead letters are written with your rights, and you may not write to the topic in %s. An administrator can name another user in %s.",
		config.DeadLetterTopic, config.RunAs)
}
