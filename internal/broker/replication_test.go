package broker

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/monitoring"
	"ottla/internal/protocol"
	"ottla/internal/record"
	"ottla/internal/replica"
	"ottla/internal/vfs"
)

// replicaSet is the only partition of the topic t, on the brokers 1 to 3. Node 9 is the
// controller, so that no election of the quorum takes part.
type replicaSet struct {
	*cluster
	written []string // acknowledged
}

func onReplicas(t *testing.T, replicas []int32, test func(t *testing.T, r *replicaSet), set ...string) {
	t.Helper()
	onDefaultReplicas(t, replicas, test, append([]string{"min.insync.replicas=2"}, set...)...)
}

// onDefaultReplicas leaves min.insync.replicas to the controller.
func onDefaultReplicas(t *testing.T, replicas []int32, test func(t *testing.T, r *replicaSet), set ...string) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, append([]string{
			"controller.quorum.voters=9@n9:9093", "controller.listener.names=CONTROLLER", "replica.lag.time.max.ms=3000",
		}, set...)...)
		c.own[9] = []string{"process.roles=controller", "listeners=CONTROLLER://:9093"}
		for id := int32(1); id <= 3; id++ {
			c.own[id] = []string{"process.roles=broker", "listeners=PLAINTEXT://:9092", fmt.Sprint("broker.rack=r", id)}
		}
		c.start(9, 1, 2, 3)
		c.place("t", replicas...)
		test(t, &replicaSet{cluster: c})
	})
}

// delayableFlushes hold no mutex. A wait for a mutex would stop the time of a bubble.
const delayableFlushes = "ottla.flush.method=syncfs"

var allThree = []int32{1, 2, 3}

func (r *replicaSet) state() *metadata.Partition { return r.image().TopicByName("t").Partition(0) }

func (r *replicaSet) on(id int32) *replica.Partition {
	r.Helper()
	p, err := r.nodes[id].replicas.Partition("t", 0)
	if err != nil {
		r.Fatal(err)
	}
	return p
}

// awaitISR waits until these replicas are in sync, and know it.
func (r *replicaSet) awaitISR(want ...int32) {
	r.Helper()
	r.await(fmt.Sprint("the ISR ", want), func() bool { return slices.Equal(slices.Sorted(slices.Values(r.state().ISR)), want) })
	r.settle(want...)
}

// write writes one batch as an idempotent producer, and returns how long that took.
func (r *replicaSet) write(values ...string) time.Duration {
	r.Helper()
	begin := time.Now()
	req := produceOf("t", 0, -1, batch(&record.ProducerInfo{ID: 1, BaseSequence: int32(len(r.written))}, values...))
	req.TimeoutMillis = 1000
	r.await("an acknowledged write", func() bool {
		leader := r.state().Leader
		return r.nodes[leader] != nil && ask[*kmsg.ProduceResponse](r.connect(leader), 9, req).Topics[0].Partitions[0].ErrorCode == 0
	})
	r.written = append(r.written, values...)
	return time.Since(begin)
}

// agree waits until each of these replicas is in sync and serves exactly the
// acknowledged records.
func (r *replicaSet) agree(ids ...int32) {
	r.Helper()
	r.awaitISR(ids...)
	for _, id := range ids {
		c := r.connect(id)
		r.await(fmt.Sprint("the high watermark of ", id), func() bool { return r.on(id).HighWatermark() >= int64(len(r.written)) })
		if got, code := c.fetch("t", 0); !slices.Equal(got, r.written) {
			r.Fatalf("broker %d has %.20q, %v; want %.20q", id, got, code, r.written)
		}
	}
}

func (r *replicaSet) configure(kind kmsg.ConfigResourceType, name, key, value string) {
	r.Helper()
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kind, ResourceName: name, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
	}}
	wantCode(r, key, r.nodes[9].controller.IncrementalAlterConfigs(context.Background(), req).Resources[0].ErrorCode, protocol.None)
	r.settle()
}

func (r *replicaSet) reassign(replicas ...int32) {
	r.Helper()
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: "t", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: replicas}}}}
	wantCode(r, "reassign", r.nodes[9].controller.AlterPartitionReassignments(context.Background(), req).Topics[0].Partitions[0].ErrorCode, protocol.None)
}

