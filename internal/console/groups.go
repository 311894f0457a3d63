package console

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"ottla/internal/client"
	"ottla/internal/client/display"
	"ottla/internal/facts"
)

// groupTable lists the groups for which lagOf returns true.
func groupTable(s *snapshot, lagOf func(name string, g *client.GroupSummary) (int64, bool)) *tableData {
	table := newTableData("GROUP", "TYPE", "STATE", "#LAG", "DIAGNOSES")
	for _, name := range slices.Sorted(maps.Keys(s.Groups)) {
		g := s.Groups[name]
		if lag, listed := lagOf(name, g); listed {
			shown := emptyCell.unknownIf(g.LacksCommits())
			if len(g.TopicLags) > 0 || lag == client.UnknownLag {
				shown = lagCell(lag).atLeastIf(g.LacksCommits() && lag != client.UnknownLag)
			}
			table.add(linkCell("group", name), textCell(g.Type), groupStateCell(g.State, len(s.troubles[name]) > 0), shown, s.troublesCell(name))
		}
	}
	return table
}

// groupStateCell does not show a group in trouble as green.
func groupStateCell(state string, troubled bool) cell {
	if troubled {
		return styledCell(state, "state "+stateClass("diagnosis"))
	}
	return stateCell(state)
}

func (s *snapshot) troublesCell(group string) cell {
	if len(s.troubles[group]) == 0 {
		return emptyCell.unknownIf(s.lacksTroubles)
	}
	codes := linkCell("group", group)
	codes.Text = strings.Join(s.troubles[group], ", ")
	return codes
}

func missingGroups(possible bool) []string {
	if !possible {
		return nil
	}
	return []string{"This list may lack some groups, because a broker is down or has not answered."}
}

func (v *visit) groups() {
	v.searchBy(rowFilter)
	v.withSnapshot(func(s *snapshot) {
		v.add("", nil, v.table(groupTable(s, func(_ string, g *client.GroupSummary) (int64, bool) { return g.Lag, true }))).Warnings = missingGroups(s.LacksGroups)
	})
}

func (v *visit) group() {
	v.page.Title = v.name
	v.offer("reset-offsets", "delete-group")
	v.live()
	plots := v.add("", nil)
	var lag client.GroupLag
	v.addPanel("Lag", hint("group lag", v.name), func(c *call) error {
		lags, err := client.Lags(c.ctx, c.kafka, []string{c.name})
		if err != nil {
			return err
		}
		c.diagnoser().Lags(c.ctx, lags)
		lag = lags[0]
		if c.check("group "+c.name, lag.Error) {
			c.showLag(lag)
			plots.Plots = v.groupPlots(lag)
		}
		return nil
	})
	v.addPanel("Members", hint("group describe", v.name), func(c *call) error { return c.showMembers(len(lag.Diagnoses) > 0) })
	v.showDiagnoses(lag.Diagnosed)
	v.showEvents("Events", lag.Diagnosed)
}

func totalLagCell(g client.GroupLag) cell {
	return lagCell(g.RetainedLag).atLeastIf(g.Unknown > 0).unknownIf(g.IsUnknown())
}

