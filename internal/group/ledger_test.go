package group

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// keptBy counts anew what a machine keeps.
func keptBy(m *Machine) (n int) {
	for id, g := range m.groups {
		n += keptGroup + len(id)
		switch g := g.(type) {
		case *classicGroup:
			for _, c := range g.inOrder {
				n += c.size()
			}
		case *consumerGroup:
			for _, c := range g.members {
				n += c.size()
			}
		}
	}
	for _, offsets := range m.offsets {
		for topic, partitions := range offsets.committed {
			n += keptTopic + len(topic)
			for _, c := range partitions {
				n += offsetSize(topic, c, false)
			}
		}
	}
	return n
}

func checkKept(t interface{ Errorf(string, ...any) }, m *Machine) {
	if got, want := m.kept.bytes.Load(), int64(keptBy(m)); got != want {
		t.Errorf("%d bytes are counted, %d are kept", got, want)
	}
	var named int64
	m.holders(func(_ string, bytes int64) { named += bytes })
	if counted := m.kept.bytes.Load() + m.kept.timers.Load(); named != counted {
		t.Errorf("%d bytes are counted, %d have a holder", counted, named)
	}
}

// When the memory for groups is used up, what would keep more is refused with an
// error after which clients wait, and what is there goes on.
func TestMemoryOfGroupsIsBounded(t *testing.T) {
	e := newHarness(t, 1)
	var limit int64
	e.m.kept.full = func(_ string, more, _ int64) bool { return e.m.kept.bytes.Load()+more > limit }
	join := func(group string, size int) protocol.Code {
		var got protocol.Code
		req := kmsg.NewPtrJoinGroupRequest()
		req.Version, req.Group, req.ProtocolType, req.SessionTimeoutMillis, req.RebalanceTimeoutMillis = 3, group, "consumer", 10_000, 10_000
		req.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "p", Metadata: make([]byte, size)}}
		out := e.m.JoinGroup(e.at(), 1, Client{ID: "c"}, req)
		for _, r := range out.Replies {
			if resp, ok := r.Response.(*kmsg.JoinGroupResponse); ok {
				got = protocol.Code(resp.ErrorCode)
			}
		}
		checkKept(t, e.m)
		return got
	}
	limit = 1 << 20
	if code := join("a", 100_000); code != 0 {
		t.Fatal(code)
	}
	if code := join("b", 1_000_000); code != protocol.CoordinatorLoadInProgress || e.m.groups["b"] != nil {
		t.Errorf("without memory: %v", code)
	}
	if code := join("c", 100_000); code != 0 {
		t.Errorf("with memory: %v", code)
	}
	limit = 1 << 40
	if code := join("a", defaultGroupBytes); code != protocol.GroupMaxSizeReached {
		t.Errorf("a group that is too large: %v", code)
	}
	e.metadata(&metadata.ConfigRecord{ResourceType: metadata.ResourceTopic, ResourceName: config.OffsetsTopic, Name: "max.message.bytes", Value: new("3000000")})
	if code := join("d", 2*defaultGroupBytes); code != 0 {
		t.Errorf("with larger records in %s: %v", config.OffsetsTopic, code)
	}
}

// Ids have a length: beyond it nothing is asked of a shard.
func TestLongIDs(t *testing.T) {
	long := strings.Repeat("x", maxID+1)
	c := &Coordinator{}
	if _, err := c.begin(t.Context(), long, nil).Wait(); !errors.Is(err, protocol.InvalidGroupID) {
		t.Errorf("a long group id: %v", err)
	}
	e := newHarness(t, 1)
	if id := e.m.newMemberID(strings.Repeat("c", 30_000)); len(id) > maxID+37 {
		t.Errorf("a member id of %d bytes", len(id))
	}
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	req.Version, req.Group, req.MemberID, req.RebalanceTimeoutMillis, req.SubscribedTopicNames, req.Topics = 1, "g", long, 1000, []string{"t"}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	if refused := checkHeartbeat(req, nil); refused == nil || refused.code != protocol.InvalidRequest {
		t.Errorf("a long member id: %v", refused)
	}
}

