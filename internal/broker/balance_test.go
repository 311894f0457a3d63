package broker

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/health"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/vfs"
)

// balanced is three combined nodes with the topic t, whose ten partitions have a few records.
// The nodes from 4 on are only brokers. A round of the balancer is 200 ms.
type balanced struct{ *cluster }

const (
	balancedPartitions = 10
	balanceRound       = 200 * time.Millisecond
)

func inBalanced(t *testing.T, mode string, test func(t *testing.T, c balanced), set ...string) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := balanced{newCluster(t, append([]string{
			"ottla.balance.mode=" + mode, "ottla.balance.interval.ms=200", "ottla.balance.heal.after.ms=10000",
			"controller.listener.names=CONTROLLER", "min.insync.replicas=2", "replica.fetch.max.bytes=100",
		}, set...)...)}
		for id := int32(4); id <= 6; id++ {
			c.own[id] = []string{"process.roles=broker", "listeners=PLAINTEXT://:9092"}
		}
		c.start(1, 2, 3)
		c.connect(1).mustCreate("t", balancedPartitions)
		c.settle()
		for _, p := range c.partitions() {
			producer := c.connect(p.Leader)
			for range 5 {
				producer.mustProduce("t", p.ID, strings.Repeat("x", 930))
			}
		}
		test(t, c)
	})
}

func (c balanced) partitions() []*metadata.Partition {
	return slices.Collect(c.image().TopicByName("t").Partitions())
}

func (c balanced) moving() []*metadata.Partition {
	return slices.DeleteFunc(c.partitions(), func(p *metadata.Partition) bool { return len(p.Adding) == 0 })
}

func (c balanced) replicasOn(id int32) int { return c.image().ReplicasOn(id).All }

func (c balanced) status() health.Balance {
	if status, _ := c.nodes[c.active()].balancing.balancer.Status(); status != nil {
		return *status
	}
	return health.Balance{}
}

func (c balanced) warnings(id int32) string {
	return fmt.Sprint(c.nodes[id].describeHealth(nil).Warnings)
}

func (c balanced) configure(kind kmsg.ConfigResourceType, name, key, value string) {
	c.Helper()
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kind, ResourceName: name, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
	}}
	wantCode(c, key, c.nodes[c.active()].controller.IncrementalAlterConfigs(context.Background(), req).Resources[0].ErrorCode, protocol.None)
}

// throttle sets an operator's limit for all copies.
func (c balanced) throttle(bytesPerSecond string) {
	c.configure(kmsg.ConfigResourceTypeTopic, "t", "leader.replication.throttled.replicas", "*")
	for _, id := range c.running() {
		c.configure(kmsg.ConfigResourceTypeBroker, fmt.Sprint(id), "leader.replication.throttled.rate", bytesPerSecond)
	}
}

func (c balanced) reassign(partition int32, replicas ...int32) {
	c.Helper()
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{
		Topic: "t", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Partition: partition, Replicas: replicas}},
	}}
	wantCode(c, "reassign", c.nodes[c.active()].controller.AlterPartitionReassignments(context.Background(), req).Topics[0].Partitions[0].ErrorCode, protocol.None)
}

func (c balanced) awaitWaiting(reason string) {
	c.Helper()
	c.await("a wait because "+reason, func() bool { return strings.Contains(c.status().Waiting, reason) })
}

func (c balanced) awaitMove() *metadata.Partition {
	c.Helper()
	c.await("a move", func() bool { return len(c.moving()) > 0 })
	return c.moving()[0]
}

// wantNoMove watches the replicas for so many rounds.
func (c balanced) wantNoMove(rounds int) {
	c.Helper()
	before := c.partitions()
	for range rounds {
		<-time.After(balanceRound)
		for i, p := range c.partitions() {
			if !slices.Equal(p.Replicas, before[i].Replicas) {
				c.Fatalf("partition %d moves from %v to %v", i, before[i].Replicas, p.Replicas)
			}
		}
	}
}

// awaitEven waits until these brokers share the replicas, nothing is left to do, and all records are there.
func (c balanced) awaitEven(ids ...int32) {
	c.Helper()
	c.await(fmt.Sprint("even replicas on ", ids), func() bool {
		var counts []int
		for _, id := range ids {
			counts = append(counts, c.replicasOn(id))
		}
		whole := !slices.ContainsFunc(c.partitions(), func(p *metadata.Partition) bool { return len(p.ISR) != 3 || len(p.Replicas) != 3 })
		s := c.status()
		return whole && slices.Max(counts)-slices.Min(counts) <= 1 && s.Mode != "" && s.Running+s.Planned == 0 && s.Waiting == ""
	})
	c.wantNoMove(15)
	if notes, left := c.image().Config(metadata.ResourceTopic, "t", config.BalanceMoves); left {
		c.Errorf("the notes %s stay", notes)
	}
	for _, p := range c.partitions() {
		if got, code := c.connect(p.Leader).fetch("t", p.ID); len(got) != 5 {
			c.Errorf("partition %d has %d records, %v", p.ID, len(got), code)
		}
	}
}

