package txn

import (
	"errors"
	"reflect"
	"testing"
	"time"

	"ottla/internal/coordinator"
	"ottla/internal/record"
	"ottla/internal/storage"
)

// TestBetweenGuardAndAppend changes the log while a leader waits for the coordinator.
func TestBetweenGuardAndAppend(t *testing.T) {
	marker := func(p Producer, v2 bool) func(*storage.Log) error {
		return func(log *storage.Log) error {
			info := record.ProducerInfo{ID: p.ID, Epoch: p.Epoch, BaseSequence: record.NoSequence}
			batch, _ := record.EndTxnBatch(record.BuilderOptions{Producer: &info}, time.Now().UnixMilli(), record.EndTxnMarker{})
			_, err := log.AppendAsLeader(batch, storage.AppendOptions{Origin: record.Coordinator, Txn: storage.TxnCheck{V2: v2}})
			return err
		}
	}
	nothing := func(*storage.Log) error { return nil }
	for _, c := range []struct {
		name      string
		v2        bool
		sequence  int32
		meanwhile func(*storage.Log) error
		want      error
	}{
		{"its transaction ends (KAFKA-14884)", false, 0, marker(Producer{1, 5}, false), storage.ErrInvalidTxnState},
		{"the transaction before ends (KAFKA-18575)", true, 0, marker(Producer{1, 5}, true), nil},
		{"it is fenced (KAFKA-19690)", false, 0, marker(Producer{1, 6}, false), storage.ErrInvalidProducerEpoch},
		{"another producer's transaction ends", false, 0, marker(Producer{2, 5}, false), nil},
		{"an old client goes on after its state expired", false, 3, marker(Producer{2, 5}, false), nil},
		{"a new client begins in the middle", true, 3, marker(Producer{2, 5}, false), storage.ErrOutOfOrderSequence},
		{"an old client begins an empty log in the middle", false, 3, nothing, storage.ErrOutOfOrderSequence},
		{"an earlier batch is not verified (KAFKA-14920)", false, 3, func(log *storage.Log) error {
			log.Guard(record.ProducerInfo{ID: 1, Epoch: 5}, false)
			return nil
		}, storage.ErrOutOfOrderSequence},
		{"the log is truncated", false, 0, func(log *storage.Log) error {
			return errors.Join(marker(Producer{2, 0}, false)(log), log.TruncateTo(0))
		}, storage.ErrFencedEpoch},
	} {
		log := newLogs(t, 1)[0]
		info := record.ProducerInfo{ID: 1, Epoch: 5, BaseSequence: c.sequence}
		check, _ := log.Guard(info, c.v2)
		if err := c.meanwhile(log); err != nil {
			t.Fatal(err)
		}
		if err := appendValue(log, info, check, 0); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", c.name, err, c.want)
		}
	}
}

// The marker for a hanging transaction must not end a batch that the coordinator has verified since.
func TestDoubt(t *testing.T) {
	log, info := newLogs(t, 1)[0], record.ProducerInfo{ID: 1}
	write := func() (unverified bool) {
		check, open := log.Guard(info, true)
		if err := appendValue(log, info, check, 0); err != nil {
			t.Fatal(err)
		}
		info.BaseSequence++
		return open
	}
	abort := func(check storage.TxnCheck) error {
		batch, _ := (&coordinator.Transaction{ProducerID: 1, End: &record.EndTxnMarker{}}).Marker(time.Now())
		_, err := log.AppendAsLeader(batch, storage.AppendOptions{Origin: record.Coordinator, Txn: check})
		return err
	}
	write()
	seen := log.OpenTransactions()[0]
	check, _ := log.Doubt(seen)
	if write() {
		t.Error("a batch of a doubted transaction is not verified")
	}
	if err := abort(check); !errors.Is(err, storage.ErrInvalidTxnState) {
		t.Errorf("the marker after a new batch: %v", err)
	}
	check, _ = log.Doubt(seen)
	if err := abort(check); err != nil {
		t.Errorf("the marker without one: %v", err)
	}
	write()
	if _, open := log.Doubt(seen); open || !write() {
		t.Error("the next transaction is doubted")
	}
}

func FuzzInquiry(f *testing.F) {
	f.Add((&inquiry{proof: true, shards: []int32{0, 7}, suspects: []suspect{{topicPartition{"t", 3}, Producer{9, 2}, 4}}}).encode())
	f.Add((&inquiry{suspects: make([]suspect, maxSuspects+1)}).encode())
	f.Fuzz(func(t *testing.T, body []byte) {
		q, ok := parseInquiry(body)
		if len(q.suspects) > maxSuspects {
			t.Fatalf("%d suspects", len(q.suspects))
		}
		if again, _ := parseInquiry(q.encode()); ok && !reflect.DeepEqual(q, again) {
			t.Errorf("%v is read back as %v", q, again)
		}
	})
}
