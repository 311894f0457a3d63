package console

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/client/display"
	"ottla/internal/fetch"
)

const (
	previewMessages = 10
	// rangesField has the offsets that a preview has seen, so that later records are not replayed.
	rangesField = "ranges"
	rangeFormat = "%d:%d:%d"
)

var replayFields = []field{
	named("Topic"), {Name: "target", Label: "To topic", Required: true, use: asArgument},
	{Name: "offset", Label: "Offsets", Hint: "42:43, -100, @-15m", Required: true}, partitionsField,
	carried("key"), carried("value"), carried("header"), carried("where"), carried("key-decoder"), carried("value-decoder"),
	carried(rangesField),
}

// carried is a field that passes a value on to the next request.
func carried(name string) field { return field{Name: name, Type: hidden, use: asNothing} }

// fillFromSearch gives the form of a replay the search of the page.
func (v *visit) fillFromSearch(f *form) {
	f.with(v.r.Form)
	if s, err := v.search(); err == nil && !s.newest {
		f.with(url.Values{"offset": {s.offsets}})
		f.Note = "Writes the records that this search finds, on all its pages."
	}
}

// replay copies the matches of a search. Its preview is the same copy as a dry run.
func (c *call) replay() error {
	c.panel.Command = ""
	s, err := c.search()
	switch {
	case err != nil:
		return err
	case c.value("target") == c.name:
		return errors.New("a topic cannot be copied to itself: use another topic")
	case s.span.From.Kind == client.Stored:
		return errors.New("a copy must begin at an offset or a time, not at a group's position")
	}
	release, err := c.takeReaderSlot()
	if err != nil {
		return err
	}
	defer release()
	o := client.CopyOptions{Source: c.name, Target: c.value("target"), Span: s.span, Partitions: s.partitions, Timeout: requestTimeout}
	o.Match = func(ctx context.Context, r *kgo.Record) (bool, error) { return s.matches(ctx, r), nil }
	c.panel.Command = s.command("copy", []string{"--offset=" + s.offsets}, o.Source, o.Target)
	if c.confirmed() {
		if err := c.beginWrite(); err != nil {
			return err
		}
		return c.writeReplay(o)
	}
	return c.previewReplay(s, o)
}

func (c *call) previewReplay(s *search, o client.CopyOptions) error {
	written := &client.Written{Topic: o.Target}
	ranges := map[int32]fetch.Range{}
	var first []*message
	o.DryRun = true
	o.Copied = func(r *kgo.Record) {
		written.Add(r)
		seen, found := ranges[r.Partition]
		if !found {
			seen.Next = r.Offset
		}
		ranges[r.Partition] = fetch.Range{Next: seen.Next, Until: r.Offset + 1}
		if len(first) < previewMessages {
			first = append(first, s.decoder.message(c.visit.ctx, r).shortened())
		}
	}
	result, err := client.Copy(c.visit.ctx, c.connectReader, c.cluster.Connect, o)
	switch {
	case c.visit.ctx.Err() != nil:
		return errors.New("the replay took too long for a page, and nothing was written. Choose fewer offsets or partitions, or use 'ottla copy'")
	case err != nil:
		return err
	case result.Records == 0:
		return errors.New("there is nothing to replay: the search finds no committed record at these offsets")
	}
	c.r.Form.Set(rangesField, formatRanges(ranges))
	c.showWarnings(client.Proposal{Written: written, Copied: map[string]string{o.Source: o.Target}}.Warnings(c.visit.ctx, c.kafka))
	if s.filter.failures > 0 {
		c.warn("The replay leaves out %s for which the expression could not be evaluated: %v", client.CountOf(s.filter.failures, "record"), s.filter.failure)
	}
	c.addText("Records to write from %s to %s: %d (%s). The records of aborted and open transactions are left out.",
		o.Source, o.Target, result.Records, display.Size(result.Bytes))
	c.panel.Messages = &messageList{Rows: first, Summary: fmt.Sprintf("%d of %d shown", len(first), result.Records)}
	return nil
}

func (c *call) writeReplay(o client.CopyOptions) (err error) {
	if o.Ranges, err = parseRanges(c.value(rangesField)); err != nil {
		return err
	}
	result, err := client.Copy(c.visit.ctx, c.connectReader, c.cluster.Connect, o)
	if result == nil {
		return err
	}
	c.addText("%s", result)
	if !result.Complete && c.visit.ctx.Err() != nil {
		return errors.New("only a part was copied, because the replay took too long for a page. " +
			"Replay each partition from its next offset, or use 'ottla copy', which has no limit")
	}
	return err
}

func formatRanges(ranges map[int32]fetch.Range) string {
	var words []string
	for _, partition := range slices.Sorted(maps.Keys(ranges)) {
		words = append(words, fmt.Sprintf(rangeFormat, partition, ranges[partition].Next, ranges[partition].Until))
	}
	return strings.Join(words, " ")
}

func parseRanges(text string) (map[int32]fetch.Range, error) {
	ranges := map[int32]fetch.Range{}
	for word := range strings.FieldsSeq(text) {
		var partition int32
		var r fetch.Range
		if _, err := fmt.Sscanf(word, rangeFormat, &partition, &r.Next, &r.Until); err != nil || r.Next < 0 || r.Until < r.Next {
			return nil, fmt.Errorf("%q is not a range from a preview. Preview the replay again", word)
		}
		ranges[partition] = r
	}
	return ranges, nil
}