func TestBalancerFillsNewBrokersAndReplacesAGoneOne(t *testing.T) {
	inBalanced(t, "full", func(t *testing.T, c balanced) {
		c.start(4, 5)
		c.awaitEven(1, 2, 3, 4, 5)
		for _, id := range c.running() {
			if leaders := c.image().ReplicasOn(id).Leaders; leaders < 1 || leaders > 3 {
				t.Errorf("broker %d leads %d partitions", id, leaders)
			}
		}
		c.kill(5)
		c.awaitWaiting("broker 5 may come back")
		c.wantNoMove(40)
		c.awaitEven(1, 2, 3, 4)
		for _, reason := range []string{"disk_use", "broker_gone"} {
			c.awaitLog(c.active(), reason)
		}
	})
}

func TestBalancerOnlyAdvisesUntilItMayHeal(t *testing.T) {
	inBalanced(t, "advise", func(t *testing.T, c balanced) {
		c.wantNoMove(15)
		if c.nodes[1].balancing.status.Load() == nil || c.warnings(1) != "[]" {
			t.Fatalf("three nodes have no status, or the warnings %s", c.warnings(1))
		}
		c.start(4)
		c.await("advice", func() bool { return strings.Contains(c.warnings(4), "ottla cluster balance --bytes") })
		c.awaitMayStop(1, 2, 3, 4)
		c.wantNoMove(15)
		gone := c.active()%3 + 1
		c.kill(gone)
		c.await("the remedy", func() bool { return strings.Contains(c.warnings(4), fmt.Sprint("ottla broker drain ", gone)) })
		c.wantNoMove(5)
		c.configure(kmsg.ConfigResourceTypeBroker, "", config.BalanceModeKey, "heal")
		c.await("the replacement", func() bool { return c.replicasOn(gone) == 0 && c.replicasOn(4) == balancedPartitions })
		c.start(5)
		c.await("advice", func() bool { return strings.Contains(c.warnings(4), "even out") })
		c.wantNoMove(15)
	})
}

func TestBalancerKnowsItsMovesAfterAChangeOfController(t *testing.T) {
	inBalanced(t, "full", func(t *testing.T, c balanced) {
		c.start(4)
		c.throttle("100")
		c.awaitMove()
		if len(c.moving()) > 2 {
			t.Errorf("broker 4 receives %d partitions at once", len(c.moving()))
		}
		former := c.active()
		c.stop(former)
		c.await("the next controller's moves", func() bool { return c.status().Running > 0 })
		c.start(former)
		c.throttle("1000000")
		c.awaitEven(1, 2, 3, 4)
		if value, _ := c.image().Config(metadata.ResourceTopic, "t", "leader.replication.throttled.replicas"); value != "*" {
			t.Errorf("the operator's throttle has become %q", value)
		}
	})
}

func TestBalancerLeavesAnOperatorsMoveAndCancel(t *testing.T) {
	inBalanced(t, "full", func(t *testing.T, c balanced) {
		c.start(4, 5)
		c.throttle("10")
		c.reassign(0, 1, 2, 5)
		c.awaitWaiting("other reassignments")
		c.stop(5) // it would cancel a move of its own
		c.wantNoMove(15)
		c.reassign(0)
		c.awaitMove()
		c.await("two moves", func() bool { return len(c.moving()) == 2 })
		for _, p := range c.moving() {
			c.reassign(p.ID)
		}
		c.awaitWaiting("an operator has cancelled")
		c.wantNoMove(30)
		c.throttle("1000000")
		c.awaitEven(1, 2, 3, 4)
	})
}

func TestBalancerCancelsAMoveWhoseTargetDies(t *testing.T) {
	inBalanced(t, "full", func(_ *testing.T, c balanced) {
		c.start(4)
		c.throttle("10")
		c.awaitMove()
		c.kill(4)
		c.awaitLog(c.active(), "broker 4 is down")
		c.awaitEven(1, 2, 3)
	})
}

func TestBalancerCancelsAMoveThatStalls(t *testing.T) {
	inBalanced(t, "full", func(_ *testing.T, c balanced) {
		c.start(4)
		c.throttle("1")
		c.awaitWaiting("has stalled")
		c.await("the end of the moves", func() bool { return len(c.moving()) == 0 })
	})
}

