package repairs

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"ottla/internal/health"
)

// truncations are those that followed each other within warnFor.
type truncations struct {
	topics map[string]bool
	latest string
	at     time.Time
}

// NoteTruncation records that a follower has truncated records, and has kept them in .cut files.
func (l *Log) NoteTruncation(topic, what string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.cuts.topics == nil || l.now().Sub(l.cuts.at) > warnFor {
		l.cuts.topics = map[string]bool{}
	}
	l.cuts.topics[topic], l.cuts.latest, l.cuts.at = true, what, l.now()
}

func (l *Log) truncationWarnings(node int32) []health.Finding {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.now().Sub(l.cuts.at) > warnFor {
		return nil
	}
	return health.Finding{
		Code:    health.RecordsTruncated,
		Node:    &node,
		Message: fmt.Sprintf("broker %d has truncated records that a new leader lacks, and that may have been acknowledged", node),
		Topics:  slices.Collect(maps.Keys(l.cuts.topics)),
		Detail:  "the latest are " + l.cuts.latest,
		Remedy: "print the .cut files that the node's log names with 'ottla storage dump --print-data-log FILE', " +
			"produce again what you need, and remove the files",
	}.IfAnyTopic()
}
