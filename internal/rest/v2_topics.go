package rest

import (
	"slices"

	"ottla/internal/client"
	"ottla/internal/fetch"
)

func listBrokersV2(c *call) (any, error) {
	resp, err := c.metadata([]string{}, false)
	if err != nil {
		return nil, err
	}
	var ids []int32
	for _, b := range resp.Brokers {
		ids = append(ids, b.NodeID)
	}
	return object{"brokers": ids}, nil
}

func listTopicsV2(c *call) (any, error) {
	all, err := c.listTopics()
	var names []string
	for _, t := range all {
		names = append(names, *t.Topic)
	}
	return names, err
}

// listTopics leaves out internal topics.
func (c *call) listTopics() ([]topicMetadata, error) {
	resp, err := c.metadata(nil, false)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(resp.Topics, func(t topicMetadata) bool { return t.IsInternal || t.ErrorCode != 0 }), nil
}

func getTopicV2(c *call) (any, error) {
	partitions, err := listPartitionsV2(c)
	if err != nil {
		return nil, err
	}
	all, err := c.describeConfigs()
	values := object{}
	for _, config := range all {
		values[config.Name] = config.Value
	}
	return object{"name": c.r.PathValue("topic"), "configs": values, "partitions": partitions}, err
}

func listPartitionsV2(c *call) (any, error) {
	t, err := c.topic(false)
	var all []object
	for _, p := range t.Partitions {
		all = append(all, partitionV2(p))
	}
	return all, err
}

func getPartitionV2(c *call) (any, error) {
	p, err := c.partition()
	return partitionV2(p), err
}

func partitionV2(p partitionMetadata) object {
	var replicas []object
	for _, id := range p.Replicas {
		replicas = append(replicas, object{"broker": id, "leader": id == p.Leader, "in_sync": slices.Contains(p.ISR, id)})
	}
	return object{"partition": p.Partition, "leader": p.Leader, "replicas": replicas}
}

func getOffsetsV2(c *call) (any, error) {
	found, err := c.partition()
	if err != nil {
		return nil, err
	}
	p := client.Partition{Topic: c.r.PathValue("topic"), Number: found.Partition}
	starts, err := c.listOffsets([]client.Partition{p}, fetch.Earliest, false)
	if err != nil {
		return nil, err
	}
	ends, err := c.listOffsets([]client.Partition{p}, fetch.Latest, false)
	return object{"beginning_offset": starts[p], "end_offset": ends[p]}, err
}
