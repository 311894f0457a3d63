package broker

import (
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/api"
	"ottla/internal/datadir"
	"ottla/internal/interbroker"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/raft"
	"ottla/internal/testkit/memnet"
	"ottla/internal/testkit/race"
	"ottla/internal/vfs"
)

// wantTopics checks that every running node knows the topics.
func (c *cluster) wantTopics(names ...string) {
	c.Helper()
	c.settle()
	for id, n := range c.nodes {
		for _, name := range names {
			if n.controller.Image().TopicByName(name) == nil {
				c.Errorf("node %d does not know %s", id, name)
			}
		}
	}
}

func TestThreeNodesAreOneCluster(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		c.net.SetLatency(func(_, _ string) time.Duration { return time.Millisecond })
		for _, id := range c.running() {
			if c.nodes[id].ClusterID() != c.nodes[1].ClusterID() {
				t.Errorf("node %d has another cluster id", id)
			}
			c.place(hostOf(id), id)
			c.connect(id).mustProduce(hostOf(id), 0, "x")
		}
		c.powerOff(1, 2, 3)
		c.start(1, 2, 3)
		for _, id := range c.running() {
			if got, code := c.connect(id).fetch(hostOf(id), 0); fmt.Sprint(got) != "[x]" {
				t.Errorf("node %d has %v, %v", id, got, code)
			}
		}
		<-time.After(time.Second) // all links are up
		began := time.Now()
		for range 2 {
			c.stop(c.active())
		}
		c.stop(c.running()[0])
		if took := time.Since(began); took >= retireTimeout {
			t.Errorf("stopping one after the other took %v", took)
		}
	})
}

// The times are those of the bubble: they count timers, not work.
func TestControllerFailover(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]struct {
		do             func(*cluster, int32)
		answer, fenced time.Duration
	}{
		"stop":      {(*cluster).stop, 100 * time.Millisecond, 100 * time.Millisecond},
		"kill":      {func(c *cluster, id int32) { c.kill(id) }, 400 * time.Millisecond, 400 * time.Millisecond},
		"power off": {func(c *cluster, id int32) { c.powerOff(id) }, 15 * time.Second, 15 * time.Second}, // votes may split
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(t *testing.T, c *cluster) {
				<-time.After(time.Second) // all links are up
				old := c.active()
				admin := c.connect(c.others(old)[0])
				admin.mustCreate("before", 3)
				c.settle()
				began := time.Now()
				fault.do(c, old)
				code, answer := admin.create("after", 1), time.Since(began)
				c.await("fencing", func() bool { return c.image().Broker(old).Fenced })
				if fenced := time.Since(began); code != protocol.None || answer > fault.answer || fenced > fault.fenced {
					t.Errorf("%v after %v, fenced after %v", code, answer, fenced)
				}
				c.start(old)
				c.wantTopics("before", "after")
			}, "default.replication.factor=2")
		})
	}
}

// quorumOf describes the quorum through a node.
func quorumOf(c *client) kmsg.DescribeQuorumResponseTopicPartition {
	c.Helper()
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: raft.Topic, Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)}}
	return ask[*kmsg.DescribeQuorumResponse](c, 2, req).Topics[0].Partitions[0]
}

// awaitQuorum waits until the voters and observers that have the whole log are these.
func (c *cluster) awaitQuorum(broker int32, want string) {
	c.Helper()
	admin := c.connect(broker)
	c.await("the quorum "+want, func() bool {
		q := quorumOf(admin)
		ids := func(states []kmsg.DescribeQuorumResponseTopicPartitionReplicaState) (ids []int32) {
			for _, s := range states {
				if s.LogEndOffset == q.HighWatermark && time.Since(time.UnixMilli(s.LastCaughtUpTimestamp)) < time.Second {
					ids = append(ids, s.ReplicaID)
				}
			}
			return ids
		}
		return fmt.Sprint(ids(q.CurrentVoters), ids(q.Observers)) == want
	})
}

func (c *cluster) awaitLog(id int32, text string) {
	c.Helper()
	c.await(fmt.Sprintf("node %d logs %q", id, text), c.world(id).log.watch(text))
}

func (c *cluster) wantRefused(id int32, text string) {
	c.Helper()
	if err := c.tryStart(id); err == nil || !strings.Contains(err.Error(), text) {
		c.Fatalf("start of node %d: %v, want %q", id, err, text)
	}
}

