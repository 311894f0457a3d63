package broker

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/coordinator"
	"ottla/internal/group"
	"ottla/internal/protocol"
	"ottla/internal/share"
	"ottla/internal/share/state"
	"ottla/internal/vfs"
)

// joinShare joins the group "g", which reads the topic "t".
func (w *world) joinShare(n *Node) *sharer {
	m := &sharer{client: w.connect(n), id: "a", topic: n.controller.Image().TopicByName("t").ID}
	m.findCoordinator("g")
	wantCode(w, "join", m.heartbeat("t").ErrorCode, protocol.None)
	return m
}

// A crash at any I/O of a share group's life, from its first heartbeat to the
// pruning of its state. Afterwards exactly the open records come again. Only an
// acknowledgement that was not answered may or may not count.
func TestCrashAroundShares(t *testing.T) {
	t.Parallel()
	set := append(slices.Clone(smallShares), "share.coordinator.snapshot.update.records.per.snapshot=2", "share.coordinator.state.topic.prune.interval.ms=1500")
	acks := []string{"2-3:accept", "4-4:release", "0-0:accept", "1-1:reject", "5-5:accept"}
	open := []string{"0-5×1", "0-1×1 4-5×1", "0-1×1 4-4×2 5-5×1", "1-1×1 4-4×2 5-5×1", "4-4×2 5-5×1", "4-4×2"}
	var n *Node
	crashes := crashFrom(t, func(w *world) {
		n = w.start(set...)
		c := w.connect(n)
		c.mustCreate("t", 1)
		c.mustProduce("t", 0, make([]string, 6)...)
		c.setConfigs(kmsg.ConfigResourceTypeGroupConfig, "g", map[string]string{"share.auto.offset.reset": "earliest"})
		c.findCoordinator("g")
	}, func(w *world, p *promise) {
		m := w.joinShare(n)
		m.acquire(10)
		for _, ack := range acks {
			p.note(func() { p.sent["g"] = append(p.sent["g"], ack) })
			wantCode(w, ack, int16(m.acknowledge(ack)), protocol.None)
			p.note(func() { p.acked["g"] = append(p.acked["g"], ack) })
			advanceClock(400 * time.Millisecond)
		}
	})
	if len(crashes) < 30 {
		t.Fatalf("only %d I/Os", len(crashes))
	}
	for _, x := range sample(crashes) {
		bubble(t, func(t *testing.T, w *world) {
			w.mem, w.faults = x.mem, vfs.NewFault(x.mem)
			got := w.joinShare(w.start(set...)).acquire(10)
			if acked, sent := x.promise.acked["g"], x.promise.sent["g"]; got != open[len(acked)]+" [0-5]" && got != open[len(sent)]+" [0-5]" {
				t.Fatalf("crash %d before %v of %s, after %v: %s\n%s", x.point, x.op.Op, x.op.Path, acked, got, w.log)
			}
		})
	}
}

// While the share coordinator is away an acknowledgement fails, and no record is
// given out. The acknowledgement is stored when the coordinator is back.
func TestShareCoordinatorAway(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		c.place("t", 1)
		c.place(group.Topic, 1)
		c.place(share.Topic, 2)
		m := c.world(1).joinShare(c.nodes[1])
		expect := func(want string) {
			t.Helper()
			if got := m.acquire(1); got != want {
				t.Fatalf("got %s, want %s", got, want)
			}
		}
		expect("nothing")
		m.mustProduce("t", 0, "a")
		m.mustProduce("t", 0, "b")
		expect("0-0×1 [0-0]")
		c.stop(2)
		wantCode(t, "acknowledge", int16(m.acknowledge("0-0:accept")), protocol.CoordinatorNotAvailable)
		wantCode(t, "again", int16(m.acknowledge("0-0:accept")), protocol.CoordinatorNotAvailable)
		expect("nothing")
		c.start(2)
		c.await("the write", func() bool { return m.shareOffsets() == "t-0 start 1 lag 1" })
		expect("1-1×1 [1-1]")
	})
}

// A broker that does not lead a partition tells who does (KIP-951).
func TestShareLeaderHint(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		c.place("t", 1, 2)
		m := &sharer{client: c.connect(2), id: "a", topic: c.image().TopicByName("t").ID}
		resp := ask[*kmsg.ShareFetchResponse](m.client, 2, m.fetchOf(1, 0))
		p := resp.Topics[0].Partitions[0]
		wantCode(t, "fetch", p.ErrorCode, protocol.NotLeaderOrFollower)
		wantCode(t, "acknowledge", int16(m.acknowledge("0-0:accept")), protocol.NotLeaderOrFollower)
		if e := resp.NodeEndpoints; p.CurrentLeader.LeaderID != 1 || len(e) != 1 || e[0].Host != "n1" || e[0].Port != 9092 {
			t.Errorf("leader %+v at %+v", p.CurrentLeader, e)
		}
	})
}

