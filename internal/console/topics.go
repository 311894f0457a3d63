package console

import (
	"cmp"
	"strings"

	"ottla/internal/acl"
	"ottla/internal/client"
	"ottla/internal/client/display"
)

// topicTabs begins a page about a topic. A mirrored one takes no records and no partitions, and cannot be trimmed.
func (v *visit) topicTabs() (mirrored bool) {
	v.page.Title = v.name
	v.page.Summary, mirrored = v.topicSummary()
	for _, tab := range [][2]string{{"Messages", "topic"}, {"Key", "topic/key"}, {"Partitions", "topic/partitions"}, {"Config", "topic/config"}, {"Clients", "topic/clients"}} {
		v.page.Tabs = append(v.page.Tabs, link{tab[0], about(tab[1], v.name), v.r.URL.Path == Path+tab[1]})
	}
	return mirrored
}

func (v *visit) topicMessages() {
	if mirrored := v.topicTabs(); !mirrored && !v.useless(actions["produce"].form("produce")) {
		v.offer("produce")
		if v.cluster.Registry != nil {
			v.fillFromSchemas(v.page.Actions[0])
		}
	}
	if v.may(readTopic) {
		v.offer("replay")
		v.fillFromSearch(v.page.Actions[len(v.page.Actions)-1])
	} else if v.may(need{{acl.Describe, theTopic}}) { // the list of topics has led here
		v.sayMissing("Reading the messages", readTopic)
		return
	}
	v.messages()
	if len(v.r.Form) == 1 { // the first look at the topic, and not each step of a search
		v.addPanel("", "", func(c *call) error {
			c.diagnoseTopic()
			return nil
		})
	}
}

func (v *visit) topicPartitions() {
	if mirrored := v.topicTabs(); !mirrored {
		v.offer("add-partitions", "delete-records")
	}
	v.live()
	v.offer("delete-topic")
	v.addPanel("", hint("topic describe", v.name), (*call).showPartitions)
}

func (v *visit) topicConfig() {
	v.topicTabs()
	v.offer("alter-topic")
	v.searchBy(rowFilter)
	v.addPanel("", hint("topic config --doc", v.name), (*call).showTopicConfigs)
}

func (c *call) showPartitions() error {
	describe := client.DescribePartitions
	if c.may(readTopicConfigs) {
		describe = client.DescribeTopics
	}
	topics, err := describe(c.ctx, c.kafka, []string{c.name})
	c.diagnoser().Topics(c.ctx, topics)
	for _, topic := range topics {
		c.showDiagnoses(topic.Diagnosed)
		c.showEvents("Events", topic.Diagnosed)
		if !c.checkTopic(topic.Name, topic.Error) {
			continue
		}
		for name, value := range topic.Configs {
			topic.Configs[name] = client.FormatConfigValue(name, value)
		}
		c.addFacts([]fact{
			{"ID", textCell(topic.ID)},
			{"CONFIGS", textCell(strings.Join(display.Configs(topic.Configs), "\n"))},
		})
		t := newTableData("#PARTITION", "STATE", "#LEADER", "#EPOCH", "REPLICAS", "ISR", "OFFLINE", "#START", "#END", "ERROR")
		for _, p := range topic.Partitions {
			t.add(numberCell(p.Partition), partitionStateCell(p), brokerCell(p.Leader), numberCell(p.LeaderEpoch), idsCell(p.Replicas), idsCell(p.ISR), idsCell(p.Offline),
				numberCell(p.StartOffset).unknownIf(p.StartOffset < 0), numberCell(p.EndOffset).unknownIf(p.EndOffset < 0), textCell(cmp.Or(p.Error, &client.Problem{}).Code))
		}
		c.addTable(t)
		if topic.Bucket != nil {
			c.showTiers(topic)
		}
		if topic.DelayTarget() != "" {
			c.showDelays(topic)
		}
	}
	return err
}

func partitionStateCell(p client.PartitionDetail) cell {
	switch {
	case p.Leader < 0:
		return stateCell(offline)
	case len(p.ISR) < len(p.Replicas):
		return stateCell(underReplicated)
	}
	return emptyCell
}

func (c *call) showProducers() error {
	producers, failures, err := client.ListProducers(c.ctx, c.kafka, c.name)
	if err != nil && len(producers) == 0 {
		return err
	}
	c.addFailures(failures)
	t := newTableData("#PARTITION", "#PRODUCER", "#EPOCH", "#SEQUENCE", "LAST-WRITE", "#OPEN-TRANSACTION")
	for _, p := range producers {
		t.add(numberCell(p.Partition), numberCell(p.ID), numberCell(p.Epoch), numberCell(p.LastSequence), textCell(display.Time(&p.LastWrite)), offsetCell(p.TxnOffset))
	}
	c.addTable(t)
	return err
}