var (
	brokerOnly     = []string{"process.roles=broker", "listeners=PLAINTEXT://:9092"}
	controllerOnly = []string{"process.roles=controller", "listeners=CONTROLLER://:9093"}
	byBootstrap    = []string{"controller.quorum.voters=", "controller.quorum.bootstrap.servers=n3:9093,n1:9093,n2:9093"}
	// shortLog keeps only the newest snapshot, and makes one after a few changes.
	shortLog = []string{"metadata.log.max.record.bytes.between.snapshots=500", "metadata.max.retention.bytes=1", "default.replication.factor=1"}
)

func TestDedicatedRoles(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, byBootstrap...)
		c.own = map[int32][]string{1: controllerOnly, 2: controllerOnly, 3: controllerOnly, 4: brokerOnly, 5: brokerOnly}
		c.start(1, 2, 3, 4, 5)
		c.awaitQuorum(4, "[1 2 3] [4 5]")
		c.place("t", 4, 5)
		old := c.active()
		follower := c.dial(hostOf(c.others(old)[0]) + ":9093")
		wantCode(t, "DescribeQuorum at a follower", quorumOf(follower).ErrorCode, protocol.NotLeaderOrFollower)
		if got := ask[*kmsg.DescribeClusterResponse](follower, 2, &kmsg.DescribeClusterRequest{EndpointType: 2}); got.ControllerID != old || len(got.Brokers) != 3 {
			t.Errorf("the controllers are %+v", got)
		}
		c.powerOff(old)
		<-time.After(20 * time.Second)
		if p := c.image().TopicByName("t").Partition(0); p.LeaderEpoch != 0 || len(p.ISR) != 2 {
			t.Errorf("the failure of a controller has changed a partition: %+v", p)
		}
		c.connect(4).mustProduce("t", 0, "x")
		began := time.Now()
		c.kill(4)
		c.await("another leader", func() bool { return c.image().TopicByName("t").Partition(0).Leader == 5 })
		if took := time.Since(began); took > 2*probeDelay {
			t.Errorf("a killed broker led for %v", took)
		}
		c.start(4, old)
		c.stop(5)
		c.stop(c.active())
	})
}

func TestCatchUpBySnapshot(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		c.own[4], c.own[5] = brokerOnly, brokerOnly
		c.start(4)
		leader := c.active()
		voter := c.others(leader)[0]
		c.stop(voter)
		c.stop(4)
		admin := c.connect(leader)
		for i := range 12 {
			admin.mustCreate(fmt.Sprint("t", i), 1)
		}
		synctest.Wait()
		c.start(voter, 4, 5)
		c.awaitLog(voter, "a snapshot of the metadata was copied")
		c.awaitLog(4, "a snapshot of the metadata was copied")
		c.powerOff(c.running()...)
		c.start(1, 2, 3, 4, 5)
		c.wantTopics("t0", "t11")
		<-time.After(3 * time.Second)
		for id, n := range c.nodes {
			if n.quorum.Metrics().Mismatches > 0 {
				t.Errorf("node %d has other metadata", id)
			}
		}
	}, shortLog...)
}

// A node may lose power at any sync of its first start. The cluster forms all the same.
func TestCrashDuringBootstrap(t *testing.T) {
	t.Parallel()
	for _, victim := range []int32{1, 3} { // the founder, and one that joins
		for point, crashed := int32(1), true; crashed; point += race.Less[int32](1, 5) {
			synctest.Test(t, func(t *testing.T) { crashed = crashDuringBootstrap(newCluster(t), victim, point) })
			if !crashed && point < 5 {
				t.Fatalf("node %d has only %d syncs", victim, point)
			}
		}
	}
}

func crashDuringBootstrap(c *cluster, victim, point int32) (crashed bool) {
	w := c.world(victim)
	ctx, cancel := context.WithCancel(c.Context())
	defer cancel()
	var left atomic.Pointer[vfs.Mem]
	var syncs atomic.Int32
	w.faults.Add(vfs.Rule{Op: vfs.OpSyncDir, Hook: func(vfs.Event) {
		if _, err := w.mem.Stat("/data/" + raft.TopicPartition + "/quorum-state"); err != nil && syncs.Add(1) == point {
			w.host.Kill()
			left.Store(w.mem.CrashClone(vfs.CrashOptions{}))
			cancel()
		}
	}})
	set := append(slices.Clone(c.set), fmt.Sprint("node.id=", victim))
	started := make(chan *Node)
	go func() {
		n, err := Start(ctx, load(c, set...), w.env())
		if crashed = left.Load() != nil; crashed {
			w.mem, w.faults, w.host = left.Load(), vfs.NewFault(left.Load()), c.net.Host(hostOf(victim))
			n, err = w.tryStart(set...)
		}
		if err != nil {
			c.Errorf("node %d after sync %d: %v", victim, point, err)
		}
		started <- n
	}()
	err := c.tryStart(2, 4-victim)
	if n := <-started; n != nil {
		c.nodes[victim] = n
	}
	w.must(err)
	c.awaitQuorum(2, "[1 2 3] []")
	return crashed
}