func TestBalancerKeepsAnOldReplicaForOneThatIsGone(t *testing.T) {
	inBalanced(t, "full", func(_ *testing.T, c balanced) {
		c.start(4)
		c.throttle("500")
		p := c.awaitMove()
		stays := func(id int32) bool { return id != 4 && !slices.Contains(p.Removing, id) }
		gone := p.Replicas[slices.IndexFunc(p.Replicas, stays)]
		c.configure(kmsg.ConfigResourceTypeTopic, "t", "min.insync.replicas", "3")
		c.kill(gone)
		c.await("a whole partition", func() bool { now := c.partitions()[p.ID]; return len(now.Replicas) == 3 && len(now.ISR) == 3 })
		c.awaitLog(c.active(), "keeps an old replica")
	})
}

func TestBalancerAvoidsCordonedAndFullBrokers(t *testing.T) {
	inBalanced(t, "full", func(t *testing.T, c balanced) {
		c.start(4, 5, 6)
		c.configure(kmsg.ConfigResourceTypeBroker, "4", "cordoned.log.dirs", "*")
		usage, err := c.world(5).mem.Usage("/")
		c.world(5).must(err)
		c.world(5).leaveFree(int64(usage.Total-usage.Free) * 10) // it takes records, but is beyond the limit
		c.await("the share of broker 6", func() bool { return c.replicasOn(6) >= 6 && c.status().Planned+c.status().Running == 0 })
		c.wantNoMove(15)
		if c.replicasOn(4)+c.replicasOn(5) > 0 {
			t.Errorf("the cordoned broker has %d replicas, the full one %d", c.replicasOn(4), c.replicasOn(5))
		}
	}, "ottla.balance.disk.max.percent=5")
}

func TestBalancerRelievesABrokerThatFillsUp(t *testing.T) {
	inBalanced(t, "full", func(_ *testing.T, c balanced) {
		c.start(4)
		c.awaitEven(1, 2, 3, 4)
		usage, err := c.world(4).mem.Usage("/")
		c.world(4).must(err)
		c.world(4).leaveFree(int64(usage.Total-usage.Free) * 10)
		c.awaitLog(c.active(), "disk_limit")
		c.await("an empty broker", func() bool { return c.replicasOn(4) == 0 })
		c.world(4).mem.SetCapacity(0) // a false alarm, which ends by itself
		c.awaitEven(1, 2, 3, 4)
	}, "ottla.balance.disk.max.percent=5")
}

func TestGoneBrokerReturnsWhileItIsReplaced(t *testing.T) {
	inBalanced(t, "heal", func(t *testing.T, c balanced) {
		c.start(4)
		c.throttle("100")
		gone := c.active()%3 + 1
		c.kill(gone)
		c.awaitMove()
		c.start(gone)
		c.throttle("1000000")
		c.await("the end of the moves", func() bool { return len(c.moving()) == 0 && c.image().ReplicasOn(gone).Behind == 0 })
		c.wantNoMove(15)
		if c.replicasOn(gone) < balancedPartitions-2 {
			t.Errorf("it has kept only %d replicas", c.replicasOn(gone))
		}
	})
}

func TestCordonOutlastsARestartButNotItsBroker(t *testing.T) {
	inBalanced(t, "full", func(t *testing.T, c balanced) {
		c.start(4)
		c.configure(kmsg.ConfigResourceTypeBroker, "4", "cordoned.log.dirs", "*")
		c.stop(4)
		c.start(4)
		c.await("the warning", func() bool { return strings.Contains(c.warnings(1), "ottla broker add 4") })
		c.wantNoMove(15)
		c.stop(4)
		wantCode(t, "unregister", c.nodes[c.active()].controller.UnregisterBroker(t.Context(), &kmsg.UnregisterBrokerRequest{BrokerID: 4}).ErrorCode, protocol.None)
		c.setDisk(4, vfs.NewMem())
		c.start(4)
		c.awaitEven(1, 2, 3, 4)
	})
}

func TestCordonHoldsWhenAnotherBrokerIsGone(t *testing.T) {
	inBalanced(t, "heal", func(_ *testing.T, c balanced) {
		c.start(4)
		c.configure(kmsg.ConfigResourceTypeBroker, "4", "cordoned.log.dirs", "*")
		c.kill(c.active()%3 + 1)
		c.await("the remedy", func() bool { return strings.Contains(c.warnings(4), "end the cordon of broker 4") })
		c.wantNoMove(5)
		c.configure(kmsg.ConfigResourceTypeBroker, "4", "cordoned.log.dirs", "")
		c.await("the replacement", func() bool { return c.replicasOn(4) == balancedPartitions })
	})
}

func TestBalancerLeavesTopicsThatOptOutOrWouldRefuseWrites(t *testing.T) {
	inBalanced(t, "full", func(_ *testing.T, c balanced) {
		c.configure(kmsg.ConfigResourceTypeTopic, "t", config.TopicBalance, "false")
		c.start(4)
		c.wantNoMove(20)
		c.configure(kmsg.ConfigResourceTypeTopic, "t", "min.insync.replicas", "4")
		c.configure(kmsg.ConfigResourceTypeTopic, "t", config.TopicBalance, "true")
		c.wantNoMove(20)
		c.configure(kmsg.ConfigResourceTypeTopic, "t", "min.insync.replicas", "2")
		c.awaitEven(1, 2, 3, 4)
	})
}

