package api

import (
	"errors"

	"ottla/internal/replica"
)

// Staleness tells what a broker may answer that may be behind the metadata of a working quorum.
type Staleness int32

const (
	// Current answers everything.
	Current Staleness = iota
	// Isolated reaches no other node, and cannot know whether they work. It refuses only what would wait for them.
	Isolated
	// Stale names no leader or coordinator, and leaves itself out of the list of brokers.
	Stale
	// Replaced is Stale after the controller has given its partitions to other brokers.
	Replaced
)

// ErrStale closes the connection, in a way that clients retry. They have no error code that makes
// them ask another broker.
var ErrStale = errors.New("this broker is behind the metadata of the cluster; the client must ask another")

func (h *Handler) staleness() Staleness {
	if h.Staleness == nil {
		return Current
	}
	return h.Staleness()
}

// served returns the partition for a producer or consumer. A replaced broker keeps only those that
// no other can have taken. So does an isolated one, if the request needs followers.
func (h *Handler) served(topic string, partition int32, needsFollowers bool) (*replica.Partition, error) {
	p, err := h.Replicas.Partition(topic, partition)
	if s := h.staleness(); err == nil && (s == Replaced || s == Isolated && needsFollowers) && p.HasOtherInSync() {
		return nil, errMaybeReplaced
	}
	return p, err
}
