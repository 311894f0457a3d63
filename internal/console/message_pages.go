package console

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/client/display"
	"ottla/internal/console/expression"
)

// messageList is the part of a panel that shows records.
type messageList struct {
	Rows    []*message
	Summary string
	// Pages lead up and down from the rows. A link that leads nowhere has no URL.
	Pages []link
	// Tail is the URL of the events with new rows.
	Tail string
	// Open shows the rows unfolded.
	Open bool
}

// messages adds the search form and one page of the records that it selects.
func (v *visit) messages() {
	v.searchBy(
		field{Name: "offset", Label: "From offset", Hint: "0, -100"}, field{Name: "time", Label: "From time (UTC)", Type: dateTime},
		field{Name: "partition", Label: "Partitions", Hint: "all"},
		field{Name: "key", Label: "Key contains"}, field{Name: "value", Label: "Value contains"}, field{Name: "header", Label: "Header", Hint: "name=value"},
		field{Name: "key-decoder", Label: "Key decoder", Choices: decoders}, field{Name: "value-decoder", Label: "Value decoder", Choices: decoders},
		field{Name: "where", Label: "Expression", Hint: `record.value.amount > 100 && record.keyAsText.startsWith("a")`},
	)
	s, err := v.search()
	if err != nil {
		v.add("", err)
		return
	}
	page, read, err := v.readPage(s)
	p := v.add("", cmp.Or(err, page.Offline))
	p.Command = s.hint(v.name, page.Rows)
	p.Messages = &messageList{Rows: page.Rows, Summary: s.summary(page, read), Pages: v.pageLinks(page, err != nil && s.cursor != ""), Tail: v.searchURL("tail", "", "")}
	if s.newest {
		slices.Reverse(p.Messages.Rows)
		slices.Reverse(p.Messages.Pages)
	}
	download, from := v.searchURL("download", "", ""), ""
	if s.cursor != "" && page.Start != "" {
		download, from = v.searchURL("download", "after", page.Start), " from here on"
	}
	p.Links = []link{
		{Text: "Download NDJSON" + from, URL: download},
		{Text: "Download CSV" + from, URL: download + "&format=csv"},
		{Text: "Parquet table" + from, URL: download + "&table=parquet"},
		{Text: "CSV table" + from, URL: download + "&table=csv"},
	}
	if s.newest && s.cursor == "" && page.HasOlder {
		p.Footnote = fmt.Sprintf("A download has the newest %d records of each partition. For more, search from offset 0.", pageMessages)
	} else if page.HasNewer {
		p.Footnote = fmt.Sprintf("A download ends after %d records, and its file name then says so. 'ottla topic export' has no limit.", downloadMessages)
	}
}

// readPage also counts the records that the filter has seen.
func (v *visit) readPage(s *search) (page client.Page[*message], read int, err error) {
	ctx, cancel := context.WithTimeout(v.ctx, searchTime)
	defer cancel()
	q := client.PageQuery[*message]{Topic: v.name, Partitions: s.partitions, Span: s.span, Cursor: s.cursor, Backward: s.backward, Limit: pageMessages}
	if s.newest && s.cursor == "" {
		q.Cursor, q.Backward = client.CursorEnd, true
	}
	q.Row = func(r *kgo.Record) (*message, bool) {
		read++
		if m := s.decoder.message(ctx, r); s.filter.matches(ctx, m) {
			m.noteTransaction(r)
			return m.shortened(), true
		}
		return nil, false
	}
	err = v.withReader(ctx, func(cl *kgo.Client) (err error) {
		if page, err = client.ReadPage(ctx, cl, q); err != nil {
			return err
		}
		return v.findOutcomes(cl, page.Rows)
	})
	return page, read, err
}

