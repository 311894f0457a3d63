package broker

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/backup/point"
	"ottla/internal/config"
	"ottla/internal/delay/header"
	"ottla/internal/health"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/record"
	"ottla/internal/replica"
	"ottla/internal/testkit/race"
)

// delayRig has the delay topic "later" with the target "t".
type delayRig struct{ *tierRig }

// withDelays lets node 1 lead the delay topic, and node 2 of three the target.
func withDelays(t *testing.T, brokers int32, test func(t *testing.T, r delayRig), set ...string) {
	t.Helper()
	t.Parallel()
	withTiering(t, brokers, func(t *testing.T, tiers *tierRig) { test(t, newDelayRig(tiers, brokers)) }, set...)
}

func newDelayRig(tiers *tierRig, brokers int32) delayRig {
	r, replicas := delayRig{tiers}, []int32{1, 2, 3}[:brokers]
	r.place("t", slices.Concat(replicas[1:], replicas[:1])...)
	later := kmsg.CreateTopicsRequestTopic{
		Topic: "later", NumPartitions: -1, ReplicationFactor: -1, ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}},
		Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: config.DelayTarget, Value: new("t")}},
	}
	created := ask[*kmsg.CreateTopicsResponse](r.to(1), 7, &kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{later}, TimeoutMillis: 30_000})
	wantCode(r, "the delay topic", created.Topics[0].ErrorCode, protocol.None)
	r.settle()
	return r
}

func delayedBatch(o record.BuilderOptions, key []byte, value string, headers ...any) record.Batch {
	var list []record.Header
	for pair := range slices.Chunk(headers, 2) {
		list = append(list, record.Header{Key: []byte(pair[0].(string)), Value: fmt.Append(nil, pair[1])})
	}
	b := record.NewBuilder(o)
	b.Append(time.Now().UnixMilli(), key, []byte(value), list...)
	built, _ := b.Build()
	return built
}

// sendLater returns the code and the message of the answer.
func (c *client) sendLater(value string, headers ...any) (protocol.Code, string) {
	c.Helper()
	req := produceOf("later", 0, -1, delayedBatch(record.BuilderOptions{}, []byte("k"), value, headers...))
	got := ask[*kmsg.ProduceResponse](c, 9, req).Topics[0].Partitions[0]
	if got.ErrorMessage == nil {
		return protocol.Code(got.ErrorCode), ""
	}
	return protocol.Code(got.ErrorCode), *got.ErrorMessage
}

func (r delayRig) send(value string, headers ...any) {
	r.Helper()
	if code, message := r.leaderOf("later").sendLater(value, headers...); code != protocol.None {
		r.Fatalf("%s: %v: %s", value, code, message)
	}
}

func (r delayRig) wantRefused(part, value string, headers ...any) {
	r.Helper()
	if code, message := r.leaderOf("later").sendLater(value, headers...); code != protocol.InvalidRecord || !strings.Contains(message, part) {
		r.Errorf("%v: got %v, %q, want %q", headers, code, message, part)
	}
}

func (r delayRig) arrived(isolation replica.Isolation) []string {
	r.leaderOf("t")
	got, _ := r.serviceReads(r.image().TopicByName("t").Partition(0).Leader, "t", 0, -1, isolation)
	return got
}

// wantAfter lets time pass, and compares what a read_committed consumer gets.
func (r delayRig) wantAfter(d time.Duration, want ...string) {
	r.Helper()
	elapse(d)
	if got := r.arrived(replica.ReadCommitted); !slices.Equal(got, want) {
		r.Fatalf("delivered %.40q, want %.40q; %+v", got, want, r.state())
	}
}

func (r delayRig) delayLeader() int32 {
	r.leaderOf("later")
	return r.image().TopicByName("later").Partition(0).Leader
}

func (r delayRig) state() *health.DelayPartition {
	return r.nodes[r.delayLeader()].delays.Describe()["later"][0]
}

func (r delayRig) later() *replica.Partition {
	p, _ := r.nodes[r.delayLeader()].replicas.Partition("later", 0)
	return p
}

