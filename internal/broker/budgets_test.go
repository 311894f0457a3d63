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

	"ottla/internal/budgets"
	"ottla/internal/config"
	"ottla/internal/coordinator"
	"ottla/internal/delay/header"
	"ottla/internal/group"
	"ottla/internal/health"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/record"
	"ottla/internal/testkit/budgettest"
)

// withLittleMemory runs a test on a node with 1 MiB and the topic "t".
func withLittleMemory(t *testing.T, partitions int32, test func(t *testing.T, w *world, n *Node, c *client), set ...string) {
	t.Parallel()
	bubble(t, func(t *testing.T, w *world) {
		n := w.start(slices.Concat(set, smallShares, []string{"ottla.memory.max=1048576"})...)
		defer w.close(n)
		c := w.connect(n)
		c.mustCreate("t", partitions)
		test(t, w, n, c)
	})
}

// fill calls add until a budget is nearly full, and returns a func that goes on until the node refuses.
func (n *Node) fill(t *testing.T, b budgets.Budget, add func(i int)) (exhaust func()) {
	i := 0
	until := func(state health.State) {
		for ; i < 10_000; i++ {
			for _, s := range n.budgets.Read() {
				if s.Budget == b && s.State == state {
					return
				}
			}
			add(i)
		}
		t.Fatalf("the budget %s does not become a %s", b.Row().Name, state)
	}
	until(health.StateWarning)
	return func() { until(health.StateProblem) }
}

// largeCommit has an offset with 4 KB of metadata.
func largeCommit(group string) *kmsg.OffsetCommitRequest {
	return &kmsg.OffsetCommitRequest{Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Metadata: new(strings.Repeat("m", 4000))}}},
	}}
}

func (c *client) tryCommit(group string) protocol.Code {
	return protocol.Code(ask[*kmsg.OffsetCommitResponse](c, 9, largeCommit(group)).Topics[0].Partitions[0].ErrorCode)
}

func TestBudgetOfGroups(t *testing.T) {
	withLittleMemory(t, 1, func(t *testing.T, _ *world, n *Node, c *client) {
		c.findCoordinator("app")
		c.commit("app", "t", 1)
		exhaust := n.fill(t, budgets.Groups, func(i int) { c.tryCommit(fmt.Sprint("job-", i)) })
		budgettest.Want(t, n.budgets, budgets.Groups, health.StateWarning, `every group with a name like "job-*"`)
		if got := problems(n); got != "[]" {
			t.Errorf("before a refusal: %s", got)
		}
		exhaust()
		if got := problems(n); !strings.Contains(got, "node 1 refuses clients at the limit of its budget groups") || !strings.Contains(got, "job-*") {
			t.Errorf("after a refusal: %s", got)
		}
		remedy := &kmsg.DeleteGroupsRequest{}
		for i := range 20 {
			remedy.Groups = append(remedy.Groups, fmt.Sprint("job-", i))
		}
		ask[*kmsg.DeleteGroupsResponse](c, 2, remedy)
		c.commit("new", "t", 1)
		elapse(time.Minute)
		if n.warnings() != nil {
			t.Errorf("after the remedy: %v", n.warnings())
		}
	})
}

