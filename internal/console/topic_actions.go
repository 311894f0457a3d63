package console

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client"
	"ottla/internal/timetext"
)

func (c *call) createTopic() error {
	partitions, badPartitions := c.number("partitions", 32)
	replicas, badReplicas := c.number("replication-factor", 16)
	configs, badConfigs := parseConfigs(c.value("config"))
	if err := cmp.Or(badPartitions, badReplicas, badConfigs); err != nil {
		return err
	}
	topic := client.NewTopics{
		Names: []string{c.name}, Partitions: int32(partitions), ReplicationFactor: int16(replicas), Configs: configs, Timeout: requestTimeout,
	}
	c.showWarnings(topic.Warnings(c.ctx, c.kafka))
	if c.mustConfirm() {
		return nil
	}
	created, err := client.CreateTopics(c.ctx, c.kafka, topic)
	for _, t := range created {
		if c.checkTopic(t.Name, t.Error) {
			c.addText("created %s: partitions %d, replication factor %d, id %s", t.Name, t.Partitions, t.Replicas, t.ID)
		}
	}
	return err
}

func (c *call) addPartitions() error {
	n, more, err := client.ParsePartitionCount(c.value("count"))
	if err != nil {
		return err
	}
	t, err := client.AddPartitions(c.ctx, c.kafka, c.name, n, more, !c.confirmed())
	switch {
	case err != nil || !c.checkTopic(c.name, t.Error):
	case t.DryRun:
		c.warn("This gives %s %d partitions. They cannot be removed again.", c.name, t.After)
		c.warnOf(client.Proposal{Partitions: map[string]int{c.name: t.After}})
	default:
		c.addText("%s now has %d partitions instead of %d", c.name, t.After, t.Before)
	}
	return err
}

func (c *call) alterTopic() error {
	set, err := parseConfigs(c.value("set"))
	if err != nil {
		return err
	}
	change := client.ConfigChange{Set: set, Delete: lines(c.value("delete"))}
	if len(change.Set)+len(change.Delete) == 0 {
		return c.showTopicConfigs()
	}
	if !c.confirmed() {
		c.warn("This changes %s of %s.", strings.Join(change.Names(), ", "), c.name)
		c.warnOfConfigs(change)
		change.DryRun = true
	}
	altered, err := client.AlterConfigs(c.ctx, c.kafka, kmsg.ConfigResourceTypeTopic, []string{c.name}, change)
	for _, r := range altered {
		if c.checkTopic(r.Name, r.Error) && r.Altered {
			c.addText("altered topic %s", r.Name)
		}
	}
	return err
}

func (c *call) deleteRecords() error {
	before, err := client.ParseBoundary(c.value("before"), time.Now())
	if err != nil {
		return err
	}
	partitions, err := parsePartitions(c.value("partition"))
	if err != nil {
		return err
	}
	plan, err := client.PlanTrim(c.ctx, c.kafka, []string{c.name}, partitions, before.Position)
	if err == nil && c.confirmed() {
		err = client.Trim(c.ctx, c.kafka, plan)
	}
	if err != nil {
		return err
	}
	c.noteTime(before.Time)
	c.warnOf(client.Proposal{Trimmed: plan})
	t := newTableData("TOPIC", "#PARTITION", "#START", "#BEFORE", "#OFFSETS")
	for _, p := range plan {
		c.check(fmt.Sprintf("%s [%d]", p.Topic, p.Partition), p.Error)
		t.add(linkCell("topic", p.Topic), numberCell(p.Partition), numberCell(p.Start), numberCell(p.Before), numberCell(p.Records))
	}
	c.addTable(t)
	return nil
}

// noteTime says how the time of a plan was read, if it has one.
func (c *call) noteTime(t *timetext.Time) {
	if t != nil {
		c.addText("The time %s.", t)
	}
}

func (c *call) deleteTopic() error {
	if !c.confirmed() {
		c.warn("This deletes the topic %s.", c.name)
		c.warnOf(client.Proposal{DeletedTopics: []string{c.name}})
		return nil
	}
	problems, err := client.DeleteTopics(c.ctx, c.kafka, []string{c.name}, false)
	if err == nil && c.checkTopic(c.name, problems[c.name]) {
		c.addText("deleted %s", c.name)
	}
	return err
}