// change sets configs of a topic. An empty value deletes one.
func (c *client) change(topic string, configs ...string) (protocol.Code, string) {
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic}
	for pair := range slices.Chunk(configs, 2) {
		one := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: pair[0], Value: &pair[1]}
		if pair[1] == "" {
			one.Op, one.Value = kmsg.IncrementalAlterConfigOpDelete, nil
		}
		resource.Configs = append(resource.Configs, one)
	}
	req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}
	got := ask[*kmsg.IncrementalAlterConfigsResponse](c, 1, req).Resources[0]
	if got.ErrorMessage == nil {
		return protocol.Code(got.ErrorCode), ""
	}
	return protocol.Code(got.ErrorCode), *got.ErrorMessage
}

func (r delayRig) set(topic string, configs ...string) {
	r.Helper()
	if code, message := r.to(r.running()[0]).change(topic, configs...); code != protocol.None {
		r.Fatalf("%v: %v: %s", configs, code, message)
	}
	r.settle()
}

func TestDelayedRecordsArriveWhenTheyAreDue(t *testing.T) {
	withDelays(t, 1, func(t *testing.T, r delayRig) {
		r.set("later", config.DelayDefault, "20000")
		began := time.Now()
		r.send("minute", header.DelayMs, 60_000, "trace", "7")
		r.send("default")
		r.send("cancelled", header.DelayMs, 5000, header.ID, "a")
		r.send("replaced", header.DelayMs, 5000, header.ID, "b")
		r.send("absolute", header.DeliverAt, began.Add(10*time.Second).UnixMilli())
		r.send("", header.Cancel, "a")
		r.send("replacement", header.DelayMs, 30_000, header.ID, "b")
		r.wantAfter(9900 * time.Millisecond)
		if s := r.state(); s.Pending != 4 || !s.NextDue.Equal(began.Add(10*time.Second).Truncate(time.Millisecond)) || s.State() != "delivering" {
			t.Errorf("the state is %+v", s)
		}
		r.wantAfter(5*time.Second, "absolute")
		r.set("later", config.DelayDefault, "40000")
		r.wantAfter(20*time.Second, "absolute", "replacement")
		r.restart(1)
		r.wantAfter(time.Minute, "absolute", "replacement", "default", "minute")
		records, _ := consumeRange(r.to(1), 0, r.logOn(1).EndOffset())
		last, want := records[3], []kgo.RecordHeader{{Key: "trace", Value: []byte("7")}, {Key: header.Source, Value: []byte("later:0:0")}}
		if late := last.Timestamp.Sub(began) - time.Minute; string(last.Key) != "k" || fmt.Sprint(last.Headers) != fmt.Sprint(want) || late < -time.Millisecond || late > time.Second {
			t.Errorf("the last record is %v late, with the key %q and the headers %q", late, last.Key, last.Headers)
		}
		if log := r.later().Log(); log.StartOffset() != log.EndOffset() {
			t.Errorf("the delay topic keeps the offsets from %d to %d", log.StartOffset(), log.EndOffset())
		}
	})
}

// Each link takes a millisecond, so a kill at each one meets every step of a delivery.
func TestDelayedRecordArrivesOnceWhoeverIsKilledWhen(t *testing.T) {
	t.Parallel()
	for victim := int32(1); victim <= 3; victim++ {
		withTiering(t, 3, func(t *testing.T, tiers *tierRig) {
			r := newDelayRig(tiers, 3)
			r.net.SetLatency(func(string, string) time.Duration { return time.Millisecond })
			want := []string{"first"}
			r.send(want[0])
			r.wantAfter(5*time.Second, want...)
			for after := time.Duration(0); after <= 14*time.Millisecond; after += race.Less(time.Millisecond, 7*time.Millisecond) {
				leader := []string{"later", "t", config.TransactionsTopic}[victim-1]
				due := time.Now().Add(time.Second).Truncate(time.Millisecond)
				want = append(want, fmt.Sprint(len(want)))
				r.send(want[len(want)-1], header.DeliverAt, due.UnixMilli())
				elapse(time.Until(due.Add(after)))
				id := r.image().TopicByName(leader).Partition(0).Leader
				r.kill(id)
				r.await("the delivery", func() bool { return len(r.arrived(replica.ReadCommitted)) >= len(want) })
				r.start(id)
				r.wantAfter(time.Second, want...)
			}
			if got := slices.Compact(r.arrived(replica.ReadUncommitted)); !slices.Equal(got, want) {
				t.Errorf("without isolation and repeats: %q", got)
			}
		})
	}
}

