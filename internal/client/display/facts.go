package display

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"ottla/internal/facts"
)

// Ago formats the time from then to now, such as "12s ago".
func Ago(now, then time.Time) string {
	return ago(max(0, now.Sub(then)).Truncate(time.Second).Seconds())
}

// Rate formats bytes per second. It is empty for none.
func Rate(bytes float64) string {
	if bytes < 1 {
		return ""
	}
	return Size(int64(bytes)) + "/s"
}

// Throttled formats the seconds per second for which a client was paused. It is empty for none.
func Throttled(part float64) string {
	if part < 0.005 {
		return ""
	}
	return fmt.Sprintf("%.0f%%", 100*part)
}

// Refusal formats a client's last refusal. It is empty for nil.
func Refusal(now time.Time, r *facts.Refusal) string {
	if r == nil {
		return ""
	}
	return joinPresent(": ", cmp.Or(r.Error, "disconnected")+" "+Ago(now, r.Time), r.Detail)
}

// Library names the software of a topic's client, or else the version of its requests.
func Library(c facts.TopicClient) string {
	if c.Software != "" || c.Version < 0 {
		return c.Software
	}
	return fmt.Sprintf("unknown, request v%d", c.Version)
}

// EventDetails says what an event has beyond its time, kind and client.
func EventDetails(e facts.Event) string {
	parts := []string{joinPresent(" ", e.Request, e.Error), strings.TrimSuffix(e.Detail, ".")}
	if o := e.Offsets; o.Topic != "" {
		moved := fmt.Sprintf("%s [%d] from offset %d to %d", o.Topic, o.Partition, o.From, o.To)
		if o.To < 0 {
			moved = fmt.Sprintf("%s [%d] at offset %d", o.Topic, o.Partition, o.From)
		}
		parts = append(parts, moved)
	}
	if e.Offsets.Partitions > 1 {
		parts = append(parts, fmt.Sprint(e.Offsets.Partitions, " partitions in all"))
	}
	if e.Records > 0 {
		parts = append(parts, fmt.Sprint("records: ", e.Records))
	}
	if !e.Newest.IsZero() {
		parts = append(parts, "newest timestamp "+UnixMilli(e.Newest.UnixMilli()))
	}
	if r := e.Right; r.Operation != "" {
		parts = append(parts, fmt.Sprintf("%s on %s %s", r.Operation, strings.ToLower(r.ResourceType), r.Resource))
	}
	if e.Reason != "" {
		parts = append(parts, fmt.Sprintf("its reason: %q", e.Reason))
	}
	if e.Rebalance {
		parts = append(parts, "started a rebalance")
	}
	if e.Count > 1 {
		parts = append(parts, fmt.Sprint(e.Count, " times"))
	}
	return joinPresent("; ", parts...)
}

// BlockerKey quotes the key, so that an empty one differs from one that is not known.
func BlockerKey(b facts.Blocker) string {
	if b.Key == nil {
		return ""
	}
	return `"` + *b.Key + `"`
}

// KeyLimit shows a partition's limit on unfinished records, such as "20000 (reached)".
func KeyLimit(o facts.KeyOrder) string {
	if o.LimitReached {
		return fmt.Sprint(o.Limit, " (reached)")
	}
	return strconv.FormatInt(o.Limit, 10)
}

func joinPresent(separator string, parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(s string) bool { return s == "" }), separator)
}
