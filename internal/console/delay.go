package console

import (
	"ottla/internal/client"
	"ottla/internal/client/display"
)

func (c *call) showDelays(topic client.Topic) {
	c.addFacts([]fact{{"DELIVERS TO", linkCell("topic", topic.DelayTarget())}})
	t := newTableData("#PARTITION", "#PENDING", "NEXT-DUE", "#LATE", "STATE")
	for _, p := range topic.Partitions {
		pending, next, late, state := display.Delay(p.Delay, topic.Mirrored())
		style := "doc"
		if d := p.Delay; d != nil && !d.Loading && !d.Paused && d.Obstacle == "" && d.Invalid == 0 {
			style = "state good"
		}
		t.add(numberCell(p.Partition), textCell(pending), textCell(next), textCell(late), styledCell(state, style))
	}
	c.addTable(t)
}
