package console

import (
	"slices"
	"strings"
	"time"

	"ottla/internal/client"
	"ottla/internal/client/display"
	"ottla/internal/diagnosis"
)

func (c *call) diagnoser() client.Diagnoser {
	return client.Diagnoser{Client: c.kafka, HideKeys: len(c.Masked) > 0}
}

// diagnoseTopic is for the tabs that do not describe the partitions.
func (c *call) diagnoseTopic() client.Topic {
	topics, _ := client.DescribePartitions(c.ctx, c.kafka, []string{c.name}) // other panels report a failure
	if len(topics) == 0 {
		topics = []client.Topic{{Name: c.name}}
	}
	c.diagnoser().Topics(c.ctx, topics)
	c.showDiagnoses(topics[0].Diagnosed)
	return topics[0]
}

// showDiagnoses puts a panel at the top of the page, unless there is nothing to say.
func (v *visit) showDiagnoses(d client.Diagnosed) {
	p := &panel{}
	add := func(state string, all []diagnosis.Diagnosis) {
		for _, d := range all {
			b := block{State: state, Text: d.Message, Advice: strings.TrimSpace(d.Remedy + " [" + string(d.Code) + "]")}
			if d.Command != nil {
				b.Command = display.Printable(display.ShellLine(d.Command))
			}
			p.Blocks = append(p.Blocks, b)
		}
	}
	add("Diagnosis", d.Diagnoses)
	add("Note", d.Notes)
	if d.Incomplete != "" {
		p.Blocks = append(p.Blocks, block{State: "Note", Text: d.Incomplete})
	}
	if p.Blocks != nil {
		v.page.Panels = slices.Insert(v.page.Panels, 0, p)
	}
}

// showEvents adds a panel with the events, the newest first. Apache Kafka tells none.
func (v *visit) showEvents(title string, d client.Diagnosed) {
	if d.WatchedSince.IsZero() {
		return
	}
	t := newTableData("#WHEN", "EVENT", "CLIENT", "USER", "ADDRESS", "DETAILS")
	for _, e := range slices.Backward(d.Events) {
		t.add(agoCell(d.Now, e.Time), textCell(string(e.Kind)), textCell(e.Client.ID), textCell(e.Client.User), textCell(e.Client.Address), textCell(display.EventDetails(e)))
	}
	v.add(title, nil, v.table(t)).Footnote = "The nodes keep the latest events in memory, and have been watching since " + display.UnixMilli(d.WatchedSince.UnixMilli()) + "."
}

func agoCell(now, then time.Time) cell {
	return cell{Text: display.Ago(now, then), value: now.Sub(then).Seconds()}
}
