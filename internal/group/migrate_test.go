package group

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/coordinator"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/testkit/race"
)

// TestMigrationModel lets members of both protocols join, leave and crash, so that
// the group is upgraded and downgraded in every phase of a rebalance.
//
//   - No partition has two readers.
//   - Without faults no member is fenced, and no commit of an owner is lost.
//   - In the end every partition is read, and the group has its members' protocol.
func TestMigrationModel(t *testing.T) {
	conversions := 0
	for seed := range race.Less[uint64](60, 20) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			s := &mixedGroup{harness: newConsumerHarness(t, seed), cooperative: seed%2 == 0, faults: seed%3 == 0}
			s.cfg.ConsumerGroups.Default.AssignmentInterval = time.Duration(seed%5) * 200 * time.Millisecond
			s.topic("t", mixedPartitions)
			for range 400 {
				before := s.consumers() == nil
				s.step()
				if before != (s.consumers() == nil) {
					conversions++
				}
			}
			s.settle()
		})
	}
	if conversions < race.Less(200, 50) {
		t.Errorf("only %d conversions", conversions)
	}
}

const mixedPartitions = 6

type mixedGroup struct {
	*harness
	cooperative, faults bool
	clients             []*mixedClient
}

type mixedClient struct {
	classic bool
	id      string
	epoch   int32
	owns    []int32
	next    func(*mixedClient) // nil while a request waits
	plan    []kmsg.SyncGroupRequestGroupAssignment
}

func (s *mixedGroup) step() {
	switch n := s.rng.IntN(100); {
	case n < 6 && len(s.clients) < 4 || len(s.clients) == 0:
		c := &mixedClient{classic: true, next: s.join}
		if s.rng.IntN(5) < 2 {
			c = &mixedClient{id: fmt.Sprint("c", s.rng.Uint32()), next: s.consume}
		}
		s.clients = append(s.clients, c)
	case n < 16:
		i := s.rng.IntN(len(s.clients))
		if c := s.clients[i]; !c.classic || n < 9 {
			s.clients = slices.Delete(s.clients, i, i+1)
			if !s.faults || n%4 != 0 { // otherwise it crashes
				s.do(s.m.LeaveGroup(s.at(), s.ticket(func(kmsg.Response) {}), &kmsg.LeaveGroupRequest{Group: "g", MemberID: c.id}))
			}
		}
	case n < 18 && s.faults:
		s.reload()
	case n < 20 && s.faults:
		s.failing = true
	case n < 50:
		s.advance(300 * time.Millisecond)
	default:
		s.act(s.clients[s.rng.IntN(len(s.clients))])
	}
}

func (s *mixedGroup) act(c *mixedClient) {
	if next := c.next; next != nil {
		s.commit(c)
		next(c)
	}
	if all := s.read(); len(slices.Compact(slices.Clone(all))) != len(all) {
		s.t.Fatalf("partitions with two readers: %v", all)
	}
}

func (s *mixedGroup) read() (all []int32) {
	for _, c := range s.clients {
		all = append(all, c.owns...)
	}
	slices.Sort(all)
	return all
}

func (s *mixedGroup) commit(c *mixedClient) {
	for _, p := range c.owns {
		check, err := s.m.groups["g"].checkCommit(commitBy{memberID: c.id, generation: c.epoch, version: 9})
		if check != nil {
			err = check("t", topicID("t"), p)
		}
		if err != nil && !errors.Is(err, protocol.RebalanceInProgress) && !s.faults {
			s.t.Fatalf("%s cannot commit its partition %d: %v", c.id, p, err)
		}
	}
}

func (s *mixedGroup) settle() {
	s.failing = false
	for range 200 {
		s.advance(time.Second)
		for _, c := range s.clients {
			s.act(c)
		}
	}
	if len(s.clients) == 0 {
		return
	}
	g, modern := s.m.groups["g"], slices.ContainsFunc(s.clients, func(c *mixedClient) bool { return !c.classic })
	if len(s.read()) != mixedPartitions || g.state() != "Stable" || g.size() != len(s.clients) || !s.faults && modern != (g.kind() == Consumer) {
		s.t.Fatalf("%s group is %s with %d of %d members, which read %v", g.kind(), g.state(), g.size(), len(s.clients), s.read())
	}
	if m := s.loaded(true); durableConsumers(m) != durableConsumers(s.m) || m.kept.bytes.Load() != s.m.kept.bytes.Load() {
		s.t.Fatalf("loaded: %d bytes\n%s\nlive: %d bytes\n%s", m.kept.bytes.Load(), durableConsumers(m), s.m.kept.bytes.Load(), durableConsumers(s.m))
	}
}

// passed handles the error of a response as a client does.
func (s *mixedGroup) passed(c *mixedClient, code int16) bool {
	switch protocol.Code(code) {
	case protocol.None:
		return true
	case protocol.RebalanceInProgress, protocol.MemberIDRequired:
		return false
	}
	if len(c.owns) > 0 && !s.faults && slices.Contains(s.clients, c) {
		s.t.Fatalf("%s loses its partitions: %v", c.id, protocol.Code(code))
	}
	if c.owns, c.epoch = nil, 0; c.classic && protocol.Code(code) == protocol.UnknownMemberID {
		c.id = ""
	}
	return false
}

