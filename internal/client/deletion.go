package client

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client/display"
)

// Deletion is what one topic loses. A number is -1 if it is not known.
type Deletion struct {
	// Topic is empty if it is not known which topics are affected.
	Topic string `json:"topic"`
	// Records counts offsets, which markers and compacted records have too.
	Records int64 `json:"records"`
	// Bytes are those of one replica, from the average size of a record.
	Bytes int64 `json:"bytes"`
	// Compactable are further records, of which compaction keeps the last of each key.
	Compactable      int64 `json:"compactable_records"`
	CompactableBytes int64 `json:"compactable_bytes"`
	// Cause says why Records are deleted, or why their number is not known.
	Cause string `json:"cause,omitempty"`
}

// Deletions is an estimate, with the greatest loss first.
type Deletions []Deletion

// deletions tells how many of today's records a proposal gives up. Brokers delete whole
// segments, so some of them stay longer. A topic that loses nothing is left out.
func (p Proposal) deletions(ctx context.Context, cl *kgo.Client) Deletions {
	affected, all := p.affectedTopics(ctx, cl)
	all = append(all, measureDeletions(ctx, cl, affected)...)
	if p.Written != nil {
		all = append(all, p.Written.deletion(ctx, cl))
	}
	all = slices.DeleteFunc(all, func(d Deletion) bool { return d.Records == 0 && d.Compactable == 0 })
	slices.SortFunc(all, func(a, b Deletion) int {
		return cmp.Or(cmp.Compare(b.Records, a.Records), cmp.Compare(a.Topic, b.Topic))
	})
	return all
}

func unknownDeletion(topic string, err error) Deletion {
	return Deletion{Topic: topic, Records: -1, Bytes: -1, Cause: Explain(err)}
}

// Lines describes the first topics for a reader, and sums up the others.
func (all Deletions) Lines() (lines []string) {
	named := min(len(all), MaxNamed)
	for _, w := range all[:named].warnings() {
		lines = append(lines, w.Message)
	}
	var counted, uncounted, records, bytes int64
	for _, d := range all[named:] {
		if d.Records < 0 {
			uncounted++
			continue
		}
		counted++
		records += d.Records + d.Compactable
		bytes = addKnown(bytes, addKnown(d.Bytes, d.CompactableBytes))
	}
	if counted > 0 {
		lines = append(lines, fmt.Sprintf("%s will lose up to %s", CountOf(counted, "more topic"), amount(records, bytes)))
	}
	if uncounted > 0 {
		lines = append(lines, fmt.Sprintf("cannot tell how many records %s will lose", CountOf(uncounted, "more topic")))
	}
	return lines
}

func (all Deletions) warnings() (warnings Warnings) {
	for _, d := range all {
		w := Warning{Code: RecordsDeleted, Topic: d.Topic, Records: max(0, d.Records), Unknown: d.Records < 0}
		if w.Unknown {
			warnings = append(warnings, w.Saying("cannot tell how many records %s will lose: %s", cmp.Or(d.Topic, "the topics"), d.Cause))
		}
		if d.Records > 0 {
			warnings = append(warnings, w.Saying("%s will lose about %s: %s", d.Topic, amount(d.Records, d.Bytes), d.Cause))
		}
		if d.Compactable > 0 {
			w.Code, w.Records = RecordsCompacted, d.Compactable
			warnings = append(warnings, w.Saying("%s will lose up to %s to compaction, which keeps only the last record of each key",
				d.Topic, amount(d.Compactable, d.CompactableBytes)))
		}
	}
	return warnings
}

func amount(records, bytes int64) string {
	return fmt.Sprintf("%s (%s)", CountOf(records, "record"), cmp.Or(display.Size(bytes), "size unknown"))
}

// addKnown returns -1 if one of the numbers is.
func addKnown(a, b int64) int64 {
	if a < 0 || b < 0 {
		return -1
	}
	return a + b
}