func (c *call) showLag(g client.GroupLag) {
	if g.Type == client.ShareGroup {
		c.shareTabs()
	}
	total, age := totalLagCell(g), ageCell(&g.LagSeconds).atLeastIf(g.Unknown+g.BeyondEnd+g.UnknownAge > 0)
	if g.Uncommitted == len(g.Partitions) {
		age = emptyCell
	}
	c.addFacts([]fact{{"TYPE", textCell(g.Type)}, {"STATE", groupStateCell(g.State, len(g.Diagnoses) > 0)}, {"LAG", total}, {"AGE", age}})
	if g.BeyondEnd > 0 {
		c.addText("partitions with an offset beyond the end: %d (the group would skip their next records; reset its offsets)", g.BeyondEnd)
	}
	if deleted := g.Lag - g.RetainedLag; deleted > 0 {
		c.addText("records deleted before the group read them: %d (they are not in the lag)", deleted)
	}
	if g.Unknown > 0 {
		c.addText("partitions whose end is unknown: %d (the real lag may be higher)", g.Unknown)
	}
	if g.Blocked > 0 {
		c.addText("records behind an open transaction: %d (they are in the lag, but read_committed cannot read them yet)", g.Blocked)
	}
	if g.Uncommitted > 0 {
		c.addText("partitions without a commit: %d (their records are not in the lag)", g.Uncommitted)
	}
	if g.Unassigned > 0 {
		c.addText("records in partitions without a member: %d", g.Unassigned)
	}
	if len(g.Partitions) == 0 {
		c.addText("no partitions")
		return
	}
	t := newTableData("TOPIC", "#PARTITION", "#COMMITTED", "#END", "#LAG", "#AGE", "MEMBER", "CLIENT", "HOST")
	for _, p := range g.Partitions {
		committed, lag := optionalCell(p.Committed), optionalCell(p.RetainedLag).unknownIf(p.Committed != nil && p.RetainedLag == nil)
		if p.RetainedLag != nil && *p.RetainedLag > 0 { // to the record at which the group stands
			lag.URL = (&message{topic: p.Topic, Partition: p.Partition}).recordURL("topic", count(*p.Committed))
			committed.URL = lag.URL
		}
		t.add(linkCell("topic", p.Topic), numberCell(p.Partition), committed, optionalCell(p.End).unknownIf(p.End == nil), lag,
			ageCell(p.LagSeconds).unknownIf(p.Committed != nil && p.LagSeconds == nil), textCell(p.Member), textCell(p.ClientID), textCell(p.Host))
	}
	c.addTable(t)
}

func (c *call) showMembers(troubled bool) error {
	groups, err := client.DescribeGroups(c.ctx, c.kafka, []string{c.name})
	if err != nil || !c.checkAmong("group "+c.name, groups[0].Error, client.GroupNames(c.ctx, c.kafka)) {
		return err
	}
	g := groups[0]
	c.addFacts([]fact{
		{"TYPE", textCell(g.Type)}, {"STATE", groupStateCell(g.State, troubled)}, {"ASSIGNOR", textCell(g.Assignor)},
		{"COORDINATOR", brokerCell(g.Coordinator)}, {"EPOCH", textCell(display.Optional(g.Epoch))},
	})
	switch {
	case len(g.Members) == 0:
		c.addText("no members")
	case g.Type == client.StreamsGroup:
		c.addTable(taskTable(g.Members))
	case g.Type == client.ConsumerGroup:
		c.addTable(consumerTable(g.Members))
	default:
		c.addTable(memberTable(g.Members))
	}
	if g.Type == client.ShareGroup {
		c.showInFlight()
	}
	return nil
}

func memberTable(members []client.GroupMember) *tableData {
	t := newTableData("MEMBER", "INSTANCE", "CLIENT", "HOST", "PARTITIONS")
	for _, m := range members {
		t.add(textCell(m.ID), textCell(display.Optional(m.InstanceID)), textCell(m.ClientID), textCell(m.Host), textCell(client.FormatPartitions(m.Assignment)))
	}
	return t
}

func consumerTable(members []client.GroupMember) *tableData {
	t := newTableData("MEMBER", "INSTANCE", "CLIENT", "HOST", "#EPOCH", "PARTITIONS", "TARGET")
	for _, m := range members {
		current, target := textCell(client.FormatPartitions(m.Assignment)), textCell(client.FormatPartitions(m.Target))
		if target == current {
			target = emptyCell
		}
		t.add(textCell(m.ID), textCell(display.Optional(m.InstanceID)), textCell(m.ClientID), textCell(m.Host), numberCell(*m.Epoch), current, target)
	}
	return t
}