func (r *replicaSet) hasFile(id int32, part string) bool {
	entries, err := r.world(id).mem.ReadDir("/data")
	return err == nil && slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return strings.Contains(e.Name(), part) })
}

// The times in these tests are the bubble's, which no load of the machine changes.
func TestReplicasNeedNoLongPollToEnd(t *testing.T) {
	t.Parallel()
	onReplicas(t, allThree, func(t *testing.T, r *replicaSet) {
		r.place("other", 2, 3, 1) // 3 already fetches from the next leader of t
		time.Sleep(100 * time.Second)
		begin := time.Now()
		r.place("new", 1, 2, 3)
		r.connect(1).mustProduce("new", 0, "a")
		r.write("a")
		r.stop(1)
		r.write("b")
		if time.Since(begin) > 3*time.Second {
			t.Errorf("a new topic and a new leader took %v", time.Since(begin))
		}
		r.agree(2, 3)
	}, "replica.fetch.wait.max.ms=20000", "replica.lag.time.max.ms=30000")
}

func TestReplicasDropWhatOnlyTheOldLeaderHad(t *testing.T) {
	t.Parallel()
	onReplicas(t, allThree, func(t *testing.T, r *replicaSet) {
		r.write("a")
		r.net.Cut("n1", "n2")
		r.net.Cut("n1", "n3")
		ask[*kmsg.ProduceResponse](r.connect(1), 9, produceOf("t", 0, 1, batch(nil, "lost", "lost")))
		r.kill(1)
		r.write("b")
		r.net.HealAll()
		r.start(1)
		r.agree(1, 2, 3)
		r.await("the preferred leader", func() bool { return r.state().Leader == 1 })
		r.write("c")
		r.agree(1, 2, 3)
	}, "leader.imbalance.check.interval.seconds=10")
}

func TestReplicasShrinkAndExpand(t *testing.T) {
	t.Parallel()
	onReplicas(t, allThree, func(t *testing.T, r *replicaSet) {
		r.net.Cut("n3", "n1")
		r.write("a")
		r.agree(1, 2)
		r.net.Cut("n2", "n1")
		for _, want := range []protocol.Code{protocol.NotEnoughReplicasAfterAppend, protocol.NotEnoughReplicas} {
			_, code := r.connect(1).produce("t", 0, "b")
			wantCode(t, "alone", int16(code), want)
		}
		r.agree(1)
		r.net.HealAll()
		r.written = append(r.written, "b")
		r.agree(1, 2, 3)
		if m := &r.nodes[1].metrics.Replication; m.ISRShrinks.Load() < 2 || m.ISRExpands.Load() != m.ISRShrinks.Load() {
			t.Errorf("%d shrinks, %d expands", m.ISRShrinks.Load(), m.ISRExpands.Load())
		}
	})
}

func TestReplicasElectOnlyWhoHasEverything(t *testing.T) {
	t.Parallel()
	for _, unclean := range []bool{false, true} {
		onReplicas(t, allThree, func(t *testing.T, r *replicaSet) {
			r.write("a")
			r.stop(3)
			r.write("b")
			r.stop(2) // an eligible leader replica
			r.stop(1)
			r.start(3)
			time.Sleep(3 * time.Second)
			if r.state().Leader != metadata.NoLeader {
				t.Fatalf("%+v", r.state())
			}
			if unclean {
				r.configure(kmsg.ConfigResourceTypeTopic, "t", "unclean.leader.election.enable", "true")
				r.awaitISR(3)
				r.written = r.written[:1]
			}
			r.start(2)
			r.write("c")
			r.start(1)
			r.agree(1, 2, 3)
		}, "unclean.leader.election.interval.ms=1000")
	}
}

func TestReplicasFillANewDisk(t *testing.T) {
	t.Parallel()
	onReplicas(t, allThree, func(_ *testing.T, r *replicaSet) {
		r.write("a")
		r.kill(2)
		r.setDisk(2, vfs.NewMem())
		r.start(2)
		r.agree(1, 2, 3)
	})
}