func TestFirstStartNeedsAllVoters(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.world(3)
		if err := c.tryStart(1, 2); err == nil || len(c.nodes) > 0 || !strings.Contains(err.Error(), "waiting for the controllers") {
			t.Fatalf("two of three: %v", err)
		}
		c.own[3] = []string{"ottla.cluster.id=5L6g3nShT-eMCtK--X86sw"}
		c.start(1, 2, 3)
		if got := c.nodes[1].ClusterID(); got != "5L6g3nShT-eMCtK--X86sw" {
			t.Errorf("the cluster id is %s", got)
		}
	})
}

// A voter that has lost its log has forgotten its votes and acknowledgements (M2).
func TestWipedVoter(t *testing.T) {
	t.Parallel()
	for _, lost := range []string{"/data", "/data/" + raft.TopicPartition} {
		inCluster(t, func(t *testing.T, c *cluster) {
			c.kill(1)
			c.world(1).must(c.world(1).mem.RemoveAll(lost))
			c.start(1)
			c.awaitLog(1, "this controller does not vote")
			if c.nodes[1].notVoting() == nil {
				t.Error("node 1 is ready")
			}
			c.awaitLog(2, "it has lost its data")
			c.awaitQuorum(1, "[2 3] [1]")
			c.settle() // node 1 sends its clients away if node 3 does not list it yet
			c.kill(2)
			wantCode(t, "a change with one voter", int16(c.connect(1).create("t", 1)), protocol.RequestTimedOut)
			c.start(2)
			c.stop(1)
			c.own[1] = []string{"controller.quorum.auto.join.enable=true"}
			c.start(1)
			c.awaitQuorum(1, "[1 2 3] []")
			c.kill(2)
			c.connect(1).mustCreate("u", 1)
		}, "default.replication.factor=1", "request.timeout.ms=5000", neverJoin)
	}
}

// The other voters saw the old process end. The new one is alive, though it is no voter.
func TestWipedVoterHasNotEnded(t *testing.T) {
	t.Parallel()
	inCluster(t, func(_ *testing.T, c *cluster) {
		<-time.After(time.Second) // all links are up
		c.kill(1)
		c.await("the end of node 1", func() bool { return c.nodes[2].transport.Ended(1) })
		c.setDisk(1, vfs.NewMem())
		c.start(1)
		c.await("that a new controller would not fence node 1", func() bool { return !c.nodes[2].transport.Ended(1) })
	}, neverJoin)
}

// kafkaOnly fails the test at a private request. A handshake may follow the probe that has found Ottla.
type kafkaOnly struct {
	net.Conn
	t      *testing.T
	probed bool
}

func (c *kafkaOnly) Write(request []byte) (int, error) {
	key := int16(binary.BigEndian.Uint16(request[4:]))
	if kmsg.RequestForKey(key) == nil && (key != protocol.QuorumHandshake || !c.probed) {
		c.t.Errorf("a broker sends the key %d", key)
	}
	c.probed = key == kmsg.Fetch.Int16()
	return c.Conn.Write(request)
}

func TestBrokerSendsOnlyKafkasRequests(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		w := c.world(4)
		for range 2 { // on an empty disk, then with a log
			env := w.env()
			env.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
				conn, err := w.host.Dial(ctx, network, addr)
				return &kafkaOnly{Conn: conn, t: t}, err
			}
			n, err := Start(t.Context(), load(t, slices.Concat(c.set, brokerOnly, []string{"node.id=4"})...), env)
			w.must(err)
			w.close(n)
		}
	})
}

