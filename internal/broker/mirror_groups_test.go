package broker

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	mirrors "ottla/internal/mirror/link"
	"ottla/internal/protocol"
)

var oneShareCoordinator = "share.coordinator.state.topic.num.partitions=1"

// plan returns the obstacles and notices of a dry run.
func (s *site) plan(action mirrors.Action) string {
	r, err := s.try(mirrors.Command{Action: action, DryRun: true})
	return fmt.Sprint(r.Obstacles, r.Notices, err)
}

func (s *site) awaitPlan(action mirrors.Action, parts ...string) {
	s.Helper()
	defer func() {
		if s.Failed() {
			s.Log(s.plan(action))
		}
	}()
	for _, part := range parts {
		s.await(fmt.Sprintf("%q in the plan of %s", part, action), func() bool { return strings.Contains(s.plan(action), part) })
	}
}

// wantCommitted also makes the plan of a promotion, which commits offsets too.
func (s *site) wantCommitted(offset int64) {
	s.Helper()
	s.plan(mirrors.Promote)
	if got := s.committed().Offset; got != offset {
		s.Fatalf("the group is at %d, not at %d", got, offset)
	}
}

func TestMirroredOffsetsWaitForEachOutput(t *testing.T) {
	withSites(t, 1, func(t *testing.T, source, mirror *site) {
		source.place("out", source.ids...)
		source.write("t", "a", "b", "c", "d")
		mirror.follow(source.addrs()...)
		mirror.awaitCurrent()

		mirror.command(mirrors.Command{Action: mirrors.Pause, Topics: []string{"out"}})
		source.write("out", "A")
		source.commit(1, 0)
		elapse(5 * time.Second)
		mirror.wantCommitted(0) // without any it would begin at the end
		mirror.awaitProblem("They wait for topic out, partition 0: it is paused")
		mirror.awaitPlan(mirrors.Failover, "group g: its offsets could not be used yet")
		mirror.command(mirrors.Command{Action: mirrors.Resume})
		mirror.awaitCommitted(1)

		x := source.producer()
		x.timeout = 5 * time.Minute
		x.initialize()
		x.ok(x.produce("out", "B"))
		source.commit(2, 0) // as if only the marker of the offsets were written
		mirror.await("a notice", func() bool {
			return strings.Contains(fmt.Sprint(mirror.status().Sync.Notices), "a transaction open at offset 1")
		})
		mirror.restartAll()
		elapse(5 * time.Second)
		mirror.wantCommitted(1)
		x.ok(x.end(true))
		mirror.awaitCommitted(2)

		mirror.at("").mustCreate("taken", 1)
		source.place("taken", source.ids...)
		source.write("taken", "C")
		source.commit(3, 0)
		mirror.await("the problem", func() bool {
			return strings.Contains(fmt.Sprint(mirror.status().Problems()), "topic taken, partition 0: it is not created here yet")
		})
		mirror.wantCommitted(2)
		source.commit(1, 0) // a reset skips nothing
		mirror.awaitCommitted(1)
		source.commit(4, 0)
		mirror.at("").delete("taken")
		mirror.awaitCommitted(4)
		mirror.awaitCurrent()
	})
}

// worker joins the share group "g" at a site of one node.
func (s *site) worker(id string) *sharer {
	m := &sharer{client: s.connect(s.ids[0]), id: id, topic: s.image().TopicByName("t").ID}
	m.findCoordinator("g")
	wantCode(s, "join", m.heartbeat("t").ErrorCode, protocol.None)
	return m
}

// work acquires records, acknowledges some ranges and leaves.
func (s *site) work(want string, acks ...string) {
	s.Helper()
	m := s.worker("w")
	if got, _, _ := strings.Cut(m.acquire(100), " ["); got != want {
		s.Fatalf("the worker gets %s, not %s", got, want)
	}
	if len(acks) > 0 {
		wantCode(s, "acknowledge", int16(m.acknowledge(acks...)), protocol.None)
	}
	ask[*kmsg.ShareAcknowledgeResponse](m.client, 2, &kmsg.ShareAcknowledgeRequest{GroupID: new("g"), MemberID: &m.id, ShareSessionEpoch: -1})
	m.epoch = -1
	m.heartbeat()
}

func (s *site) awaitShare(want string) {
	s.Helper()
	s.await("the share group at "+want, func() bool { return s.at("t").shareOffsets() == want })
}

func TestShareGroupGoesOnWithItsWaitingJobs(t *testing.T) {
	withSites(t, 1, func(t *testing.T, source, mirror *site) {
		source.place("out", source.ids...)
		source.work("nothing")
		source.write("t", "a", "b", "c", "d", "e", "f")
		mirror.follow(source.addrs()...)
		mirror.awaitShare("t-0 start 0 lag 6")
		mirror.command(mirrors.Command{Action: mirrors.Pause, Topics: []string{"out"}})
		source.write("out", "A")
		source.work("0-5×1", "0-1:accept", "3-3:reject", "4-4:accept")
		mirror.awaitProblem("They wait for topic out")
		if got := mirror.at("t").shareOffsets(); got != "t-0 start 0 lag 6" {
			t.Fatalf("the group is ahead of its output: %s", got)
		}
		mirror.command(mirrors.Command{Action: mirrors.Resume})
		mirror.awaitShare("t-0 start 2 lag 2")
		source.kill(source.ids...)
		mirror.restartAll()
		mirror.promote(mirrors.Command{Action: mirrors.Failover})
		mirror.work("2-2×1 5-5×1")
	}, oneShareCoordinator)
}

func TestShareGroupThatHasReadHereKeepsItsPosition(t *testing.T) {
	withSites(t, 1, func(t *testing.T, source, mirror *site) {
		source.work("nothing")
		source.write("t", "a", "b", "c")
		mirror.follow(source.addrs()...)
		mirror.awaitShare("t-0 start 0 lag 3")
		mirror.work("0-2×1", "0-1:accept")
		mirror.awaitProblem("group g: it has read t in this cluster")
		mirror.awaitShare("t-0 start 2 lag 1")
		req := &kmsg.DeleteShareGroupOffsetsRequest{GroupID: "g", Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: "t"}}}
		wantCode(t, "delete", ask[*kmsg.DeleteShareGroupOffsetsResponse](mirror.at("t"), 0, req).ErrorCode, protocol.None)
		mirror.awaitShare("t-0 start 0 lag 3")

		source.work("0-2×1", "1-1:accept")
		member := source.worker("idle")
		mirror.wantObstacle("group g: it has members in the source")
		member.epoch = -1
		member.heartbeat()
		mirror.promote(mirrors.Command{Action: mirrors.Promote})
		mirror.work("0-0×1 2-2×1")
	}, oneShareCoordinator)
}