// A log that is created at a later attempt must also be reported with its log dir.
func TestReplicasFillANewDiskLater(t *testing.T) {
	t.Parallel()
	onReplicas(t, allThree, func(_ *testing.T, r *replicaSet) {
		r.write("a")
		r.kill(2)
		r.setDisk(2, vfs.NewMem())
		r.world(2).faults.Add(vfs.Rule{Op: vfs.OpMkdir, Path: "/t-0", Err: syscall.EMFILE})
		r.start(2)
		time.Sleep(time.Second)
		r.world(2).faults.Clear()
		r.agree(1, 2, 3)
	})
}

// The last leader is not elected with an empty disk: the others would follow it.
func TestReplicasOutliveTheDiskOfTheLastLeader(t *testing.T) {
	t.Parallel()
	onReplicas(t, []int32{1, 2}, func(_ *testing.T, r *replicaSet) {
		r.configure(kmsg.ConfigResourceTypeTopic, "t", "min.insync.replicas", "1")
		r.write("a")
		r.stop(2)
		r.awaitISR(1)
		r.kill(1)
		r.setDisk(1, vfs.NewMem())
		r.start(2)
		r.start(1)
		time.Sleep(3 * time.Second)
		r.configure(kmsg.ConfigResourceTypeTopic, "t", "unclean.leader.election.enable", "true")
		r.agree(1, 2)
	}, "unclean.leader.election.interval.ms=1000")
}

func TestReplicasGoOnWithoutABadDisk(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]vfs.Rule{
		"full":    {Op: vfs.OpWrite, Path: "t-0/", Err: syscall.ENOSPC},
		"stalled": {Op: vfs.OpSyncFS, Delay: 20 * time.Second},
	} {
		for id, role := range map[int32]string{1: "leader", 2: "follower"} {
			t.Run(name+" "+role, func(t *testing.T) {
				onReplicas(t, allThree, func(t *testing.T, r *replicaSet) {
					r.write("a")
					r.world(id).faults.Add(fault)
					if took := r.write("b") + r.write("c"); took > 15*time.Second {
						t.Errorf("two writes took %v", took)
					}
					r.world(id).faults.Clear()
					r.agree(1, 2, 3)
				}, "replica.lag.time.max.ms=60000", delayableFlushes)
			})
		}
	}
}

// A broker gets a replica while its disk is full. At a start, that also happens to each replica without records.
func TestReplicasBegunOnAFullDiskLeaveTheISR(t *testing.T) {
	t.Parallel()
	for id, role := range map[int32]string{1: "leader", 2: "follower"} {
		t.Run(role, func(t *testing.T) {
			onReplicas(t, allThree, func(t *testing.T, r *replicaSet) {
				w := r.world(id)
				w.leaveFree(0)
				r.write("a")
				r.await("the reserve is released", func() bool { return len(r.nodes[id].monitored.Load().Storage.Full()) > 0 })
				r.place("u", allThree...)
				u := func() *metadata.Partition { return r.image().TopicByName("u").Partition(0) }
				req := produceOf("u", 0, -1, batch(nil, "b"))
				req.TimeoutMillis = 1000
				r.await("an acknowledged write", func() bool {
					return ask[*kmsg.ProduceResponse](r.connect(u().Leader), 9, req).Topics[0].Partitions[0].ErrorCode == 0
				})
				if got := problems(r.nodes[id]); !strings.Contains(got, "[disk_full]") || slices.Contains(u().ISR, id) {
					t.Errorf("ISR %v; problems: %s", u().ISR, got)
				}
				w.mem.SetCapacity(0)
				r.await("a complete ISR", func() bool { return len(u().ISR) == 3 })
			}, "replica.lag.time.max.ms=600000", "ottla.disk.reserve.bytes=1048576")
		})
	}
}