// Other errors name no leader. franz-go would take zeros for broker 0, and stay
// there until the partition gets a new leader.
func TestShareErrorWithoutLeaderHint(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, w *world) {
		n := w.start(smallShares...)
		w.connect(n).mustCreate("t", 1)
		m := w.joinShare(n)
		fetch := m.fetchOf(1, 7)
		fetched := ask[*kmsg.ShareFetchResponse](m.client, 2, fetch).Topics[0].Partitions[0]
		wantCode(t, "fetch", fetched.ErrorCode, protocol.UnknownTopicOrPartition)
		acked := ask[*kmsg.ShareAcknowledgeResponse](m.client, 2, &kmsg.ShareAcknowledgeRequest{
			GroupID: fetch.GroupID, MemberID: fetch.MemberID, ShareSessionEpoch: 1,
			Topics: []kmsg.ShareAcknowledgeRequestTopic{{TopicID: m.topic, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{
				AcknowledgementBatches: []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{{AcknowledgeTypes: []int8{1}}},
			}}}},
		}).Topics[0].Partitions[0]
		wantCode(t, "acknowledge", acked.ErrorCode, protocol.UnknownTopicOrPartition)
		if f, a := fetched.CurrentLeader.LeaderID, acked.CurrentLeader.LeaderID; f != -1 || a != -1 {
			t.Errorf("the fetch names the leader %d, the acknowledgement %d", f, a)
		}
	})
}

// The leader tells who holds which records. Without members it asks the share
// coordinator, which is another node here.
func TestRecordsInFlight(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		c.place("t", 1, 3)
		c.place(group.Topic, 1)
		c.place(share.Topic, 2)
		expect := func(node int32, want string) {
			t.Helper()
			if got := c.connect(node).inFlight(); got != want {
				t.Fatalf("got %s, want %s", got, want)
			}
		}
		expect(1, "NONE []")
		m := c.world(1).joinShare(c.nodes[1])
		m.acquire(1)
		m.mustProduce("t", 0, make([]string, 6)...)
		m.acquire(10)
		m.acknowledge("1-1:release", "2-2:accept", "3-3:release")
		expect(1, "NONE [{0 5 3 1 1 a} {1 3 2 0 1 }]")
		m.acquire(10)
		expect(1, "NONE [{0 5 3 1 1 a} {1 3 2 1 2 a}]")
		expect(3, "NOT_LEADER_OR_FOLLOWER []")
		m.session = share.CloseEpoch
		m.acknowledge("0-0:accept")
		c.await("the partition is closed", func() bool { return len(c.nodes[1].shareMetrics().Led) == 0 })
		expect(1, "NONE [{1 3 2 0 2 } {4 5 2 0 1 }]")
	})
}

// queueHistory is what the members of a share group saw, by record value.
type queueHistory struct {
	mu        sync.Mutex
	processed map[string]bool
	// confirmed has the time at which the broker answered the acknowledgement.
	confirmed map[string]time.Time
}

// work takes one record after the other, and rejects every tenth.
func (h *queueHistory) work(ctx context.Context, c *cluster) {
	results := make(chan error, 1000)
	client := c.queueClient(kgo.ShareGroup("g"), kgo.ConsumeTopics("t"), kgo.ShareMaxRecords(1), kgo.ShareMaxRecordsStrict(), kgo.FetchMaxWait(100*time.Millisecond),
		kgo.ShareAckCallback(func(_ *kgo.Client, r kgo.ShareAckResults) { results <- r.Error() }))
	defer client.Close()
	for ctx.Err() == nil {
		for _, r := range client.PollRecords(ctx, 1).Records() {
			value, status := string(r.Value), kgo.AckAccept
			h.mu.Lock()
			// A former leader may deliver until it knows of its successor.
			if at, ok := h.confirmed[value]; ok && r.AcquisitionDeadline().Sub(at) > 31*time.Second {
				c.Errorf("record %s is delivered after its acknowledgement", value)
			}
			h.processed[value] = true
			h.mu.Unlock()
			if value[len(value)-1] == '0' {
				status = kgo.AckReject
			}
			advanceClock(200 * time.Millisecond)
			r.Ack(status)
			ok := client.FlushAcks(ctx) == nil && len(results) > 0
			for len(results) > 0 {
				ok = <-results == nil && ok
			}
			h.mu.Lock()
			if ok {
				h.confirmed[value] = time.Now()
			}
			h.mu.Unlock()
		}
	}
}

func (h *queueHistory) count() (processed, confirmed int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.processed), len(h.confirmed)
}

func (c *cluster) queueClient(opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers("n1:9092", "n2:9092", "n3:9092"), kgo.AlwaysRetryEOF(), kgo.Dialer(c.outside.Dial), kgo.MetadataMinAge(200*time.Millisecond))...)
	if err != nil {
		panic(err)
	}
	return client
}

