package broker

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/group"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/record"
	"ottla/internal/txn"
	"ottla/internal/vfs"
)

// oneCoordinator gives each internal topic one partition.
var oneCoordinator = []string{"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1"}

// transactor is a transactional producer and a read_committed consumer. It uses partition 0 of
// each topic, the transactional id "x" and the group "g". It retries what Kafka calls retriable.
type transactor struct {
	testing.TB
	leader func(topic string) *client
	txn.Producer
	old       bool   // it speaks transaction.version 1
	key       []byte // of its records
	sequences map[string]int32
	timeout   time.Duration // 0: a minute
}

func (c *client) transactor() *transactor {
	return &transactor{TB: c.TB, leader: func(string) *client { return c }}
}

func (x *transactor) retry(attempt func() int16) protocol.Code {
	x.Helper()
	for deadline := time.Now().Add(2 * time.Minute); ; time.Sleep(50 * time.Millisecond) {
		code := attempt()
		if again := kerr.IsRetriable(kerr.ErrorForCode(code)) || code == kerr.ConcurrentTransactions.Code; !again || time.Now().After(deadline) {
			return protocol.Code(code)
		}
	}
}

func (x *transactor) want(got, want protocol.Code) {
	x.Helper()
	if got != want {
		x.Fatalf("got %v, want %v", got, want)
	}
}

func (x *transactor) ok(code protocol.Code) {
	x.Helper()
	x.want(code, protocol.None)
}

// version is the first version of transaction.version 2, or the one before it.
func (x *transactor) version(v2 int16) int16 {
	if x.old {
		return v2 - 1
	}
	return v2
}

// initialize takes the id, which completes the transaction before.
func (x *transactor) initialize() {
	x.Helper()
	for kind, topic := range []string{group.Topic, txn.Topic} {
		x.ok(x.retry(func() int16 {
			return ask[*kmsg.FindCoordinatorResponse](x.leader(topic), 3, &kmsg.FindCoordinatorRequest{CoordinatorKey: "x", CoordinatorType: int8(kind)}).ErrorCode
		}))
	}
	x.ok(x.retry(func() int16 {
		req := &kmsg.InitProducerIDRequest{TransactionalID: new("x"), TransactionTimeoutMillis: int32(cmp.Or(x.timeout, time.Minute).Milliseconds()), ProducerID: -1, ProducerEpoch: -1}
		resp := ask[*kmsg.InitProducerIDResponse](x.leader(txn.Topic), 5, req)
		x.ID, x.Epoch, x.sequences = resp.ProducerID, resp.ProducerEpoch, map[string]int32{}
		return resp.ErrorCode
	}))
}

// produce sends one record without adding its partition.
func (x *transactor) produce(topic, value string) protocol.Code {
	b := record.NewBuilder(record.BuilderOptions{Transactional: true, Producer: &record.ProducerInfo{ID: x.ID, Epoch: x.Epoch, BaseSequence: x.sequences[topic]}})
	b.Append(time.Now().UnixMilli(), x.key, []byte(value))
	batch, _ := b.Build()
	req := produceOf(topic, 0, -1, batch)
	req.TransactionID = new("x")
	code := x.retry(func() int16 {
		return ask[*kmsg.ProduceResponse](x.leader(topic), x.version(12), req).Topics[0].Partitions[0].ErrorCode
	})
	if code == protocol.None {
		x.sequences[topic]++
	}
	return code
}

func (x *transactor) add(topic string) {
	x.Helper()
	req := &kmsg.AddPartitionsToTxnRequest{TransactionalID: "x", ProducerID: x.ID, ProducerEpoch: x.Epoch, Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: topic, Partitions: []int32{0}}}}
	x.ok(x.retry(func() int16 {
		return ask[*kmsg.AddPartitionsToTxnResponse](x.leader(txn.Topic), 3, req).Topics[0].Partitions[0].ErrorCode
	}))
}

// work writes n to the topics a and b, and as the offset of topic a.
func (x *transactor) work(n int64) {
	x.Helper()
	for _, topic := range []string{"a", "b"} {
		if x.old {
			x.add(topic)
		}
		x.ok(x.produce(topic, fmt.Sprint(n)))
	}
	if x.old {
		req := &kmsg.AddOffsetsToTxnRequest{TransactionalID: "x", ProducerID: x.ID, ProducerEpoch: x.Epoch, Group: "g"}
		x.ok(x.retry(func() int16 { return ask[*kmsg.AddOffsetsToTxnResponse](x.leader(txn.Topic), 4, req).ErrorCode }))
	}
	x.ok(x.commitOffset(n, "", -1))
}

