package acl

import "strings"

// A topic with records that a failover has cut off is named SavedPrefix, the original's name, SavedInfix and an id.
const (
	SavedPrefix = "_saved."
	SavedInfix  = ".unmirrored-"
)

// SavedFrom returns the original of such a topic.
func SavedFrom(topic string) (original string, isSaved bool) {
	if rest, found := strings.CutPrefix(topic, SavedPrefix); found {
		if end := strings.LastIndex(rest, SavedInfix); end >= 0 {
			return rest[:end], true
		}
	}
	return topic, false
}
