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
	"ottla/internal/testkit/clienttest"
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
	r.Check(nil, err)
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
		r.Create("t", 12)
		java := r.NewClient()
		const librdkafka = 0xcbf43926 % 12 // the check value of CRC-32
		r.Write(java, "t", 0, "123456789=java", "only=1", "only=2", "=empty", "gone=1", "gone")
		r.Write(r.Kafka, "t", librdkafka, "123456789=librdkafka")
		r.Check(nil, r.Kafka.ProduceSync(r.Context(), &kgo.Record{Topic: "t", Value: []byte("no key")}).FirstErr())
		found := r.wantValue(r.Kafka, query("123456789"), "librdkafka")
		if len(found.Others) != 1 || found.Others[0].Partition == librdkafka || len(found.Notes()) != 1 {
			r.Errorf("the other partitions: %+v", found.Others)
		}
		for _, partitioner := range []string{"java", "librdkafka"} {
			q := query("123456789")
			q.Partitioner = partitioner
			r.wantValue(r.Kafka, q, partitioner)
		}
		r.Write(java, "t", 0, "123456789")
		for key, want := range map[string]string{"123456789": "librdkafka", "only": "2", "": "empty", "gone": absent, "onl": absent} {
			r.wantValue(r.Kafka, query(key), want)
		}
	})
}

func TestNewestIgnoresAbortsAcrossWindows(t *testing.T) {
	onNodes(t, 1, func(r *rig) {
		r.Create("t", 1)
		x := r.NewClient(kgo.TransactionalID("x"), kgo.ProducerLinger(0))
		r.Write(r.Kafka, "t", 0, "k=old")
		r.Check(nil, x.BeginTransaction())
		r.Write(x, "t", 0, "k=aborted", "only=aborted", "a=1", "k")
		r.Check(nil, x.EndTransaction(r.Context(), kgo.TryAbort))
		for _, filler := range clienttest.Fillers("f", 52) { // the first two edges pass each record and the marker
			r.wantValue(r.Kafka, query("k"), "old")
			r.wantValue(r.Kafka, query("only"), absent)
			r.Write(r.Kafka, "t", 0, filler)
		}
	})
}

func TestNewestSeesPastAnOpenTransaction(t *testing.T) {
	onNodes(t, 1, func(r *rig) {
		r.Create("t", 1)
		open, x := r.NewClient(kgo.TransactionalID("open")), r.NewClient(kgo.TransactionalID("x"))
		r.Write(r.Kafka, "t", 0, "a=old", "b=old", "c=old", "d=old")
		r.Check(nil, open.BeginTransaction())
		r.Write(open, "t", 0, "a=open", "new=open")
		r.Write(r.Kafka, "t", 0, "b=plain")
		for record, end := range map[string]kgo.TransactionEndTry{"c=committed": kgo.TryCommit, "d=aborted": kgo.TryAbort} {
			r.Check(nil, x.BeginTransaction())
			r.Write(x, "t", 0, record)
			r.Check(nil, x.EndTransaction(r.Context(), end))
		}
		for key, want := range map[string]string{"a": "old", "b": "plain", "c": "committed", "d": "old", "new": absent} {
			if found := r.wantValue(r.Kafka, query(key), want); found.Open != (key == "a" || key == "new") {
				r.Errorf("key %s: open is %t", key, found.Open)
			}
		}
		r.Check(nil, open.EndTransaction(r.Context(), kgo.TryCommit))
		r.wantValue(r.Kafka, query("new"), "open")
	})
}

func TestNewestStopsAtItsLimit(t *testing.T) {
	onNodes(t, 1, func(r *rig) {
		r.Create("t", 1)
		r.Write(r.Kafka, "t", 0, clienttest.Fillers("f", 100)...)
		for key, want := range map[string]error{"f99": nil, "f0": client.ErrSearchLimit, "none": client.ErrSearchLimit} {
			q := query(key)
			q.MaxBytes = 3000
			if _, err := client.Newest(r.Context(), r.Kafka, q); !errors.Is(err, want) {
				r.Errorf("key %s: %v", key, err)
			}
		}
	})
}

func TestNewestDuringCompaction(t *testing.T) {
	onNodes(t, 1, func(r *rig) {
		r.Create("t", 1, "cleanup.policy=compact", "internal.segment.bytes=1100", "min.cleanable.dirty.ratio=0.01")
		r.Write(r.Kafka, "t", 0, append([]string{"k=old"}, clienttest.Fillers("f", 40)...)...)
		r.wantValue(r.Kafka, meanwhile("k", func() {
			r.Write(r.Kafka, "t", 0, append([]string{"k=new"}, clienttest.Fillers("g", 20)...)...)
			r.Await("the end of the old value", func() bool { return r.Committed("t")[0].Offset > 0 })
		}), "new")
		r.wantValue(r.Kafka, query("none"), absent)
	})
}

