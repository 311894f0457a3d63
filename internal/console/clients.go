package console

import (
	"errors"
	"math"

	"ottla/internal/client"
	"ottla/internal/client/display"
	"ottla/internal/facts"
)

func (v *visit) clients() {
	v.live()
	v.searchBy(rowFilter)
	v.addPanel("", hint("client top"), (*call).showClients)
}

func (c *call) showClients() error {
	all, err := client.ListClients(c.ctx, c.kafka)
	if errors.Is(err, client.ErrNoClientList) {
		c.addText("Apache Kafka does not list its clients.")
		return nil
	} else if err != nil {
		return err
	}
	t := newTableData("CLIENT", "USER", "ADDRESS", "SOFTWARE", "#WRITES", "#READS", "#REQUESTS/S", "#THROTTLED", "#OPEN", "#NEW/MIN", "#SEEN")
	refusals := newTableData("CLIENT", "USER", "ADDRESS", "#REFUSALS", "LAST-REFUSAL")
	for _, x := range all.Clients {
		t.add(textCell(x.ID), textCell(x.User), textCell(x.Address), textCell(x.Software), figureCell(x.WriteRate, display.Rate), figureCell(x.ReadRate, display.Rate),
			figureCell(x.RequestRate, decimal), figureCell(x.Throttled, display.Throttled), numberCell(x.Connections), figureCell(math.Round(60*x.ConnectRate), decimal),
			agoCell(all.Now, x.LastSeen))
		if x.Refusal != nil {
			refusals.add(textCell(x.ID), textCell(x.User), textCell(x.Address), numberCell(x.Refusal.Count), textCell(display.Refusal(all.Now, x.Refusal)))
		}
	}
	c.addTable(t)
	c.panel.Footnote = "Rates cover about the last minute. Open and new are connections, and a client with none open has gone."
	if !c.may(describeCluster) {
		c.panel.Footnote += " You see only the clients of your own user."
	}
	c.showDiagnoses(all.Diagnosed)
	c.add("Refusals", nil, c.table(refusals))
	c.showEvents("Denials", all.Diagnosed)
	return nil
}

func figureCell(value float64, format func(float64) string) cell {
	c := textCell(format(value))
	c.value = value
	return c
}

func (v *visit) topicClients() {
	v.topicTabs()
	v.addPanel("Producers", hint("topic describe", v.name), (*call).showTopicClients)
	v.withSnapshot(func(s *snapshot) {
		v.addPanel("Groups", "", func(c *call) error { return c.showTopicGroups(s) })
	})
	if v.may(readTopic) {
		v.addPanel("Producer ids", hint("topic producers", v.name), (*call).showProducers).Footnote = "Only idempotent and transactional producers have an id."
	}
}

func (c *call) showTopicClients() error {
	t := c.diagnoseTopic()
	if t.WatchedSince.IsZero() {
		c.addText("This cluster does not tell who writes and reads a topic.")
		return nil
	}
	c.panel.Blocks = []block{c.topicClientTable(t, t.Writers)}
	c.add("Consumers", nil, c.topicClientTable(t, t.Readers))
	return nil
}

func (v *visit) topicClientTable(topic client.Topic, clients []facts.TopicClient) block {
	if len(clients) == 0 && topic.Incomplete != "" {
		return block{Text: "Unknown."}
	}
	t := newTableData("CLIENT", "USER", "ADDRESS", "SOFTWARE", "#RATE", "#SEEN", "LAST-REFUSAL")
	for _, c := range clients {
		t.add(textCell(c.ID), textCell(c.User), textCell(c.Address), textCell(display.Library(c)), figureCell(c.ByteRate, display.Rate),
			agoCell(topic.Now, c.LastSeen), textCell(display.Refusal(topic.Now, c.Refusal)))
	}
	return v.table(t)
}

// showTopicGroups lists the groups that have offsets in the topic, and those that read it without any.
func (c *call) showTopicGroups(s *snapshot) error {
	uncommitted, complete := s.ReadersWithoutOffsets(c.ctx, c.kafka, c.name)
	c.addTable(groupTable(s, func(name string, g *client.GroupSummary) (int64, bool) {
		if lag, committed := g.TopicLags[c.name]; committed {
			return lag, true
		}
		return client.UnknownLag, uncommitted[name]
	}))
	c.panel.Warnings = missingGroups(s.LacksOffsets || !complete)
	return nil
}