func TestForeignNodesAreRefused(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		<-time.After(time.Second) // all links are up
		leader, before := c.active(), c.image().Offset
		// Another process with the id of a voter: on a copy of its folder, or on an empty one.
		twin := c.others(leader)[0]
		c.setDisk(5, c.world(twin).mem.CrashClone(vfs.CrashOptions{KeepProbability: 1}))
		for _, id := range []int32{5, 6} {
			c.own[id] = []string{fmt.Sprint("node.id=", twin)}
			c.wantRefused(id, "another process runs with this node.id")
		}
		c.awaitLog(leader, "another process already runs as node")
		c.awaitLog(leader, "Another broker is registered with that broker id")

		c.own[7] = append([]string{"ottla.durability=page-cache"}, brokerOnly...)
		c.wantRefused(7, "ottla.durability")

		foreign := c.world(8)
		foreign.close(foreign.start("node.id=8"))
		c.own[8] = byBootstrap
		c.wantRefused(8, "node 8 belongs to cluster")
		c.awaitLog(leader, "node 8 belongs to cluster")
		c.own[9] = append([]string{"ottla.cluster.id=5L6g3nShT-eMCtK--X86sw"}, brokerOnly...)
		c.wantRefused(9, "node 9 belongs to cluster")
		c.awaitLog(leader, "node 9 belongs to cluster")

		for port, text := range map[string]string{":9092": "api key 127 version 0 is not served here", ":9093": "without an accepted handshake"} {
			conn := interbroker.New(c.dial("n1"+port).conn, "scanner")
			if _, err := conn.RoundTrip(t.Context(), interbroker.API{Key: protocol.QuorumMessage}, func(b []byte) []byte { return append(b, 8, 14) }); err == nil {
				t.Errorf("a raft message at %s is answered", port)
			}
			c.awaitLog(1, text)
		}
		if after := c.image().Offset; after != before {
			t.Errorf("the metadata has changed from offset %d to %d", before, after)
		}
	}, "initial.broker.registration.timeout.ms=3000")
}

// A handshake that waits for its answer may outlive its sender. It is no sign of a twin.
func TestRestartIsNoTwin(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		<-time.After(1100 * time.Millisecond) // all links are up, and their handshakes wait
		leader := c.active()
		restarted := c.others(leader)[0]
		c.kill(restarted)
		c.start(restarted)
		<-time.After(2 * time.Second)
		if log := c.world(leader).log.String(); strings.Contains(log, "refused by the quorum") {
			t.Error(log)
		}
	})
}

func TestKafkasElectionsChangeNothing(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		leader, epoch := c.active(), c.image().Epoch
		kafka := c.dial(hostOf(leader) + ":9093")
		for claimed, code := range map[int32]protocol.Code{epoch - 1: protocol.FencedLeaderEpoch, epoch + 1: protocol.InconsistentVoterSet} {
			vote := ask[*kmsg.VoteResponse](kafka, 2, &kmsg.VoteRequest{Topics: []kmsg.VoteRequestTopic{{
				Topic: raft.Topic, Partitions: []kmsg.VoteRequestTopicPartition{{CandidateID: 7, CandidateEpoch: claimed, LastOffset: 1e6}},
			}}}).Topics[0].Partitions[0]
			begin := ask[*kmsg.BeginQuorumEpochResponse](kafka, 1, &kmsg.BeginQuorumEpochRequest{Topics: []kmsg.BeginQuorumEpochRequestTopic{{
				Topic: raft.Topic, Partitions: []kmsg.BeginQuorumEpochRequestTopicPartition{{LeaderID: 7, LeaderEpoch: claimed}},
			}}}).Topics[0].Partitions[0]
			end := ask[*kmsg.EndQuorumEpochResponse](kafka, 1, &kmsg.EndQuorumEpochRequest{Topics: []kmsg.EndQuorumEpochRequestTopic{{
				Topic: raft.Topic, Partitions: []kmsg.EndQuorumEpochRequestTopicPartition{{LeaderID: 7, LeaderEpoch: claimed}},
			}}}).Topics[0].Partitions[0]
			want := [3]int32{int32(code), leader, epoch}
			if got := [][3]int32{
				{int32(vote.ErrorCode), vote.LeaderID, vote.LeaderEpoch}, {int32(begin.ErrorCode), begin.LeaderID, begin.LeaderEpoch}, {int32(end.ErrorCode), end.LeaderID, end.LeaderEpoch},
			}; vote.VoteGranted || !slices.Equal(got, [][3]int32{want, want, want}) {
				t.Errorf("epoch %d: code, leader and epoch are %v, want %v; granted: %t", claimed, got, want, vote.VoteGranted)
			}
		}
		wantCode(kafka, "no partition", ask[*kmsg.VoteResponse](kafka, 2, kmsg.NewPtrVoteRequest()).ErrorCode, protocol.InvalidRequest)
		c.awaitLog(leader, "all voters must run Ottla")
		<-time.After(3 * time.Second)
		if c.image().Epoch != epoch {
			t.Errorf("the epoch has changed from %d to %d", epoch, c.image().Epoch)
		}
	})
}

