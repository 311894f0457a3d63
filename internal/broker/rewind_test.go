package broker

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/coordinator"
	"ottla/internal/group"
	"ottla/internal/protocol"
	"ottla/internal/share"
)

// commitAt commits an offset of t for a group without members.
func (c *cluster) commitAt(name string, offset int64) { c.commitWithEpoch(name, offset, -1) }

func (c *cluster) commitWithEpoch(name string, offset int64, leaderEpoch int32) {
	c.Helper()
	req := &kmsg.OffsetCommitRequest{Group: name, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{
		Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: leaderEpoch}},
	}}}
	c.await("the commit", func() bool {
		return ask[*kmsg.OffsetCommitResponse](c.leaderOf(group.Topic), 8, req).Topics[0].Partitions[0].ErrorCode == 0
	})
}

func (c *cluster) wantCommitted(name, topic string, want int64) {
	c.Helper()
	req := &kmsg.OffsetFetchRequest{Group: name, RequireStable: true, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: topic, Partitions: []int32{0}}}}
	var resp *kmsg.OffsetFetchResponse
	c.await("the offset", func() bool {
		resp = ask[*kmsg.OffsetFetchResponse](c.leaderOf(group.Topic), 7, req)
		return resp.ErrorCode == 0 && resp.Topics[0].Partitions[0].ErrorCode == 0
	})
	if got := resp.Topics[0].Partitions[0].Offset; got != want {
		c.Errorf("group %s is at %d, want %d", name, got, want)
	}
}

// writeSoon repeats a write to t until its leader takes it.
func (c *cluster) writeSoon(values ...string) {
	c.Helper()
	c.await("a write", func() bool {
		leader := c.image().TopicByName("t").Partition(0).Leader
		if c.nodes[leader] == nil {
			return false
		}
		_, code := c.connect(leader).produce("t", 0, values...)
		return code == protocol.None
	})
}

// withUnflushedTail writes five records to t, of which two are on disk.
func (c *cluster) withUnflushedTail(replicas ...int32) {
	c.place("t", replicas...)
	c.writeSoon("a", "b")
	c.writeBack("t")
	c.writeSoon("lost", "lost", "lost")
}

func (c *cluster) findingsOf(id int32) string {
	var all []string
	for _, f := range c.nodes[id].findings() {
		all = append(all, f.String())
	}
	return strings.Join(all, "\n")
}

func TestGroupsReadWhatReplacesLostRecords(t *testing.T) {
	t.Parallel()
	for _, replicas := range [][]int32{{1}, allThree} {
		inCluster(t, func(t *testing.T, c *cluster) {
			c.place(group.Topic, 2, 3, 1)
			c.withUnflushedTail(replicas...)
			c.commitAt("ahead", 5)
			c.commitAt("behind", 1)
			c.writeBack(group.Topic)
			c.blackout()
			c.writeSoon("c", "d", "e", "f")
			c.wantCommitted("ahead", "t", 2)
			c.wantCommitted("behind", "t", 1)
			told := c.findingsOf(c.image().TopicByName(group.Topic).Partition(0).Leader)
			if !strings.Contains(told, "ahead") || strings.Contains(told, "behind") || !strings.Contains(told, "[groups_rewound]") {
				t.Errorf("health says: %s", told)
			}

			// Now the kernel has written the new records, and not the offsets.
			c.writeBack("t")
			c.blackout()
			c.writeSoon("g")
			c.wantCommitted("ahead", "t", 2)
			for _, id := range allThree {
				if told := c.findingsOf(id); strings.Contains(told, "rewound]") {
					t.Errorf("health says: %s", told)
				}
			}
		}, pageCache)
	}
}

func TestShareGroupsReadWhatReplacesLostRecords(t *testing.T) {
	t.Parallel()
	for acks, want := range map[string]string{"0-4:accept": "2-5×1 [2-5]", "1-4:accept": "0-0×1 2-5×1 [0-1] [2-5]"} {
		inCluster(t, func(t *testing.T, c *cluster) {
			c.place(group.Topic, 1)
			c.place(share.Topic, 2)
			c.withUnflushedTail(1)
			c.connect(1).setConfigs(kmsg.ConfigResourceTypeGroupConfig, "g", map[string]string{"share.auto.offset.reset": "earliest"})
			c.settle()
			m := c.world(1).joinShare(c.nodes[1])
			m.acquire(10)
			wantCode(t, acks, int16(m.acknowledge(acks)), protocol.None)
			c.writeBack(group.Topic, share.Topic)
			c.crashAll(allThree...)

			// A member asks before the share coordinator is back.
			c.start(1, 3)
			m = c.world(1).joinShare(c.nodes[1])
			m.acquire(10)
			c.start(2)
			c.writeSoon("c", "d", "e", "f")
			var got string
			c.await("records", func() bool { got = m.acquire(10); return got != "nothing" })
			if got != want {
				t.Errorf("after %s: got %s, want %s", acks, got, want)
			}
		}, pageCache)
	}
}

func TestGroupsReadWhatAnUncleanLeaderTakes(t *testing.T) {
	t.Parallel()
	onReplicas(t, []int32{1, 2}, func(_ *testing.T, r *replicaSet) {
		r.place(group.Topic, 3)
		r.configure(kmsg.ConfigResourceTypeTopic, "t", "min.insync.replicas", "1")
		r.configure(kmsg.ConfigResourceTypeTopic, "t", "unclean.leader.election.enable", "true")
		r.writeSoon("a")
		r.stop(2)
		r.writeSoon("lost", "lost")
		r.commitAt("g", 3)
		r.stop(1)
		r.start(2)
		r.writeSoon("b", "c", "d")
		r.wantCommitted("g", "t", 1)
		r.await("the end of the recovery", func() bool { return !r.state().Recovering })
	})
}