func TestDeposedLeaderDeliversNoCancelledRecord(t *testing.T) {
	withDelays(t, 3, func(t *testing.T, r delayRig) {
		r.place(config.TransactionsTopic, 2, 3) // the old leader keeps a coordinator that works
		r.send("first")
		r.send("cancelled", header.DelayMs, 20_000, header.ID, "a")
		r.wantAfter(time.Second, "first")
		r.net.Cut("n1", "n9") // it still reaches the other brokers
		r.net.Cut("n9", "n1")
		r.await("another leader", func() bool { return r.delayLeader() != 1 })
		r.settle(2, 3)
		r.send("", header.Cancel, "a")
		// The new leader has nothing to deliver, so it takes no producer epoch that would fence the old one.
		r.await("a refused delivery of the old leader", func() bool {
			old := r.nodes[1].delays.Describe()["later"][0]
			return old != nil && strings.Contains(old.Obstacle, "the progress of the delivery cannot be saved")
		})
		r.send("second")
		r.net.HealAll()
		r.wantAfter(30*time.Second, "first", "second")
		if got := r.arrived(replica.ReadUncommitted); slices.Contains(got, "cancelled") {
			t.Errorf("without isolation: %q", got)
		}
	})
}

func TestCancelInATransactionCountsIfThatCommits(t *testing.T) {
	withDelays(t, 1, func(t *testing.T, r delayRig) {
		x := &transactor{TB: t, leader: r.leaderOf}
		r.nodes[1].createInternalTopic(t.Context(), config.TransactionsTopic)
		r.nodes[1].createInternalTopic(t.Context(), config.OffsetsTopic)
		for _, commit := range []bool{true, false} {
			x.initialize()
			r.send(fmt.Sprint(commit), header.DelayMs, 1000, header.ID, "a")
			o := record.BuilderOptions{Transactional: true, Producer: &record.ProducerInfo{ID: x.ID, Epoch: x.Epoch}}
			req := produceOf("later", 0, -1, delayedBatch(o, []byte("k"), "", header.Cancel, "a"))
			req.TransactionID = new("x")
			x.ok(x.retry(func() int16 { return ask[*kmsg.ProduceResponse](r.to(1), 12, req).Topics[0].Partitions[0].ErrorCode }))
			r.awaitWarning(1, "a transaction is open at offset")
			r.wantAfter(0)
			x.ok(x.end(commit))
			r.awaitNoWarnings()
		}
		r.wantAfter(time.Second, "false")
	})
}

func TestDelayedRecordsOutlastExpiry(t *testing.T) {
	withDelays(t, 1, func(t *testing.T, r delayRig) {
		r.set("t", "retention.ms", "-1")
		r.send("first")
		r.send("second", header.DelayMs, 90_000)
		r.wantAfter(80*time.Second, "first")
		if ids := r.nodes[1].transactions.Metrics().IDs; ids != 0 {
			t.Fatalf("%d transactional ids have not expired", ids)
		}
		r.wantAfter(15*time.Second, "first", "second")
	}, "log.retention.ms=5000", "log.roll.ms=1000", "transactional.id.expiration.ms=5000", "producer.id.expiration.ms=5000",
		"transaction.remove.expired.transaction.cleanup.interval.ms=5000", "producer.id.expiration.check.interval.ms=5000")
}

func TestDelayTopicRefusesWhatItCannotDeliver(t *testing.T) {
	withDelays(t, 1, func(t *testing.T, r delayRig) {
		r.wantRefused("decimal digits", "v", header.DelayMs, "1m")
		r.wantRefused(config.DelayMax, "v", header.DelayMs, eightDays.Milliseconds())
		r.wantRefused(config.DelayMax, "v", header.DeliverAt, time.Now().Add(eightDays).UnixMilli())
		r.wantRefused("must not be copied", "", header.Done, header.Checkpoint{Seen: 5})
		r.wantRefused("must not be copied", "", header.Skip, header.Place{TopicID: "other"})
		r.set("t", "max.message.bytes", "1000", "cleanup.policy", "compact")
		r.wantRefused("raise its max.message.bytes", strings.Repeat("x", 900))
		keyless := produceOf("later", 0, -1, delayedBatch(record.BuilderOptions{}, nil, "v"))
		wantCode(t, "no key", ask[*kmsg.ProduceResponse](r.to(1), 9, keyless).Topics[0].Partitions[0].ErrorCode, protocol.InvalidRecord)
		r.set("t", "confluent.value.schema.validation", "true")
		if code, message := r.to(1).sendLater("v"); code != protocol.RequestTimedOut || !strings.Contains(message, "schema registry") {
			t.Errorf("the target's schemas are not checked: %v, %s", code, message)
		}
		r.to(1).delete("t")
		r.wantRefused("does not exist", "v")
		if end := r.later().Log().EndOffset(); end != 0 {
			t.Errorf("%d records were written", end)
		}
	})
}