// askedBytes records the MaxBytes of requests for the metadata log.
type askedBytes struct {
	net.Conn
	asked *sync.Map
}

func (c askedBytes) Write(request []byte) (int, error) {
	var h protocol.RequestHeader
	if body, err := h.Parse(request[4:]); err == nil {
		switch req, _ := protocol.Decode(h.Key, h.Version, body); req := req.(type) {
		case *kmsg.FetchRequest:
			c.asked.Store(fmt.Sprint("fetch ", req.MaxBytes), true)
		case *kmsg.FetchSnapshotRequest:
			c.asked.Store(fmt.Sprint("snapshot ", req.MaxBytes), true)
		}
	}
	return c.Conn.Write(request)
}

func TestQuorumBackoffAndSizes(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		w := c.world(4)
		var asked sync.Map
		var dials atomic.Int32
		env := w.env()
		env.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := w.host.Dial(ctx, network, addr)
			return askedBytes{conn, &asked}, err
		}
		n, err := Start(t.Context(), load(t, slices.Concat(c.set, brokerOnly, []string{
			"node.id=4", "controller.quorum.fetch.max.bytes=70", "controller.quorum.fetch.snapshot.max.bytes=50",
		})...), env)
		w.must(err)
		w.close(n)
		for _, want := range []string{"fetch 70", "snapshot 50"} {
			if _, ok := asked.Load(want); !ok {
				t.Errorf("no request asks for %s", want)
			}
		}

		env = c.world(5).env()
		env.Dial = func(context.Context, string, string) (net.Conn, error) {
			dials.Add(1)
			return nil, syscall.ECONNREFUSED
		}
		ctx, cancel := context.WithTimeout(t.Context(), 2500*time.Millisecond)
		defer cancel()
		_, err = Start(ctx, load(t, slices.Concat(c.set, brokerOnly, []string{"node.id=5", "controller.quorum.retry.backoff.ms=1000"})...), env)
		if err == nil || dials.Load() != 3*(1+3) { // the first round asks for their releases
			t.Errorf("three controllers were dialed %d times in 2.5 s: %v", dials.Load(), err)
		}
	})
}

// A broker that was replaced while it was cut off must not lead for its successor.
func TestReplacedBrokerEnds(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		c.own[4], c.own[5] = brokerOnly, append([]string{"node.id=4"}, brokerOnly...)
		c.start(4)
		c.net.Isolate("n4")
		c.start(5)
		c.net.HealAll()
		c.await("the end of the old process", c.nodes[4].retiring.Load)
		if err := c.nodes[4].Wait(); !strings.Contains(fmt.Sprint(err), "another process has registered as broker 4") {
			t.Errorf("it ended with %v", err)
		}
	})
}

func TestMinorityChangesNothing(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		old := c.active()
		for _, id := range c.others(old) {
			c.net.Cut(hostOf(old), hostOf(id))
			c.net.Cut(hostOf(id), hostOf(old))
		}
		early := &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 1000, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "minority", NumPartitions: 1, ReplicationFactor: 1}}}
		wantCode(t, "a change before it steps down", ask[*kmsg.CreateTopicsResponse](c.connect(old), 7, early).Topics[0].ErrorCode, protocol.RequestTimedOut)
		c.await("the closing of its connections", func() bool { return c.nodes[old].staleness() == api.Isolated })
		wantCode(t, "a change in the minority", int16(c.connect(old).create("minority", 1)), protocol.RequestTimedOut)
		c.connect(c.others(old)[0]).mustCreate("majority", 1)
		c.net.HealAll()
		c.wantTopics("majority")
		c.await("unfencing", func() bool { return c.image().Broker(old).Active() })
		if c.image().TopicByName("minority") != nil {
			t.Error("the minority has created a topic")
		}
	}, "default.replication.factor=1")
}

