package controller

import (
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// clusterMetadataTopic is the name of the metadata log, which is not a topic.
const clusterMetadataTopic = "__cluster_metadata"

// ValidTopicName rejects the names that Kafka rejects, with INVALID_TOPIC_EXCEPTION
// and Kafka's message. Topic names are also used in directory names.
func ValidTopicName(name string) error {
	var reason string
	switch {
	case name == "":
		reason = "the empty string is not allowed"
	case name == "." || name == "..":
		reason = "'" + name + "' is not allowed"
	case utf8.RuneCountInString(name) > protocol.MaxTopicName:
		reason = "the length of '" + name + "' is longer than the max allowed length 249"
	case strings.ContainsFunc(name, badTopicRune):
		reason = "'" + name + "' contains one or more characters other than ASCII alphanumerics, '.', '_' and '-'"
	default:
		return nil
	}
	return protocol.Errorf(protocol.InvalidTopicException, "Topic name is invalid: %s", reason)
}

func badTopicRune(r rune) bool {
	switch {
	case 'a' <= r && r <= 'z', 'A' <= r && r <= 'Z', '0' <= r && r <= '9', r == '.', r == '_', r == '-':
		return false
	}
	return true
}

// collisionOf returns an existing topic whose name equals name when '.' and '_' are
// treated alike, or "" if there is none. The result may be name itself. Two such
// topics would have the same metric names.
//
// It visits topics in order, and skips those that cannot be a spelling of name.
// Rejected: a scan of all that share its prefix up to the first '.' or '_'. Often
// all topics do.
func collisionOf(img *metadata.Image, name string) string {
	if !strings.ContainsAny(name, "._") {
		return ""
	}
	lowest := strings.ReplaceAll(name, "_", ".")
	for from := lowest; from != ""; {
		found := firstTopicFrom(img, from)
		if found == "" || strings.ReplaceAll(found, "_", ".") == lowest {
			return found
		}
		from = spellingAfter(lowest, found)
	}
	return ""
}

func firstTopicFrom(img *metadata.Image, from string) string {
	for t := range img.TopicsFrom(from) {
		return t.Name
	}
	return ""
}

// spellingAfter returns the first spelling of a name that sorts after other, or "".
// lowest is the spelling with '.' only, which sorts before '_'.
func spellingAfter(lowest, other string) string {
	raise := -1 // the last place at which '_' sorts after other
	for i := range len(lowest) {
		if i == len(other) || other[i] < lowest[i] {
			return other[:i] + lowest[i:]
		}
		if lowest[i] == '.' && other[i] < '_' {
			raise = i
		}
		if other[i] != lowest[i] && (lowest[i] != '.' || other[i] != '_') {
			break
		}
	}
	if raise < 0 {
		return ""
	}
	return other[:raise] + "_" + lowest[raise+1:]
}

// manyNames is the number of new topics at which a map of the existing topics is
// made. It bounds the work, because a search may visit every topic.
const manyNames = 16

// collisions returns a function that finds the existing topic whose metric names
// collide with a new topic's. The function returns "" if there is none.
func collisions(img *metadata.Image, topics []*kmsg.CreateTopicsRequestTopic) func(name string) string {
	if len(topics) < manyNames {
		return func(name string) string { return collisionOf(img, name) }
	}
	unified := map[string]string{}
	for t := range img.Topics() {
		unified[strings.ReplaceAll(t.Name, ".", "_")] = t.Name
	}
	return func(name string) string { return unified[strings.ReplaceAll(name, ".", "_")] }
}