func TestDelayedRecordsWaitForTheirTarget(t *testing.T) {
	withDelays(t, 3, func(t *testing.T, r delayRig) {
		large := strings.Repeat("x", 2000)
		r.to(1).mustCreate("other", 1)
		var want []string
		for _, c := range []struct{ name, value, warning string }{
			{"max.message.bytes", "1000", "raise its max.message.bytes"},
			{"ottla.quota.storage.bytes", "1", "the target topic t does not take the record at offset"},
			{"confluent.value.schema.validation", "true", "schema registry"},
		} {
			r.send(large, header.DelayMs, 2000)
			r.set("t", c.name, c.value)
			r.awaitWarning(1, c.warning)
			if s := r.state(); s.Pending != 1 || s.LateSeconds < 5 {
				t.Errorf("%s: the state is %+v", c.name, s)
			}
			r.set("t", c.name, "")
			want = append(want, large)
			r.wantAfter(3*time.Second, want...)
		}
		r.send("kept", header.DelayMs, 2000)
		r.to(1).delete("t")
		r.awaitWarning(1, "does not exist")
		r.place("t", 3, 2, 1)
		r.wantAfter(3*time.Second, "kept")
		r.awaitNoWarnings()
	})
}

func TestRefusedRecordIsNamedAndCanBeSkipped(t *testing.T) {
	withDelays(t, 1, func(t *testing.T, r delayRig) {
		due := time.Now().Add(5 * time.Second).UnixMilli()
		r.send("a", header.DeliverAt, due)
		r.send("b", header.DeliverAt, due)
		ask[*kmsg.ProduceResponse](r.to(1), 9, produceOf("later", 0, -1, delayedBatch(record.BuilderOptions{}, nil, "no key", header.DeliverAt, due)))
		r.send("c", header.DeliverAt, due)
		r.set("t", "cleanup.policy", "compact")
		r.awaitWarning(1, "does not take the record at offset 2")
		r.wantAfter(0, "a", "b")
		r.send("", header.Skip, header.Place{TopicID: metadata.FormatUUID(r.image().TopicByName("later").ID), Offset: 2})
		r.wantAfter(3*time.Second, "a", "b", "c")
	})
}

func TestDelaysGoOnAfterAnUncleanElection(t *testing.T) {
	withDelays(t, 3, func(t *testing.T, r delayRig) {
		r.send("kept", header.DelayMs, 120_000)
		elapse(time.Second)
		r.stop(3)
		for range 5 {
			r.send("lost")
		}
		elapse(time.Second)
		r.stop(2)
		r.kill(1)
		r.start(3)
		r.await("no leader", func() bool { return r.image().TopicByName("later").Partition(0).Leader == metadata.NoLeader })
		r.to(3).electUnclean("later")
		r.settle()
		r.await("the new leader", func() bool { return r.later().Leads(replica.NoEpoch) == nil && !r.later().Rewinding() })
		r.send("new") // at an offset that the old leader had passed
		r.start(1, 2)
		r.wantAfter(2*time.Minute, "lost", "lost", "lost", "lost", "lost", "new", "kept")
	})
}

func TestBacklogBeyondTheMemorySurvivesAFailover(t *testing.T) {
	withDelays(t, 3, func(t *testing.T, r delayRig) {
		var want []string
		value := func(i int) string { return fmt.Sprintf("%-9000d", i) }
		for i := range 60 {
			r.send(value(i), header.DelayMs, 60_000-500*i, header.ID, i)
			if i%3 > 0 {
				want = slices.Insert(want, 0, value(i))
			}
		}
		for i := 0; i < 60; i += 3 {
			r.send("", header.Cancel, i)
		}
		elapse(40 * time.Second)
		if r.state().DiskBytes == 0 {
			t.Errorf("nothing is spilled: %+v", r.state())
		}
		r.kill(1)
		r.wantAfter(40*time.Second, want...)
		if s := r.state(); s.Pending != 0 || s.DiskBytes != 0 {
			t.Errorf("the state is %+v", s)
		}
	}, "ottla.delay.memory.bytes=0")
}