// The broker that forwards a change knows it when it answers.
func TestForwardedChangesAreReadBack(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		id := c.others(c.active())[0]
		// The other voters commit without it, while it repeats a write for three ticks.
		lag := func() {
			c.world(id).faults.Add(vfs.Rule{Op: vfs.OpWrite, Path: raft.TopicPartition, Count: 3, Err: syscall.ENOSPC})
		}
		lag()
		n, admin := c.nodes[id], c.connect(id)
		admin.mustCreate("t", 1)
		if _, err := n.replicas.Partition("t", 0); err != nil {
			t.Errorf("after CreateTopics: %v", err)
		}
		lag()
		alter := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{
			{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t", Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "retention.ms", Value: new("5")}}},
			{ResourceType: kmsg.ConfigResourceTypeBrokerLogger, ResourceName: fmt.Sprint(id), Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "root", Value: new("WARN")}}},
		}}
		for _, r := range ask[*kmsg.IncrementalAlterConfigsResponse](admin, 0, alter).Resources {
			wantCode(t, r.ResourceName, r.ErrorCode, protocol.None)
		}
		if value, _ := n.controller.Image().Config(metadata.ResourceTopic, "t", "retention.ms"); value != "5" || n.env.LogLevel.Level() != slog.LevelWarn {
			t.Errorf("retention.ms is %q, the log level %v", value, n.env.LogLevel)
		}
		lag()
		auto := &kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: new("auto")}}}
		wantCode(t, "automatic creation", ask[*kmsg.MetadataResponse](admin, 12, auto).Topics[0].ErrorCode, protocol.None)
	})
}

// A controller that hands over is still active, but its quorum takes no proposals. The
// change goes to the next controller.
func TestChangeDuringHandOver(t *testing.T) {
	t.Parallel()
	for _, forwarded := range []bool{false, true} {
		inCluster(t, func(t *testing.T, c *cluster) {
			c.own[4] = brokerOnly
			c.start(4)
			<-time.After(time.Second) // all links are up
			old := c.active()
			admin := c.connect(old)
			if forwarded {
				admin = c.connect(4)
			}
			c.net.SetLatency(func(from, to string) time.Duration {
				if slices.Contains([]string{from, to}, "outside") || slices.Contains([]string{from, to}, "n4") {
					return 0
				}
				return 10 * time.Millisecond
			})
			go c.nodes[old].quorum.Resign(t.Context())
			synctest.Wait()
			admin.mustCreate("t", 1)
		})
	}
}

// A request that the network holds between broker and controller has no effect later.
func TestForwardedRequestExpires(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		leader := c.active()
		id := c.others(leader)[0]
		admin := c.connect(id)
		admin.mustCreate("first", 1) // opens the connection
		c.net.SetLatency(func(from, to string) time.Duration {
			if from == hostOf(leader) && to == hostOf(id) {
				return 10 * time.Millisecond
			}
			return 0
		})
		// The controller's time is on its way back when the other direction stalls.
		time.AfterFunc(5*time.Millisecond, func() { c.net.Stall(hostOf(id), hostOf(leader)) })
		wantCode(t, "a held request", int16(admin.create("late", 1)), protocol.RequestTimedOut)
		c.net.HealAll()
		<-time.After(time.Second)
		if c.image().TopicByName("late") != nil {
			t.Error("the request was executed after its timeout")
		}
	}, "request.timeout.ms=5000", "default.replication.factor=1")
}

func (c *cluster) addVoter(admin *client, id int32) int16 {
	return ask[*kmsg.AddRaftVoterResponse](admin, 1, &kmsg.AddRaftVoterRequest{
		TimeoutMillis: 10_000, VoterID: id, VoterDirectoryID: c.nodes[id].directoryID,
		Listeners: []kmsg.AddRaftVoterRequestListener{{Name: "CONTROLLER", Host: hostOf(id), Port: 9093}},
	}).ErrorCode
}

func (c *cluster) removeVoter(admin *client, id int32) int16 {
	return ask[*kmsg.RemoveRaftVoterResponse](admin, 0, &kmsg.RemoveRaftVoterRequest{VoterID: id, VoterDirectoryID: c.nodes[id].directoryID}).ErrorCode
}

// A single node with data becomes a cluster, and then leaves its quorum.
func TestGrowAndShrink(t *testing.T) {
	t.Parallel()
	for _, set := range [][]string{nil, shortLog} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, slices.Concat(set, []string{"controller.quorum.voters=", "controller.quorum.bootstrap.servers=n1:9093"})...)
			w := c.world(1)
			single := w.start(set...)
			w.connect(single).mustCreate("old", 1)
			w.close(single)
			c.start(1, 2, 3)
			c.awaitQuorum(1, "[1] [2 3]")
			admin := c.connect(2)
			wantCode(t, "removing the only voter", c.removeVoter(admin, 1), protocol.VoterNotFound)
			wantCode(t, "adding 2", c.addVoter(admin, 2), protocol.None)
			wantCode(t, "adding 2 again", c.addVoter(admin, 2), protocol.DuplicateVoter)
			c.awaitQuorum(1, "[1 2] [3]")
			wantCode(t, "adding 3", c.addVoter(admin, 3), protocol.None)
			c.awaitQuorum(1, "[1 2 3] []")

			c.stop(3)
			synctest.Wait()
			wantCode(t, "removing a voter that the majority needs", c.removeVoter(admin, 2), protocol.InvalidRequest)
			c.own[3] = []string{"listeners=PLAINTEXT://:9092,CONTROLLER://:9099"}
			c.start(3)
			c.await("the new port of 3", func() bool { return c.nodes[2].quorum.Voter(3).Endpoints[0].Port == 9099 })
			c.awaitQuorum(1, "[1 2 3] []")

			wantCode(t, "removing the leader", c.removeVoter(admin, 1), protocol.None)
			c.awaitQuorum(1, "[2 3] [1]")
			c.powerOff(1, 2, 3)
			c.start(2, 3)
			c.start(1)
			c.wantTopics("old")
		})
	}
}