func taskTable(members []client.GroupMember) *tableData {
	tasks := func(names []string) cell { return textCell(strings.Join(names, " ")) }
	t := newTableData("MEMBER", "PROCESS", "CLIENT", "HOST", "#EPOCH", "ACTIVE", "STANDBY", "WARM-UP")
	for _, m := range members {
		t.add(textCell(m.ID), textCell(m.Tasks.Process), textCell(m.ClientID), textCell(m.Host), numberCell(*m.Epoch),
			tasks(m.Tasks.Active), tasks(m.Tasks.Standby), tasks(m.Tasks.Warmup))
	}
	return t
}

func (c *call) showInFlight() {
	all, orders, err := c.diagnoser().InFlight(c.ctx, c.name)
	if err != nil {
		c.addText("some records in flight are not shown: %s", client.NewProblem(err, ""))
	}
	c.showKeyOrders(orders)
	if len(all) == 0 {
		return
	}
	c.addText("records in flight")
	t := newTableData("TOPIC", "#PARTITION", "STATE", "#RECORDS", "#FIRST", "#LAST", "#DELIVERIES", "MEMBER")
	for _, f := range all {
		t.add(linkCell("topic", f.Topic), numberCell(f.Partition), stateCell(f.State), numberCell(f.Records),
			numberCell(f.FirstOffset), numberCell(f.LastOffset), numberCell(f.Deliveries), textCell(f.Member))
	}
	c.addTable(t)
}

func (c *call) showKeyOrders(orders []facts.KeyOrder) {
	t := newTableData("TOPIC", "#PARTITION", "#OFFSET", "KEY", "#HELD BACK", "STATE", "#DELIVERIES", "#ALL WAITING", "LIMIT")
	for _, o := range orders {
		for _, b := range o.Blockers {
			offset := numberCell(b.Offset)
			offset.URL = (&message{topic: o.Topic, Partition: o.Partition}).recordURL("topic", count(b.Offset))
			t.add(linkCell("topic", o.Topic), numberCell(o.Partition), offset, textCell(display.BlockerKey(b)), numberCell(b.Behind),
				stateCell(b.State), numberCell(b.Deliveries), numberCell(o.Waiting), textCell(display.KeyLimit(o)))
		}
	}
	if len(t.rows) > 0 {
		c.addText("records that hold back their key")
		c.addTable(t)
	}
}

func (c *call) resetOffsets() error {
	goal, badGoal := client.ParseResetGoal(c.value("goal"), c.value("to"), time.Now())
	topics, badTopics := client.ParseTopics(strings.Split(c.value("topic"), "\n"))
	if err := cmp.Or(badGoal, badTopics); err != nil {
		return err
	}
	reset := client.OffsetReset{Group: c.name, Topics: topics, Goal: goal}
	changes, err := reset.Plan(c.ctx, c.kafka)
	if err == nil && c.confirmed() {
		err = reset.Execute(c.ctx, c.kafka, changes)
	}
	if err != nil {
		return err
	}
	c.noteTime(goal.Time)
	c.showWarnings(reset.Warnings(changes))
	t := newTableData("TOPIC", "#PARTITION", "#OLD", "OLD TIME", "#NEW", "NEW TIME", "RECORDS")
	for _, o := range changes {
		c.check(fmt.Sprintf("%s [%d]", o.Topic, o.Partition), o.Error)
		t.add(linkCell("topic", o.Topic), numberCell(o.Partition), optionalCell(o.Old), textCell(display.Time(o.OldTime)),
			numberCell(o.New), textCell(display.Time(o.NewTime)), textCell(o.Effect()))
	}
	c.addTable(t)
	return nil
}

func (c *call) deleteGroup() error {
	if !c.confirmed() {
		c.warn("This deletes the group %s.", c.name)
		c.warnOf(client.Proposal{DeletedGroups: []string{c.name}})
		return nil
	}
	problems, err := client.DeleteGroups(c.ctx, c.kafka, []string{c.name}, false)
	if err == nil && c.check("group "+c.name, problems[c.name]) {
		c.addText("deleted %s", c.name)
	}
	return err
}
