package broker

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/delay/header"
	"ottla/internal/protocol"
	"ottla/internal/record"
)

// sendMany sends one batch of similar records of 1,000 bytes.
func (r delayRig) sendMany(codec record.Compression, count int, delay time.Duration) {
	r.Helper()
	b := record.NewBuilder(record.BuilderOptions{Compression: codec, Codecs: record.NewCodecs()})
	for i := range count {
		b.Append(time.Now().UnixMilli(), nil, fmt.Appendf(nil, "%01000d", i), record.Header{Key: []byte(header.DelayMs), Value: fmt.Append(nil, delay.Milliseconds())})
	}
	batch, _ := b.Build()
	got := ask[*kmsg.ProduceResponse](r.leaderOf("later"), 9, produceOf("later", 0, -1, batch)).Topics[0].Partitions[0]
	wantCode(r, "the batch", got.ErrorCode, protocol.None)
}

func TestDelayedRecordsStayCompressed(t *testing.T) {
	withDelays(t, 1, func(t *testing.T, r delayRig) {
		const count = 2000
		r.sendMany(record.Gzip, count, time.Minute)
		elapse(time.Second)
		spilled := r.state().DiskBytes
		elapse(2 * time.Minute)
		target, _ := r.nodes[1].replicas.Partition("t", 0)
		t.Logf("%d bytes in temporary files, %d in the target", spilled, target.Size())
		if delivered := r.nodes[1].delays.Delivered(); delivered != count || spilled == 0 || max(spilled, target.Size()) > count*1000/10 {
			t.Errorf("%d records are delivered, and a tenth of their size is %d", delivered, count*1000/10)
		}
	}, "ottla.delay.memory.bytes=1048576")
}

func (r delayRig) wantSent(what string, want protocol.Code, headers ...any) {
	r.Helper()
	elapse(2 * time.Second) // for the next measurement
	if code, message := r.leaderOf("later").sendLater("v", headers...); code != want {
		r.Errorf("%s: got %v, %q, want %v", what, code, message, want)
	}
}

func TestStorageQuotaCountsDeliveredRecordsWhenSpaceIsScarce(t *testing.T) {
	withDelays(t, 1, func(t *testing.T, r delayRig) {
		r.set("later", "ottla.quota.storage.bytes", "50000")
		r.send("reminder", header.DelayMs, time.Hour.Milliseconds()) // it keeps the log
		r.sendMany(record.None, 100, 0)
		elapse(time.Minute)
		r.wantSent("with room on the disk", protocol.None)
		u, _ := r.world(1).mem.Usage("/")
		r.world(1).leaveFree(int64(u.Total-u.Free) / 4)
		r.wantSent("with a fifth of the disk", protocol.PolicyViolation)
	})
}

func TestStorageQuotaCountsPendingRecords(t *testing.T) {
	withDelays(t, 1, func(t *testing.T, r delayRig) {
		r.set("later", "ottla.quota.storage.bytes", "50000")
		r.send("reminder", header.DelayMs, time.Hour.Milliseconds(), header.ID, "first") // it keeps the log
		r.sendMany(record.None, 100, time.Minute)
		r.wantSent("beside pending records", protocol.PolicyViolation)
		r.wantSent("a cancel", protocol.None, header.Cancel, "other")
		r.nodes[1].createInternalTopic(t.Context(), config.TransactionsTopic)
		x := &transactor{TB: t, leader: r.leaderOf, old: true}
		x.initialize()
		x.add("later") // for cancels in a transaction
		x.ok(x.end(true))
		elapse(time.Minute)
		r.wantSent("beside delivered records", protocol.None)

		r.sendMany(record.None, 500, 0)
		elapse(time.Minute)
		r.wantSent("beside a log of ten times the quota", protocol.PolicyViolation)
		r.wantSent("the cancel of the reminder", protocol.None, header.Cancel, "first")
		elapse(time.Minute)
		r.wantSent("beside records below the log start", protocol.None)
	})
}

func TestCancelsCannotFillTheDisk(t *testing.T) {
	withDelays(t, 1, func(t *testing.T, r delayRig) {
		r.set("later", "ottla.quota.storage.bytes", "50000")
		r.sendMany(record.None, 100, time.Hour)
		r.wantSent("a large cancel", protocol.PolicyViolation, header.Cancel, strings.Repeat("x", 100_000))
		id, code := strings.Repeat("x", 3900), protocol.None
		for sent := 0; code == protocol.None; sent += len(id) {
			if sent > 5<<20 {
				t.Fatalf("%d bytes of cancels have passed the quota", sent)
			}
			code, _ = r.leaderOf("later").sendLater("v", header.Cancel, id)
		}
		if !kerr.IsRetriable(kerr.ErrorForCode(int16(code))) {
			t.Errorf("a producer gives up its cancel after %v", code)
		}
		r.wantSent("an ordinary cancel", protocol.None, header.Cancel, "id")
	})
}

func TestCancelNeedsNoSchema(t *testing.T) {
	withDelays(t, 1, func(t *testing.T, r delayRig) {
		for _, topic := range []string{"t", "later"} {
			r.set(topic, "confluent.value.schema.validation", "true")
			r.wantSent("a record", protocol.RequestTimedOut) // this node has no registry
			r.wantSent("a cancel", protocol.None, header.Cancel, "id")
		}
	})
}

func TestDeliveryTimeInAnotherFormIsRefusedWithItsNumber(t *testing.T) {
	withDelays(t, 1, func(t *testing.T, r delayRig) {
		for _, text := range []string{"1800000000", "1800000000000000", "2027-01-15T08:00:00Z"} {
			r.wantRefused("write 1800000000000", "v", header.DeliverAt, text)
		}
		r.wantRefused("write 90000", "v", header.DelayMs, "90s")
		r.wantRefused("in any unit", "v", header.DeliverAt, strings.Repeat("1", 14))
		r.wantRefused("may be a date", "v", header.DeliverAt, "202701150800")
	})
}
