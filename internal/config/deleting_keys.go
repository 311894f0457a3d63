package config

import (
	"slices"
	"strconv"
	"strings"

	"ottla/internal/former"
)

// Deleting are the topic configs by which records are deleted. A mirrored topic has them all, so that no default of
// its cluster deletes what the source keeps.
var Deleting = []string{"cleanup.policy", "delete.retention.ms", "min.compaction.lag.ms", "retention.bytes", "retention.ms"}

// TopicProtected is the config that protects a topic and its records from deletion by requests.
const TopicProtected = "ottla.protected"

// TopicPolicies stands for the policies in lists of the configs and quotas that Apache Kafka lacks.
const TopicPolicies = "topic policies"

// Century is a time in milliseconds that stands for no limit, and to which any broker can add its clock.
const Century = "3153600000000"

// KeepingAll has the value of each config in Deleting by which it deletes nothing.
var KeepingAll = map[string]string{
	"cleanup.policy": "", "delete.retention.ms": Century, "min.compaction.lag.ms": Century, "retention.bytes": "-1", "retention.ms": "-1",
}

// DeletesRecords reports whether a topic may lose records that it would have kept, if a
// config changes from one value to another. The values are as the cluster takes them.
func DeletesRecords(name, from, to string) bool {
	wasOn, isOn := strings.EqualFold(trim(from), "true"), strings.EqualFold(trim(to), "true")
	switch name {
	case RemoteEnable, RetentionPaused:
		return wasOn && !isOn
	case "unclean.leader.election.enable":
		return !wasOn && isOn
	}
	return slices.Contains(Deleting, name) && KeepsMore(name, from, to)
}

// KeepsMore tells whether one value of a config in Deleting may keep a record that another value deletes.
func KeepsMore(name, value, other string) bool {
	if name == "cleanup.policy" {
		return slices.ContainsFunc([]string{"compact", "delete"}, func(policy string) bool {
			return strings.Contains(other, policy) && !strings.Contains(value, policy)
		})
	}
	limit, badLimit := strconv.ParseInt(strings.TrimSpace(value), 10, 64)
	otherLimit, badOther := strconv.ParseInt(strings.TrimSpace(other), 10, 64)
	return badLimit != nil || badOther != nil || otherLimit >= 0 && (limit < 0 || otherLimit < limit)
}

// MayBeFromMirror tells whether a mirror may have set the configs of a topic: the topic was promoted, or
// it sets all of Deleting. The second sign is for release 0.4.0, which did not store that it had promoted a topic.
func MayBeFromMirror(set map[string]string) bool {
	_, promoted := former.Parse(set[FormerTopics]).LastPromotion()
	return promoted || !slices.ContainsFunc(Deleting, func(name string) bool {
		_, has := set[name]
		return !has
	})
}
