package console

import (
	"strings"

	"ottla/internal/client"
)

func (c *call) showBalance() error {
	b, err := client.DescribeBalance(c.ctx, c.kafka)
	if err != nil {
		return err
	}
	if b == nil {
		c.addText("There is no plan. Balancing needs at least two brokers, controllers that run Ottla, and an ottla.balance.mode other than off.")
		return nil
	}
	facts := []fact{
		{"MODE", textCell(b.Mode)}, {"RUNNING", numberCell(b.Running)}, {"PLANNED", numberCell(b.Planned)}, {"TO COPY", sizeCell(b.PlannedBytes)},
	}
	if b.Waiting != "" {
		facts = append(facts, fact{"WAITS BECAUSE", textCell(b.Waiting)})
	}
	c.addFacts(facts)
	if len(b.Moves) == 0 {
		return nil
	}
	t := newTableData("TOPIC", "#PARTITION", "FROM", "TO", "#COPY", "REASON")
	for _, m := range b.Moves {
		t.add(linkCell("topic", m.Topic), numberCell(m.Partition), idsCell(m.From), idsCell(m.To), sizeCell(m.Bytes), textCell(strings.ReplaceAll(m.Reason, "_", " ")))
	}
	c.addTable(t)
	if more := b.Planned - len(b.Moves); more > 0 {
		c.addText("The plan has %s.", client.CountOf(more, "more move"))
	}
	return nil
}