// A leader that does not know of its successor must not deny an offset, an epoch or a
// sequence. Clients would give up their position, or write duplicates.
func TestReplicasReplacedLeaderDeniesNothing(t *testing.T) {
	t.Parallel()
	onReplicas(t, allThree, func(t *testing.T, r *replicaSet) {
		want := func(when string, offset, epoch, sequence protocol.Code) {
			c := r.connect(1)
			fetch := &kmsg.FetchRequest{ReplicaID: -1, Topics: []kmsg.FetchRequestTopic{{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{{FetchOffset: 2}}}}}
			wantCode(t, when+": offset", ask[*kmsg.FetchResponse](c, 4, fetch).Topics[0].Partitions[0].ErrorCode, offset)
			end := &kmsg.OffsetForLeaderEpochRequest{Topics: []kmsg.OffsetForLeaderEpochRequestTopic{{
				Topic: "t", Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{LeaderEpoch: 1}},
			}}}
			wantCode(t, when+": epoch", ask[*kmsg.OffsetForLeaderEpochResponse](c, 2, end).Topics[0].Partitions[0].ErrorCode, epoch)
			produce := produceOf("t", 0, -1, batch(&record.ProducerInfo{ID: 1, BaseSequence: 3}, "d"))
			wantCode(t, when+": sequence", ask[*kmsg.ProduceResponse](c, 9, produce).Topics[0].Partitions[0].ErrorCode, sequence)
		}
		const retry = protocol.NotLeaderOrFollower
		r.write("a")
		time.Sleep(time.Minute)
		want("the true leader", protocol.OffsetOutOfRange, protocol.None, protocol.OutOfOrderSequenceNumber)
		r.world(1).faults.Add(vfs.Rule{Op: vfs.OpWrite, Path: "__cluster_metadata", Err: syscall.ENOSPC})
		r.reassign(1, 3, 2)
		time.Sleep(time.Second)
		want("its metadata lags", retry, retry, retry)
		r.world(1).faults.Clear()
		r.settle()
		r.net.Cut("n1", "n9")
		r.net.Cut("n9", "n1")
		r.awaitISR(2, 3)
		r.write("b", "c")
		want("it is cut off", retry, retry, retry)
		r.net.HealAll()
		r.agree(1, 2, 3)
	})
}

func TestReplicasDeleteRecords(t *testing.T) {
	t.Parallel()
	onReplicas(t, allThree, func(t *testing.T, r *replicaSet) {
		r.stop(3)
		r.write("a", "b")
		r.write("c", "d")
		req := kmsg.NewPtrDeleteRecordsRequest()
		req.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 3}}}}
		r.net.Cut("n1", "n2")
		req.TimeoutMillis = 100
		wantCode(t, "without the follower", ask[*kmsg.DeleteRecordsResponse](r.connect(1), 2, req).Topics[0].Partitions[0].ErrorCode, protocol.RequestTimedOut)
		r.net.HealAll()
		req.TimeoutMillis = 60_000
		if got := ask[*kmsg.DeleteRecordsResponse](r.connect(1), 2, req).Topics[0].Partitions[0]; got.ErrorCode != 0 || got.LowWatermark != 3 || r.on(2).Log().StartOffset() != 3 {
			t.Errorf("%+v; the follower starts at %d", got, r.on(2).Log().StartOffset())
		}
		r.start(3)
		r.awaitISR(1, 2, 3)
		if log := r.on(3).Log(); log.StartOffset() != 3 || log.EndOffset() != 4 {
			t.Errorf("a follower from before the log start has %d to %d", log.StartOffset(), log.EndOffset())
		}
	})
}

