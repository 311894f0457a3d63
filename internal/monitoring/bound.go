package monitoring

import (
	"fmt"
	"unicode/utf8"

	"github.com/zeebo/xxh3"

	"ottla/internal/config"
)

// groupsShare is the eighths of a scrape's memory that are for groups. They have their own
// part, because any client can create groups.
const groupsShare = 3

// bound holds a scrape's remaining byte budgets, for topics (with their partitions)
// and for groups. It also counts omissions.
type bound struct {
	topics, groups int64
	omitted        omitted
}

// omitted counts the items without their own series in a scrape. It excludes the
// topics and partitions of omitted groups.
type omitted struct {
	topics, partitions, groups, groupTopics, groupPartitions, clients int
	// groupLags counts the offsets of groups whose lag is not known, in records or in seconds.
	groupLags int
}

func newBound(memory int64) bound {
	maxBytes := config.MemoryScrape.Of(memory)
	groups := maxBytes / 8 * groupsShare
	return bound{topics: maxBytes - groups, groups: groups}
}

// within builds the series of one item, or counts it as omitted if the budget is used
// up. An item has few series and labels of bounded length, so any overshoot is small.
func (s *scrape) within(budget *int64, omitted *int, build func()) {
	if *budget <= 0 {
		*omitted++
		return
	}
	before := s.out.size()
	build()
	*budget -= s.out.size() - before
}

// left emits the counts of omitted items.
func (s *scrape) left() {
	for _, c := range []struct {
		kind  string
		count int
	}{
		{"topics", s.omitted.topics}, {"partitions", s.omitted.partitions}, {"clients", s.omitted.clients},
		{"groups", s.omitted.groups}, {"group_topics", s.omitted.groupTopics}, {"group_partitions", s.omitted.groupPartitions},
		{"group_lags", s.omitted.groupLags},
	} {
		s.gauge("ottla_metrics_omitted", "What has no series of its own in this answer.", float64(c.count), "kind", c.kind)
	}
}

// maxLabelBytes is the maximum length of a label value in bytes. A topic name has at most
// 249.
const maxLabelBytes = 255

// label converts user-supplied text to a label value. Invalid UTF-8 is written as
// \xNN. Text longer than maxLabelBytes is truncated and ends with a hash of the full text,
// so only deliberate collisions occur.
func label(text string) string {
	if len(text) <= maxLabelBytes && utf8.ValidString(text) {
		return text
	}
	const hash = "~0123456789abcdef"
	var b []byte
	for i, r := range text {
		before := len(b)
		if _, size := utf8.DecodeRuneInString(text[i:]); r == utf8.RuneError && size == 1 {
			b = fmt.Appendf(b, `\x%02x`, text[i])
		} else {
			b = utf8.AppendRune(b, r)
		}
		if len(b) > maxLabelBytes-len(hash) {
			return fmt.Sprintf("%s~%016x", b[:before], xxh3.HashString(text))
		}
	}
	return string(b)
}
