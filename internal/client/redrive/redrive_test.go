package redrive_test

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client"
	"ottla/internal/client/redrive"
	"ottla/internal/testkit/clienttest"
)

// letter writes what a broker would for a record of a topic with the same partition number.
// Without a value it has no copy.
func (r *rig) letter(group, topic string, partition int32, offset int, value string) {
	r.Helper()
	letter := &kgo.Record{Topic: "dlq", Partition: partition, Headers: client.ParseHeaders([]string{
		redrive.LetterTopic + "=" + topic, fmt.Sprint(redrive.LetterPartition, "=", partition), fmt.Sprint(redrive.LetterOffset, "=", offset),
		redrive.LetterGroup + "=" + group, redrive.LetterCause + "=Any text.",
	})}
	if value != "" {
		letter.Value = []byte(value)
	}
	r.Check(nil, r.Kafka.ProduceSync(r.Context(), letter).FirstErr())
	clienttest.Elapse(time.Millisecond)
}

func redriveOf(group string, letters ...string) redrive.Options {
	ids, _ := redrive.ParseLetterIDs(letters)
	return redrive.Options{Group: group, Topic: "dlq", Letters: ids, Execute: true, Timeout: patience}
}

// redrive wants a part of the summary, or of the error.
func (r *rig) redrive(o redrive.Options, want string) *redrive.Result {
	r.Helper()
	result, err := redrive.Run(r.Context(), r.Connect, o)
	got := fmt.Sprint("error: ", err)
	if err == nil {
		got = result.Summary()
	}
	if !strings.Contains(got, want) {
		r.Fatalf("got %q, want %q", got, want)
	}
	return result
}

func (r *rig) wantValues(topic, want string) {
	r.Helper()
	var values []string
	for _, record := range r.Committed(topic) {
		values = append(values, string(record.Value))
	}
	if got := strings.Join(values, " "); got != want {
		r.Fatalf("%s has %q, want %q", topic, got, want)
	}
}

// tappedConn calls step after each request that changes something or reads the progress.
type tappedConn struct {
	net.Conn
	step func()
}

func (c tappedConn) Write(request []byte) (int, error) {
	steps := []kmsg.Key{kmsg.InitProducerID, kmsg.OffsetFetch, kmsg.DescribeTransactions, kmsg.AddPartitionsToTxn, kmsg.Produce, kmsg.AddOffsetsToTxn, kmsg.TxnOffsetCommit, kmsg.EndTxn}
	if !slices.Contains(steps, kmsg.Key(binary.BigEndian.Uint16(request[4:]))) {
		return c.Conn.Write(request)
	}
	defer c.step()
	return c.Conn.Write(request)
}

// atEachStep redrives a new group again and again. Each time it disturbs the redrive after one more request.
// Then a last redrive must leave each letter once in the target.
func atEachStep(t *testing.T, disturb func(r *rig, group string, kill func())) {
	onNodes(t, 1, func(r *rig) {
		r.Create("dlq", 2)
		r.Create("first", 1)
		r.letter("first", "first", 0, 0, "x")
		r.redrive(redriveOf("first"), "1 copied") // it creates the internal topics
		for step, reached := int32(1), true; reached; step++ {
			group := fmt.Sprint("g", step)
			r.Create(group, 1)
			for i, value := range []string{"a", "b", "c", "d"} {
				r.letter(group, group, int32(i/2), i, value)
			}
			var steps atomic.Int32
			host, disturbed := r.Net.Host(group), make(chan struct{})
			ctx, cancel := context.WithCancel(r.Context())
			tapped := client.Cluster{Options: append(slices.Clone(r.Options), kgo.WithContext(ctx), kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
				conn, err := host.Dial(ctx, network, addr)
				return tappedConn{conn, func() {
					if steps.Add(1) == step {
						defer close(disturbed)
						clienttest.Elapse(time.Millisecond) // the broker handles the request
						disturb(r, group, func() { host.Kill(); cancel() })
					}
				}}, err
			}))}
			o := redriveOf(group)
			o.Timeout = 2 * time.Second
			_, err := redrive.Run(ctx, tapped.Connect, o)
			if reached = steps.Load() >= step; reached {
				<-disturbed
			} else if err != nil || step < 15 {
				r.Fatalf("undisturbed, with %d steps: %v", step, err)
			}
			cancel()
			r.redrive(redriveOf(group), " copied")
			r.wantValues(group, "a b c d")
		}
	})
}

