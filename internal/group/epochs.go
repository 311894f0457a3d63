package group

import (
	"context"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/coordinator"
	"ottla/internal/metadata"
	"ottla/internal/meter"
	"ottla/internal/protocol"
	"ottla/internal/recordschema"
)

// This file has the rules of all groups whose members have epochs.

// noMemory refuses a heartbeat that the ledger does not admit.
var noMemory = refuse(protocol.CoordinatorLoadInProgress, "The memory for groups is used up.")

func blank(s *string) bool { return s != nil && strings.TrimSpace(*s) == "" }

// groupOf returns the group of an id if it is of that kind.
func groupOf[G group](m *Machine, id string, kind Kind) (G, *refusal) {
	g, ok := m.groups[id].(G)
	switch {
	case ok:
		return g, nil
	case m.groups[id] == nil:
		return g, refuse(protocol.GroupIDNotFound, "Group %s not found.", id)
	}
	return g, refuse(protocol.GroupIDNotFound, "Group %s is not a %s group.", id, kind)
}

// foldInto reads a record into key and value, and returns the group that id, a
// field of the key, names. The group is nil if there is nothing to apply.
//
// A record replaces a group of another kind: compaction may have removed that
// group's tombstones while the log was read (KAFKA-21117). A tombstone leaves a
// group of another kind alone (KAFKA-19661).
func foldInto[G group](m *Machine, create func(*Machine, string) G, r coordinator.Record, key recordKey, id *string, value recordschema.Value) (g G, tombstone bool, err error) {
	if tombstone, err = parseRecord(r, key, value); err != nil {
		return g, tombstone, err
	}
	g, ok := m.groups[*id].(G)
	if !ok && !tombstone {
		g = create(m, *id)
		m.setGroup(*id, g)
	}
	return g, tombstone, nil
}

// checkMemberEpoch fences a member that sends another epoch than its own.
// missedReply tells whether a lost response explains a smaller one.
func checkMemberEpoch(kind Kind, sent, epoch int32, missedReply func() bool) *refusal {
	what := "smaller"
	switch {
	case sent == epochJoin || sent == epoch:
		return nil
	case sent > epoch:
		what = "greater"
	case missedReply():
		return nil
	}
	return refuse(protocol.FencedMemberEpoch, "The %s group member has a %s member epoch (%d) than the one known by the group coordinator (%d). "+
		"The member must abandon all its partitions and rejoin.", kind, what, sent, epoch)
}

// assignmentDue tells whether the last assignment, in ms since 1970, is old enough
// for the next. A clock that was set back does not delay it.
func assignmentDue(at coordinator.Moment, last int64, interval time.Duration) bool {
	return last == 0 || at.Wall < last || at.Wall >= last+interval.Milliseconds()
}

// outsider tells whether a commit may pass without a member: a tool's while the
// group is empty, and a transaction's that names none.
func (c commitBy) outsider(g group) bool {
	return c.generation < 0 && g.empty() || c.transactional && c.generation == -1 && c.memberID == "" && c.instanceID == nil
}

// checkEpoch lets a member commit in its epoch (G4). In an older epoch it may
// commit the partitions that it has had since then (KIP-1251). since returns the
// epoch in which the member got a partition.
func (c commitBy) checkEpoch(epoch int32, classic bool, since func(string, metadata.UUID, int32) (int32, bool)) (partitionCheck, error) {
	stale := protocol.StaleMemberEpoch
	if classic {
		stale = protocol.IllegalGeneration
	}
	switch {
	case !classic && !c.transactional && c.version < 9:
		return nil, protocol.UnsupportedVersion
	case c.generation > epoch:
		return nil, stale
	case c.generation == epoch:
		return nil, nil
	}
	return func(topic string, id metadata.UUID, partition int32) error {
		if first, ok := since(topic, id, partition); !ok || c.generation < first {
			return stale
		}
		return nil
	}, nil
}

// checkFetchEpoch implements group.checkFetch.
func checkFetchEpoch[M any](members map[string]*M, memberID *string, sent int32, epoch func(*M) int32) error {
	switch {
	case memberID == nil && sent < 0:
		return nil
	case memberID == nil || members[*memberID] == nil:
		return protocol.UnknownMemberID
	case epoch(members[*memberID]) != sent:
		return protocol.StaleMemberEpoch
	}
	return nil
}

// describeEach has each group described by its shard. take gets, in order, an
// answer or an error code.
func describeEach[R kmsg.Response](ctx context.Context, c *Coordinator, reqMeter *meter.Meter, served bool, ids []string,
	describe func(*Machine, coordinator.Moment, coordinator.Ticket, *meter.Meter, string) coordinator.Output, take func(string, R, protocol.Code),
) {
	begin := func(i int) *coordinator.Call[*Machine] {
		switch {
		case !served:
			return coordinator.Refused[*Machine](protocol.UnsupportedVersion)
		case ids[i] == "":
			return coordinator.Refused[*Machine](protocol.InvalidGroupID)
		}
		return c.begin(ctx, ids[i], func(m *Machine, at coordinator.Moment, to coordinator.Ticket) coordinator.Output {
			return describe(m, at, to, reqMeter, ids[i])
		})
	}
	coordinator.AskEach(reqMeter, len(ids), begin, func(i int, answer R, err error) { take(ids[i], answer, c.options.Code(err)) })
}
