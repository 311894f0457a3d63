package manifest

import (
	"strconv"
	"strings"

	"ottla/internal/client"
	"ottla/internal/config"
)

// This file tells which of two values of a topic config is the safer one.

const (
	minISR          = "min.insync.replicas"
	defaultReplicas = "default.replication.factor"
)

// refusesRecords tells whether a topic may refuse records that it took.
func refusesRecords(name, from, to string) bool {
	switch name {
	case "max.message.bytes", "message.timestamp.before.max.ms", "message.timestamp.after.max.ms":
		return mayBeLess(to, from)
	}
	return false
}

func keepsLess(name, from, to string) bool {
	return config.DeletesRecords(name, from, to) || client.LowersDurability(name, from, to) || refusesRecords(name, from, to)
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