func TestRedriveIsKilledAtEachStep(t *testing.T) {
	atEachStep(t, func(_ *rig, _ string, kill func()) { kill() })
}

func TestRedriveIsOvertakenAtEachStep(t *testing.T) {
	atEachStep(t, func(r *rig, group string, _ func()) {
		if _, err := redrive.Run(r.Context(), r.Connect, redriveOf(group, "0:1000000")); err == nil { // it only fences
			r.Error("there is no such letter")
		}
	})
}

func TestRedriveIsRepeatedAtEachStep(t *testing.T) {
	atEachStep(t, func(r *rig, group string, _ func()) {
		if _, err := redrive.Run(r.Context(), r.Connect, redriveOf(group)); err != nil {
			r.Error(err)
		}
	})
}

// A commit is answered before its markers are written.
func TestPlanKnowsTheRedriveBeforeIt(t *testing.T) {
	onNodes(t, 3, func(r *rig) {
		r.Create("dlq", 1)
		r.Create("t", 1)
		r.letter("g", "t", 0, 0, "a")
		r.redrive(redriveOf("g"), "1 copied")
		r.letter("g", "t", 0, 1, "b")
		r.Net.SetLatency(func(from, to string) time.Duration {
			if from == "outside" || to == "outside" {
				return 0
			}
			return 20 * time.Millisecond
		})
		r.redrive(redriveOf("g"), "1 copied")
		plan := redriveOf("g")
		plan.Execute = false
		r.redrive(plan, "0 to copy")
	})
}

func TestRedriveOfChosenLetters(t *testing.T) {
	onNodes(t, 1, func(r *rig) {
		r.Create("dlq", 1)
		r.Create("t", 1)
		for i, group := range strings.Split("gghggg", "") {
			r.letter(group, "t", 0, i, fmt.Sprint(group, i))
		}
		r.redrive(redriveOf("g", "0:4", "0:1", "0:4"), "2 copied")
		r.redrive(redriveOf("g", "0:4", "0:0"), "1 copied, 1 left out")
		r.redrive(redriveOf("g", "0:2"), "no letter of group g at 0:2")
		r.redrive(redriveOf("g", "1:0"), "no partition 1")
		plan := redriveOf("g")
		plan.Execute = false
		if result := r.redrive(plan, "2 to copy, 1 left out because they were redriven before; records of other groups: 1"); *result.Causes[0] != (redrive.Cause{Cause: "Any text.", Letters: 2}) {
			r.Errorf("causes: %v", result.Causes[0])
		}
		r.redrive(redriveOf("g"), "2 copied, 1 left out")
		r.redrive(redriveOf("g", "0:5"), "0 copied, 1 left out")
		r.redrive(redriveOf("h"), "1 copied")
		r.wantValues("t", "g1 g4 g0 g3 g5 h2")

		var all []string
		for i := 6; i < 40; i++ {
			r.letter("g", "t", 0, i, "x")
			all = append(all, fmt.Sprint("0:", i))
		}
		r.redrive(redriveOf("g", all[1:]...), "too many letters were chosen")
		r.wantValues("t", "g1 g4 g0 g3 g5 h2")
		r.redrive(redriveOf("g"), "34 copied")
	}, "offset.metadata.max.bytes=64")
}

