package manifest

import (
	"strconv"
	"strings"

	"ottla/internal/client"
)

// This file tells which of two values of a topic config is the safer one.

const (
	minISR          = "min.insync.replicas"
	defaultReplicas = "default.replication.factor"
	uncleanElection = "unclean.leader.election.enable"
)

// lowersDurability tells whether a failure may cost records that would have survived it.
func lowersDurability(name, from, to string) bool {
	switch name {
	case minISR:
		return mayBeLess(to, from)
	case "ottla.durability":
		return !sameValue(from, "page-cache") && sameValue(to, "page-cache")
	case "flush.ms", "flush.messages":
		return mayBeLess(from, to)
	case uncleanElection, "remote.log.copy.disable":
		return !sameValue(from, "true") && sameValue(to, "true")
	}
	return false
}

// refusesRecords tells whether a topic may refuse records that it took.
func refusesRecords(name, from, to string) bool {
	switch name {
	case "max.message.bytes", "message.timestamp.before.max.ms", "message.timestamp.after.max.ms":
		return mayBeLess(to, from)
	}
	return false
}

func keepsLess(name, from, to string) bool {
	return client.DeletesRecords(name, from, to) || lowersDurability(name, from, to) || refusesRecords(name, from, to)
}

func keepsMore(name, from, to string) bool { return keepsLess(name, to, from) }

// keepingMost returns a value that keeps what any of the values keeps.
func keepingMost(name string, values []string) string {
	most := values[0]
	for _, value := range values {
		if !keepsLess(name, most, value) {
			most = value
		} else if keepsMore(name, most, value) {
			return "" // of compact and delete: the empty policy keeps everything
		}
	}
	return most
}

// mayBeLess is true also if one of the two is no number.
func mayBeLess(a, b string) bool {
	x, badX := strconv.ParseInt(strings.TrimSpace(a), 10, 64)
	y, badY := strconv.ParseInt(strings.TrimSpace(b), 10, 64)
	return badX != nil || badY != nil || x < y
}

// highest returns the highest of some numbers, or 0.
func highest(values []string) (most int) {
	for _, value := range values {
		if n, err := strconv.Atoi(strings.TrimSpace(value)); err == nil {
			most = max(most, n)
		}
	}
	return most
}
