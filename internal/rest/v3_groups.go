package rest

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"ottla/internal/client"
)

func (c *call) groupAddress(name string) address {
	return c.clusterAddress().child("consumer-group", name)
}

// group describes the group of the path.
func (c *call) group() (client.Group, error) {
	name := c.r.PathValue("group")
	found, err := client.DescribeGroups(c.ctx, c.kafka.Client, []string{name})
	if err == nil {
		err = found[0].Error.Err()
	}
	if err != nil {
		return client.Group{}, fmt.Errorf("group %.255s: %w", name, err)
	}
	return found[0], nil
}

func (c *call) selectedGroups() ([]client.Group, error) {
	if c.r.PathValue("group") != "" {
		g, err := c.group()
		return []client.Group{g}, err
	}
	listed, err := client.ListGroups(c.ctx, c.kafka.Client, nil, nil)
	var names []string
	for _, g := range listed {
		if g.ProtocolType == client.ConsumerGroup || g.ProtocolType == "" {
			names = append(names, g.Name)
		}
	}
	if names == nil {
		return nil, err
	}
	return client.DescribeGroups(c.ctx, c.kafka.Client, names)
}

func groups(c *call) (all []object, _ error) {
	found, err := c.selectedGroups()
	for _, g := range found {
		at := c.groupAddress(g.Name)
		all = append(all, object{
			"metadata": at, "consumer_group_id": g.Name, "is_simple": g.ProtocolType == "", "partition_assignor": g.Assignor,
			"state": strings.ToUpper(strings.Replace(cmp.Or(g.State, "Unknown"), "Rebalance", "_Rebalance", 1)), "type": strings.ToUpper(g.Type),
			"coordinator": c.clusterAddress().child("broker", g.Coordinator).link(""), "consumers": at.link("/consumers"), "lag_summary": at.link("/lag-summary"),
		})
	}
	return all, err
}

func consumers(c *call) (all []object, _ error) {
	g, err := c.group()
	for _, m := range g.Members {
		if at := c.groupAddress(g.Name).child("consumer", m.ID); c.selects("consumer", m.ID) {
			all = append(all, object{
				"metadata": at, "consumer_group_id": g.Name, "consumer_id": m.ID, "instance_id": m.InstanceID, "client_id": m.ClientID,
				"assignments": at.link("/assignments"),
			})
		}
	}
	return all, err
}

// lags returns the partitions with a committed offset, the largest lag first.
func lags(c *call) (all []object, _ error) {
	g, err := c.group()
	if err != nil {
		return nil, err
	}
	lag, err := client.LagInRecords(c.ctx, c.kafka.Client, g)
	instances := map[string]*string{}
	for _, m := range g.Members {
		instances[m.ID] = m.InstanceID
	}
	for _, p := range lag.Partitions {
		if p.Committed == nil || !c.selects("topic", p.Topic) || !c.selects("partition", p.Partition) {
			continue
		}
		if p.BeyondEnd() {
			return nil, retriable.errorf("the lag is not known, because the group is beyond the end of partition %d of topic %s", p.Partition, p.Topic)
		}
		if p.Lag == nil {
			return nil, retriable.errorf("the lag is not known, because partition %d of topic %s has no leader", p.Partition, p.Topic)
		}
		all = append(all, object{
			"metadata": c.groupAddress(g.Name).child("lag", p.Topic).child("partition", p.Partition), "consumer_group_id": g.Name,
			"topic_name": p.Topic, "partition_id": p.Partition, "current_offset": p.Committed, "log_end_offset": p.End, "lag": *p.Lag,
			"consumer_id": p.Member, "instance_id": instances[p.Member], "client_id": p.ClientID,
		})
	}
	slices.SortStableFunc(all, func(a, b object) int { return cmp.Compare(b["lag"].(int64), a["lag"].(int64)) })
	return all, err
}

func getLagSummary(c *call) (any, error) {
	all, err := lags(c)
	name := c.r.PathValue("group")
	if len(all) == 0 {
		return nil, cmp.Or(err, notFound.errorf("the group %s has no committed offsets", name))
	}
	var total int64
	for _, p := range all {
		total += p["lag"].(int64)
	}
	at, most := c.groupAddress(name), all[0]
	summary := object{
		"metadata": address{at.Self + "/lag-summary", at.Name + "/lag-summary"}, "consumer_group_id": name, "total_lag": total, "max_lag": most["lag"],
		"max_lag_consumer":  at.child("consumer", most["consumer_id"]).link(""),
		"max_lag_partition": c.clusterAddress().child("topic", most["topic_name"]).child("partition", most["partition_id"]).link(""),
	}
	for _, field := range []string{"consumer_id", "instance_id", "client_id", "topic_name", "partition_id"} {
		summary["max_lag_"+field] = most[field]
	}
	return c.resource("KafkaConsumerGroupLagSummary", summary), nil
}
