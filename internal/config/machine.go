package config

import "strconv"

// Machine is the size of the machine that a node has to itself. The zero value keeps Kafka's defaults.
type Machine struct {
	Cores int
	// Memory is in bytes.
	Memory int64
}

const (
	// Several goroutines for one task cost more switches and messages, so only a large node gets them.
	coresPerGoroutine, maxParallel = 8, 8
	// Above 32 GiB, each memoryPerSession adds a slot to the cache of fetch sessions.
	memoryPerSession, leastSessions = 32 << 20, 1024
)

// Machine returns that of the Sources.
func (b *Broker) Machine() Machine { return b.values.machine }

// Parallel returns the number of goroutines for a task that would otherwise limit the node, such as
// fetching from one leader.
func (m Machine) Parallel() int { return min(max(m.Cores/coresPerGoroutine, 1), maxParallel) }

// followsMachine tells whether a key of a thread pool has a default from deriveFromMachine.
func (v *values) followsMachine(name string) bool { return v.derived[name] != "" && !v.isSet(name) }

// deriveFromMachine raises the defaults that would limit a large machine.
func (v *values) deriveFromMachine() {
	if n := v.machine.Parallel(); n > 1 {
		v.derived["num.replica.fetchers"] = strconv.Itoa(n)
	}
	if n := v.machine.Memory / memoryPerSession; n > leastSessions {
		v.derived["max.incremental.fetch.session.cache.slots"] = strconv.FormatInt(n, 10)
	}
}