func TestBalancerWaitsDuringARoll(t *testing.T) {
	inBalanced(t, "full", func(_ *testing.T, c balanced) {
		c.start(4)
		for _, id := range []int32{1, 2, 3, 1, 2, 3} {
			c.stop(id)
			c.wantNoMove(5)
			c.start(id)
			c.wantNoMove(5)
		}
		if c.replicasOn(4) > 0 {
			c.Fatal("replicas have moved")
		}
		c.awaitEven(1, 2, 3, 4)
	})
}

func TestBalancerWaitsWhileMuchIsAway(t *testing.T) {
	inBalanced(t, "full", func(_ *testing.T, c balanced) {
		c.start(4, 5)
		c.awaitEven(1, 2, 3, 4, 5)
		c.kill(4, 5)
		c.await("the warning", func() bool { return strings.Contains(c.warnings(1), "2 of 5 brokers are away") })
		c.wantNoMove(20)
		c.start(4)
		c.awaitEven(1, 2, 3, 4)
	})
}

// registerOtherRelease registers a broker that has only Kafka's features, and returns its epoch.
func (c *cluster) registerOtherRelease(id int32) int64 {
	active := c.nodes[c.active()]
	register := kmsg.NewPtrBrokerRegistrationRequest()
	register.BrokerID, register.ClusterID, register.LogDirs = id, active.clusterID, [][16]byte{{0: 7}}
	for _, f := range metadata.SupportedFeatures() {
		register.Features = append(register.Features, kmsg.BrokerRegistrationRequestFeature{Name: f.Name, MinSupportedVersion: f.Min, MaxSupportedVersion: f.Max})
	}
	return active.controller.RegisterBroker(c.Context(), register).BrokerEpoch
}

func TestBalancerMovesNothingBesideAnotherRelease(t *testing.T) {
	inBalanced(t, "full", func(t *testing.T, c balanced) {
		c.start(4)
		controller := c.nodes[c.active()].controller
		beat := kmsg.NewPtrBrokerHeartbeatRequest()
		beat.BrokerID, beat.BrokerEpoch = 7, c.registerOtherRelease(7)
		for range 10 {
			beat.CurrentMetadataOffset = c.image().Offset
			wantCode(t, "heartbeat", controller.BrokerHeartbeat(t.Context(), beat).ErrorCode, protocol.None)
			c.wantNoMove(3)
		}
		if got := c.warnings(1); !strings.Contains(got, "an earlier release runs on broker 7") {
			t.Errorf("the warnings are %s", got)
		}
		c.awaitEven(1, 2, 3, 4) // its session ends
	})
}

func TestBalancerOfADedicatedControllerEvensOutTraffic(t *testing.T) {
	t.Parallel()
	onReplicas(t, allThree, func(_ *testing.T, r *replicaSet) {
		// Each broker leads two partitions, and those of broker 1 get all records.
		for topic, replicas := range [][]int32{{1, 2, 3}, {2, 3, 1}, {2, 3, 1}, {3, 1, 2}, {3, 1, 2}} {
			r.place(fmt.Sprint("u", topic), replicas...)
		}
		leader := func(topic string) int32 { return r.image().TopicByName(topic).Partition(0).Leader }
		producer, value := r.connect(1), strings.Repeat("x", 10_000)
		r.await("two leaders", func() bool {
			producer.produce("t", 0, value)
			producer.produce("u0", 0, value)
			return leader("t") != leader("u0")
		})
		r.awaitLog(9, "leader_traffic")
	}, "ottla.balance.mode=full", "ottla.balance.interval.ms=100")
}

func TestOnlyTheControllersModeCounts(t *testing.T) {
	inBalanced(t, "off", func(t *testing.T, c balanced) {
		c.own[4] = append(c.own[4], "ottla.balance.mode=off")
		c.start(4)
		c.wantNoMove(15)
		for id := 1; id <= 3; id++ {
			c.configure(kmsg.ConfigResourceTypeBroker, fmt.Sprint(id), config.BalanceModeKey, "full")
		}
		c.awaitEven(1, 2, 3, 4)
	})
}

func TestHealthNamesABrokerThatDoesNotReport(t *testing.T) {
	inBalanced(t, "heal", func(t *testing.T, c balanced) {
		c.own[4] = append(c.own[4], "ottla.balance.interval.ms=10000") // puts off its first report
		c.start(4)
		warned := func() bool { return strings.Contains(c.warnings(1), "no load is reported by broker 4") }
		c.await("a warning", warned)
		c.await("the report", func() bool { return !warned() })
	})
}