func (s *mixedGroup) consume(c *mixedClient) {
	req := joining(c.id, "t")
	req.MemberEpoch, req.Topics = c.epoch, append(req.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: topicID("t"), Partitions: c.owns})
	if resp := s.beat(req); resp != nil && s.passed(c, resp.ErrorCode) {
		c.epoch, c.owns = resp.MemberEpoch, nil
		for _, t := range resp.Assignment.Topics {
			c.owns = t.Partitions
		}
	}
}

// await has a classic client wait for a response. Unless take says otherwise, it
// joins next.
func (s *mixedGroup) await(c *mixedClient, take func(kmsg.Response)) coordinator.Ticket {
	c.next = nil
	return s.ticket(func(r kmsg.Response) {
		if c.next = s.join; r != nil {
			take(r)
		}
	})
}

func (s *mixedGroup) join(c *mixedClient) {
	if !s.cooperative {
		c.owns = nil
	}
	sub := kmsg.ConsumerMemberMetadata{Version: 3, Topics: []string{"t"}, OwnedPartitions: []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: "t", Partitions: c.owns}}}
	s.do(s.m.JoinGroup(s.at(), s.await(c, func(r kmsg.Response) {
		resp := r.(*kmsg.JoinGroupResponse)
		if c.id == "" {
			c.id = resp.MemberID
		}
		if s.passed(c, resp.ErrorCode) {
			c.epoch, c.plan, c.next = resp.Generation, leaderPlan(resp.Members), s.sync
		}
	}), Client{}, &kmsg.JoinGroupRequest{
		Version: 9, Group: "g", MemberID: c.id, SessionTimeoutMillis: 20_000, RebalanceTimeoutMillis: 60_000,
		ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "p", Metadata: sub.AppendTo(nil)}},
	}))
}

// leaderPlan assigns round robin, and holds back what another member still owns.
func leaderPlan(members []kmsg.JoinGroupResponseMember) (plan []kmsg.SyncGroupRequestGroupAssignment) {
	for i, m := range members {
		topic := kmsg.ConsumerMemberAssignmentTopic{Topic: "t"}
		for p := int32(i); p < mixedPartitions; p += int32(len(members)) {
			if !slices.ContainsFunc(members, func(o kmsg.JoinGroupResponseMember) bool {
				sub, _ := readSubscription(o.ProtocolMetadata)
				return o.MemberID != m.MemberID && slices.Contains(sub.owned["t"], p)
			}) {
				topic.Partitions = append(topic.Partitions, p)
			}
		}
		a := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{topic}}
		plan = append(plan, kmsg.SyncGroupRequestGroupAssignment{MemberID: m.MemberID, MemberAssignment: a.AppendTo(nil)})
	}
	return plan
}

func (s *mixedGroup) sync(c *mixedClient) {
	s.do(s.m.SyncGroup(s.at(), s.await(c, func(r kmsg.Response) {
		if resp := r.(*kmsg.SyncGroupResponse); s.passed(c, resp.ErrorCode) {
			got, _, _ := readAssignment(resp.MemberAssignment)
			if !slices.ContainsFunc(c.owns, func(p int32) bool { return !slices.Contains(got["t"], p) }) {
				c.next = s.heartbeat
			}
			c.owns = got["t"]
		}
	}), &kmsg.SyncGroupRequest{Version: 3, Group: "g", MemberID: c.id, Generation: c.epoch, GroupAssignment: c.plan}))
}

func (s *mixedGroup) heartbeat(c *mixedClient) {
	if !s.passed(c, int16(protocol.CodeOf(s.m.heartbeat(s.at(), &kmsg.HeartbeatRequest{Group: "g", MemberID: c.id, Generation: c.epoch})))) {
		c.next = s.join
	}
}

// TestDowngradeSurvivesCrash: the coordinator moves right after the downgrade. The
// partitions of the member that left must still find a reader.
func TestDowngradeSurvivesCrash(t *testing.T) {
	s := &mixedGroup{harness: newConsumerHarness(t, 1)}
	s.topic("t", mixedPartitions)
	s.clients = []*mixedClient{{classic: true, next: s.join}, {id: "c", next: s.consume}}
	s.settle()
	s.beat(later("c", epochLeave))
	s.advance(0)
	s.reload()
	s.clients = s.clients[:1]
	s.settle()
}

// TestClassicMembersFollowTopics: without a downgrade there is no leader that
// notices new partitions.
func TestClassicMembersFollowTopics(t *testing.T) {
	s := &mixedGroup{harness: newConsumerHarness(t, 1), faults: true}
	s.cfg.ConsumerGroups.Downgrade = false
	s.topic("t", 2)
	s.beat(joining("c", "t"))
	s.clients = []*mixedClient{{classic: true, next: s.join}}
	for range 60 { // c times out
		s.advance(time.Second)
		s.act(s.clients[0])
	}
	s.topic("t", mixedPartitions)
	s.settle()
	if s.consumers() == nil {
		t.Error("the group was downgraded")
	}
}