func (x *transactor) commitOffset(offset int64, member string, generation int32) protocol.Code {
	req := &kmsg.TxnOffsetCommitRequest{
		TransactionalID: "x", ProducerID: x.ID, ProducerEpoch: x.Epoch, Group: "g", MemberID: member, Generation: generation,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: "a", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset}}}},
	}
	return x.retry(func() int16 {
		return ask[*kmsg.TxnOffsetCommitResponse](x.leader(group.Topic), x.version(5), req).Topics[0].Partitions[0].ErrorCode
	})
}

func (x *transactor) end(commit bool) protocol.Code {
	req := &kmsg.EndTxnRequest{TransactionalID: "x", ProducerID: x.ID, ProducerEpoch: x.Epoch, Commit: commit}
	return x.retry(func() int16 {
		resp := ask[*kmsg.EndTxnResponse](x.leader(txn.Topic), x.version(5), req)
		if resp.ErrorCode == 0 && !x.old {
			x.ID, x.Epoch, x.sequences = resp.ProducerID, resp.ProducerEpoch, map[string]int32{}
		}
		return resp.ErrorCode
	})
}

// abortIn writes the marker of an operator, once.
func (x *transactor) abortIn(topic string, coordinatorEpoch int32) protocol.Code {
	req := &kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{{
		ProducerID: x.ID, ProducerEpoch: x.Epoch, CoordinatorEpoch: coordinatorEpoch, Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: topic, Partitions: []int32{0}}},
	}}}
	return protocol.Code(ask[*kmsg.WriteTxnMarkersResponse](x.leader(topic), 1, req).Markers[0].Topics[0].Partitions[0].ErrorCode)
}

// read waits until no transaction is open in a topic, and returns its committed values.
func (x *transactor) read(topic string, from int64) (values []string) {
	x.Helper()
	req, part := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	part.FetchOffset, part.PartitionMaxBytes = from, 1<<20
	req.IsolationLevel, req.Topics = 1, []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{part}}}
	var got kmsg.FetchResponseTopicPartition
	x.ok(x.retry(func() int16 {
		if got = ask[*kmsg.FetchResponse](x.leader(topic), 12, req).Topics[0].Partitions[0]; got.LastStableOffset < got.HighWatermark {
			return kerr.ConcurrentTransactions.Code
		}
		return got.ErrorCode
	}))
	aborted := got.AbortedTransactions
	for batch, rest, err := record.Next(got.RecordBatches); err == nil; batch, rest, err = record.Next(rest) {
		covers := func(a kmsg.FetchResponseTopicPartitionAbortedTransaction) bool {
			return a.ProducerID == batch.ProducerID() && a.FirstOffset <= batch.BaseOffset()
		}
		if batch.IsControl() {
			aborted = slices.DeleteFunc(aborted, covers)
		} else if !slices.ContainsFunc(aborted, covers) {
			for r := range batch.Records(record.NewCodecs()) {
				values = append(values, string(r.Value))
			}
		}
	}
	return values
}

// stableOffset asks once for the group's offset.
func (x *transactor) stableOffset() (int64, int16) {
	req := &kmsg.OffsetFetchRequest{Group: "g", RequireStable: true, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "a", Partitions: []int32{0}}}}
	resp := ask[*kmsg.OffsetFetchResponse](x.leader(group.Topic), 7, req)
	if resp.ErrorCode != 0 {
		return -1, resp.ErrorCode
	}
	return resp.Topics[0].Partitions[0].Offset, resp.Topics[0].Partitions[0].ErrorCode
}

// done returns the committed works. Both topics and the offset must agree on them (T12).
func (x *transactor) done() string {
	x.Helper()
	var offset int64
	x.ok(x.retry(func() (code int16) {
		offset, code = x.stableOffset()
		return code
	}))
	a, b := x.read("a", 0), x.read("b", 0)
	if last := append([]string{"-1"}, a...)[len(a)]; !slices.Equal(a, b) || last != fmt.Sprint(offset) {
		x.Errorf("a transaction is torn: a has %v, b has %v, the offset is %d", a, b, offset)
	}
	return strings.Join(a, "")
}