func TestWrongClockDeliversNothingEarly(t *testing.T) {
	t.Parallel()
	for _, brokers := range []int32{1, 3} {
		withTiering(t, brokers, func(t *testing.T, tiers *tierRig) {
			r := newDelayRig(tiers, brokers)
			elapse(2 * clockInterval)
			r.send("v", header.DelayMs, 40_000)
			r.world(1).skew.Store(int64(eightDays))
			r.wantAfter(30 * time.Second)
			r.wantAfter(15*time.Second, "v")
		})
	}
}

func TestRestoredClusterDeliversEachRecordOnce(t *testing.T) {
	t.Parallel()
	withBackup(t, 3, func(t *testing.T, tiers *tierRig) {
		r := newDelayRig(tiers, 3)
		r.send("pending", header.DelayMs, 20_000)
		r.send("before")
		r.wantAfter(time.Second, "before")
		name := r.awaitPoint()
		r.wantAfter(20*time.Second, "before", "pending")
		r.powerOff(r.running()...)
		delayRig{r.plan(name, 1).run()}.wantAfter(time.Minute, "before", "pending")
	})
}

func TestRestoredDelayTopicWaitsForTheOperator(t *testing.T) {
	t.Parallel()
	withBackup(t, 1, func(t *testing.T, tiers *tierRig) {
		r := newDelayRig(tiers, 1)
		r.send("pending", header.DelayMs, 40_000)
		r.send("after the point", header.DelayMs, 10_000)
		r.send("before")
		r.wantAfter(time.Second, "before")
		name := r.awaitPoint()
		r.wantAfter(15*time.Second, "before", "after the point")
		from := point.Topic{Point: name, Name: "later"}.String()
		wantCode(t, "no pause", int16(r.to(1).create("copy", 1, config.DelayTarget, "t", config.RestoreFrom, from, config.DelayPaused, "false")), protocol.InvalidConfig)
		r.bringBack(name, "later", config.DelayTarget, "t")
		r.awaitRestored("later")
		r.awaitWarning(1, "paused")
		r.wantAfter(time.Minute, "before", "after the point")
		r.send("", header.Skip, header.Place{TopicID: metadata.FormatUUID(r.image().TopicByName("later").ID), Offset: 1})
		r.set("later", config.DelayPaused, "")
		r.wantAfter(5*time.Second, "before", "after the point", "pending")
	})
}

func TestNoSettingLosesPendingRecords(t *testing.T) {
	withDelays(t, 1, func(t *testing.T, r delayRig) {
		c := r.to(1)
		c.mustCreate("wide", 2)
		r.set("t", "retention.ms", "-1")
		r.set("later", config.DelayDefault, "60000")
		r.send("v")
		for _, refused := range [][]string{
			{"It needs retention.ms=-1", "later", "retention.ms", "1000"},
			{"It needs retention.ms=-1", "later", "retention.ms", ""},
			{"It needs retention.bytes=-1", "later", "retention.bytes", "1"},
			{"It needs cleanup.policy=delete", "later", "cleanup.policy", "compact"},
			{"It needs message.timestamp.type", "later", "message.timestamp.type", "CreateTime"},
			{"It needs unclean", "later", "unclean.leader.election.enable", "true"},
			{"cannot have remote.storage.enable", "later", "remote.storage.enable", "true"},
			{"cannot have errors.deadletterqueue", "later", "errors.deadletterqueue.group.enable", "true"},
			{"would never be delivered", "later", config.DelayTarget, ""},
			{"would deliver pending records", "later", config.DelayDefault, ""},
			{"does not exist", "later", config.DelayTarget, "typo"},
			{"name of a topic", "later", config.DelayTarget, " t"},
			{"delay topic itself", "later", config.DelayTarget, "later"},
			{"internal topic", "later", config.DelayTarget, config.SchemasTopic},
			{"Create a new topic", "wide", config.DelayTarget, "t"},
			{"is for delay topics", "wide", config.DelayDefault, "5"},
		} {
			if code, message := c.change(refused[1], refused[2:]...); code != protocol.InvalidConfig || !strings.Contains(message, refused[0]) {
				t.Errorf("%q: %v, %s", refused, code, message)
			}
		}
		wantCode(t, "more partitions than the target", int16(c.create("x", 2, config.DelayTarget, "t")), protocol.InvalidConfig)
		wantCode(t, "fewer", int16(c.create("x", 1, config.DelayTarget, "wide")), protocol.InvalidConfig)
		c.mustCreate("like", -1, config.DelayTarget, "wide")
		if r.image().TopicByName("like").NumPartitions() != 2 {
			t.Error("a delay topic does not get the partitions of its target")
		}
		wantCode(t, "a chain", int16(c.create("x", 1, config.DelayTarget, "later")), protocol.InvalidConfig)
		c.mustCreate("early", 1, config.DelayTarget, "x")
		wantCode(t, "a chain from its end", int16(c.create("x", 1, config.DelayTarget, "t")), protocol.InvalidConfig)
		grow := &kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "later", Count: 2}}, TimeoutMillis: 30_000}
		wantCode(t, "another partition", ask[*kmsg.CreatePartitionsResponse](c, 3, grow).Topics[0].ErrorCode, protocol.InvalidPartitions)

		// Kafka, too, forgets the target, and takes any header.
		r.set("later", config.DelayPaused, "true")
		r.set("later", config.DelayTarget, "", config.DelayPaused, "")
		r.send("unchecked", header.DelayMs, "1m")
		r.send("meanwhile", header.DelayMs, 1000)
		r.wantAfter(2 * time.Minute)
		r.set("later", config.DelayTarget, "t", config.DelayDefault, "60000")
		r.wantAfter(time.Minute, "meanwhile", "v")
		r.awaitWarning(1, "offset 1: the header ottla-delay-ms")
		if _, err := r.later().DeleteRecords(2); err != nil || r.state().Invalid != 1 {
			t.Fatalf("%+v, %v", r.state(), err)
		}
		r.awaitWarning(1, "The target x of the delay topic early does not exist")
		c.delete("early")
		r.awaitNoWarnings()
		r.wantAfter(time.Minute, "meanwhile", "v")
	}, "log.retention.ms=1000", "log.roll.ms=1000")
}