func TestReplicasDirectClients(t *testing.T) {
	t.Parallel()
	onReplicas(t, allThree, func(t *testing.T, r *replicaSet) {
		r.write("a")
		r.agree(1, 2, 3)
		refused := ask[*kmsg.ProduceResponse](r.connect(2), 10, produceOf("t", 0, 1, batch(nil, "x")))
		if len(refused.Brokers) != 1 || refused.Brokers[0].Host != "n1" || refused.Topics[0].Partitions[0].CurrentLeader.LeaderID != 1 {
			t.Errorf("produce to a follower: %+v", refused)
		}
		for _, c := range []struct {
			broker int32
			rack   string
			offset int64
			want   string
		}{
			{1, "r1", 0, "NONE, records true, prefer -1, 0 endpoints"},
			{1, "nowhere", 0, "NONE, records true, prefer -1, 0 endpoints"},
			{1, "r3", 0, "NONE, records false, prefer 3, 0 endpoints"},
			{3, "r3", 0, "NONE, records true, prefer -1, 0 endpoints"},
			{3, "r3", 5, "NOT_LEADER_OR_FOLLOWER, records false, prefer -1, 1 endpoints"},
		} {
			req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
			req.Rack, req.MinBytes, req.MaxWaitMillis, p.FetchOffset = c.rack, 1, 100, c.offset
			req.Topics = []kmsg.FetchRequestTopic{{TopicID: r.image().TopicByName("t").ID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
			resp := ask[*kmsg.FetchResponse](r.connect(c.broker), 16, req)
			out := resp.Topics[0].Partitions[0]
			if got := fmt.Sprintf("%s, records %t, prefer %d, %d endpoints", protocol.Code(out.ErrorCode).Name(), len(out.RecordBatches) > 0, out.PreferredReadReplica, len(resp.Brokers)); got != c.want {
				t.Errorf("%+v: %s", c, got)
			}
		}
	}, "replica.selector.class="+config.RackAwareReplicaSelector)
}

func TestReplicasMoveWithAThrottle(t *testing.T) {
	t.Parallel()
	for side, broker := range map[string]string{"leader": "1", "follower": "3"} {
		onReplicas(t, []int32{1, 2}, func(t *testing.T, r *replicaSet) {
			r.configure(kmsg.ConfigResourceTypeTopic, "t", side+".replication.throttled.replicas", "0:"+broker)
			r.configure(kmsg.ConfigResourceTypeBroker, broker, side+".replication.throttled.rate", "2000")
			for range 20 {
				r.write(strings.Repeat("x", 930))
			}
			begin := time.Now()
			r.reassign(3, 2)
			r.awaitISR(2, 3)
			if time.Since(begin) < 8*time.Second || time.Since(begin) > 13*time.Second {
				t.Errorf("20 KB at 2 KB/s of the %s took %v", side, time.Since(begin))
			}
			r.write("moved")
			r.agree(2, 3)
			r.await("the old replica is deleted", func() bool { return r.hasFile(1, "-delete") })
		}, "replica.fetch.max.bytes=100")
	}
}

// rot changes a text in the first segment of a partition.
func (r *replicaSet) rot(id int32, folder, text string) {
	w, name := r.world(id), "/data/"+folder+"/00000000000000000000.log"
	content, err := vfs.ReadFile(w.mem, name)
	w.must(err)
	f, err := w.mem.OpenFile(name, os.O_RDWR, 0)
	w.must(err)
	_, err = f.WriteAt([]byte("?"), int64(bytes.Index(content, []byte(text))))
	w.must(errors.Join(err, f.Close()))
}

func TestReplicasRepairEachOther(t *testing.T) {
	t.Parallel()
	onReplicas(t, []int32{1, 2}, func(_ *testing.T, r *replicaSet) {
		for _, value := range []string{"first", "second", "third"} {
			r.write(value)
		}
		r.stop(2)
		r.rot(2, "t-0", "first")
		r.start(2)
		r.await("the follower is repaired", func() bool { return r.nodes[2].metrics.Replication.Repairs.Load() == 1 })
		r.rot(1, "t-0", "second") // only the new follower notices this
		r.reassign(1, 2, 3)
		r.awaitISR(1, 2, 3)
		r.write("fourth")
		r.agree(1, 2, 3)
	})
}

func TestReplicasOfACoordinator(t *testing.T) {
	t.Parallel()
	onReplicas(t, allThree, func(t *testing.T, r *replicaSet) {
		r.place("__consumer_offsets", 1, 2, 3)
		r.connect(1).commit("the group", "t", 7)
		r.rot(2, "__consumer_offsets-0", "the group")
		r.powerOff(1)
		r.await("the next coordinator is repaired", func() bool { return r.nodes[2].metrics.Replication.Repairs.Load() == 1 })
		time.Sleep(time.Second)
		if got := r.connect(2).committed("the group", "t"); got != 7 {
			t.Errorf("committed offset %d", got)
		}
		r.connect(2).commit("the group", "t", 8)
	})
}

func TestReplicasMoveBetweenLogDirs(t *testing.T) {
	t.Parallel()
	onReplicas(t, allThree, func(t *testing.T, r *replicaSet) {
		move := func(id int32, dir string, want protocol.Code) {
			req := kmsg.NewPtrAlterReplicaLogDirsRequest()
			req.Dirs = []kmsg.AlterReplicaLogDirsRequestDir{{Dir: dir, Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: "t", Partitions: []int32{0}}}}}
			wantCode(t, dir, ask[*kmsg.AlterReplicaLogDirsResponse](r.connect(id), 2, req).Topics[0].Partitions[0].ErrorCode, want)
		}
		described := func(id int32) (text string) {
			for _, d := range ask[*kmsg.DescribeLogDirsResponse](r.connect(id), 4, kmsg.NewPtrDescribeLogDirsRequest()).Dirs {
				for _, topic := range d.Topics {
					text += fmt.Sprintf("%s:%t ", d.Dir, topic.Partitions[0].IsFuture)
				}
			}
			return text
		}
		arrived := func(id int32) bool {
			dir, _ := r.state().Directory(id)
			return described(id) == "/other:false " && dir == r.on(id).Log().DirID()
		}
		r.write(strings.Repeat("x", 1000))
		move(1, "/none", protocol.LogDirNotFound)
		for _, id := range []int32{1, 2} { // leader and follower, under load
			move(id, "/other", protocol.None)
			for range 10 {
				r.write(strconv.Itoa(len(r.written)))
			}
			r.await("the move", func() bool { return arrived(id) })
		}
		const rate = "replica.alter.log.dirs.io.max.bytes.per.second"
		r.configure(kmsg.ConfigResourceTypeBroker, "3", rate, "1")
		for _, step := range [][2]string{{"/other", "/data:false /other:true "}, {"/data", "/data:false "}, {"/other", "/data:false /other:true "}} {
			move(3, step[0], protocol.None)
			time.Sleep(time.Second)
			if described(3) != step[1] {
				t.Errorf("after a move to %s: %s", step[0], described(3))
			}
		}
		r.stop(3)
		r.start(3)
		r.configure(kmsg.ConfigResourceTypeBroker, "3", rate, "1000000")
		r.await("the move after a restart", func() bool { return arrived(3) })
		r.write("last")
		r.powerOff(1, 2, 3)
		r.start(1, 2, 3)
		r.agree(1, 2, 3)
	}, "log.dirs=/data,/other")
}