func TestNewestWithoutTheBucket(t *testing.T) {
	onNodes(t, 1, func(r *rig) {
		r.Create("t", 1, "remote.storage.enable=true", "internal.segment.bytes=1100", "local.retention.bytes=1")
		r.Write(r.Kafka, "t", 0, append([]string{"k=cold"}, clienttest.Fillers("f", 40)...)...)
		r.Await("the eviction", func() bool {
			starts, err := r.Admin.ListLocalLogStartOffsets(r.Context(), "t")
			return err == nil && starts["t"][0].Offset > 0
		})
		r.Bucket.SetHook(func(context.Context, objstore.Call) objstore.Fault { return objstore.Fault{Err: errors.New("away")} })
		r.wantUnavailable(r.Kafka, query("k"))
		r.wantUnavailable(r.Kafka, query("none"))
		r.Bucket.SetHook(nil)
		r.wantValue(r.Kafka, query("k"), "cold")
		r.wantValue(r.Kafka, query("none"), absent)
	}, "ottla.bucket.url=file:///bucket", "ottla.bucket.extent.bytes=800", "remote.log.manager.task.interval.ms=500")
}

// place creates t with one partition, which the first replica leads.
func (r *rig) place(replicas ...int32) {
	resp, err := (&kmsg.CreateTopicsRequest{TimeoutMillis: 10_000, Topics: []kmsg.CreateTopicsRequestTopic{{
		Topic: "t", NumPartitions: -1, ReplicationFactor: -1, ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}},
	}}}).RequestWith(r.Context(), r.Kafka)
	r.Check(nil, err)
	r.Check(nil, client.ErrorForCode(resp.Topics[0].ErrorCode, resp.Topics[0].ErrorMessage))
	clienttest.Elapse(time.Second)
}

func TestNewestDuringAFailover(t *testing.T) {
	onNodes(t, 3, func(r *rig) {
		r.place(2, 3, 1)
		r.Write(r.Kafka, "t", 0, append([]string{"k=v"}, clienttest.Fillers("f", 40)...)...)
		q := meanwhile("k", r.Hosts[2].Kill)
		q.Timeout = time.Minute
		if found := r.wantValue(r.Kafka, q, "v"); found.Broker == 2 {
			r.Error("the dead leader has answered")
		}
	})
}

func TestNewestWithoutALeader(t *testing.T) {
	onNodes(t, 3, func(r *rig) {
		r.place(2)
		r.Write(r.Kafka, "t", 0, "k=v")
		r.Hosts[2].Kill()
		for range 2 { // before and after the cluster knows
			r.wantUnavailable(r.Kafka, query("k"))
			clienttest.Elapse(patience)
		}
	})
}

func TestNewestDistrustsADeposedLeader(t *testing.T) {
	onNodes(t, 3, func(r *rig) {
		r.place(1, 2, 3)
		r.Write(r.Kafka, "t", 0, "a=1")
		for _, other := range []string{"n2", "n3"} {
			r.Net.Cut("n1", other)
			r.Net.Cut(other, "n1")
		}
		connect := func(seed string, reaches func(addr string) bool) *kgo.Client {
			outside := r.Net.Host("outside")
			cl, err := kgo.NewClient(kgo.SeedBrokers(seed), kgo.DisableClientMetrics(), kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
				if !reaches(addr) {
					return nil, fmt.Errorf("no route to %s", addr)
				}
				return outside.Dial(ctx, network, addr)
			}))
			r.Check(nil, err)
			r.Cleanup(cl.Close)
			return cl
		}
		deposed := func(addr string) bool { return strings.HasPrefix(addr, "n1:") }
		majority := connect("n2:9092", func(addr string) bool { return !deposed(addr) })
		r.Await("a new leader", func() bool {
			meta, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("t")}}}).RequestWith(r.Context(), majority)
			return err == nil && len(meta.Topics[0].Partitions) == 1 && meta.Topics[0].Partitions[0].Leader > 1
		})
		r.Write(majority, "t", 0, "k=v")
		r.wantUnavailable(connect("n1:9092", deposed), query("k"))
		r.wantValue(connect("n1:9092", func(string) bool { return true }), query("k"), "v")
		r.Net.HealAll()
	})
}