func TestGroupsReadAPartitionThatBeganEmpty(t *testing.T) {
	t.Parallel()
	withFirstBroker(t, func(_ *testing.T, c *cluster) {
		c.place(group.Topic, 1)
		c.place("t", 1)
		c.connect(1).alter(ofTopic, "t", "unclean.leader.election.enable", "true") // otherwise it stays offline
		c.writeSoon("lost", "lost")
		c.commitAt("g", 2)
		c.world(1).must(c.nodes[1].storage.MoveRecoveryPoints())
		c.kill(1)
		c.withoutFolder(1)
		c.start(1)
		c.writeSoon("a", "b", "c")
		c.wantCommitted("g", "t", 0)
	})
}

// Such a consumer would go on from its position, which may be beyond its last commit.
func TestRunningConsumerWithoutEpochsJoinsAgain(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		c.place(group.Topic, 1)
		c.place("t", 2)
		c.commitAt("ahead", 5)
		c.commitAt("behind", 1)
		c.commitWithEpoch("with epochs", 1, 0)
		conn, topic := c.connect(1), c.image().TopicByName("t")
		want := map[string]protocol.Code{"ahead": protocol.UnknownMemberID, "behind": protocol.UnknownMemberID, "with epochs": 0, "without offsets": 0}
		members := map[string]string{}
		for name := range want {
			members[name] = conn.member(name)
		}
		target := map[int32]coordinator.RewindTarget{0: {TopicID: topic.ID, End: 2}}
		targets := &coordinator.RewindTargets{Topics: map[string]map[int32]coordinator.RewindTarget{"t": target}, UntilMs: time.Now().UnixMilli()}
		rewind := func() {
			if _, err := c.nodes[1].groups.Rewind(t.Context(), 0, targets); err != nil {
				t.Fatal(err)
			}
		}
		rewind()
		for name, code := range want {
			wantCode(t, name, conn.beat(name, members[name]), code)
		}
		c.wantCommitted("ahead", "t", 2)
		c.wantCommitted("behind", "t", 1)

		again := ask[*kmsg.JoinGroupResponse](conn, 3, &kmsg.JoinGroupRequest{
			Group: "behind", SessionTimeoutMillis: 6000, RebalanceTimeoutMillis: 6000,
			ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "p"}},
		})
		rewind()
		sync := &kmsg.SyncGroupRequest{Group: "behind", Generation: again.Generation, MemberID: again.MemberID}
		wantCode(t, "after a repeated request", ask[*kmsg.SyncGroupResponse](conn, 2, sync).ErrorCode, protocol.None)
	}, "group.initial.rebalance.delay.ms=0")
}

// No broker knows the position of a consumer outside a group.
func TestHealthTellsOfALogThatMayBeShorter(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		c.withUnflushedTail(1)
		c.stop(1)
		c.start(1)
		c.writeSoon("c")
		if told := c.findingsOf(1); strings.Contains(told, "[unclean_election]") {
			t.Errorf("after a clean stop health says: %s", told)
		}
		c.crashAll(allThree...)
		c.start(allThree...)
		c.writeSoon("d")
		if told := c.findingsOf(1); !strings.Contains(told, "[unclean_election]") {
			t.Errorf("after a power loss health says: %s", told)
		}
		c.awaitLog(1, "topic=t partition=0 end=5")
	}, pageCache)
}

// The offset of a transaction that is open during the loss counts only later.
func TestGroupsAreRewoundAfterTheirTransaction(t *testing.T) {
	t.Parallel()
	inCluster(t, func(_ *testing.T, c *cluster) {
		x := c.transactor()
		x.ok(x.commitOffset(5, "", -1))
		c.writeBack(group.Topic)
		c.blackout()
		x.read("a", 0)
		advanceClock(time.Second) // the new leader asks the coordinator
		x.ok(x.end(true))
		x.ok(x.produce("a", "new"))
		c.wantCommitted("g", "a", 0)
	}, pageCache)
}

// A request that was delayed must not repeat records that a group has read since.
func TestLateRewindChangesNothing(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		c.place(group.Topic, 1)
		c.place("t", 2, 3)
		c.commitAt("g", 5)
		c.stop(2)
		c.settle()
		topic, now := c.image().TopicByName("t"), time.Now().UnixMilli()
		epoch := topic.Partition(0).LeaderEpoch
		for _, row := range []struct {
			epoch         int32
			untilMs, want int64
		}{{epoch - 1, now, 5}, {epoch, now - time.Minute.Milliseconds(), 5}, {epoch, now, 2}} {
			targets := map[int32]coordinator.RewindTarget{0: {TopicID: topic.ID, LeaderEpoch: row.epoch, End: 2}}
			if _, err := c.nodes[1].groups.Rewind(t.Context(), 0, &coordinator.RewindTargets{Topics: map[string]map[int32]coordinator.RewindTarget{"t": targets}, UntilMs: row.untilMs}); err != nil {
				t.Fatal(err)
			}
			c.wantCommitted("g", "t", row.want)
		}
	})
}

func TestWritesGoOnWithoutTheCoordinatorOfGroups(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		c.place(group.Topic, 2)
		c.withUnflushedTail(1)
		c.crashAll(allThree...)
		c.start(1, 3)
		c.writeSoon("c")
		if told := c.findingsOf(1); !strings.Contains(told, "[groups_not_rewound]") {
			t.Errorf("health says: %s", told)
		}
	}, pageCache)
}
