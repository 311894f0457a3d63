package group

import (
	"encoding/binary"
	"math/rand/v2"
	"time"

	"ottla/internal/activity"
	"ottla/internal/config"
	"ottla/internal/coordinator"
	"ottla/internal/metadata"
)

// Machine is the state of all groups of one partition of __consumer_offsets. It
// implements coordinator.Machine and has a method for each request:
//
//	func (m *Machine) JoinGroup(at coordinator.Moment, to coordinator.Ticket, c Client, req *kmsg.JoinGroupRequest) coordinator.Output
//
// A request sees the latest state, committed or not. The runtime delays the reply
// until that state is committed.
//
// Each kind of group plugs in at three places: folds (records.go) by record type,
// duties (below) by timer kind, and the group interface.
type Machine struct {
	config func() *config.Broker
	// random generates member ids.
	random *rand.Rand

	// activity and rebalances are told what happens. loadedMs is since when (Moment.Wall).
	activity   *activity.Store
	rebalances *Rebalances
	loadedMs   int64

	// kept counts the memory of the fields below.
	kept   *ledger
	groups map[string]group
	timers timers
	hashes topicHashes
	// stateJobs are the running jobs of share groups, by group id. They are soft.
	stateJobs map[string]*stateJob
	// silent has the groups that were loaded with members, until a member sends a request. It is soft.
	silent map[string]bool

	mirrorVersions coordinator.MirrorVersions

	// offsets holds the committed offsets by group. A group with offsets is also in
	// groups, unless the current batch deleted it.
	offsets map[string]*groupOffsets
	// transactions maps a producer to the groups that have offsets in its open
	// transaction.
	transactions map[int64]map[string]bool
}

var _ coordinator.Machine = (*Machine)(nil)

// timerKey identifies a timer of a group.
type timerKey struct {
	group, member string
	kind          timerKind
}

// timerKind selects what happens when a timer expires.
type timerKind int8

// The timer kinds. Session, join and rebalance timers belong to a member or a group.
// expireOffsets belongs to the machine.
const (
	sessionTimeout   timerKind = iota // a member's session expired
	joinTimeout                       // a member id was issued but not used (KIP-394)
	rebalanceTimeout                  // a classic group's join or sync phase timed out
	initialDelay                      // group.initial.rebalance.delay.ms is over
	revokeTimeout                     // a member of a consumer group did not revoke in time
	firstAssignment                   // streams.initial.rebalance.delay.ms is over
	mayDowngrade                      // a consumer group may have only classic members left
	converted                         // a group was upgraded or downgraded
	expireOffsets                     // offsets.retention.check.interval.ms is over
)

// duties maps each timer kind to the handler that runs after it expires.
var duties = map[timerKind]func(m *Machine, at coordinator.Moment, k timerKey) coordinator.Output{
	sessionTimeout:   (*Machine).groupDue,
	joinTimeout:      (*Machine).groupDue,
	rebalanceTimeout: (*Machine).groupDue,
	initialDelay:     (*Machine).groupDue,
	revokeTimeout:    (*Machine).groupDue,
	firstAssignment:  (*Machine).groupDue,
	mayDowngrade:     (*Machine).downgrade,
	converted:        (*Machine).converted,
	expireOffsets:    (*Machine).expire,
}

// dutiful is a group that sets timers.
type dutiful interface {
	due(at coordinator.Moment, k timerKey) coordinator.Output
}

// groupDue passes an expired timer to its group, if the group still exists.
func (m *Machine) groupDue(at coordinator.Moment, k timerKey) coordinator.Output {
	if g, ok := m.groups[k.group].(dutiful); ok {
		return g.due(at, k)
	}
	return coordinator.Output{}
}

// NewMachine returns a machine without groups. config returns the current broker
// configuration. random is the source of member ids.
func NewMachine(config func() *config.Broker, random *rand.Rand) *Machine {
	kept := &ledger{}
	return &Machine{
		config: config, random: random, kept: kept, timers: timers{bytes: &kept.timers}, groups: map[string]group{}, stateJobs: map[string]*stateJob{},
		offsets: map[string]*groupOffsets{}, transactions: map[int64]map[string]bool{}, silent: map[string]bool{}, rebalances: new(Rebalances),
	}
}

// Loaded starts the sessions of all groups. It deletes the offsets of topics that were
// deleted while the partition was not loaded.
func (m *Machine) Loaded(at coordinator.Moment) coordinator.Output {
	m.loadedMs = at.Wall
	m.expireLater(at)
	out := m.forgetTopics(at, nil)
	for _, id := range m.sorted() {
		if !m.groups[id].empty() {
			m.silent[id] = true
		}
		out.Add(m.groups[id].loaded(at))
	}
	return out
}

// heardFrom notes that a member of a group is alive. The log also has members that died while no coordinator ran.
func (m *Machine) heardFrom(group string) {
	delete(m.silent, group)
	m.noteReaders(group)
}

// TopicsChanged deletes the offsets of deleted topics and notifies the groups.
func (m *Machine) TopicsChanged(at coordinator.Moment, topics []metadata.TopicDelta) coordinator.Output {
	out := m.forgetTopics(at, topics)
	for _, id := range m.sorted() {
		out.Add(m.groups[id].topicsChanged(at, topics))
	}
	return out
}

// Tick handles the earliest expired timer.
func (m *Machine) Tick(at coordinator.Moment) coordinator.Output {
	key, due := m.timers.Due(at.Mono)
	if !due || duties[key.kind] == nil {
		return coordinator.Output{}
	}
	return duties[key.kind](m, at, key)
}

// Next returns the next deadline.
func (m *Machine) Next() (time.Duration, bool) { return m.timers.Next() }

// newID generates a member id.
func (m *Machine) newID() string {
	var id metadata.UUID
	binary.BigEndian.PutUint64(id[:8], m.random.Uint64())
	binary.BigEndian.PutUint64(id[8:], m.random.Uint64())
	return metadata.FormatUUID(id)
}
