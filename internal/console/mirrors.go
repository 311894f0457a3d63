package console

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"ottla/internal/client/display"
	"ottla/internal/client/sites"
	"ottla/internal/config"
	mirror "ottla/internal/mirror/link"
)

func (v *visit) mirrors() {
	v.live()
	v.addPanel("", hint("mirror status"), (*call).showMirrors)
}

func (v *visit) mirror() {
	v.page.Title = v.name
	v.live()
	v.searchBy(rowFilter)
	v.addPanel("", hint("mirror status", v.name), (*call).showMirror)
}

func (c *call) showMirrors() error {
	all, err := sites.DescribeMirrors(c.ctx, c.kafka)
	if err != nil && !errors.Is(err, sites.ErrNoMirrors) {
		return err
	}
	if len(all) == 0 {
		c.addText("This cluster has no mirror. 'ottla mirror create' lets Ottla follow another cluster with the same offsets.")
		return nil
	}
	t := newTableData("MIRROR", "STATE", "SOURCE", "#TOPICS", "#LAG", "#LAG-SECONDS", "#PROBLEMS")
	for _, s := range all {
		records, seconds := mirrorLagCells(s.Topics...)
		t.add(linkCell("mirror", s.Name), mirrorStateCell(s.State()), textCell(strings.Join(s.From, ", ")), numberCell(len(s.Topics)), records, seconds, numberCell(len(s.Problems())))
	}
	c.addTable(t)
	return nil
}

func (c *call) showMirror() error {
	s, err := sites.DescribeMirror(c.ctx, c.kafka, c.name)
	if err != nil {
		return err
	} else if s == nil {
		return fmt.Errorf("there is no mirror %q", c.name)
	}
	facts := []fact{{"STATE", mirrorStateCell(s.State())}, {"SOURCE", textCell(strings.Join(s.From, ", "))}, {"SOURCE CLUSTER", textCell(s.SourceID)}}
	if s.Sync.GroupsAt != nil && !s.Promoted {
		facts = append(facts, fact{"GROUPS", numberCell(s.Sync.Groups)}, fact{"THEIR OFFSETS AS OF", textCell(display.Time(s.Sync.GroupsAt))})
	}
	if s.Consistent && !s.Promoted {
		facts = append(facts, fact{"CONSISTENT CUT", textCell(s.Sync.CutText())})
	}
	advised := sites.Advise(*s, sites.Address{Servers: []string{"THIS-CLUSTER"}}, sites.Address{Servers: s.From})
	c.addAdvice(facts, advised)
	var passing []string
	t := newTableData("TOPIC", "STATE", "#PARTITIONS", "#LAG", "#LAG-SECONDS")
	for _, topic := range s.Topics {
		records, seconds := mirrorLagCells(topic)
		t.add(linkCell("topic", topic.Name), mirrorStateCell(topic.Condition()), numberCell(max(int(topic.Count), len(topic.Cuts))), records, seconds)
		if problem, blocked := topic.Problem(); problem != "" && !blocked && len(passing) < mirror.MaxLines {
			passing = append(passing, "topic "+topic.Name+", "+problem)
		}
	}
	c.addLines("Problem", s.Problems()...)
	c.addLines("Notice", slices.Concat(passing, s.Sync.Notices)...)
	c.addTable(t)
	return nil
}

// addAdvice leaves the exact command to the status: the console knows neither the operator's address of this cluster nor the login.
func (c *call) addAdvice(facts []fact, s *sites.Advised) {
	if sum := s.Summary; sum != nil {
		facts = append(facts, fact{"WRITABLE HERE", textCell(sum.Here.Writable)}, fact{"CLIENTS HERE", textCell(sum.Here.Clients)},
			fact{"SOURCE WRITABLE", textCell(sum.Source.Writable)}, fact{"CLIENTS OF THE SOURCE", textCell(sum.Source.Clients)})
	}
	c.addFacts(facts)
	c.addLines("Next step", s.Next.Why+" "+s.Next.Do+" "+s.Next.Otherwise)
	c.addLines("Command", s.Next.Lines...)
	if s.Next.Cost != "" {
		c.addLines("Cost", s.Next.Cost)
		c.addLines("Notice", "THIS-CLUSTER stands for this cluster's address. 'ottla mirror status' prints the command with your addresses and profiles.")
	}
	if s.Summary != nil {
		c.addLines("No standby", mirror.Lines("topic", s.Summary.NoStandby)...)
		c.addLines("Saved", s.SavedLines()...)
	}
}

func (c *call) addLines(state string, lines ...string) {
	for _, text := range lines {
		c.panel.Blocks = append(c.panel.Blocks, block{State: state, Text: text})
	}
}

// mirrorLagCells shows no lag of 0 for a partition whose leader or source has not answered.
func mirrorLagCells(topics ...mirror.Topic) (records, seconds cell) {
	var partitions []mirror.Partition
	for _, t := range topics {
		partitions = append(partitions, t.Partitions...)
	}
	if len(partitions) == 0 {
		return emptyCell, emptyCell
	}
	lag, age := (&mirror.Topic{Partitions: partitions}).Lag()
	records, seconds = numberCell(lag), cell{Text: fmt.Sprintf("%.1f", age), value: age}
	records = records.atLeastIf(slices.ContainsFunc(partitions, func(p mirror.Partition) bool { return !p.Matches }))
	seconds = seconds.unknownIf(slices.ContainsFunc(partitions, func(p mirror.Partition) bool { return p.Leader < 0 }))
	return records, seconds
}

func mirrorStateCell(state string) cell {
	switch state {
	case string(config.Mirroring):
		return styledCell(state, "state good")
	case string(mirror.Promoted):
		return styledCell(state, "state")
	case "stopped", "needs attention":
		return styledCell(state, "state bad")
	}
	return styledCell(state, "state busy")
}