func TestRedriveFetchesOriginals(t *testing.T) {
	onNodes(t, 1, func(r *rig) {
		r.Create("dlq", 1)
		r.Create("t", 1, "retention.ms=5000")
		r.Create("to", 1, "max.message.bytes=3000000")
		o := redriveOf("g")
		o.Target = "to"
		large := &kgo.Record{Topic: "t", Key: []byte("k"), Value: []byte("a"), Headers: []kgo.RecordHeader{{Key: "own", Value: make([]byte, 900_000)}, {Key: redrive.LetterGroup}}}
		r.Check(nil, r.Kafka.ProduceSync(r.Context(), large).FirstErr())
		r.Write(r.Kafka, "t", 0, "k=b", "k=c")
		r.letter("g", "t", 0, 2, "")
		r.letter("g", "t", 0, 0, "")
		r.redrive(o, "2 copied")
		if got := r.Committed("to")[1]; string(got.Key) != "k" || len(got.Headers) != 1 || got.Headers[0].Key != "own" || !got.Timestamp.After(large.Timestamp) {
			r.Errorf("the copy has key %q, %d headers and the time %v", got.Key, len(got.Headers), got.Timestamp)
		}

		r.letter("g", "t", 0, 0, "before")
		r.letter("g", "t", 0, 1, "")
		r.letter("g", "t", 0, 0, "after")
		r.Await("retention", func() bool { return len(r.Committed("t")) == 0 })
		for range 2 {
			r.redrive(o, "letter 0:3: the letter has no key and value, and offset 1 of t [0] is gone. To give up such letters, add --skip-missing")
			r.wantValues("to", "c a before")
		}
		skip := o
		skip.SkipMissing = true
		r.redrive(skip, "1 copied, 1 skipped")

		r.letter("g", "t", 0, 0, "")
		r.Recreate("t", 1)
		r.redrive(o, "offset 0 of t [0] is gone")
		r.Write(r.Kafka, "t", 0, "k=another")
		r.redrive(o, "the topic was created again")
		r.wantValues("to", "c a before after")
		o.ClockSkew = time.Minute
		r.redrive(o, "1 copied")

		r.Check(nil, r.Kafka.ProduceSync(r.Context(), &kgo.Record{Topic: "dlq", Headers: client.ParseHeaders([]string{
			redrive.LetterTopic + "=t", redrive.LetterPartition + "=0", redrive.LetterOffset + "=0", redrive.LetterGroup + "=g", redrive.LetterTopicID + "=AAAAAAAAAAAAAAAAAAAAAQ",
		})}).FirstErr())
		r.redrive(o, "the topic t was created again")
		r.redrive(skip, "0 copied, 1 skipped")

		r.letter("g", "none", 0, 0, "")
		r.letter("g", "no topic", 0, 0, "x")
		r.redrive(o, "none [0] does not exist")
		r.redrive(skip, "0 copied, 2 skipped")
	})
}

func TestRedriveNoticesLostProgress(t *testing.T) {
	onNodes(t, 1, func(r *rig) {
		const lost = "redriven before, but group ottla-redrive-g has no progress"
		r.Create("dlq", 1)
		r.Create("t", 1)
		r.letter("g", "t", 0, 0, "a")
		r.redrive(redriveOf("g"), "1 copied")
		since := client.Position{Kind: client.ByTime, N: time.Now().UnixMilli()}
		r.letter("g", "t", 0, 1, "b")
		r.Check(r.Admin.DeleteGroup(r.Context(), redrive.ProgressGroup("g")))
		r.redrive(redriveOf("g"), lost)
		r.redrive(redriveOf("g", "0:1"), lost)
		o := redriveOf("g")
		o.From = since
		r.redrive(o, "1 copied")
		o.From = client.AtStart
		r.redrive(o, "0 copied")

		r.Await("the expiry of the progress", func() bool {
			offsets, err := r.Admin.FetchOffsets(r.Context(), redrive.ProgressGroup("g"))
			return err == nil && len(offsets) == 0
		})
		r.Await("the expiry of the transactional ids", func() bool {
			ids, err := r.Admin.ListTransactions(r.Context(), nil, nil)
			return err == nil && len(ids) == 0
		})
		r.redrive(redriveOf("g"), "has letters older than 1 minute")
		o.From = client.AtEnd
		r.redrive(o, "0 copied")

		old := redriveOf("g", "0:0")
		topics, err := r.Admin.ListTopics(r.Context(), "dlq")
		r.Check(nil, err)
		id := topics["dlq"].ID
		old.TopicID = base64.RawURLEncoding.EncodeToString(id[:])
		r.redrive(old, "1 left out")
		r.Recreate("dlq", 1)
		r.letter("g", "t", 0, 2, "c")
		r.redrive(old, "Choose the letters again")
		o = redriveOf("g")
		o.AllowAborted = true // the producer of the first redrives has outlived its transactional id
		r.redrive(o, "1 copied")

		r.Check(nil, r.Admin.CommitAllOffsets(r.Context(), redrive.ProgressGroup("g"), kadm.OffsetsList{{Topic: "dlq", LeaderEpoch: -1}}.Offsets()))
		r.redrive(o, "1 copied")
		r.wantValues("t", "a b c c")
	}, "offsets.retention.minutes=1", "offsets.retention.check.interval.ms=5000", "transactional.id.expiration.ms=60000", "transaction.remove.expired.transaction.cleanup.interval.ms=5000")
}

