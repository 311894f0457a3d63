package console

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"ottla/internal/client"
	"ottla/internal/client/display"
)

func (v *visit) topics() {
	v.offer("create-topic")
	v.searchBy(rowFilter)
	v.withSnapshot(func(s *snapshot) {
		columns := []string{"TOPIC", "#PARTITIONS", "#REPLICAS", "#SIZE", "#RECORDS/S", "#GROUPS", "#LAG"}
		if s.Bucket.Configured {
			columns = append(columns, "#REMOTE", "#UPLOAD-LAG")
		}
		table := newTableData(columns...)
		for _, name := range slices.SortedFunc(maps.Keys(s.Topics), internalLast) {
			t, rate := s.Topics[name], emptyCell
			if r, known := s.rates[name]; known {
				rate = cell{Text: decimal(r), value: r}
			}
			use, tiered := s.Bucket.Topics[name]
			remote, lag := remoteCells(use, tiered)
			row := []cell{linkCell("topic", name), numberCell(len(t.Ends)), numberCell(t.Replicas), sizeCell(t.Bytes), rate, numberCell(t.Groups), lagCell(t.Lag), remote, lag}
			table.add(row[:len(columns)]...)
		}
		v.add("", nil, v.table(table))
	})
}

// internalLast sorts names. Those that begin with an underscore come last.
func internalLast(a, b string) int {
	switch x, y := strings.HasPrefix(a, "_"), strings.HasPrefix(b, "_"); {
	case x == y:
		return strings.Compare(a, b)
	case x:
		return 1
	}
	return -1
}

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
	if mirrored := v.topicTabs(); !mirrored && !v.ReadOnly {
		if v.offer("produce"); v.cluster.Registry != nil {
			v.fillFromSchemas(v.page.Actions[0])
		}
	}
	if v.offer("replay"); !v.ReadOnly {
		v.fillFromSearch(v.page.Actions[len(v.page.Actions)-1])
	}
	v.messages()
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

func (v *visit) topicClients() {
	v.topicTabs()
	v.withSnapshot(func(s *snapshot) {
		v.add("Groups", nil, v.table(groupTable(s, func(g *client.GroupSummary) (int64, bool) {
			lag, reads := g.TopicLags[v.name]
			return lag, reads
		})))
	})
	v.addPanel("Producers", hint("topic producers", v.name), (*call).showProducers)
}

func (c *call) showPartitions() error {
	topics, err := client.DescribeTopics(c.ctx, c.kafka, []string{c.name})
	for _, topic := range topics {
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
		t := newTableData("#PARTITION", "#LEADER", "#EPOCH", "REPLICAS", "ISR", "OFFLINE", "#START", "#END", "ERROR")
		for _, p := range topic.Partitions {
			t.add(numberCell(p.Partition), brokerCell(p.Leader), numberCell(p.LeaderEpoch), idsCell(p.Replicas), idsCell(p.ISR), idsCell(p.Offline),
				offsetCell(p.StartOffset), offsetCell(p.EndOffset), textCell(cmp.Or(p.Error, &client.Problem{}).Code))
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

func (c *call) showProducers() error {
	producers, failures, err := client.ListProducers(c.ctx, c.kafka, c.name)
	if err != nil {
		return err
	}
	c.addFailures(failures)
	t := newTableData("#PARTITION", "#PRODUCER", "#EPOCH", "#SEQUENCE", "LAST-WRITE", "#OPEN-TRANSACTION")
	for _, p := range producers {
		t.add(numberCell(p.Partition), numberCell(p.ID), numberCell(p.Epoch), numberCell(p.LastSequence), textCell(display.Time(&p.LastWrite)), offsetCell(p.TxnOffset))
	}
	c.addTable(t)
	return nil
}
