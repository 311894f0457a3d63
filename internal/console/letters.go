package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/client/display"
	"ottla/internal/client/redrive"
)

// chosenForm is the id of the form to which the checkboxes of letters belong.
const chosenForm = "chosen"

var (
	redriveFields = []field{
		named("Group"), {Name: "to", Label: "To topic", Hint: "where each record failed"},
		{Name: "missing", Label: "If a letter's record is gone", Choices: []string{"stop", "skip"}, use: asNothing},
		{Name: "untrusted", Label: "If any producer may have written a letter", Choices: []string{"stop", "skip", "copy"}, use: asNothing, optional: true},
		{Name: "from", Type: hidden}, carried("topic-id"),
	}
	redriveChosenFields = append(slices.Clone(redriveFields), field{Name: "letter", Label: "Letters", Hint: "0:12,0:15", Required: true})
)

// shareTabs are the views of a share group.
func (v *visit) shareTabs() {
	for _, tab := range [][2]string{{"Lag and members", "group"}, {"Dead letters", "group/letters"}} {
		v.page.Tabs = append(v.page.Tabs, link{tab[0], about(tab[1], v.name), v.r.URL.Path == Path+tab[1]})
	}
}

func (v *visit) groupLetters() {
	v.page.Title = v.name
	v.shareTabs()
	v.offer("redrive")
	v.addPanel("", hint("group redrive", v.name), (*call).showLetters)
}

func (c *call) showLetters() error {
	letters, err := redrive.FindDeadLetters(c.ctx, c.kafka, c.name)
	if err != nil {
		return err
	}
	page, err := c.readLetters(letters.Topic)
	c.panel.Links = c.pageLinks(page, err != nil && (c.r.Form.Has("before") || c.r.Form.Has("after")))
	if err != nil {
		return err
	}
	stored := "none is stored: there was no redrive yet, or its progress has expired or was deleted"
	if letters.HasProgress() {
		stored = "in group " + redrive.ProgressGroup(c.name)
	}
	c.addFacts([]fact{{"DEAD-LETTER TOPIC", linkCell("topic", letters.Topic)}, {"PROGRESS", textCell(stored)}})
	if page.Offline != nil {
		c.panel.Warnings = append(c.panel.Warnings, page.Offline.Error())
	}
	if page.Stopped {
		c.addText("stopped after %v: the next page continues the search", searchTime)
	}
	t, waiting := newTableData("", "LETTER", "TIME (UTC)", "CAUSE", "#DELIVERIES", "RECORD", "KEY", "VALUE"), false
	for _, m := range slices.Backward(page.Rows) {
		id := redrive.LetterID{Partition: m.Partition, Offset: m.Offset}
		var state cell
		if letters.Done(id) {
			state = styledCell("done", "state good")
		} else {
			state.Choice, waiting = &choice{Form: chosenForm, Name: "letter", Value: id.String()}, true
		}
		t.add(append([]cell{state}, letterCells(id, m)...)...)
	}
	c.addTable(t)
	if waiting {
		fields := slices.Clone(redriveFields)
		fields[0].Type = hidden
		c.panel.Form = &form{Ref: chosenForm, URL: Path + "do/redrive-letters", Method: http.MethodPost, Button: "Preview a redrive of the chosen letters", Fields: fields}
		c.panel.Form.with(url.Values{"name": {c.name}, "topic-id": {letters.TopicID}})
	}
	return nil
}

// readLetters reads a page of the group's letters, by default the newest.
func (c *call) readLetters(topic string) (page client.Page[*message], err error) {
	ctx, cancel := context.WithTimeout(c.visit.ctx, searchTime)
	defer cancel()
	d, get := newDecoder(c.cluster.Registry, c.Options), c.r.Form.Get
	q := client.PageQuery[*message]{
		Topic: topic, Span: client.Span{From: client.AtStart}, Limit: pageMessages,
		Cursor: cmp.Or(get("before"), get("after"), client.CursorEnd), Backward: get("before") != "" || get("after") == "",
	}
	q.Row = func(r *kgo.Record) (*message, bool) {
		if !redrive.IsLetterOf(r, c.name) {
			return nil, false
		}
		m := d.message(ctx, r)
		m.Headers = m.Headers[max(0, len(m.Headers)-maxHeaders):] // those of the letter come last
		return m.shortened(), true
	}
	err = c.withReader(ctx, func(cl *kgo.Client) (err error) {
		page, err = client.ReadPage(ctx, cl, q)
		return err
	})
	return page, err
}

// letterCells takes everything from the message, so the masks apply.
func letterCells(id redrive.LetterID, m *message) []cell {
	headers := map[string]string{}
	for _, h := range m.Headers {
		headers[h.Name] = h.Value.Text
	}
	topic, partition, offset := headers[redrive.LetterTopic], headers[redrive.LetterPartition], headers[redrive.LetterOffset]
	failed := textCell(fmt.Sprintf("%s %s @ %s", topic, partition, offset))
	if ids, err := redrive.ParseLetterIDs([]string{partition + ":" + offset}); err == nil {
		failed.URL = onlyRecordURL(topic, ids[0].Partition, ids[0].Offset)
	}
	deliveries := textCell(headers[redrive.LetterDeliveries])
	if n, err := strconv.Atoi(deliveries.Text); err == nil {
		deliveries = numberCell(n)
	}
	data := func(d datum) cell {
		if d.Format == nullFormat {
			return emptyCell
		}
		return styledCell(cut(d.Line, 100), "data")
	}
	return []cell{
		{Text: id.String(), URL: onlyRecordURL(m.topic, id.Partition, id.Offset)}, textCell(display.Time(&m.Time)),
		textCell(headers[redrive.LetterCause]), deliveries, failed, data(m.Key), data(m.Value),
	}
}