func TestReplicasQueuedForALogDirMoveAfterARestart(t *testing.T) {
	t.Parallel()
	onReplicas(t, allThree, func(t *testing.T, r *replicaSet) {
		const rate = "replica.alter.log.dirs.io.max.bytes.per.second"
		r.configure(kmsg.ConfigResourceTypeBroker, "1", rate, "1")
		r.configure(kmsg.ConfigResourceTypeBroker, "1", "cordoned.log.dirs", "/other")
		to := kmsg.AlterReplicaLogDirsRequestDir{Dir: "/other"}
		for _, topic := range []string{"a", "b", "c"} {
			r.place(topic, 1)
			r.connect(1).mustProduce(topic, 0, strings.Repeat("x", 1000))
			to.Topics = append(to.Topics, kmsg.AlterReplicaLogDirsRequestDirTopic{Topic: topic, Partitions: []int32{0}})
		}
		r.configure(kmsg.ConfigResourceTypeBroker, "1", "cordoned.log.dirs", "")
		ask[*kmsg.AlterReplicaLogDirsResponse](r.connect(1), 2, &kmsg.AlterReplicaLogDirsRequest{Dirs: []kmsg.AlterReplicaLogDirsRequestDir{to}})
		r.powerOff(1)
		r.start(1)
		r.configure(kmsg.ConfigResourceTypeBroker, "1", rate, "1000000")
		for _, moved := range to.Topics {
			r.await("the move of "+moved.Topic, func() bool { return r.nodes[1].storage.Log(moved.Topic, 0).Path() == "/other/"+moved.Topic+"-0" })
			if got, code := r.connect(1).fetch(moved.Topic, 0); len(got) != 1 {
				t.Errorf("%s has %d records, %v", moved.Topic, len(got), code)
			}
		}
	}, "log.dirs=/data,/other")
}

