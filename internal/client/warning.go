package client

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// Warning says, before a change is made, that it may lose, skip, repeat or expose records.
// One without a topic, a group and a subject is about the whole cluster.
type Warning struct {
	Code    WarningCode `json:"code"`
	Topic   string      `json:"topic,omitempty"`
	Group   string      `json:"group,omitempty"`
	Subject string      `json:"subject,omitempty"`
	// Records estimates how many are affected. It is 0 if they are not counted.
	Records int64 `json:"records,omitempty"`
	// Unknown means that the plan could not find out whether any record is affected.
	Unknown bool `json:"unknown,omitempty"`
	// Message names the topic or group too.
	Message string `json:"message"`
}

// Saying returns the warning with a message.
func (w Warning) Saying(format string, args ...any) Warning {
	w.Message = fmt.Sprintf(format, args...)
	return w
}

// CannotTell returns the warning for a question that an error has left open.
func (w Warning) CannotTell(err error, question string, args ...any) Warning {
	w.Unknown = true
	return w.Saying("cannot tell %s: %s", fmt.Sprintf(question, args...), Explain(err))
}

func (w Warning) String() string { return fmt.Sprintf("[%s] %s", w.Code, w.Message) }

// Warnings are those of one plan.
type Warnings []Warning

// MaxNamed is the number of topics or groups that a text names for one kind of loss.
const MaxNamed = 10

// Lines has the first warnings of each code for a reader, and sums up the others.
func (all Warnings) Lines() (lines []string) {
	seen, records := map[WarningCode]int64{}, map[WarningCode]int64{}
	for _, w := range all {
		seen[w.Code]++
		if seen[w.Code] <= MaxNamed {
			lines = append(lines, w.String())
		} else {
			records[w.Code] += w.Records
		}
	}
	for _, code := range slices.Sorted(maps.Keys(records)) {
		rest := Warning{Code: code}.Saying("and %d more", seen[code]-MaxNamed)
		if records[code] > 0 {
			rest.Message += ", with " + CountOf(records[code], "record")
		}
		lines = append(lines, rest.String()+". To list them all, run the command with --format json")
	}
	return lines
}

// Update adds newer warnings. They replace those with the same code, topic, group and subject.
func (all Warnings) Update(newer Warnings) Warnings {
	key := func(w Warning) [4]string { return [4]string{string(w.Code), w.Topic, w.Group, w.Subject} }
	replaced := map[[4]string]bool{}
	for _, w := range newer {
		replaced[key(w)] = true
	}
	kept := slices.DeleteFunc(append(Warnings{}, all...), func(w Warning) bool { return replaced[key(w)] })
	return append(kept, newer...)
}

// TopicCounts sums records or partitions by topic.
type TopicCounts map[string]int64

// Warnings returns a warning like w for each topic with records. The format gets the topic, then their number in words.
func (counts TopicCounts) Warnings(w Warning, format string, more ...any) (all Warnings) {
	for _, topic := range counts.topics() {
		w.Topic, w.Records = topic, counts[topic]
		all = append(all, w.Saying(format, append([]any{topic, CountOf(w.Records, "record")}, more...)...))
	}
	return all
}

// topics returns those with a count, the greatest first.
func (counts TopicCounts) topics() []string {
	names := slices.SortedFunc(maps.Keys(counts), func(a, b string) int {
		return cmp.Or(cmp.Compare(counts[b], counts[a]), cmp.Compare(a, b))
	})
	return slices.DeleteFunc(names, func(name string) bool { return counts[name] <= 0 })
}
