package group

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/activity"
	"ottla/internal/facts"
	"ottla/internal/protocol"
)

// This file describes what happens to the members of groups. No decision depends on it.

// Rebalances counts the rebalances of a node's groups: new generations of classic groups, and new epochs of the others.
type Rebalances struct{ Classic, Consumer, Share, Streams atomic.Int64 }

// Rebalances returns the counters.
func (c *Coordinator) Rebalances() *Rebalances { return &c.rebalances }

// note records an event of a group.
func (m *Machine) note(g group, e facts.Event) {
	m.activity.Record(activity.Group(g.id()), e)
	switch {
	case !e.Rebalance:
	case g.kind() == Consumer:
		m.rebalances.Consumer.Add(1)
	case g.kind() == Share:
		m.rebalances.Share.Add(1)
	case g.kind() == Streams:
		m.rebalances.Streams.Add(1)
	}
}

func (c Client) describe() facts.Client {
	return facts.Client{User: c.User, ID: c.ID, Address: strings.TrimPrefix(c.Host, "/"), Software: c.Software}
}

// cause is why a member comes or goes. reason is the client's own text, or nil.
type cause struct {
	kind   facts.Kind
	detail string
	reason *string
}

var (
	memberJoined  = cause{kind: facts.MemberJoined}
	memberLeft    = cause{kind: facts.MemberLeft}
	staticRestart = cause{kind: facts.MemberJoined, detail: "it replaces the member with the same group.instance.id"}
	resubscribed  = cause{kind: facts.MemberRejoined, detail: "its subscription or its settings have changed"}
	sessionOver   = cause{kind: facts.MemberTimedOut, detail: "it sent no heartbeat within its session timeout"}
	lateToJoin    = cause{kind: facts.MemberRemoved, detail: "it did not join the rebalance within max.poll.interval.ms"}
	lateToSync    = cause{kind: facts.MemberRemoved, detail: "it did not ask for its assignment within max.poll.interval.ms"}
	lateToRevoke  = cause{kind: facts.MemberRemoved, detail: "it did not give up its partitions within max.poll.interval.ms"}
	beyondMaxSize = cause{kind: facts.MemberRemoved, detail: "the group has more members than group.max.size"}
	logRewound    = cause{kind: facts.MemberRemoved, detail: "a partition has lost records, so the members must read from the committed offsets again"}
)

// timeouts has the cause for each timer that removes a member.
var timeouts = map[timerKind]cause{sessionTimeout: sessionOver, joinTimeout: lateToJoin, revokeTimeout: lateToRevoke}

// leaving returns the cause for an entry of LeaveGroup. A member that leaves by itself sends its member id.
func leaving(who kmsg.LeaveGroupRequestMember) cause {
	if who.MemberID == "" {
		return cause{facts.MemberRemoved, "an admin client has removed it", who.Reason}
	}
	return memberLeft.because(who.Reason)
}

func (why cause) because(reason *string) cause {
	why.reason = reason
	return why
}

// of returns the event of a member.
func (why cause) of(memberID string, c Client, pollIntervalMs int32, rebalance bool) facts.Event {
	e := facts.Event{
		Kind: why.kind, Detail: why.detail, Client: c.describe(), Port: c.Port,
		Member: memberID, PollIntervalMs: int64(max(pollIntervalMs, 0)), Rebalance: rebalance,
	}
	if why.reason != nil {
		e.Reason = *why.reason
	}
	return e
}

// note records the event of a member. The caller starts a rebalance afterwards, unless one is running.
func (g *classicGroup) note(c *classicMember, why cause) {
	if why == sessionOver {
		why.detail = fmt.Sprintf("it sent no heartbeat for %v (session.timeout.ms)", millis(c.sessionTimeout))
	}
	starts := g.current != classicPreparingRebalance && !g.explained
	g.explained = true
	g.m.note(g, why.of(c.id, c.client, c.rebalanceTimeout, starts))
}

// noteGone records that a member is fenced.
func (g *consumerGroup) noteGone(m *consumerMember, why cause, rebalance bool) {
	g.m.note(g, why.of(m.id, Client{ID: m.sub.ClientID, Host: m.sub.ClientHost}, m.sub.RebalanceTimeoutMs, rebalance))
}

// beat is what an accepted heartbeat has done to a group whose members have epochs.
type beat struct {
	memberID       string
	client         Client
	pollIntervalMs int32
	// changed is true if the member has reported something new, and bumped if the group has got a new epoch.
	joins, changed, bumped bool
}

func (m *Machine) noteBeat(g group, b beat) {
	switch {
	case b.joins:
		m.note(g, memberJoined.of(b.memberID, b.client, b.pollIntervalMs, b.bumped))
	case b.bumped && b.changed:
		m.note(g, resubscribed.of(b.memberID, b.client, b.pollIntervalMs, true))
	case b.bumped:
		m.note(g, facts.Event{Kind: facts.GroupChanged, Detail: "its topics, their partitions or its tasks have changed", Rebalance: true})
	}
}

// rejoining returns why a known member starts a rebalance. same is true if it has sent the same protocols as before.
func (j *joinStep) rejoining(same bool) cause {
	if same {
		return cause{facts.MemberRejoined, "it leads the group, and asks for a new assignment", j.req.Reason}
	}
	return cause{facts.MemberRejoined, "its subscription or the partitions that it owns have changed", j.req.Reason}
}

// joinRemedies say what to do about a refused join.
var joinRemedies = map[protocol.Code]string{
	protocol.InconsistentGroupProtocol: "list an assignor of the running members in partition.assignment.strategy, or use another group id",
	protocol.InvalidSessionTimeout:     "change the client's session.timeout.ms, or group.min.session.timeout.ms and group.max.session.timeout.ms",
	protocol.GroupMaxSizeReached:       "raise that limit, run fewer members in this group, or subscribe to fewer topics",
	protocol.FencedInstanceID:          "give each running member its own group.instance.id",
	protocol.InvalidRequest:            "use a shorter group.instance.id",
	protocol.UnknownServerError:        "join again without a member id",
}

// noteRefusal leaves out the errors after which a client joins again by itself.
func (j *joinStep) noteRefusal(err error) {
	code := protocol.CodeOf(err)
	if joinRemedies[code] == "" {
		return
	}
	detail := code.Message()
	if worded := (*refusal)(nil); errors.As(err, &worded) {
		detail = worded.message
	}
	j.activity.Record(activity.Group(j.req.Group), facts.Event{
		Kind: facts.Refused, Client: j.client.describe(), Request: kmsg.JoinGroup.Name(), Error: code.Name(), Detail: detail, Remedy: joinRemedies[code],
	})
}

// inconsistent explains why the group does not support the protocols of a join.
func (j *joinStep) inconsistent(g *classicGroup) error {
	if !g.empty() && j.req.ProtocolType != g.protoType {
		return refuse(protocol.InconsistentGroupProtocol, "the client has the protocol type %q, but the group has %q", j.req.ProtocolType, g.protoType)
	}
	var offered []string
	for _, p := range j.protocols {
		offered = append(offered, p.name)
	}
	common := slices.DeleteFunc(slices.Sorted(maps.Keys(g.supporters)), func(name string) bool { return !g.supported(name) })
	return refuse(protocol.InconsistentGroupProtocol, "the client offers the assignors %v, but the members have only %v in common", offered, common)
}