// Nobody reads the damaged records, and the first repair fails.
func TestReplicasAreScrubbed(t *testing.T) {
	t.Parallel()
	onReplicas(t, allThree, func(_ *testing.T, r *replicaSet) {
		r.write("first")
		r.write("second")
		r.rot(1, "t-0", "first")
		r.rot(2, "t-0", "second")
		r.world(2).faults.Add(vfs.Rule{Op: vfs.OpMkdir, Path: "-future", Count: 1, Err: syscall.EMFILE})
		for _, id := range []int32{1, 2} {
			r.await(fmt.Sprint("the repair of ", id), func() bool { return r.nodes[id].metrics.Replication.Repairs.Load() == 1 })
		}
		r.agree(1, 2, 3)
	}, "ottla.scrub.interval.ms=2000")
}

func TestReplicasOfATopicThatWasDeletedMeanwhile(t *testing.T) {
	t.Parallel()
	onReplicas(t, allThree, func(t *testing.T, r *replicaSet) {
		r.write("a")
		r.stop(3)
		req := &kmsg.DeleteTopicsRequest{TopicNames: []string{"t"}, TimeoutMillis: 60_000}
		wantCode(t, "delete", ask[*kmsg.DeleteTopicsResponse](r.connect(1), 5, req).Topics[0].ErrorCode, protocol.None)
		r.start(3)
		r.await("the folder is deleted", func() bool { return !r.hasFile(3, "t-0") })
	}, "log.segment.delete.delay.ms=0")
}

func TestReplicasOfNewTopics(t *testing.T) {
	t.Parallel()
	onReplicas(t, allThree, func(t *testing.T, r *replicaSet) {
		create := func(name string, want protocol.Code) {
			req := kmsg.NewPtrCreateTopicsRequest()
			req.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: 1, ReplicationFactor: 3}}
			wantCode(t, name, ask[*kmsg.CreateTopicsResponse](r.connect(1), 7, req).Topics[0].ErrorCode, want)
		}
		cordon := func(dirs string, count int) {
			r.configure(kmsg.ConfigResourceTypeBroker, "3", "cordoned.log.dirs", dirs)
			r.await("the cordon "+dirs, func() bool { return len(r.image().Broker(3).CordonedLogDirs) == count })
		}
		cordon("*", 2)
		create("cordoned", protocol.InvalidReplicationFactor)
		r.place("by-hand", 3)
		r.connect(3).mustProduce("by-hand", 0, "a")
		cordon("/other", 1)
		create("half-open", protocol.None)
		cordon("", 0)
		r.stop(3)
		create("during-a-restart", protocol.None)
	}, "log.dirs=/data,/other")
}

// firstRecordTime is negative if the node does not find a record in partition 0.
func firstRecordTime(n *Node, topic string, from, end int64) int64 {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	l := &monitoring.Lookup{TopicID: n.controller.Image().TopicByName(topic).ID, From: from, End: end, Since: -1}
	n.Inspect().FirstRecords(ctx, []*monitoring.Lookup{l})
	return l.Since
}

func TestLagInPartitionsOfOtherLeaders(t *testing.T) {
	t.Parallel()
	onReplicas(t, allThree, func(t *testing.T, r *replicaSet) {
		r.place("__consumer_offsets", 2)
		r.place("elsewhere", 3)
		for _, topic := range []string{"t", "elsewhere"} {
			r.connect(r.image().TopicByName(topic).Partition(0).Leader).mustProduce(topic, 0, "a", "b", "c")
			r.connect(2).commit("g", topic, 1)
		}
		lags := func() (text string) {
			groups, _ := r.nodes[2].groupMetrics()
			for _, l := range groups[0].Partitions {
				got := firstRecordTime(r.nodes[2], l.Topic, l.Committed, l.End)
				leader := r.nodes[r.image().TopicByName(l.Topic).Partition(0).Leader]
				text += fmt.Sprintf("%s:%d:%t ", l.Topic, l.End, got > 0 && got == firstRecordTime(leader, l.Topic, l.Committed, l.End))
			}
			return text
		}
		r.await("both lags", func() bool { return lags() == "elsewhere:3:true t:3:true " })
		r.net.Cut("n2", "n3")
		if lags() != "elsewhere:-1:false t:3:true " {
			t.Errorf("without a leader: %s", lags())
		}
	})
}
