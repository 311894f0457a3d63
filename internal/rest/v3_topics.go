package rest

import (
	"cmp"
	"net/http"
	"slices"

	"ottla/internal/client"
	"ottla/internal/xsync"
)

func (c *call) topicAddress() address {
	return c.clusterAddress().child("topic", c.r.PathValue("topic"))
}

func (c *call) topicV3(name string, internal bool, partitions, replicas int) object {
	at := c.clusterAddress().child("topic", name)
	return c.resource(topicKind, object{
		"metadata": at, "topic_name": name, "is_internal": internal, "partitions_count": partitions, "replication_factor": replicas,
		"partitions": at.link("/partitions"), "configs": at.link("/configs"), "partition_reassignments": at.link("/partitions/-/reassignment"),
	})
}

func topics(c *call) (all []object, err error) {
	found := []topicMetadata{{}}
	if c.r.PathValue("topic") == "" {
		found, err = c.listTopics()
	} else {
		found[0], err = c.topic(false)
	}
	if err != nil {
		return nil, err
	}
	for _, t := range found {
		all = append(all, c.topicV3(*t.Topic, t.IsInternal, len(t.Partitions), len(t.Partitions[0].Replicas)))
	}
	return all, nil
}

func createTopic(c *call) (any, error) {
	var req struct {
		Name        string `json:"topic_name"`
		Partitions  *int32 `json:"partitions_count"`
		Replicas    *int16 `json:"replication_factor"`
		Assignments list[struct {
			Partition uint16  `json:"partition_id"`
			Brokers   []int32 `json:"broker_ids"`
		}] `json:"replicas_assignments"`
		Configs list[configChange] `json:"configs"`
		DryRun  bool               `json:"validate_only"`
	}
	if err := c.decode(&req); err != nil {
		return nil, err
	}
	change, err := parseConfigChanges(req.Configs)
	if err != nil {
		return nil, err
	}
	if req.Name == "" || len(req.Name) > maxNameBytes {
		return nil, invalid.errorf("topic_name is missing or too long")
	}
	n := client.NewTopics{
		Names: []string{req.Name}, Partitions: *cmp.Or(req.Partitions, new(int32(-1))), ReplicationFactor: *cmp.Or(req.Replicas, new(int16(-1))),
		Assignment: make([][]int32, len(req.Assignments)), Configs: change.Set, DryRun: req.DryRun, Timeout: kafkaTimeout,
	}
	for _, a := range req.Assignments {
		if int(a.Partition) >= len(n.Assignment) {
			return nil, invalid.errorf("replicas_assignments must have each partition from 0 once")
		}
		n.Assignment[a.Partition] = a.Brokers
	}
	created, err := client.CreateTopics(c.ctx, c.kafka.Client, n)
	if err != nil {
		return nil, err
	}
	t := created[0]
	if t.Created {
		c.status = http.StatusCreated
		c.awaitPartitions(t.Name, int(t.Partitions))
	}
	return c.topicV3(t.Name, false, int(t.Partitions), int(t.Replicas)), t.Error.Err()
}

// awaitPartitions gives this node a moment to learn of a change, for the caller's next request.
func (c *call) awaitPartitions(topic string, count int) {
	for range 200 {
		resp, err := c.metadata([]string{topic}, false)
		if err != nil || len(resp.Topics[0].Partitions) == count || codeOf(topicError(resp.Topics[0])) == unauthorized {
			return
		}
		xsync.Sleep(c.ctx, retryPause/10)
	}
}

func addPartitions(c *call) (any, error) {
	var req struct {
		Count int32 `json:"partitions_count"`
	}
	if err := c.decode(&req); err != nil {
		return nil, err
	}
	added, err := client.AddPartitions(c.ctx, c.kafka.Client, c.r.PathValue("topic"), int(req.Count), false, false)
	if err = cmp.Or(err, added.Error.Err()); err != nil {
		return nil, err
	}
	c.awaitPartitions(added.Name, added.After)
	return oneOf(topicKind, topics)(c)
}

func deleteTopic(c *call) (any, error) {
	name := c.r.PathValue("topic")
	problems, err := client.DeleteTopics(c.ctx, c.kafka.Client, []string{name}, false)
	if err = cmp.Or(err, problems[name].Err()); err == nil {
		c.awaitPartitions(name, 0)
	}
	return nil, err
}

func partitions(c *call) (all []object, _ error) {
	t, err := c.topic(false)
	for _, p := range t.Partitions {
		if !c.selects("partition", p.Partition) {
			continue
		}
		at := c.topicAddress().child("partition", p.Partition)
		fields := object{"metadata": at, "topic_name": t.Topic, "partition_id": p.Partition, "replicas": at.link("/replicas"), "reassignment": at.link("/reassignment")}
		if p.Leader >= 0 {
			fields["leader"] = at.child("replica", p.Leader).link("")
		}
		all = append(all, fields)
	}
	return all, err
}

func replicas(c *call) (all []object, _ error) {
	p, err := c.partition()
	for _, id := range p.Replicas {
		if c.selects("broker", id) {
			all = append(all, object{
				"metadata": c.topicAddress().child("partition", p.Partition).child("replica", id), "topic_name": c.r.PathValue("topic"),
				"partition_id": p.Partition, "broker_id": id, "is_leader": id == p.Leader, "is_in_sync": slices.Contains(p.ISR, id),
				"broker": c.clusterAddress().child("broker", id).link(""),
			})
		}
	}
	return all, err
}