// A failover takes full nodes beyond their limit. Whatever has filled it, the applications that run go on.
func TestExistingGroupsWorkBeyondTheirBudget(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		c.place("t", 1, 2, 3)
		c.connect(1).findCoordinator("app")
		c.settle()
		leader := func(id string) int32 { return coordinator.Locate(c.image(), group.Topic, id).Leader }
		c.connect(leader("app")).commit("app", "t", 1)
		clients := map[int32]*client{1: c.connect(1), 2: c.connect(2), 3: c.connect(3)}
		for i := range 150 { // more than all nodes take
			id := fmt.Sprint("job-", i)
			clients[leader(id)].tryCommit(id)
		}

		failed := leader("app")
		c.stop(failed)
		c.await("another coordinator", func() bool { return leader("app") != failed })
		n, app := c.nodes[leader("app")], clients[leader("app")]
		app.coordinated("a larger offset", func() protocol.Code { return app.tryCommit("app") })
		app.coordinated("a new member", func() protocol.Code {
			return protocol.Code(ask[*kmsg.JoinGroupResponse](app, 3, &kmsg.JoinGroupRequest{
				Group: "app", ProtocolType: "consumer", SessionTimeoutMillis: 10_000, Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range"}},
			}).ErrorCode)
		})
		elapse(time.Minute)
		budgettest.Want(t, n.budgets, budgets.Groups, health.StateWarning, "job-*")
	}, "ottla.memory.max=1048576", "offsets.topic.num.partitions=12")
}

func TestRefusalThatNobodyAskedAboutIsForgotten(t *testing.T) {
	withLittleMemory(t, 1, func(t *testing.T, _ *world, n *Node, c *client) {
		c.findCoordinator("app")
		c.commit("app", "t", 1)
		for i := 0; c.tryCommit(fmt.Sprint("job-", i)) == protocol.None; {
			i++
		}
		elapse(time.Minute + 2*n.static.Metadata.BrokerHeartbeatInterval)
		budgettest.Want(t, n.budgets, budgets.Groups, health.StateWarning, "job-*")
	})
}

func TestBudgetsAreNamedWhileACoordinatorCannotCommit(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		c.place("t", 1)
		c.connect(1).findCoordinator("app")
		c.settle()
		id := c.image().TopicByName(group.Topic).Partition(0).Leader
		n, app := c.nodes[id], c.connect(id)
		app.commit("app", "t", 1)
		n.fill(t, budgets.Groups, func(i int) { app.tryCommit(fmt.Sprint("job-", i)) })

		c.kill(c.others(id)...)
		n.groups.OffsetCommit(timeoutOf(t, time.Millisecond), group.Client{}, largeCommit("app"))
		budgettest.Want(t, n.budgets, budgets.Groups, health.StateWarning, "job-*")
		for range 20 {
			fetch := &kmsg.OffsetFetchRequest{Version: 8, Groups: []kmsg.OffsetFetchRequestGroup{{Group: "app"}}}
			n.groups.OffsetFetch(timeoutOf(t, time.Millisecond), nil, fetch)
		}
		stalled := budgettest.Monitor(n.groups.Budgets)
		budgettest.Want(t, stalled, budgets.GroupResponses, health.StateWarning, group.Topic+"-0")
		if got := stalled.Findings(); len(got) != 2 {
			t.Errorf("while the shard takes no request: %v", got)
		}
	}, "ottla.memory.max=1048576", "offsets.topic.num.partitions=1")
}