// A voter that was removed while it was down learns of it, and goes on as an observer.
func TestRemovedWhileDown(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		remove := &kmsg.RemoveRaftVoterRequest{VoterID: 3, VoterDirectoryID: c.nodes[3].directoryID}
		c.awaitQuorum(1, "[1 2 3] []")
		c.stop(3)
		wantCode(t, "removing 3", ask[*kmsg.RemoveRaftVoterResponse](c.connect(1), 0, remove).ErrorCode, protocol.None)
		c.start(3)
		c.awaitQuorum(3, "[1 2] [3]")
	}, neverJoin)
}

// A voter that forwards its own removal forgets the leader, maybe before the answer
// arrives. It must not send the request again, which would get VOTER_NOT_FOUND.
func TestVoterForwardsItsRemoval(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		c.awaitQuorum(1, "[1 2 3] []")
		leader := c.active()
		id := c.others(leader)[0]
		// The followers commit. The leader answers only after its own write.
		c.world(leader).faults.Add(vfs.Rule{Hook: func(vfs.Event) { time.Sleep(10 * time.Millisecond) }})
		wantCode(t, "removing itself", c.removeVoter(c.connect(id), id), protocol.None)
	})
}

// M5: a voter whose state differs from its log is noticed.
func TestDivergedMetadataIsReported(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		synctest.Wait()
		rest := c.others(c.active())
		diverged := c.nodes[rest[0]].controller
		c.world(1).must(diverged.Apply(raft.Committed{LastOffset: diverged.Image().Offset, Epoch: diverged.Image().Epoch, Records: []metadata.Message{
			&metadata.ConfigRecord{ResourceType: metadata.ResourceBroker, Name: "log.retention.ms", Value: new("1")},
		}}))
		c.stop(c.active())
		c.awaitLog(rest[1], "the metadata of two voters differs")
	})
}

// A data disk that stalls while a log is opened stops neither the controller of that
// node nor its heartbeats. They do not report what the replicas lack (M12).
func TestStalledPublisher(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		leader := c.active()
		stalled := make(chan struct{})
		release := sync.OnceFunc(func() { close(stalled) })
		defer release()
		c.world(leader).faults.Add(vfs.Rule{Hook: func(e vfs.Event) {
			if strings.Contains(e.Path, "stalls-0") {
				<-stalled
			}
		}})
		admin, before := c.connect(c.others(leader)[0]), c.image().Offset
		admin.mustCreate("stalls", 1)
		admin.mustCreate("skipped", 1)
		for i := range maxChanges + 1 {
			ask[*kmsg.AlterConfigsResponse](admin, 2, &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "stalls", Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: "retention.ms", Value: new(fmt.Sprint(i))}},
			}}})
		}
		if published, _ := c.nodes[leader].publisher.published(); published > before || c.image().Offset < before+maxChanges {
			t.Errorf("offset %d is published and %d committed, stalled at %d", published, c.image().Offset, before)
		}
		release()
		c.settle()
		if _, err := c.nodes[leader].replicas.Partition("skipped", 0); err != nil {
			t.Errorf("a change that was merged with others: %v", err)
		}
	})
}

func TestSeparateMetadataDir(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, w *world) {
		n := w.start("metadata.log.dir=/meta")
		w.connect(n).mustCreate("t", 4)
		w.close(n)
		w.connect(w.start("metadata.log.dir=/meta")).mustProduce("t", 3, "x")
		if dir := datadir.Survey(w.mem, []string{"/meta"})[0]; !dir.MetadataLog || len(dir.Partitions) > 0 {
			t.Errorf("the dir holds %+v", dir)
		}
	})
	inCluster(t, func(_ *testing.T, c *cluster) {
		c.powerOff(1, 2, 3)
		c.start(1, 2, 3)
		c.awaitQuorum(1, "[1 2 3] []")
	}, "metadata.log.dir=/meta")
}

