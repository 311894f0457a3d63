package broker

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
)

// TestClock: it runs with time while it is looked at, and stands still over a
// gap, whoever reads it first.
func TestClock(t *testing.T) {
	t.Parallel()
	for _, first := range []string{"reader", "look"} {
		now := 100 * time.Second
		log := &journal{}
		c := newClock(func() time.Duration { return now }, slog.New(log))
		for range 10 {
			now += lookInterval
			c.look()
		}
		now += pauseLeast
		if got := c.Elapsed(); got != 106*time.Second {
			t.Errorf("%s: %v before the pause", first, got)
		}
		now += time.Hour
		if first == "look" {
			c.look()
		}
		if got := c.Elapsed(); got != 106*time.Second {
			t.Errorf("%s: %v after the pause", first, got)
		}
		now += lookInterval
		if got := c.Elapsed(); got != 106*time.Second+lookInterval {
			t.Errorf("%s: %v when it runs again", first, got)
		}
		if strings.Count(log.String(), "the process was paused") != 1 {
			t.Errorf("%s: %s", first, log)
		}
	}
}

// TestClockHeldUp: a reader that a pause holds up before it has read the time
// does not miss the pause, though another noticed it first.
func TestClockHeldUp(t *testing.T) {
	t.Parallel()
	now, held := time.Hour, false
	var c *clock
	c = newClock(func() time.Duration {
		if held {
			held = false
			now += time.Hour
			c.look()
		}
		return now
	}, slog.New(slog.DiscardHandler))
	before := c.Elapsed()
	held = true
	if after := c.Elapsed(); after != before+pauseLeast {
		t.Errorf("%v after %v", after, before)
	}
}

// TestMembersOutliveAPause: the process stands still for longer than a session.
// Members whose heartbeats are served after that were not silent, whatever is
// served before; one that stays silent goes.
func TestMembersOutliveAPause(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, w *world) {
		n, err := w.tryStart(fewGroups, "group.initial.rebalance.delay.ms=0")
		w.must(err)
		defer w.close(n)
		c := w.connect(n)
		c.findCoordinator("g")
		member := c.member("g")
		<-time.After(2 * time.Second)
		w.paused.Add(int64(time.Minute))
		for range 3 {
			wantCode(t, "the heartbeat of a stranger", c.beat("g", "stranger"), protocol.UnknownMemberID)
		}
		<-time.After(2 * time.Second)
		wantCode(t, "the heartbeat of a member", c.beat("g", member), protocol.None)
		<-time.After(5 * time.Second)
		wantCode(t, "a second heartbeat", c.beat("g", member), protocol.None)
		<-time.After(7 * time.Second)
		wantCode(t, "a heartbeat after the session", c.beat("g", member), protocol.UnknownMemberID)
	})
}

// TestPausedControllerDeniesNoOffset: after a pause, the active controller may have been
// replaced without knowing it. So may its broker, whose heartbeats it still answers.
func TestPausedControllerDeniesNoOffset(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		id := c.active()
		c.place("t", append([]int32{id}, c.others(id)...)...)
		beyondEnd := func() int16 {
			req := &kmsg.FetchRequest{ReplicaID: -1, Topics: []kmsg.FetchRequestTopic{{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{{FetchOffset: 1}}}}}
			return ask[*kmsg.FetchResponse](c.connect(id), 4, req).Topics[0].Partitions[0].ErrorCode
		}
		time.Sleep(time.Minute)
		wantCode(t, "before the pause", beyondEnd(), protocol.OffsetOutOfRange)
		c.world(id).paused.Add(int64(time.Minute))
		time.Sleep(c.nodes[id].static.Metadata.BrokerHeartbeatInterval)
		synctest.Wait()
		wantCode(t, "after a heartbeat to itself", beyondEnd(), protocol.NotLeaderOrFollower)
		time.Sleep(time.Minute)
		wantCode(t, "when it has kept its quorum", beyondEnd(), protocol.OffsetOutOfRange)
	})
}

// member joins a group of its own, with a session of 6 s.
func (c *client) member(group string) (id string) {
	c.Helper()
	join := kmsg.NewPtrJoinGroupRequest()
	join.Group, join.SessionTimeoutMillis, join.RebalanceTimeoutMillis, join.ProtocolType = group, 6000, 6000, "consumer"
	join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "p"}}
	c.coordinated("join", func() protocol.Code {
		resp := ask[*kmsg.JoinGroupResponse](c, 3, join)
		id = resp.MemberID
		return protocol.Code(resp.ErrorCode)
	})
	sync := kmsg.NewPtrSyncGroupRequest()
	sync.Group, sync.Generation, sync.MemberID = group, 1, id
	wantCode(c, "sync", ask[*kmsg.SyncGroupResponse](c, 2, sync).ErrorCode, protocol.None)
	synctest.Wait()
	return id
}

func (c *client) beat(group, member string) int16 {
	c.Helper()
	req := kmsg.NewPtrHeartbeatRequest()
	req.Group, req.Generation, req.MemberID = group, 1, member
	return ask[*kmsg.HeartbeatResponse](c, 2, req).ErrorCode
}

// advanceClock lets the virtual time of a bubble pass.
func advanceClock(d time.Duration) { time.Sleep(d) }