func TestRedriveKeepsTheLimitOfItsTarget(t *testing.T) {
	onNodes(t, 1, func(r *rig) {
		r.Create("dlq", 1)
		r.Create("t", 1, "max.message.bytes=1000")
		r.Create("wide", 1)
		for i := range 30 {
			r.letter("g", "t", 0, i, strings.Repeat("x", 100))
		}
		r.redrive(redriveOf("g"), "30 copied")
		r.letter("g", "t", 0, 0, "small")
		r.letter("g", "t", 0, 0, noise(3000))
		r.redrive(redriveOf("g"), "letter 0:31: t refuses it: MESSAGE_TOO_LARGE")
		o := redriveOf("g")
		o.Target = "wide"
		r.redrive(o, "1 copied")
		if got := len(r.Committed("t")); got != 31 {
			r.Errorf("t has %d records", got)
		}
	})
}

func TestRedriveBeginsNewPartitionsAtTheirStart(t *testing.T) {
	onNodes(t, 1, func(r *rig) {
		r.Create("dlq", 1)
		r.Create("t", 3)
		r.letter("g", "t", 0, 0, "a")
		r.redrive(redriveOf("g"), "1 copied")
		r.Check(r.Admin.UpdatePartitions(r.Context(), 3, "dlq"))
		clienttest.Elapse(time.Second)
		r.Kafka.PurgeTopicsFromClient("dlq")
		r.letter("g", "t", 2, 0, "b")
		r.redrive(redriveOf("g"), "1 copied")
		r.wantValues("t", "a b")

		// The last partition is not new once a redrive has seen it.
		r.Check(r.Admin.DeleteOffsets(r.Context(), redrive.ProgressGroup("g"), kadm.TopicsSet{"dlq": {2: {}}}))
		r.redrive(redriveOf("g"), "redriven before")

		// A reset of one partition does not make the others new.
		r.Check(r.Admin.DeleteGroup(r.Context(), redrive.ProgressGroup("g")))
		r.Check(nil, r.Admin.CommitAllOffsets(r.Context(), redrive.ProgressGroup("g"), kadm.OffsetsList{{Topic: "dlq", At: 1, LeaderEpoch: -1}}.Offsets()))
		r.redrive(redriveOf("g"), "redriven before")
	})
}

func TestRedriveUsesTheCopyOfARecordWithOnlyHeaders(t *testing.T) {
	onNodes(t, 1, func(r *rig) {
		r.Create("dlq", 1)
		r.Create("t", 1)
		r.Check(nil, r.Kafka.ProduceSync(r.Context(), &kgo.Record{Topic: "dlq", Headers: client.ParseHeaders([]string{
			"event=ping", redrive.LetterTopic + "=t", redrive.LetterPartition + "=0", redrive.LetterOffset + "=9", redrive.LetterGroup + "=g",
		})}).FirstErr())
		r.redrive(redriveOf("g"), "1 copied")
		if got := r.Committed("t")[0]; got.Key != nil || got.Value != nil || len(got.Headers) != 1 || got.Headers[0].Key != "event" {
			r.Errorf("the copy is %+v", got)
		}
	})
}