func TestDelaysNeedTheRightsOnTheTarget(t *testing.T) {
	t.Parallel()
	withAuthorizer(t, func(t *testing.T, g *guarded) {
		alice := g.as("User:alice", "PLAINTEXT")
		grant := func(kind acl.ResourceType, name string, ops ...acl.Operation) {
			for _, op := range ops {
				right := forAlice(kind, op)
				right.ResourceName = name
				g.admin.createACLs(right)
			}
		}
		want := func(what string, got, want protocol.Code) {
			t.Helper()
			wantCode(t, what, int16(got), want)
		}
		first := func(code protocol.Code, _ string) protocol.Code { return code }
		grant(acl.Topic, "later", acl.Create, acl.Write, acl.AlterConfigs)
		grant(acl.Topic, "own", acl.Create, acl.Write)
		grant(acl.TransactionalID, "*", acl.Write)
		alice.mustCreate("own", 1)
		want("creating", alice.create("later", 1, config.DelayTarget, "topic"), protocol.TopicAuthorizationFailed)
		alice.mustCreate("later", 1, config.DelayTarget, "own")
		want("producing", first(alice.sendLater("v")), protocol.None)
		want("another target", first(alice.change("later", config.DelayTarget, "topic")), protocol.TopicAuthorizationFailed)
		want("another target", first(g.admin.change("later", config.DelayTarget, "topic")), protocol.None)
		elapse(time.Second)
		want("producing to it", first(alice.sendLater("v")), protocol.TopicAuthorizationFailed)
		want("reading by a target", first(alice.change("later", config.DelayTarget, "own")), protocol.TopicAuthorizationFailed)
		grant(acl.Topic, "later", acl.Read)
		want("reading by a target", first(alice.change("later", config.DelayTarget, "own")), protocol.None)
		elapse(time.Second)
		id := metadata.FormatUUID(g.node.controller.Image().TopicByName("later").ID)
		skip := header.Place{TopicID: id}
		want("skipping", first(alice.sendLater("", header.Skip, skip)), protocol.InvalidRecord)
		grant(acl.Topic, "later", acl.Delete)
		want("skipping", first(alice.sendLater("", header.Skip, skip)), protocol.None)
		fence := &kmsg.InitProducerIDRequest{TransactionalID: new(config.DelayTransactionalIDs + id + "-0"), TransactionTimeoutMillis: 1000, ProducerID: -1, ProducerEpoch: -1}
		wantCode(t, "the leader's transactional id", ask[*kmsg.InitProducerIDResponse](alice, 4, fence).ErrorCode, protocol.TransactionalIDAuthorizationFailed)
	})
}
