package group

import (
	"sync/atomic"
	"time"

	"ottla/internal/config"
	"ottla/internal/coordinator"
	"ottla/internal/protocol"
)

// ledger counts the memory that a machine holds for clients: groups, members with
// their subscriptions, and committed offsets. The estimate is close enough that
// limiting it limits the process.
//
// The shard's goroutine updates it. Any goroutine may read it.
type ledger struct {
	// timers is counted apart from bytes, because it does not follow from the log.
	bytes, timers atomic.Int64
	// full reports whether the additional bytes of a group exceed so many times the limit. Nil means no limit.
	full func(group string, more, times int64) bool
}

func (l *ledger) add(n int) { l.bytes.Add(int64(n)) }

// admit returns COORDINATOR_LOAD_IN_PROGRESS if there is no space for n more bytes of a group.
// Clients back off and retry on that error.
//
// A group that exists has twice the limit. Otherwise abandoned groups, or those of a failed
// broker, would stop each running application at its next rebalance or transaction.
func (m *Machine) admit(group string, n int) error {
	if n <= 0 || m.kept.full == nil {
		return nil
	}
	times := int64(1)
	if m.groups[group] != nil {
		times = 2
	}
	if m.kept.full(group, int64(n), times) {
		return protocol.CoordinatorLoadInProgress
	}
	return nil
}

// Memory per object in bytes, excluding names and strings.
const (
	keptGroup  = 512
	keptMember = 512
	keptOffset = 128
	keptTopic  = 128
	keptTimer  = 160
)

// timers are the timers of a machine, counted in its ledger. A timer may have no
// member that pays for it: that of an unused member id, or of a join whose records
// were not written.
type timers struct {
	coordinator.Timers[timerKey]
	bytes *atomic.Int64
}

func (k timerKey) size() int64 {
	if k.kind == expireOffsets {
		return 0 // the machine's own
	}
	return int64(keptTimer + len(k.group) + len(k.member))
}

// Set starts or resets a timer.
func (t *timers) Set(key timerKey, deadline time.Duration) {
	if _, runs := t.Deadline(key); !runs {
		t.bytes.Add(key.size())
	}
	t.Timers.Set(key, deadline)
}

// Cancel ends a timer, if there is one.
func (t *timers) Cancel(key timerKey) {
	if _, runs := t.Deadline(key); runs {
		t.bytes.Add(-key.size())
		t.Timers.Cancel(key)
	}
}

// Due removes and returns the earliest timer that is due.
func (t *timers) Due(now time.Duration) (key timerKey, ok bool) {
	if key, ok = t.Timers.Due(now); ok {
		t.bytes.Add(-key.size())
	}
	return key, ok
}

// cancelMember ends the timers of a member that is gone. The client chose their
// lengths, which may be weeks.
func (t *timers) cancelMember(group, member string) {
	for _, kind := range []timerKind{sessionTimeout, joinTimeout, revokeTimeout} {
		t.Cancel(timerKey{group, member, kind})
	}
}

// full is ledger.full for the groups of this node. It counts a refusal if it returns true.
func (c *Coordinator) full(group string, more, times int64) bool {
	used, limit := c.Kept(), c.memory()
	if (used+more)/times <= limit || c.options.Reserve.Admit(group, more, used, limit, c.holders) {
		return false
	}
	c.refusals.Add(1)
	return true
}

func (c *Coordinator) memory() int64 {
	return config.MemoryGroups.Of(c.options.Config().Ottla.MemoryMax)
}

// Kept estimates the bytes used by the groups that this node coordinates.
func (c *Coordinator) Kept() (bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, partition := range c.runtime.Led() {
		if l := c.ledgers[partition]; l != nil {
			bytes += l.bytes.Load() + l.timers.Load()
		}
	}
	return bytes
}

// setGroup stores a group, replacing any with the same id. dropGroup removes one.
func (m *Machine) setGroup(id string, g group) {
	m.dropGroup(id)
	m.kept.add(keptGroup + len(id))
	m.groups[id] = g
}

func (m *Machine) dropGroup(id string) {
	if m.groups[id] != nil {
		m.kept.add(-keptGroup - len(id))
	}
	if g, ok := m.groups[id].(discardable); ok {
		g.discard()
	}
	delete(m.groups, id)
}

// discardable is a group that takes its members off the ledger when it is dropped.
type discardable interface{ discard() }

func (g *classicGroup) discard() {
	g.cancelTimers()
	g.m.kept.add(-g.bytes)
}

func (g *consumerGroup) discard() {
	for id := range g.members {
		g.setMember(id, nil)
	}
}

// size returns the member's memory use. Assignments are not counted, because they fit
// in one record of the internal topic.
func (c *classicMember) size() int {
	n := keptMember + 2*len(c.id) + len(c.client.ID)
	if c.instanceID != nil {
		n += 2 * len(*c.instanceID)
	}
	return n + protocolsSize(c.protocols)
}

// protocolsSize returns the memory used by a member's protocols.
func protocolsSize(protocols []classicProtocol) (n int) {
	for _, p := range protocols {
		n += keptTopic + 2*len(p.name) + len(p.metadata)
	}
	return n
}

// size returns the member's memory use.
func (m *consumerMember) size() int {
	return keptMember + 2*len(m.id) + len(m.sub.ClientID) + len(m.regex()) + namesSize(m.sub.SubscribedTopicNames) + protocolsSize(m.protocols())
}

// namesSize returns the memory used by topic names.
func namesSize(names []string) (n int) {
	for _, name := range names {
		n += keptTopic + 2*len(name)
	}
	return n
}

// offsetSize returns the memory used by an offset. fresh marks a topic's first offset.
func offsetSize(topic string, c committed, fresh bool) int {
	n := keptOffset + len(c.metadata)
	if fresh {
		n += keptTopic + len(topic)
	}
	return n
}
