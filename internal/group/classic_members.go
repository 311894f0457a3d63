package group

import (
	"bytes"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/coordinator"
)

// classicMember is a member of a classic group.
type classicMember struct {
	id string
	// instanceID makes the member static (KIP-345).
	instanceID *string
	client     Client
	// rebalanceTimeout and sessionTimeout are in ms.
	rebalanceTimeout, sessionTimeout int32
	// protocols lists the supported protocols in order of preference.
	protocols  []classicProtocol
	assignment []byte

	// fresh is set until the member's first generation. A fresh member is removed after
	// newMemberTimeout, even if its JoinGroup is waiting.
	fresh bool
	// unsynced is set if the member knows the generation but has not sent SyncGroup.
	unsynced bool
	// join and sync are the waiting requests.
	join, sync waiter
}

// classicProtocol is a protocol name, such as "range", and the member's metadata for a
// leader that uses it.
type classicProtocol struct {
	name     string
	metadata []byte
}

func (p classicProtocol) equal(other classicProtocol) bool {
	return p.name == other.name && bytes.Equal(p.metadata, other.metadata)
}

// waiter is a request that waits for its reply. The zero value means none.
type waiter struct {
	to      coordinator.Ticket
	version int16
}

func (w waiter) waits() bool { return w.to != coordinator.NoTicket }

// consumerProtocolType is the protocol type of groups of consumers, whose
// metadata are subscriptions.
const consumerProtocolType = "consumer"

// metadata returns the member's metadata for a protocol, or nil if unsupported.
func (c *classicMember) metadata(name string) []byte {
	for _, p := range c.protocols {
		if p.name == name {
			return p.metadata
		}
	}
	return nil
}

// matches reports whether protocols equals the member's current protocols.
func (c *classicMember) matches(protocols []classicProtocol) bool {
	return slices.EqualFunc(c.protocols, protocols, classicProtocol.equal)
}

// classicProtocols lists the protocols of a request. If a name is repeated, the first
// entry wins, as in Kafka.
func classicProtocols(from []kmsg.JoinGroupRequestProtocol) []classicProtocol {
	protocols := make([]classicProtocol, 0, len(from))
	seen := make(map[string]bool, len(from))
	for _, p := range from {
		if !seen[p.Name] {
			seen[p.Name] = true
			protocols = append(protocols, classicProtocol{p.Name, p.Metadata})
		}
	}
	return protocols
}

// classicMembers are the members of a group.
type classicMembers struct {
	// inOrder lists the members, oldest first, to keep decisions deterministic.
	inOrder []*classicMember
	byID    map[string]*classicMember
	// statics are the static members, by instance id.
	statics map[string]*classicMember
	// supporters count the members that support a protocol.
	supporters map[string]int
	// joining counts the members that wait in JoinGroup. unsynced counts the unsynced
	// members.
	joining, unsynced int
	// topics holds the subscribed topics, or nil if they are unknown.
	topics map[string]struct{}
	// bytes is the memory used by the members. It is also counted in kept.
	bytes int
	kept  *ledger
}

func newClassicMembers(kept *ledger) classicMembers {
	return classicMembers{
		kept: kept,
		byID: map[string]*classicMember{}, statics: map[string]*classicMember{},
		supporters: map[string]int{}, topics: map[string]struct{}{},
	}
}

// insert adds a member.
func (s *classicMembers) insert(c *classicMember) {
	s.inOrder = append(s.inOrder, c)
	s.link(c)
}

// link and unlink maintain the indexes.
func (s *classicMembers) link(c *classicMember) {
	s.byID[c.id] = c
	if c.instanceID != nil {
		s.statics[*c.instanceID] = c
	}
	s.count(c, 1)
}

func (s *classicMembers) unlink(c *classicMember) {
	delete(s.byID, c.id)
	if c.instanceID != nil {
		delete(s.statics, *c.instanceID)
	}
	s.count(c, -1)
}

func (s *classicMembers) count(c *classicMember, by int) {
	n := by * c.size()
	s.bytes += n
	s.kept.add(n)
	for _, p := range c.protocols {
		if s.supporters[p.name] += by; s.supporters[p.name] == 0 {
			delete(s.supporters, p.name)
		}
	}
	if c.join.waits() {
		s.joining += by
	}
	if c.unsynced {
		s.unsynced += by
	}
}

// drop removes the members that pick selects.
func (s *classicMembers) drop(pick func(c *classicMember) bool) {
	s.inOrder = slices.DeleteFunc(s.inOrder, func(c *classicMember) bool {
		if pick(c) {
			s.unlink(c)
			return true
		}
		return false
	})
}

// replace replaces former with c.
func (s *classicMembers) replace(former, c *classicMember) {
	s.unlink(former)
	s.inOrder[slices.Index(s.inOrder, former)] = c
	s.link(c)
}

// setJoin, setUnsynced and setProtocols change a member and update the counters.
func (s *classicMembers) setJoin(c *classicMember, w waiter) {
	s.count(c, -1)
	c.join = w
	s.count(c, 1)
}

func (s *classicMembers) setUnsynced(c *classicMember, unsynced bool) {
	s.count(c, -1)
	c.unsynced = unsynced
	s.count(c, 1)
}

func (s *classicMembers) setProtocols(c *classicMember, protocols []classicProtocol) {
	s.count(c, -1)
	c.protocols = protocols
	s.count(c, 1)
}

// rebalanceTimeout returns the longest rebalance timeout of any member.
func (s *classicMembers) rebalanceTimeout() time.Duration {
	var longest int32
	for _, c := range s.inOrder {
		longest = max(longest, c.rebalanceTimeout)
	}
	return millis(longest)
}

func millis(ms int32) time.Duration { return time.Duration(ms) * time.Millisecond }

// supported reports whether all members support a protocol.
func (s *classicMembers) supported(name string) bool { return s.supporters[name] == len(s.inOrder) }

// vote returns the protocol that most members prefer among those that all support. The
// oldest member's preference breaks ties.
func (s *classicMembers) vote() string {
	votes := map[string]int{}
	var winner string
	for _, c := range s.inOrder {
		for _, p := range c.protocols {
			if s.supported(p.name) {
				votes[p.name]++
				break
			}
		}
	}
	for _, c := range s.inOrder {
		for _, p := range c.protocols {
			if votes[p.name] > votes[winner] {
				winner = p.name
			}
		}
	}
	return winner
}

// subscriptions rebuilds topics from the members' metadata for a protocol.
func (s *classicMembers) subscriptions(protocolName *string) {
	s.topics = map[string]struct{}{}
	if protocolName == nil {
		return
	}
	for _, c := range s.inOrder {
		s.subscribe(c.metadata(*protocolName))
	}
}

// subscribe adds the topics of a subscription. An unreadable subscription may cover
// any topic.
func (s *classicMembers) subscribe(metadata []byte) {
	sub, ok := readSubscription(metadata)
	if !ok {
		s.topics = nil
	}
	if s.topics == nil {
		return
	}
	for _, topic := range sub.topics {
		s.topics[topic] = struct{}{}
	}
}

// subscribed implements group.
func (g *classicGroup) subscribed(topic string) bool {
	switch {
	case len(g.inOrder) == 0:
		return false
	case g.protoType != consumerProtocolType || g.topics == nil:
		return true
	}
	_, ok := g.topics[topic]
	return ok
}