func onlyRecordURL(topic string, partition int32, offset int64) string {
	return (&message{topic: topic, Partition: partition}).recordURL("topic", count(offset)+":"+count(offset+1))
}

func (c *call) redriveAll() error { return c.redrive(redriveFields, nil) }

func (c *call) redriveChosen() error {
	c.r.Form.Set("letter", strings.Join(c.r.Form["letter"], ",")) // one field carries them on
	letters, err := redrive.ParseLetterIDs(strings.Split(c.value("letter"), ","))
	if err != nil {
		return err
	}
	return c.redrive(redriveChosenFields, letters)
}

// redrive may be repeated: the progress is in the cluster.
func (c *call) redrive(fields []field, letters []redrive.LetterID) error {
	release, err := c.takeReaderSlot()
	if err != nil {
		return err
	}
	defer release()
	o := redrive.Options{
		Group: c.name, TopicID: c.value("topic-id"), Target: strings.TrimSpace(c.value("to")), Letters: letters,
		SkipMissing: c.value("missing") == "skip", Execute: c.confirmed(), Timeout: requestTimeout,
		SkipUntrusted: c.value("untrusted") == "skip", AllowUntrusted: c.value("untrusted") == "copy",
	}
	if !o.Execute {
		c.r.Form.Del("from") // only a preview that warns may set it
	} else if c.value("from") == "beginning" {
		o.From = client.AtStart
	}
	c.panel.Command = redriveHint(o, fields, c.value)
	if !o.Execute {
		o.Warn = c.showWarnings
	}
	result, err := c.visit.redriveInTurn(o)
	if result != nil && (err == nil || o.Execute) {
		c.showRedrive(result)
	}
	switch {
	case err != nil && c.visit.ctx.Err() != nil:
		return errors.New("the redrive took too long for a page. Redrive again to continue from here, or use 'ottla group redrive', which has no limit")
	case err != nil || o.Execute:
		return err
	}
	return c.previewRedrive(result, o)
}

func (v *visit) redriveInTurn(o redrive.Options) (*redrive.Result, error) {
	if o.Execute {
		select {
		case v.redriving <- struct{}{}:
			defer func() { <-v.redriving }()
		case <-v.ctx.Done():
			return nil, v.ctx.Err()
		}
		if err := v.beginWrite(); err != nil {
			return nil, err
		}
	}
	return redrive.Run(v.ctx, v.connectReader, o)
}

func redriveHint(o redrive.Options, fields []field, get func(string) string) string {
	a := action{command: "group redrive", fields: fields}
	if o.SkipMissing {
		a.command += " --skip-missing"
	}
	if o.SkipUntrusted {
		a.command += " --skip-untrusted"
	}
	if o.AllowUntrusted {
		a.command += " --allow-untrusted"
	}
	if o.Execute {
		a.command += " --execute"
	}
	return a.hint(get)
}

func (c *call) showRedrive(r *redrive.Result) {
	c.addText("%s", r.Summary())
	if r.Letters == 0 {
		return
	}
	columns := []string{"FAILED IN", "TO", "#LETTERS", "OTHER GROUPS THAT GET THEM"}
	if r.Executed {
		columns = columns[:3]
	}
	t := newTableData(columns...)
	for _, route := range r.Routes {
		row := []cell{linkCell("topic", route.Source), linkCell("topic", route.Target), numberCell(route.Letters), textCell(strings.Join(route.Groups, " "))}
		t.add(row[:len(columns)]...)
	}
	c.addTable(t)
}

func (c *call) previewRedrive(r *redrive.Result, o redrive.Options) error {
	switch {
	case r.Untrusted > 0 && !o.SkipUntrusted:
		return fmt.Errorf("%s. Choose whether to skip or to copy such letters", r.FirstUntrusted)
	case r.Missing > 0 && !o.SkipMissing:
		return fmt.Errorf("%s. Choose skip to give up such letters", r.FirstMissing)
	case !r.Changes():
		return errors.New("there is nothing to redrive")
	case r.Missing > 0:
		c.warn("Letters that will be given up: %d. The first is %s.", r.Missing, r.FirstMissing)
	}
	if r.Doubt != "" {
		c.r.Form.Set("from", "beginning")
		c.warn("Letters may be copied a second time: %s. If you confirm, all those letters count as not yet redriven, also for later redrives. "+
			"ottla group redrive --from can begin at a time instead.", r.Doubt)
	}
	c.panel.Warnings = append(c.panel.Warnings, r.Warnings...)
	return nil
}
