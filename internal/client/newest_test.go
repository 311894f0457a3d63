package client_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client"
	"ottla/internal/fetch"
	"ottla/internal/objstore"
)

const absent = "(absent)"

func query(key string) client.KeyQuery {
	return client.KeyQuery{Topic: "t", Key: client.Key{Bytes: []byte(key)}, Timeout: patience}
}

// meanwhile returns a query that calls f when it meets its first record.
func meanwhile(key string, f func()) client.KeyQuery {
	q, once := query(key), sync.OnceFunc(f)
	q.Match = func(_ context.Context, r *kgo.Record) (bool, error) {
		once()
		return string(r.Key) == key, nil
	}
	return q
}

func (r *rig) wantValue(cl *kgo.Client, q client.KeyQuery, want string) *client.KeyResult {
	r.Helper()
	found, err := client.Newest(r.Context(), cl, q)
	r.check(nil, err)
	got := absent
	if found.Absence() == nil {
		got = string(found.Record.Value)
	}
	if got != want {
		r.Errorf("key %q: got %q, want %q", q.Key.Bytes, got, want)
	}
	return found
}

func (r *rig) wantUnavailable(cl *kgo.Client, q client.KeyQuery) {
	r.Helper()
	q.Timeout = 2 * time.Second
	if found, err := client.Newest(r.Context(), cl, q); !errors.As(err, new(*fetch.UnavailableError)) {
		r.Errorf("key %q: got %+v, %v", q.Key.Bytes, found, err)
	}
}

func TestNewestWithBothPartitioners(t *testing.T) {
	onNodes(t, 1, func(r *rig) {
		r.create("t", 12)
		java := r.connect()
		const librdkafka = 0xcbf43926 % 12 // the check value of CRC-32
		r.write(java, "t", 0, "123456789=java", "only=1", "only=2", "=empty", "gone=1", "gone")
		r.write(r.kafka, "t", librdkafka, "123456789=librdkafka")
		r.check(nil, r.kafka.ProduceSync(r.Context(), &kgo.Record{Topic: "t", Value: []byte("no key")}).FirstErr())
		found := r.wantValue(r.kafka, query("123456789"), "librdkafka")
		if len(found.Others) != 1 || found.Others[0].Partition == librdkafka || len(found.Notes()) != 1 {
			r.Errorf("the other partitions: %+v", found.Others)
		}
		for _, partitioner := range client.Partitioners {
			q := query("123456789")
			q.Partitioner = partitioner
			r.wantValue(r.kafka, q, partitioner)
		}
		r.write(java, "t", 0, "123456789")
		for key, want := range map[string]string{"123456789": absent, "only": "2", "": "empty", "gone": absent, "onl": absent} {
			r.wantValue(r.kafka, query(key), want)
		}
	})
}

func TestNewestIgnoresAbortsAcrossWindows(t *testing.T) {
	onNodes(t, 1, func(r *rig) {
		r.create("t", 1)
		x := r.connect(kgo.TransactionalID("x"), kgo.ProducerLinger(0))
		r.write(r.kafka, "t", 0, "k=old")
		r.check(nil, x.BeginTransaction())
		r.write(x, "t", 0, "k=aborted", "only=aborted", "a=1", "k")
		r.check(nil, x.EndTransaction(r.Context(), kgo.TryAbort))
		for _, filler := range fillers("f", 52) { // the first two edges pass each record and the marker
			r.wantValue(r.kafka, query("k"), "old")
			r.wantValue(r.kafka, query("only"), absent)
			r.write(r.kafka, "t", 0, filler)
		}
	})
}

func TestNewestSeesPastAnOpenTransaction(t *testing.T) {
	onNodes(t, 1, func(r *rig) {
		r.create("t", 1)
		open, x := r.connect(kgo.TransactionalID("open")), r.connect(kgo.TransactionalID("x"))
		r.write(r.kafka, "t", 0, "a=old", "b=old", "c=old", "d=old")
		r.check(nil, open.BeginTransaction())
		r.write(open, "t", 0, "a=open", "new=open")
		r.write(r.kafka, "t", 0, "b=plain")
		for record, end := range map[string]kgo.TransactionEndTry{"c=committed": kgo.TryCommit, "d=aborted": kgo.TryAbort} {
			r.check(nil, x.BeginTransaction())
			r.write(x, "t", 0, record)
			r.check(nil, x.EndTransaction(r.Context(), end))
		}
		for key, want := range map[string]string{"a": "old", "b": "plain", "c": "committed", "d": "old", "new": absent} {
			if found := r.wantValue(r.kafka, query(key), want); found.Open != (key == "a" || key == "new") {
				r.Errorf("key %s: open is %t", key, found.Open)
			}
		}
		r.check(nil, open.EndTransaction(r.Context(), kgo.TryCommit))
		r.wantValue(r.kafka, query("new"), "open")
	})
}