func TestHealthNamesDeadLettersThatWait(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		c.place("t", 1)
		admin := c.connect(1)
		admin.setConfigs(kmsg.ConfigResourceTypeGroupConfig, "g", map[string]string{"share.auto.offset.reset": "earliest", "errors.deadletterqueue.topic.name": "dlq.t"})
		c.settle()
		admin.mustProduce("t", 0, "bad")
		member := c.queueClient(kgo.ShareGroup("g"), kgo.ConsumeTopics("t"))
		defer member.Close()
		for r := range member.PollFetches(t.Context()).RecordsAll() {
			r.Ack(kgo.AckReject)
		}
		c.world(1).must(member.FlushAcks(t.Context()))
		warned := func() bool { return strings.Contains(fmt.Sprint(c.nodes[1].warnings()), "topic dlq.t does not exist") }
		c.await("a warning", warned)
		admin.mustCreate("dlq.t", 1, "errors.deadletterqueue.group.enable", "true")
		c.await("the end of the warning", func() bool { return !warned() })
	})
}

func TestShareFetchOfANegativeNumberOfRecordsIsRefused(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		req := &kmsg.ShareFetchRequest{GroupID: new("g"), MemberID: new("member"), MaxRecords: -1, BatchSize: 1}
		wantCode(t, "the fetch", ask[*kmsg.ShareFetchResponse](c.connect(1), 1, req).ErrorCode, protocol.InvalidRequest)
	})
}

func TestHealthNamesAQueueThatDropsRecords(t *testing.T) {
	t.Parallel()
	inCluster(t, func(t *testing.T, c *cluster) {
		c.place("t", 1)
		admin := c.connect(1)
		admin.setConfigs(kmsg.ConfigResourceTypeGroupConfig, "g", map[string]string{"share.auto.offset.reset": "earliest", "share.delivery.count.limit": "2"})
		c.settle()
		admin.mustProduce("t", 0, "bad")
		member := c.queueClient(kgo.ShareGroup("g"), kgo.ConsumeTopics("t"))
		defer member.Close()
		for range 2 {
			for r := range member.PollFetches(t.Context()).RecordsAll() {
				r.Ack(kgo.AckRelease)
			}
			c.world(1).must(member.FlushAcks(t.Context()))
		}
		warned := func() bool { return strings.Contains(fmt.Sprint(c.nodes[1].warnings()), `group "g": 1`) }
		c.await("a warning", warned)
		admin.setConfigs(kmsg.ConfigResourceTypeGroupConfig, "g", map[string]string{"errors.deadletterqueue.topic.name": "dlq.t"})
		c.await("the end of the warning", func() bool { return !warned() })
	})
}

// Three members of franz-go work off a queue. Meanwhile a leader, a share
// coordinator and the group coordinator fail in turn. No record is lost, none comes
// again after its acknowledgement, and each rejected one has a dead letter.
func TestSharesInACluster(t *testing.T) {
	t.Parallel()
	const each = 60
	inCluster(t, func(t *testing.T, c *cluster) {
		admin := c.connect(1)
		admin.mustCreate("t", 3)
		admin.mustCreate("dlq.t", 1, "errors.deadletterqueue.group.enable", "true")
		admin.setConfigs(kmsg.ConfigResourceTypeGroupConfig, "g", map[string]string{
			"share.auto.offset.reset": "earliest", "share.delivery.count.limit": "10",
			"errors.deadletterqueue.topic.name": "dlq.t", "errors.deadletterqueue.copy.record.enable": "true",
		})
		c.settle()
		topic := c.image().TopicByName("t")
		for p := range topic.Partitions() {
			var values []string
			for i := range each {
				values = append(values, strconv.Itoa(int(p.ID)*each+i))
			}
			c.connect(p.Leader).mustProduce("t", p.ID, values...)
		}
		h := &queueHistory{processed: map[string]bool{}, confirmed: map[string]time.Time{}}
		ctx, cancel := context.WithCancel(t.Context())
		var members sync.WaitGroup
		defer members.Wait()
		defer cancel()
		for range 3 {
			members.Go(func() { h.work(ctx, c) })
		}
		leader := func(topic, key string) int32 { return coordinator.Locate(c.image(), topic, key).Leader }
		for i, role := range [][2]string{{"t", ""}, {share.Topic, state.NewKey("g", topic.ID, 1).String()}, {group.Topic, "g"}} {
			c.await("progress", func() bool { _, n := h.count(); return n >= 10+30*i })
			id := leader(role[0], role[1])
			c.kill(id)
			c.await("a successor", func() bool { return leader(role[0], role[1]) != id })
			c.start(id)
			advanceClock(time.Second)
		}
		want := fmt.Sprintf("t-0 start %d lag 0, t-1 start %[1]d lag 0, t-2 start %[1]d lag 0", each)
		c.await("all records", func() bool { n, _ := h.count(); return n == 3*each })
		c.await(want, func() bool {
			advanceClock(time.Second)
			return c.connect(leader(group.Topic, "g")).shareOffsets() == want
		})
		letters, code := c.connect(leader("dlq.t", "")).fetch("dlq.t", 0)
		slices.Sort(letters)
		if len(slices.Compact(letters)) != 3*each/10 {
			t.Errorf("dead letters: %q, %v", letters, code)
		}
	}, "share.coordinator.state.topic.num.partitions=3")
}