// TestStaticMemberChangesProtocol: a static member restarts with the other
// protocol and gets its partitions at once.
func TestStaticMemberChangesProtocol(t *testing.T) {
	e := newConsumerHarness(t, 1)
	e.cfg.ConsumerGroups.Downgrade = false
	e.topic("t", 2)
	static := joining("a", "t")
	static.InstanceID = new("i")
	e.wantReply(static, "epoch 2, assigned [t:0,1]")
	var joined *kmsg.JoinGroupResponse
	e.do(e.m.JoinGroup(e.at(), e.ticket(func(r kmsg.Response) { joined = r.(*kmsg.JoinGroupResponse) }), Client{}, &kmsg.JoinGroupRequest{
		Version: 9, Group: "g", InstanceID: static.InstanceID, SessionTimeoutMillis: 20_000, ProtocolType: "consumer",
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "p", Metadata: subscription("t")}},
	}))
	if m := e.consumers().members[joined.MemberID]; joined.Generation != 2 || e.consumers().size() != 1 || showCurrent(m.assigned) != "[t:0,1@2]" {
		t.Fatalf("%+v", joined)
	}
	static.MemberID = "b"
	e.wantReply(static, "epoch 2, assigned [t:0,1]")
	if err := e.m.heartbeat(e.at(), &kmsg.HeartbeatRequest{Group: "g", MemberID: joined.MemberID, InstanceID: static.InstanceID, Generation: 2}); !errors.Is(err, protocol.FencedInstanceID) {
		t.Errorf("the replaced member gets %v", err)
	}
}

// User data in an assignment prevents an upgrade, unless a sticky assignor wrote it.
func TestUpgradeWithUserData(t *testing.T) {
	for assignor, want := range map[string]protocol.Code{"cooperative-sticky": protocol.None, "sticky": protocol.None, "stream": protocol.GroupIDNotFound} {
		e := newConsumerHarness(t, 1)
		var id string
		e.do(e.m.JoinGroup(e.at(), e.ticket(func(r kmsg.Response) { id = r.(*kmsg.JoinGroupResponse).MemberID }), Client{}, &kmsg.JoinGroupRequest{
			Version: 3, Group: "g", SessionTimeoutMillis: 20_000, RebalanceTimeoutMillis: 20_000, ProtocolType: "consumer",
			Protocols: []kmsg.JoinGroupRequestProtocol{{Name: assignor, Metadata: subscription("t")}},
		}))
		e.advance(5 * time.Second)
		assignment := kmsg.ConsumerMemberAssignment{UserData: []byte{1}}
		e.do(e.m.SyncGroup(e.at(), e.ticket(func(kmsg.Response) {}), &kmsg.SyncGroupRequest{
			Group: "g", MemberID: id, Generation: 1, GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberID: id, MemberAssignment: assignment.AppendTo(nil)}},
		}))
		if got := protocol.Code(e.beat(joining("c", "t")).ErrorCode); got != want {
			t.Errorf("%s: %v, want %v", assignor, got, want)
		}
	}
}

// A JoinGroup that only fetches a member id need not have a subscription yet.
func TestMemberIDComesBeforeTheSubscription(t *testing.T) {
	e := newConsumerHarness(t, 1)
	e.topic("t", 2)
	e.beat(joining("c", "t"))
	join := func(id string) (joined *kmsg.JoinGroupResponse) {
		e.do(e.m.JoinGroup(e.at(), e.ticket(func(r kmsg.Response) { joined = r.(*kmsg.JoinGroupResponse) }), Client{}, &kmsg.JoinGroupRequest{
			Version: 9, Group: "g", MemberID: id, SessionTimeoutMillis: 20_000, ProtocolType: "consumer",
			Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "p"}},
		}))
		return joined
	}
	first := join("")
	if protocol.Code(first.ErrorCode) != protocol.MemberIDRequired || first.MemberID == "" {
		t.Fatalf("%+v", first)
	}
	if got := protocol.Code(join(first.MemberID).ErrorCode); got != protocol.InconsistentGroupProtocol {
		t.Errorf("a member without a subscription gets %v", got)
	}
}

func TestUpgradeReadsTheSubscriptionOfTheSelectedProtocol(t *testing.T) {
	g := &classicGroup{protocol: new("selected")}
	member := &classicMember{id: "a", protocols: []classicProtocol{
		{name: "preferred", metadata: subscription("other")}, {name: "selected", metadata: subscription("t")},
	}}
	if m, why := g.asConsumerMember(member, metadata.Empty(), 1, map[partitionID]bool{}); m == nil || !slices.Equal(m.sub.SubscribedTopicNames, []string{"t"}) {
		t.Errorf("%+v, %s", m, why)
	}
}