func TestNewestStopsAtItsLimit(t *testing.T) {
	onNodes(t, 1, func(r *rig) {
		r.create("t", 1)
		r.write(r.kafka, "t", 0, fillers("f", 100)...)
		for key, want := range map[string]error{"f99": nil, "f0": client.ErrSearchLimit, "none": client.ErrSearchLimit} {
			q := query(key)
			q.MaxBytes = 3000
			if _, err := client.Newest(r.Context(), r.kafka, q); !errors.Is(err, want) {
				r.Errorf("key %s: %v", key, err)
			}
		}
	})
}

func TestNewestDuringCompaction(t *testing.T) {
	onNodes(t, 1, func(r *rig) {
		r.create("t", 1, "cleanup.policy=compact", "internal.segment.bytes=1100", "min.cleanable.dirty.ratio=0.01")
		r.write(r.kafka, "t", 0, append([]string{"k=old"}, fillers("f", 40)...)...)
		r.wantValue(r.kafka, meanwhile("k", func() {
			r.write(r.kafka, "t", 0, append([]string{"k=new"}, fillers("g", 20)...)...)
			r.await("the end of the old value", func() bool { return r.committed("t")[0].Offset > 0 })
		}), "new")
		r.wantValue(r.kafka, query("none"), absent)
	})
}

func TestNewestWithoutTheBucket(t *testing.T) {
	onNodes(t, 1, func(r *rig) {
		r.create("t", 1, "remote.storage.enable=true", "internal.segment.bytes=1100", "local.retention.bytes=1")
		r.write(r.kafka, "t", 0, append([]string{"k=cold"}, fillers("f", 40)...)...)
		r.await("the eviction", func() bool {
			starts, err := r.admin.ListLocalLogStartOffsets(r.Context(), "t")
			return err == nil && starts["t"][0].Offset > 0
		})
		r.bucket.SetHook(func(context.Context, objstore.Call) objstore.Fault { return objstore.Fault{Err: errors.New("away")} })
		r.wantUnavailable(r.kafka, query("k"))
		r.wantUnavailable(r.kafka, query("none"))
		r.bucket.SetHook(nil)
		r.wantValue(r.kafka, query("k"), "cold")
		r.wantValue(r.kafka, query("none"), absent)
	}, "ottla.bucket.url=file:///bucket", "ottla.bucket.extent.bytes=800", "remote.log.manager.task.interval.ms=500")
}

// place creates t with one partition, which the first replica leads.
func (r *rig) place(replicas ...int32) {
	resp, err := (&kmsg.CreateTopicsRequest{TimeoutMillis: 10_000, Topics: []kmsg.CreateTopicsRequestTopic{{
		Topic: "t", NumPartitions: -1, ReplicationFactor: -1, ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}},
	}}}).RequestWith(r.Context(), r.kafka)
	r.check(nil, err)
	r.check(nil, client.ErrorForCode(resp.Topics[0].ErrorCode, resp.Topics[0].ErrorMessage))
	elapse(time.Second)
}

func TestNewestDuringAFailover(t *testing.T) {
	onNodes(t, 3, func(r *rig) {
		r.place(2, 3, 1)
		r.write(r.kafka, "t", 0, append([]string{"k=v"}, fillers("f", 40)...)...)
		q := meanwhile("k", r.hosts[2].Kill)
		q.Timeout = time.Minute
		if found := r.wantValue(r.kafka, q, "v"); found.Broker == 2 {
			r.Error("the dead leader has answered")
		}
	})
}

func TestNewestWithoutALeader(t *testing.T) {
	onNodes(t, 3, func(r *rig) {
		r.place(2)
		r.write(r.kafka, "t", 0, "k=v")
		r.hosts[2].Kill()
		for range 2 { // before and after the cluster knows
			r.wantUnavailable(r.kafka, query("k"))
			elapse(patience)
		}
	})
}

func TestNewestDistrustsADeposedLeader(t *testing.T) {
	onNodes(t, 3, func(r *rig) {
		r.place(1, 2, 3)
		r.write(r.kafka, "t", 0, "a=1")
		for _, other := range []string{"n2", "n3"} {
			r.net.Cut("n1", other)
			r.net.Cut(other, "n1")
		}
		connect := func(seed string, reaches func(addr string) bool) *kgo.Client {
			outside := r.net.Host("outside")
			cl, err := kgo.NewClient(kgo.SeedBrokers(seed), kgo.DisableClientMetrics(), kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
				if !reaches(addr) {
					return nil, fmt.Errorf("no route to %s", addr)
				}
				return outside.Dial(ctx, network, addr)
			}))
			r.check(nil, err)
			r.Cleanup(cl.Close)
			return cl
		}
		deposed := func(addr string) bool { return strings.HasPrefix(addr, "n1:") }
		majority := connect("n2:9092", func(addr string) bool { return !deposed(addr) })
		r.await("a new leader", func() bool {
			meta, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("t")}}}).RequestWith(r.Context(), majority)
			return err == nil && len(meta.Topics[0].Partitions) == 1 && meta.Topics[0].Partitions[0].Leader > 1
		})
		r.write(majority, "t", 0, "k=v")
		r.wantUnavailable(connect("n1:9092", deposed), query("k"))
		r.wantValue(connect("n1:9092", func(string) bool { return true }), query("k"), "v")
		r.net.HealAll()
	})
}
