package interop

import (
	"cmp"
	"context"
	"maps"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
	"ottla/interop/target"
)

// A million records pass one that keeps failing on Ottla. Then Kafka starts in the folder, with
// that state and with configs of the group that it does not know.
func TestKafkaLoadsStateOfBackoff(t *testing.T) {
	if !target.Long() {
		t.Skip("needs OTTLA_TEST=long")
	}
	const records = 1_000_000
	kafka := startQueue(t, target.Kafka, 1)
	ottla, err := target.TakeOver(t, kafka)
	if err != nil {
		t.Fatal(err)
	}
	stop := func(b *target.Broker) {
		if err := b.Stop(); err != nil {
			t.Fatal(err)
		}
	}
	stop(kafka)
	start(t, ottla)
	configureQueue(t, ottla, map[string]string{
		"share.delivery.count.limit": "10", "ottla.share.retry.backoff.ms": "2000", "ottla.share.retry.backoff.max.ms": "600000", "ottla.share.record.ttl.ms": "86400000",
	})
	addJobs(t, ottla, records)
	began, failures, passed := time.Now(), int32(0), 0
	workUntil(t, ottla, func(r *kgo.Record) bool {
		if r.Offset == 0 {
			failures++
			r.Ack(kgo.AckRelease)
			return false
		}
		r.Ack([]kgo.AckStatus{kgo.AckReject, kgo.AckAccept}[min(r.Offset%100, 1)])
		passed++
		return passed == records
	})
	t.Logf("%d records passed one that failed %d times, in %v", passed, failures, time.Since(began))
	stop(ottla)

	start(t, kafka)
	addJobs(t, kafka, 1)
	got := map[int64]bool{}
	workUntil(t, kafka, func(r *kgo.Record) bool {
		if got[r.Offset] = true; r.Offset == 0 && r.DeliveryCount() <= failures {
			t.Errorf("after %d failures Kafka counts %d deliveries", failures, r.DeliveryCount())
		}
		r.Ack(kgo.AckAccept)
		return r.Offset > 0
	})
	if !maps.Equal(got, map[int64]bool{0: true, records + 1: true}) {
		t.Errorf("Kafka delivers the offsets %v", got)
	}
	configureQueue(t, kafka, map[string]string{"share.delivery.count.limit": "9"})

	cl := queueClient(t, kafka)
	defer cl.Close()
	detached := &kmsg.ShareFetchRequest{GroupID: new("q"), MemberID: new("T3R0bGEtaW50ZXJvcC0wMA"), ShareSessionEpoch: protocol.DetachedEpoch}
	if resp, err := detached.RequestWith(callContext(t), cl); err != nil || resp.ErrorCode != kerr.ShareSessionNotFound.Code {
		t.Errorf("Kafka answers a detached fetch with %+v, %v", resp, err)
	}
}

func queueClient(t *testing.T, b *target.Broker, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(b.Addr))...)
	if err != nil {
		t.Fatal(err)
	}
	return cl
}

func configureQueue(t *testing.T, b *target.Broker, configs map[string]string) {
	t.Helper()
	cl := queueClient(t, b)
	defer cl.Close()
	group := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "q"}
	for name, value := range configs {
		group.Configs = append(group.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value})
	}
	req := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{group}}
	if resp, err := req.RequestWith(callContext(t), cl); err != nil {
		t.Fatal(err)
	} else if r := resp.Resources[0]; r.ErrorCode != 0 {
		t.Errorf("%s refuses %v: %v: %s", b.Kind, configs, kerr.ErrorForCode(r.ErrorCode), *cmp.Or(r.ErrorMessage, new("")))
	}
}

func addJobs(t *testing.T, b *target.Broker, n int) {
	t.Helper()
	cl := queueClient(t, b, kgo.DefaultProduceTopic("jobs"), kgo.ProducerBatchMaxBytes(16<<10))
	defer cl.Close()
	first := kgo.AbortingFirstErrPromise(cl)
	for i := range n {
		cl.Produce(t.Context(), kgo.StringRecord(strconv.Itoa(i)), first.Promise())
	}
	if err := first.Err(); err != nil {
		t.Fatal(err)
	}
}

// workUntil passes the records of "q" to each, until it has returned true.
func workUntil(t *testing.T, b *target.Broker, each func(*kgo.Record) bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	cl := queueClient(t, b, kgo.ShareGroup("q"), kgo.ConsumeTopics("jobs"), kgo.FetchMaxWait(100*time.Millisecond))
	defer cl.Close()
	for done := false; !done; {
		for r := range cl.PollFetches(ctx).RecordsAll() {
			done = each(r) || done
		}
		if err := cmp.Or(cl.FlushAcks(ctx), ctx.Err()); err != nil {
			t.Fatalf("%s: %v", b.Kind, err)
		}
	}
}