func TestTimersEndWithTheirMembers(t *testing.T) {
	e := newConsumerHarness(t, 1)
	e.topic("t", 2)
	e.beat(joining("a", "t"))
	e.beat(joining("b", "t"))
	e.beat(later("a", 2))
	if _, runs := e.m.timers.Deadline(timerKey{"g", "a", revokeTimeout}); !runs {
		t.Fatal("a has nothing to revoke")
	}
	e.beat(later("a", epochLeave))
	e.beat(later("b", epochLeave))

	a := newApplication(t, 1)
	a.cfg.StreamsGroups.Default.InitialDelay = time.Hour
	a.heartbeat(a.start("x"))
	a.stop(a.threads[0])
	if consumer, streams := e.m.kept.timers.Load(), a.m.kept.timers.Load(); consumer != 0 || streams != 0 {
		t.Errorf("timers of %d and %d bytes are left", consumer, streams)
	}
}

func TestTimerOfAFailedJoinIsCounted(t *testing.T) {
	e := newConsumerHarness(t, 1)
	e.failing = true
	e.beat(joining("a", "t"))
	during := e.m.kept.timers.Load()
	e.advance(time.Minute)
	if during == 0 || e.m.kept.timers.Load() != 0 {
		t.Errorf("%d bytes, and %d after the session timeout", during, e.m.kept.timers.Load())
	}
}

func TestStaticMemberThatKeepsItsIDHasASession(t *testing.T) {
	e := newConsumerHarness(t, 1)
	join, leave := joining("a", "t"), later("a", epochLeaveStatic)
	join.InstanceID, leave.InstanceID = new("i"), new("i")
	for _, req := range []*kmsg.ConsumerGroupHeartbeatRequest{join, leave, join} {
		if resp := e.beat(req); resp.ErrorCode != 0 {
			t.Fatalf("%+v", resp)
		}
	}
	e.advance(time.Minute)
	if !e.consumers().empty() {
		t.Error("the silent member stays")
	}
}

// A subscription of 70 kB takes more than a megabyte when an upgrade parses it.
func TestUpgradeNeedsMemory(t *testing.T) {
	e := newConsumerHarness(t, 1)
	names := make([]string, 10_000)
	for i := range names {
		names[i] = fmt.Sprint("t", i)
	}
	e.do(e.m.JoinGroup(e.at(), e.ticket(func(kmsg.Response) {}), Client{}, &kmsg.JoinGroupRequest{
		Version: 3, Group: "g", SessionTimeoutMillis: 20_000, RebalanceTimeoutMillis: 20_000, ProtocolType: "consumer",
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "p", Metadata: subscription(names...)}},
	}))
	for i, want := range []protocol.Code{protocol.CoordinatorLoadInProgress, protocol.None} {
		limit := int64(1+i) << 20
		e.m.kept.full = func(_ string, more, _ int64) bool { return e.m.kept.bytes.Load()+more > limit }
		if got := protocol.Code(e.beat(joining("c", "t")).ErrorCode); got != want || e.m.kept.bytes.Load() > limit {
			t.Errorf("with memory for %d bytes: %v, and %d are kept", limit, got, e.m.kept.bytes.Load())
		}
	}
}

func TestExistingGroupsGetTwiceTheMemory(t *testing.T) {
	w := newOffsetWorld(t)
	w.newTopic("t", 1)
	w.newTopic("u", 2)
	w.newTopic("v", 3)
	w.commit("app", "t", 1)
	limit := w.m.kept.bytes.Load()
	w.m.kept.full = func(_ string, more, times int64) bool { return w.m.kept.bytes.Load()+more > times*limit }
	if got := fmt.Sprint(w.commit("new", "t", 1).Name(), " ", w.commit("app", "u", 1).Name()); got != "COORDINATOR_LOAD_IN_PROGRESS NONE" {
		t.Errorf("a new group and an existing one: %s", got)
	}
	large := func(req *kmsg.OffsetCommitRequest) {
		req.Topics[0].Partitions[0].Metadata = new(strings.Repeat("m", int(limit)))
	}
	if code := w.commit("app", "v", 1, large); code != protocol.CoordinatorLoadInProgress {
		t.Errorf("beyond twice the limit: %v", code)
	}
}