func (x *transactor) wantDone(want string) {
	x.Helper()
	if got := x.done(); got != want {
		x.Errorf("committed: %q, want %q", got, want)
	}
}

// transacting starts a node with the topics a and b, and a producer.
func (w *world) transacting(set ...string) (*Node, *client, *transactor) {
	n := w.start(slices.Concat(oneCoordinator, set)...)
	c := w.connect(n)
	c.mustCreate("a", 1)
	c.mustCreate("b", 1)
	x := c.transactor()
	x.initialize()
	return n, c, x
}

// After a crash at any I/O, a transaction is everywhere or nowhere, an acknowledged commit holds,
// and nothing stays open (T8, T12, T13).
func TestCrashAroundTransactions(t *testing.T) {
	t.Parallel()
	crashes := crashAnywhere(t, func(w *world, p *promise) {
		n, _, x := w.transacting()
		p.note(func() { p.topics["a"] = true })
		for i := range int64(4) {
			commit := i != 1
			x.old = i == 3
			x.work(i)
			if commit {
				p.note(func() { p.sent["a"] = append(p.sent["a"], fmt.Sprint(i)) })
			}
			x.ok(x.end(commit))
			p.note(func() { p.acked["a"] = p.sent["a"] })
		}
		x.wantDone("023")
		p.note(func() { p.topics["a"] = false })
		w.close(n)
	})
	crashes = slices.DeleteFunc(crashes, func(c crash) bool { return !c.promise.topics["a"] })
	if len(crashes) < 50 {
		t.Fatalf("only %d crashes", len(crashes))
	}
	for _, c := range sample(crashes) {
		bubble(t, func(t *testing.T, w *world) {
			w.mem, w.faults = c.mem, vfs.NewFault(c.mem)
			n := w.start(oneCoordinator...)
			x := w.connect(n).transactor()
			x.initialize()
			acked, sent := strings.Join(c.promise.acked["a"], ""), strings.Join(c.promise.sent["a"], "")
			if got := x.done(); got != acked && got != sent || t.Failed() {
				t.Errorf("crash before %v of %s: committed %q, acknowledged %q, requested %q", c.op.Op, c.op.Path, got, acked, sent)
			}
			w.close(n)
		})
	}
}

// No step of a transaction polls or backs off, and a timeout aborts on time.
func TestTransactionTimes(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, w *world) {
		n, _, x := w.transacting("ottla.durability=page-cache")
		synctest.Wait()
		began := time.Now()
		for i := range int64(5) {
			x.work(i)
			x.ok(x.end(true))
		}
		synctest.Wait()
		kept := n.groups.Kept()
		x.work(5)
		if took := time.Since(began); took != 0 {
			t.Errorf("the transactions slept for %v", took)
		}
		time.Sleep(59 * time.Second)
		_, code := x.stableOffset()
		wantCode(t, "a pending offset", code, protocol.UnstableOffsetCommit)
		pending := n.groups.Kept()
		x.wantDone("01234")
		if took := time.Since(began); took > 61*time.Second {
			t.Errorf("aborted after %v", took)
		}
		if after := n.groups.Kept(); pending <= kept || after != kept {
			t.Errorf("the group has %d bytes, %d with a pending offset, %d after it", kept, pending, after)
		}
		x.want(x.produce("a", "late"), protocol.InvalidProducerEpoch) // KAFKA-19690
		synctest.Wait()
		if f := n.transactions.Metrics(); f != (txn.Metrics{IDs: 1, Bytes: f.Bytes, Committed: 5, Aborted: 1, TimedOut: 1, Unverified: 1}) {
			t.Errorf("figures: %+v", f)
		}
		x.ok(x.end(false))
		x.work(6)
		x.ok(x.end(true))
		x.wantDone("012346")
		w.close(n)
	})
}

