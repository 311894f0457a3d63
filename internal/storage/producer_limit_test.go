package storage

import (
	"errors"
	"testing"

	"ottla/internal/record"
)

// finish leaves the producer id of a committed transaction in the log.
func (o *oneLog) finish(id int64) {
	o.t.Helper()
	o.write(1, txn(id, 0))
	if err := o.mark(id, 0, true, 0); err != nil {
		o.t.Fatal(err)
	}
}

// first sends the first batch of a producer, or its retry, and returns the offset.
func (o *oneLog) first(id int64) int64 {
	o.t.Helper()
	return o.write(1, record.BuilderOptions{Producer: &record.ProducerInfo{ID: id}}).BaseOffset
}

// The partition of the other producers has more ids than any of Flink's.
func TestFinishedTransactionsDisplaceNoProducerOfAnotherPartition(t *testing.T) {
	const limit, producers = 320, 100
	o := newLogTest(t, func(o *Options) { o.Producers.IDsMax = limit })
	shared := o.Log
	for id := range int64(producers) {
		o.first(id)
	}
	for partition := range int32(16) {
		o.Log = must(o.m.Create(TopicPartition{Topic: "sink", Partition: partition}, o.o.Default, [16]byte{}))(t)
		for id := range int64(40) {
			o.finish(1000 + id)
		}
	}
	if known := o.m.env.limit.known.Load(); known > limit {
		t.Errorf("%d producer ids", known)
	}
	o.Log = shared
	for id := range int64(producers) {
		if at := o.first(id); at != id {
			t.Fatalf("the retry of producer %d is stored again, at %d", id, at)
		}
	}
	o.close()
}

func TestOnlyUnfinishedProducerIDsAreAtRisk(t *testing.T) {
	o := newLogTest(t, func(o *Options) { o.Producers.IDsMax = 100 })
	want := func(when string, n int) {
		t.Helper()
		byTopic := 0
		o.m.ProducerIDsByTopic(func(_ string, ids int) { byTopic += ids })
		if got, _ := o.m.ProducerIDs(); got != int64(n) || byTopic != n {
			t.Errorf("%s: %d ids, by topic %d, want %d", when, got, byTopic, n)
		}
	}
	o.first(1)
	for id := range int64(300) {
		o.finish(1000 + id)
	}
	want("beside finished transactions", 1)
	end := o.EndOffset()
	o.write(1, txn(1299, 1))
	want("with a producer's next transaction", 2)
	o.reopen()
	want("after a restart", 2)
	if err := o.TruncateTo(end); err != nil {
		t.Fatal(err)
	}
	want("after a truncation", 1)
	o.env.producerExpiryMs.Store(1000)
	o.time.ms += 2000
	o.ExpireProducers()
	want("after the expiry", 0)
	o.close()
}

// The node is killed while a flood of ids makes it forget some. Recovery finds them all again.
func TestKillWhileProducerIDsAreForgotten(t *testing.T) {
	const limit, flood = 100, 500
	o := newLogTest(t, func(o *Options) { o.Producers.IDsMax = limit })
	flooded := o.Log
	o.Log = must(o.m.Create(TopicPartition{Topic: "quiet", TopicID: [16]byte{2}}, o.o.Default, [16]byte{}))(t)
	o.first(1)
	quiet := o.Log
	o.Log = flooded
	o.write(1, txn(2, 0))
	var last int64
	for id := range int64(flood) {
		last = o.first(1000 + id)
	}
	if err := errors.Join(flooded.Flush(), quiet.Flush()); err != nil {
		t.Fatal(err)
	}
	o.down(false)
	if err := o.up(); err != nil {
		t.Fatal(err)
	}

	if n := o.ProducerCount(); n > limit {
		t.Errorf("%d producer ids after the start", n)
	}
	if at := o.first(1000 + flood - 1); at != last {
		t.Errorf("the retry of the newest producer is at %d, not %d", at, last)
	}
	if _, err := o.from(1000, 0, 1, 1); err != nil {
		t.Errorf("the next batch of a forgotten producer: %v", err)
	}
	if at := o.write(1, txn(2, 0)).BaseOffset; at != 0 {
		t.Errorf("the retry in the open transaction is at %d", at)
	}
	o.Log = o.m.Log("quiet", 0)
	if at := o.first(1); at != 0 {
		t.Errorf("the retry in another partition is at %d", at)
	}
	o.close()
}
