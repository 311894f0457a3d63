package rest

import (
	"fmt"
	"net/url"
	"strings"
)

// The kinds of resources in v3.
const (
	clusterKind   = "KafkaCluster"
	brokerKind    = "KafkaBroker"
	topicKind     = "KafkaTopic"
	partitionKind = "KafkaPartition"
	replicaKind   = "KafkaReplica"
	configKind    = "KafkaTopicConfig"
	groupKind     = "KafkaConsumerGroup"
	consumerKind  = "KafkaConsumer"
	lagKind       = "KafkaConsumerLag"
)

// address is the URL of a resource, and its name in Confluent's notation.
type address struct {
	Self string `json:"self"`
	Name string `json:"resource_name"`
}

func (c *call) clusterAddress() address {
	prefix, _, _ := strings.Cut(c.r.URL.Path, clustersPath)
	return address{c.baseURL() + prefix + clustersPath + "/" + c.options.ClusterID, "crn:///kafka=" + c.options.ClusterID}
}

// child is the address of an item of the collection whose name is the plural of noun.
func (a address) child(noun string, id any) address {
	text := url.PathEscape(fmt.Sprint(id))
	return address{a.Self + "/" + noun + "s/" + text, a.Name + "/" + noun + "=" + text}
}

func (a address) link(below string) object { return object{"related": a.Self + below} }

func (c *call) resource(kind string, fields object) object {
	fields["kind"], fields["cluster_id"] = kind, c.options.ClusterID
	return fields
}

// selects reports whether the path has this value for a wildcard, or does not have the wildcard.
func (c *call) selects(wildcard string, value any) bool {
	wanted := c.r.PathValue(wildcard)
	return wanted == "" || wanted == fmt.Sprint(value)
}

// finder returns the resources that the path selects.
type finder func(*call) ([]object, error)

// resourceBytes is about the memory of a resource with its JSON.
const resourceBytes = 1500

func listOf(kind string, find finder) func(*call) (any, error) {
	return func(c *call) (any, error) {
		all, err := find(c)
		if err != nil {
			return nil, err
		}
		for _, fields := range all {
			c.resource(kind, fields)
		}
		page := object{"self": c.baseURL() + c.r.URL.EscapedPath(), "next": nil}
		return object{"kind": kind + "List", "metadata": page, "data": all}, c.reserve(min(len(all), maxItems) * resourceBytes)
	}
}

func oneOf(kind string, find finder) func(*call) (any, error) {
	return func(c *call) (any, error) {
		all, err := find(c)
		if err != nil {
			return nil, err
		}
		if len(all) == 0 {
			return nil, notFound.errorf("there is no %s at %.500s", kind, c.r.URL.Path)
		}
		return c.resource(kind, all[0]), nil
	}
}

func clusters(c *call) ([]object, error) {
	resp, err := c.metadata([]string{}, false)
	if err != nil {
		return nil, err
	}
	at := c.clusterAddress()
	return []object{{
		"metadata": at, "controller": at.child("broker", resp.ControllerID).link(""), "brokers": at.link("/brokers"),
		"topics": at.link("/topics"), "consumer_groups": at.link("/consumer-groups"), "acls": at.link("/acls"),
		"broker_configs": at.link("/broker-configs"), "partition_reassignments": at.link("/topics/-/partitions/-/reassignment"),
	}}, nil
}

func brokers(c *call) (all []object, _ error) {
	resp, err := c.metadata([]string{}, false)
	if err != nil {
		return nil, err
	}
	for _, b := range resp.Brokers {
		if at := c.clusterAddress().child("broker", b.NodeID); c.selects("broker", b.NodeID) {
			all = append(all, object{
				"metadata": at, "broker_id": b.NodeID, "host": b.Host, "port": b.Port, "rack": b.Rack,
				"configs": at.link("/configs"), "partition_replicas": at.link("/partition-replicas"),
			})
		}
	}
	return all, nil
}