// At transaction.version 0 and 1 a transaction commits, aborts, times out, is fenced, and survives a
// restart. The level selects the version of the stored records. An upgrade keeps the open transaction.
func TestOlderTransactionVersions(t *testing.T) {
	t.Parallel()
	for level := range int16(2) {
		bubble(t, func(t *testing.T, w *world) {
			n := w.start(oneCoordinator...)
			c := w.connect(n)
			c.setTransactionVersion(level, safeDowngrade)
			c.mustCreate("a", 1)
			c.mustCreate("b", 1)
			x := c.transactor()
			x.old = true
			x.initialize()
			for i := range int64(2) {
				x.work(i)
				x.ok(x.end(i == 0))
			}
			x.work(2)
			x.wantDone("0") // waits for the timeout
			x.initialize()
			x.work(3)
			zombie := *x
			x.initialize()
			x.want(zombie.end(true), protocol.ProducerFenced)
			x.work(4)
			w.close(n)
			n = w.start(oneCoordinator...)
			*c = *w.connect(n)
			x.ok(x.end(true))
			x.work(5)
			if got := w.valueVersions(n, txn.Topic); !slices.Equal(got, []int16{level}) {
				t.Errorf("level %d: records of the versions %v", level, got)
			}
			c.setTransactionVersion(2, upgrade)
			x.ok(x.end(true))
			x.old = false
			x.initialize() // as Java's producer does; the old EndTxn has not raised the epoch
			x.work(6)
			x.ok(x.end(true))
			x.wantDone("0456")
			w.close(n)
		})
	}
}

// The upgrade types of UpdateFeatures.
const upgrade, safeDowngrade = 1, 2

func (c *client) setTransactionVersion(level int16, upgradeType int8) {
	c.Helper()
	req := kmsg.NewPtrUpdateFeaturesRequest()
	req.FeatureUpdates = []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: metadata.FeatureTransactionVersion, MaxVersionLevel: level, UpgradeType: upgradeType}}
	wantCode(c, "transaction.version", ask[*kmsg.UpdateFeaturesResponse](c, 2, req).ErrorCode, protocol.None)
	synctest.Wait()
}

// valueVersions returns the versions of the values in partition 0 of an internal topic, without repetitions.
func (w *world) valueVersions(n *Node, topic string) (versions []int16) {
	log := n.storage.Log(topic, 0)
	for batch, err := range log.Batches(0, log.EndOffset()) {
		w.must(err)
		for r, err := range batch.Records(record.NewCodecs()) {
			w.must(err)
			versions = append(versions, int16(binary.BigEndian.Uint16(r.Value)))
		}
	}
	return slices.Compact(versions)
}

// An id expires after transactional.id.expiration.ms without a transaction, and a restart does not
// bring it back. Its producer is refused until it initializes again.
func TestTransactionalIDExpires(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, w *world) {
		n, c, x := w.transacting("transactional.id.expiration.ms=20000", "transaction.remove.expired.transaction.cleanup.interval.ms=1000")
		described := func() protocol.Code {
			return x.retry(func() int16 {
				return ask[*kmsg.DescribeTransactionsResponse](c, 0, &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{"x"}}).TransactionStates[0].ErrorCode
			})
		}
		x.work(1)
		time.Sleep(30 * time.Second) // an open transaction keeps its id
		x.ok(x.end(true))
		time.Sleep(19 * time.Second)
		x.ok(described())
		time.Sleep(3 * time.Second)
		x.want(described(), protocol.TransactionalIDNotFound)
		if f := n.transactions.Metrics(); f.IDs != 0 || f.Bytes != 0 {
			t.Errorf("figures: %+v", f)
		}
		w.close(n)
		n = w.start(oneCoordinator...)
		*c = *w.connect(n)
		x.want(described(), protocol.TransactionalIDNotFound)
		x.want(x.produce("a", "expired"), protocol.InvalidProducerIDMapping)
		x.want(x.end(true), protocol.InvalidProducerIDMapping)
		expired := x.ID
		x.initialize()
		if x.ID == expired || x.Epoch != 0 {
			t.Errorf("producer %v after the id %d", x.Producer, expired)
		}
		x.work(2)
		x.ok(x.end(true))
		x.wantDone("12")
		w.close(n)
	})
}

