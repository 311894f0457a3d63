package api

import (
	"reflect"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// restoredTopics requires Alter on the cluster for a topic that is filled from a restore point. It
// can get the records of any other.
func restoredTopics(g *guard) error {
	for _, t := range g.req.(*kmsg.CreateTopicsRequest).Topics {
		for _, c := range t.Configs {
			if c.Name == config.RestoreFrom {
				return g.require(acl.Alter, acl.Cluster, acl.ClusterName)
			}
		}
	}
	return nil
}

// createdConfigs hides the configs of a new topic from a sender without
// DescribeConfigs on it (KIP-525).
func createdConfigs(g *guard) error {
	amend(g, func(resp *kmsg.CreateTopicsResponse) {
		for i := range resp.Topics {
			if t := &resp.Topics[i]; t.ErrorCode == 0 && !g.h.probes(g.r, acl.DescribeConfigs, acl.Topic, t.Topic) {
				t.ConfigErrorCode = int16(protocol.TopicAuthorizationFailed)
				t.Configs, t.NumPartitions, t.ReplicationFactor = t.Configs[:0], -1, -1
			}
		}
	})
	return nil
}

// deletedTopics requires Describe and Delete on each topic. A sender with only
// Describe learns the name of an id, and whether the topic exists.
func deletedTopics(g *guard) error {
	judge := func(item reflect.Value) error {
		if err := g.requireTopic(acl.Describe, item); err != nil {
			return err
		}
		err := g.requireTopic(acl.Delete, item)
		if err == nil {
			return nil
		}
		name, _ := g.topicOf(item)
		if g.h.Controller.Image().TopicByName(name) == nil {
			return protocol.UnknownTopicOrPartition
		}
		if t, ok := item.Addr().Interface().(*kmsg.DeleteTopicsRequestTopic); ok {
			t.Topic = &name
		}
		return err
	}
	g.each("TopicNames", "Topics", judge)
	g.each("Topics", "Topics", judge)
	return nil
}

// eachConfigResource requires an operation on each topic and group. All other
// resources with configs belong to the cluster.
func eachConfigResource(op acl.Operation) check {
	return func(g *guard) error {
		g.each("Resources", "Resources", func(item reflect.Value) error {
			switch name := textOf(item, "ResourceName"); int8(item.FieldByName("ResourceType").Int()) {
			case metadata.ResourceTopic:
				return g.require(op, acl.Topic, name)
			case metadata.ResourceGroup:
				return g.require(op, acl.Group, name)
			case metadata.ResourceTopicPolicies:
				if op == acl.AlterConfigs { // a policy limits users, as an ACL does
					return g.require(acl.Alter, acl.Cluster, acl.ClusterName)
				}
			}
			return g.require(op, acl.Cluster, acl.ClusterName)
		})
		return nil
	}
}

// describedLogDirs requires Describe on the cluster. A request for delays gets only those that its sender may see.
func describedLogDirs(g *guard) error {
	if _, onlyDelays := g.r.privateTag(g.req, protocol.DelaysTag); onlyDelays {
		return nil
	}
	return g.require(acl.Describe, acl.Cluster, acl.ClusterName)
}

// describedCluster requires nothing on a broker, and Alter on a controller
// (KIP-919). It fills in the authorized operations.
func describedCluster(g *guard) error {
	amend(g, func(resp *kmsg.DescribeClusterResponse) {
		if resp.ClusterAuthorizedOperations != noOperations {
			resp.ClusterAuthorizedOperations = g.h.clusterOperations(g.r)
		}
	})
	if g.r.Session.Controller {
		return g.require(acl.Alter, acl.Cluster, acl.ClusterName)
	}
	return nil
}

// clusterOperations returns what the sender may do with the cluster; nothing
// without Describe.
func (h *Handler) clusterOperations(r *Request) acl.Operations {
	if !h.probes(r, acl.Describe, acl.Cluster, acl.ClusterName) {
		return 0
	}
	return h.Authorizer.Operations(r.caller(), acl.Cluster, acl.ClusterName)
}