func (v *visit) findOutcomes(cl *kgo.Client, rows []*message) error {
	outcomes := v.outcomes(cl)
	byPartition := func(a, b *message) int { return cmp.Compare(a.Partition, b.Partition) }
	for _, m := range slices.SortedStableFunc(slices.Values(rows), byPartition) {
		if m.Outcome != inTransaction {
			continue
		}
		outcome, err := outcomes.Of(v.ctx, m.Partition, m.Offset, m.producer)
		if err != nil {
			return fmt.Errorf("the records marked %q may be aborted: %w", inTransaction, err)
		}
		m.Outcome = outcome
	}
	return nil
}

func (s *search) summary(page client.Page[*message], read int) string {
	order := "oldest"
	if s.newest {
		order = "newest"
	}
	text := fmt.Sprintf("%d shown, %d read; %s first", len(page.Rows), read, order)
	if s.decoder.misfits > 0 {
		text += fmt.Sprintf("; %d of those read do not fit the decoder", s.decoder.misfits)
	}
	if s.filter.failures > 0 {
		text += fmt.Sprintf("; the expression could not be evaluated for %s: %v", client.CountOf(s.filter.failures, "record"), s.filter.failure)
	}
	if page.Stopped {
		text += fmt.Sprintf("; stopped after %v: the next page continues the search", searchTime)
	}
	if page.Start == "" && (page.HasOlder || page.HasNewer) {
		text += "; to turn pages, choose fewer partitions"
	}
	return text
}

// hint reads a range that includes the rows.
func (s *search) hint(topic string, rows []*message) string {
	flags := []string{"--offset=" + s.offsets, "--exit", "--format=json"}
	if s.cursor != "" && len(rows) > 0 && s.span.Until.Kind == client.Unset {
		oldest := slices.MinFunc(rows, func(a, b *message) int { return a.Time.Compare(b.Time) })
		flags[0] = "--offset=@" + display.Time(&oldest.Time)
	}
	return s.command("consume", flags, topic)
}

// command returns a command line with the partitions and the filter of the search. It is empty if
// --filter cannot say the same: commands have no decoders to choose, and none for internal topics.
func (s *search) command(name string, flags []string, topics ...string) string {
	if text := s.filter.asExpression(); text != "" {
		if _, err := expression.Compile(text); err != nil || s.decoder.names != (decoderNames{}) || strings.HasPrefix(topics[0], "__") {
			return ""
		}
		flags = append(flags, "--filter="+text)
	}
	for _, number := range s.partitions {
		flags = append(flags, "--partition="+strconv.Itoa(int(number)))
	}
	return display.ShellLine(arguments(name, flags, topics))
}

// pageLinks keeps the way to both ends open after a position has failed.
func (v *visit) pageLinks(page client.Page[*message], failed bool) []link {
	if !cmp.Or(page.HasOlder, page.HasNewer, failed) {
		return nil
	}
	to := func(text string, exists bool, side, cursor string) link {
		if !exists || cursor == "" {
			return link{Text: text}
		}
		return link{Text: text, URL: v.searchURL(strings.TrimPrefix(v.r.URL.Path, Path), side, cursor)}
	}
	return []link{
		to("Oldest", page.HasOlder || failed, "after", client.CursorStart), to("Older", page.HasOlder, "before", page.Start),
		to("Newer", page.HasNewer, "after", page.End), to("Newest", page.HasNewer || failed, "before", client.CursorEnd),
	}
}

// searchURL returns the URL of the same search on one side of a cursor, or without one.
func (v *visit) searchURL(path, side, cursor string) string {
	query := maps.Clone(v.r.Form)
	maps.DeleteFunc(query, func(name string, values []string) bool { return name == "before" || name == "after" || values[0] == "" })
	if side != "" {
		query.Set(side, cursor)
	}
	return Path + path + "?" + query.Encode()
}

// recordURL returns a URL about a message's partition that keeps its decoders.
func (m *message) recordURL(path, offsets string) string {
	target := about(path, m.topic) + "&partition=" + strconv.Itoa(int(m.Partition)) + "&offset=" + offsets
	if m.decoders != (decoderNames{}) {
		target += "&" + url.Values{"key-decoder": {m.decoders.key}, "value-decoder": {m.decoders.value}}.Encode()
	}
	return target
}