func timeoutOf(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

func (c *client) tryTransactionalID(i int) protocol.Code {
	id := fmt.Sprint("flink-sink-0-", i)
	req := &kmsg.InitProducerIDRequest{TransactionalID: &id, TransactionTimeoutMillis: 1000, ProducerID: -1, ProducerEpoch: -1}
	return protocol.Code(ask[*kmsg.InitProducerIDResponse](c, 5, req).ErrorCode)
}

func (c *client) takeTransactionalID(i int) {
	wantCode(c, "a new id", int16(c.tryTransactionalID(i)), protocol.None)
}

func TestBudgetOfTransactionalIDs(t *testing.T) {
	withLittleMemory(t, 1, func(t *testing.T, _ *world, n *Node, c *client) {
		c.transactor().initialize()
		var last protocol.Code
		exhaust := n.fill(t, budgets.TransactionalIDs, func(i int) { last = c.tryTransactionalID(i) })
		budgettest.Want(t, n.budgets, budgets.TransactionalIDs, health.StateWarning, "-sink-*-*")
		exhaust()
		if last != protocol.CoordinatorLoadInProgress {
			t.Errorf("health fails after the answer %v", last)
		}
		budgettest.Want(t, n.budgets, budgets.TransactionalIDs, health.StateProblem, "-sink-*-*")
		elapse(time.Minute)
		budgettest.Want(t, n.budgets, budgets.TransactionalIDs, health.StateWarning, "-sink-*-*")
	})
}

func TestDeliveriesGoOnWhileTransactionalIDsAreRefused(t *testing.T) {
	withDelays(t, 1, func(t *testing.T, r delayRig) {
		c := r.to(1)
		c.transactor().initialize()
		r.nodes[1].fill(t, budgets.TransactionalIDs, func(i int) { c.tryTransactionalID(i) })()
		r.send("due", header.DelayMs, 500)
		r.wantAfter(5*time.Second, "due")

		id := config.DelayTransactionalIDs + metadata.FormatUUID(r.image().TopicByName("later").ID) + "-1"
		alike := &kmsg.InitProducerIDRequest{TransactionalID: &id, TransactionTimeoutMillis: 1000, ProducerID: -1, ProducerEpoch: -1}
		wantCode(t, "a client with such a name", ask[*kmsg.InitProducerIDResponse](c, 5, alike).ErrorCode, protocol.CoordinatorLoadInProgress)
	}, append([]string{"ottla.memory.max=1048576"}, smallShares...)...)
}

// The second start has half the memory, so what is stored exceeds the limits.
func TestStoredStateWorksBeyondItsBudget(t *testing.T) {
	withLittleMemory(t, 8, func(t *testing.T, w *world, n *Node, c *client) {
		c.transactor().initialize()
		w.joinShare(n).acquire(1)
		c.mustProduce("t", 0, "waits")
		n.fill(t, budgets.ShareStates, c.startShareGroup)
		n.fill(t, budgets.TransactionalIDs, c.takeTransactionalID)
		w.close(n)

		n = w.start(append([]string{"ottla.memory.max=524288"}, smallShares...)...)
		defer w.close(n)
		x := w.connect(n).transactor()
		x.initialize()
		x.ok(x.produce("t", "v"))
		x.ok(x.end(true))
		if got := w.joinShare(n).acquire(1); !strings.HasPrefix(got, "0-0") {
			t.Errorf("the share group gets %s", got)
		}
		budgettest.Want(t, n.budgets, budgets.ShareStates, health.StateWarning, `"run-*"`)
		budgettest.Want(t, n.budgets, budgets.TransactionalIDs, health.StateWarning, "-sink-*-*")
	})
}

func (c *client) startShareGroup(i int) {
	req := &kmsg.ShareGroupHeartbeatRequest{GroupID: fmt.Sprint("run-", i), MemberID: "m", SubscribedTopicNames: []string{"t"}}
	ask[*kmsg.ShareGroupHeartbeatResponse](c, 1, req)
}

func TestBudgetOfShareStates(t *testing.T) {
	withLittleMemory(t, 8, func(t *testing.T, w *world, n *Node, c *client) {
		w.joinShare(n)
		exhaust := n.fill(t, budgets.ShareStates, c.startShareGroup)
		budgettest.Want(t, n.budgets, budgets.ShareStates, health.StateWarning, `"run-*"`)
		exhaust()
		budgettest.Want(t, n.budgets, budgets.ShareStates, health.StateProblem, `"run-*"`)
	})
}

// openShareSessions returns a func that lets one more member fetch.
func (w *world) openShareSessions(n *Node) func(int) {
	first := w.joinShare(n)
	return func(i int) {
		(&sharer{client: first.client, id: fmt.Sprint(i), topic: first.topic}).acquire(1)
	}
}

func TestBudgetOfShareMemory(t *testing.T) {
	withLittleMemory(t, 1, func(t *testing.T, w *world, n *Node, _ *client) {
		exhaust := n.fill(t, budgets.ShareMemory, w.openShareSessions(n))
		budgettest.Want(t, n.budgets, budgets.ShareMemory, health.StateWarning, `the group "g"`)
		exhaust()
		budgettest.Want(t, n.budgets, budgets.ShareMemory, health.StateProblem, `the group "g"`)
	})
}

func TestBudgetOfShareSessions(t *testing.T) {
	withLittleMemory(t, 1, func(t *testing.T, w *world, n *Node, _ *client) {
		exhaust := n.fill(t, budgets.ShareSessions, w.openShareSessions(n))
		budgettest.Want(t, n.budgets, budgets.ShareSessions, health.StateWarning, `the group "g", with 4 sessions`)
		exhaust()
		budgettest.Want(t, n.budgets, budgets.ShareSessions, health.StateProblem, `the group "g"`)
	}, "group.share.max.share.sessions=5", "group.share.max.size=5")
}

func TestMemberThatDiesMakesRoomForAShareSession(t *testing.T) {
	withLittleMemory(t, 1, func(t *testing.T, w *world, n *Node, c *client) {
		dies := w.joinShare(n)
		dies.acquire(1)
		c.mustProduce("t", 0, "v")
		if got := dies.acquire(1); !strings.HasPrefix(got, "0-0×1") {
			t.Errorf("the member that has the last session gets %s", got)
		}
		next := func() string { return (&sharer{client: c, id: "next", topic: dies.topic}).acquire(1) }
		if got := next(); got != "SHARE_SESSION_LIMIT_REACHED" {
			t.Errorf("another member gets %s", got)
		}
		dies.conn.Close()
		synctest.Wait()
		if !strings.HasPrefix(next(), "0-0×2") {
			t.Error("the record of the dead member does not come again")
		}
	}, "group.share.max.share.sessions=1", "group.share.max.size=1")
}

func TestBudgetOfPartitions(t *testing.T) {
	withLittleMemory(t, 210, func(t *testing.T, _ *world, n *Node, _ *client) {
		budgettest.Want(t, n.budgets, budgets.Partitions, health.StateWarning, `the topic "t"`)
		budgettest.Want(t, n.budgets, budgets.Memory, health.StateWarning, `the budget "partitions"`)
	})
}

func TestBudgetOfGroupConfigs(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, w *world) {
		n := w.start()
		defer w.close(n)
		req := kmsg.NewPtrIncrementalAlterConfigsRequest()
		for i := range 8000 {
			req.Resources = append(req.Resources, kmsg.IncrementalAlterConfigsRequestResource{
				ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: fmt.Sprint("job-", i),
				Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: new("earliest")}},
			})
		}
		ask[*kmsg.IncrementalAlterConfigsResponse](w.connect(n), 1, req)
		synctest.Wait()
		budgettest.Want(t, n.budgets, budgets.GroupConfigs, health.StateWarning, "")
	})
}

func TestBudgetOfSegments(t *testing.T) {
	withLittleMemory(t, 1, func(t *testing.T, _ *world, n *Node, c *client) {
		c.mustCreate("tiny", 1, "segment.index.bytes", "4")
		for range 200 {
			c.mustProduce("tiny", 0, "v")
		}
		budgettest.Want(t, n.budgets, budgets.Segments, health.StateWarning, `the topic "tiny", with 85 segments`)
	})
}

func TestBudgetOfProducerIDs(t *testing.T) {
	withLittleMemory(t, 1, func(t *testing.T, _ *world, n *Node, c *client) {
		n.fill(t, budgets.ProducerIDs, func(i int) {
			ask[*kmsg.ProduceResponse](c, 9, produceOf("t", 0, 1, batch(&record.ProducerInfo{ID: int64(i)}, "v")))
		})
		budgettest.Want(t, n.budgets, budgets.ProducerIDs, health.StateWarning, `the topic "t", with 800 ids`)
	}, "ottla.producer.ids.max=1000")
}