func TestLeaderWithAFullDiskHandsOver(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		old := c.active()
		c.world(old).faults.Add(vfs.Rule{Op: vfs.OpWrite, Path: raft.TopicPartition, Err: syscall.ENOSPC})
		admin := c.connect(c.others(old)[0])
		if code := admin.create("first", 1); code != protocol.None && code != protocol.TopicAlreadyExists {
			t.Errorf("the change that met the full disk: %v", code)
		}
		admin.mustCreate("second", 1)
	}, "default.replication.factor=1")
}

func TestAutomaticTopicHasTheSizeOfItsBroker(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		c.own[4] = append([]string{"num.partitions=5", "default.replication.factor=2"}, brokerOnly...)
		c.start(4)
		req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("t")}}, AllowAutoTopicCreation: true}
		if got := ask[*kmsg.MetadataResponse](c.connect(4), 12, req).Topics[0].Partitions; len(got) != 5 || len(got[0].Replicas) != 2 {
			t.Errorf("partitions %+v", got)
		}
	})
}

// The defaults are not the config of a topic whose metadata has not arrived yet.
func TestNodeThatWaitsForItsQuorumAppliesNoRetention(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		c.place("kept", 1)
		c.connect(1).setConfigs(kmsg.ConfigResourceTypeTopic, "kept", map[string]string{"retention.ms": "-1"})
		c.connect(1).mustProduce("kept", 0, "for ever")
		c.stop(1)
		c.kill(2, 3)
		time.Sleep(8 * 24 * time.Hour)
		if c.tryStart(1) == nil {
			t.Fatal("it has started alone")
		}
		c.start(1, 2, 3)
		if got, code := c.connect(1).fetch("kept", 0); len(got) != 1 {
			t.Errorf("got %v, %v", got, code)
		}
	}, "log.retention.check.interval.ms=1000")
}

// The leader tells a voter of its removal only once. One that misses it must go on sending heartbeats.
func TestVoterThatMissesItsRemovalIsNotFenced(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		c.awaitQuorum(1, "[1 2 3] []")
		leader := c.active()
		id := c.others(leader)[0]
		c.net.Stall(hostOf(leader), hostOf(id))
		wantCode(t, "the removal", c.removeVoter(c.connect(leader), id), protocol.None)
		synctest.Wait()
		c.net.Reset(hostOf(leader), hostOf(id))
		c.net.HealAll()
		c.await("the removal", func() bool { return c.nodes[id].quorum.Voter(id) == nil })
		c.settle()
		c.wantFencings(0)
	}, neverJoin)
}

// The commit of the removal is still in the link's queue when the leader applies it.
func TestRemovedVoterIsTold(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		c.awaitQuorum(1, "[1 2 3] []")
		leader := c.active()
		id := c.others(leader)[0]
		admin := c.connect(leader)
		c.net.Stall(hostOf(leader), hostOf(id))
		for i := range memnet.Window/30_000 + 1 { // the link's writer then waits
			ask[*kmsg.IncrementalAlterConfigsResponse](admin, 1, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeBroker,
				Configs:      []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: fmt.Sprint("filler", i), Value: new(strings.Repeat("x", 30_000))}},
			}}})
		}
		wantCode(t, "the removal", c.removeVoter(admin, id), protocol.None)
		synctest.Wait()
		c.net.HealAll()
		c.await("the removal", func() bool {
			if c.nodes[id].link.current.Load().leader < 0 && c.nodes[id].quorum.Voter(id) != nil {
				t.Fatal("it has lost its leader first")
			}
			return c.nodes[id].quorum.Voter(id) == nil
		})
	}, neverJoin)
}

// The end of a leadership makes a broker repeat what it forwards, and a repetition may be refused.
func TestRemovedVoterKeepsItsLeader(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		c.awaitQuorum(1, "[1 2 3] []")
		leader := c.active()
		for _, id := range c.others(leader) {
			before := c.nodes[id].link.current.Load()
			wantCode(t, "the removal", c.removeVoter(c.connect(leader), id), protocol.None)
			c.await("its fetch", func() bool {
				return slices.ContainsFunc(c.nodes[leader].quorum.Status().Observers, func(o raft.VoterStatus) bool { return o.NodeID == id })
			})
			if before.ctx.Err() != nil {
				t.Errorf("node %d has forgotten its leader", id)
			}
		}
	}, neverJoin)
}