// A deleted topic, a tiny max.message.bytes and a newer coordinator epoch do not block an id.
func TestMarkersAlwaysEnd(t *testing.T) {
	t.Parallel()
	bubble(t, func(_ *testing.T, w *world) {
		n, c, x := w.transacting()
		for _, topic := range []string{"gone", "tiny", "ahead"} {
			c.mustCreate(topic, 1, "max.message.bytes", "70")
			x.ok(x.produce(topic, "v"))
		}
		c.delete("gone")
		x.ok(x.abortIn("ahead", 99))
		for i := range int64(2) {
			x.work(i)
			x.ok(x.end(true))
		}
		x.wantDone("01")
		w.close(n)
	})
}

// DeleteRecords may cut into an open transaction. Its rest follows the outcome, over restarts.
func TestLogStartInsideATransaction(t *testing.T) {
	t.Parallel()
	for commit, want := range map[bool][]string{true: {"2"}, false: nil} {
		bubble(t, func(t *testing.T, w *world) {
			n, c, x := w.transacting()
			restart := func() {
				w.close(n)
				n = w.start(oneCoordinator...)
				*c = *w.connect(n)
			}
			x.work(1)
			x.work(2)
			cut := &kmsg.DeleteRecordsRequest{Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: "a", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 1}}}}}
			wantCode(t, "delete", ask[*kmsg.DeleteRecordsResponse](c, 2, cut).Topics[0].Partitions[0].ErrorCode, protocol.None)
			restart()
			x.ok(x.end(commit))
			restart()
			if got := x.read("a", 1); !slices.Equal(got, want) {
				t.Errorf("commit %v: read %v", commit, got)
			}
			w.close(n)
		})
	}
}

// Compaction of a topic and of both internal topics changes no outcome. Neither an aborted nor an
// open record replaces a committed one (P13).
func TestCompactionOfTransactions(t *testing.T) {
	t.Parallel()
	for commit, want := range map[bool]string{true: "6", false: "2"} {
		bubble(t, func(t *testing.T, w *world) {
			set := slices.Concat(oneCoordinator, []string{
				"log.cleanup.policy=compact", "log.cleaner.max.compaction.lag.ms=1000", "log.cleaner.backoff.ms=5000", "log.cleaner.delete.retention.ms=1000",
				"log.cleaner.dedupe.buffer.size=2097152",
			})
			n, c, x := w.transacting(set...)
			x.key, x.timeout = []byte("k"), 10*time.Minute
			x.initialize()
			restart := func() {
				time.Sleep(30 * time.Second)
				w.close(n)
				n = w.start(set...)
				*c = *w.connect(n)
			}
			for i := range int64(7) { // 0 to 2 commit, 3 and 4 abort, 5 and 6 stay open
				time.Sleep(2 * time.Second) // each begins new segments
				x.work(i)
				if i < 5 {
					x.ok(x.end(i < 3))
				}
			}
			restart()
			for topic, want := range map[string]int{"a": 4, group.Topic: 4, txn.Topic: 4} {
				if got := w.dataRecords(n, topic); got > want {
					t.Errorf("%s has %d records after compaction, want at most %d", topic, got, want)
				}
			}
			x.ok(x.end(commit))
			restart()
			x.key = []byte("other") // it moves the marker out of the active segment
			x.work(7)
			x.ok(x.end(false))
			restart()
			x.wantDone(want)
			w.close(n)
		})
	}
}

// dataRecords counts the records of partition 0 that are no markers.
func (w *world) dataRecords(n *Node, topic string) (count int) {
	log := n.storage.Log(topic, 0)
	for batch, err := range log.Batches(0, log.EndOffset()) {
		w.must(err)
		if !batch.IsControl() {
			count += int(batch.Count())
		}
	}
	return count
}

// On a full disk a transaction can commit or time out, and none can begin.
func TestTransactionEndsOnAFullDisk(t *testing.T) {
	t.Parallel()
	for commit, want := range map[bool]string{true: "1", false: ""} {
		bubble(t, func(t *testing.T, w *world) {
			n, c, x := w.transacting("ottla.disk.reserve.bytes=65536")
			c.mustCreate("filler", 1)
			x.work(1)
			usage, err := w.mem.Usage("/data")
			w.must(err)
			w.mem.SetCapacity(int64(usage.Total-usage.Free) + 20*vfs.BlockSize)
			for len(n.storage.Full()) == 0 {
				c.produce("filler", 0, strings.Repeat("x", 10_000))
			}
			if commit {
				x.ok(x.end(true))
			}
			x.wantDone(want)
			if commit {
				x.want(x.produce("a", "next"), protocol.NotEnoughReplicas)
			}
			synctest.Wait()
			if n.transactions.Metrics().Open != 0 || len(n.storage.Full()) == 0 {
				t.Errorf("figures %+v, full %v", n.transactions.Metrics(), n.storage.Full())
			}
			w.mem.SetCapacity(0)
			w.close(n)
		})
	}
}

// A member of a consumer group commits in its own epoch only (KIP-447).
func TestTransactionalOffsetsOfAMember(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, w *world) {
		n, c, x := w.transacting()
		synctest.Wait()
		joined := ask[*kmsg.ConsumerGroupHeartbeatResponse](c, 1, &kmsg.ConsumerGroupHeartbeatRequest{
			Group: "g", MemberID: "m", RebalanceTimeoutMillis: 1000, SubscribedTopicNames: []string{"a"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		})
		x.ok(x.commitOffset(7, "m", joined.MemberEpoch))
		x.want(x.commitOffset(8, "m", joined.MemberEpoch+1), protocol.IllegalGeneration)
		x.want(x.commitOffset(9, "other", joined.MemberEpoch), protocol.UnknownMemberID)
		x.ok(x.end(true))
		x.initialize() // waits for the markers
		if got := c.committed("g", "a"); got != 7 {
			t.Errorf("offset %d", got)
		}
		w.close(n)
	})
}

// The transaction that Kafka left open ends at its timeout.
func TestKafkasOpenTransaction(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, w *world) {
		w.copyIn(filepath.Join(kafkaDir, "killed"))
		n := w.start()
		if got := w.connect(n).transactor().read("payments", 0); !slices.Equal(got, []string{"committed"}) {
			t.Errorf("read %v", got)
		}
		w.close(n)
	})
}

// initV6 is InitProducerId 6, which kmsg does not have.
type initV6 struct {
	*kmsg.InitProducerIDRequest
	twoPhase, keepPrepared byte
}

func (r initV6) AppendTo(dst []byte) []byte {
	dst = r.InitProducerIDRequest.AppendTo(dst)
	return append(dst[:len(dst)-1], r.twoPhase, r.keepPrepared, 0)
}

func TestTwoPhaseCommit(t *testing.T) {
	t.Parallel()
	const unstable, enabled = "unstable.api.versions.enable=true", "transaction.two.phase.commit.enable=true"
	for _, row := range []struct {
		set          []string
		keepPrepared byte
		want         protocol.Code
	}{
		{[]string{enabled}, 0, protocol.NetworkException},
		{[]string{unstable}, 0, protocol.TransactionalIDAuthorizationFailed},
		{[]string{unstable, enabled}, 1, protocol.UnsupportedVersion},
		{[]string{unstable, enabled}, 0, protocol.None},
	} {
		bubble(t, func(t *testing.T, w *world) {
			n, c, x := w.transacting(append(row.set, "transaction.max.timeout.ms=60000")...)
			defer w.close(n)
			keys := ask[*kmsg.ApiVersionsResponse](c, 0, kmsg.NewPtrApiVersionsRequest()).ApiKeys
			advertised := slices.ContainsFunc(keys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == 22 && k.MaxVersion == 6 })
			w.must(c.send(initV6{&kmsg.InitProducerIDRequest{Version: 6, TransactionalID: new("x"), ProducerID: -1, ProducerEpoch: -1}, 1, row.keepPrepared}))
			frame, err := c.frame()
			if served := row.want != protocol.NetworkException; advertised != served || (err == nil) != served {
				t.Fatalf("%v: advertised %v, %v", row.set, advertised, err)
			} else if !served {
				return
			}
			body, ok := bytes.CutSuffix(frame, append(bytes.Repeat([]byte{0xff}, 10), 0))
			var resp kmsg.InitProducerIDResponse
			w.must(resp.ReadFrom(body[len(body)-16:]))
			if !ok {
				t.Fatalf("response %x", frame)
			}
			x.want(protocol.Code(resp.ErrorCode), row.want)
			if row.want == protocol.None {
				x.Epoch = resp.ProducerEpoch
				x.work(1)
				time.Sleep(3 * time.Minute)
				x.ok(x.end(true))
				x.wantDone("1")
			}
		})
	}
}
