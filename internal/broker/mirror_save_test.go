package broker

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	mirrors "ottla/internal/mirror/link"
)

// failOverBefore leaves some values only on the old side, each in a batch of its own.
func failOverBefore(a, b *site, values ...string) {
	b.follow(a.addrs()...)
	b.awaitCopy(a, "t")
	b.promote(mirrors.Command{Action: mirrors.Failover})
	for _, value := range values {
		a.write("t", value)
	}
}

func TestReversalSavesAllUnderAQuota(t *testing.T) {
	withSites(t, 1, func(t *testing.T, a, b *site) {
		values := slices.Repeat([]string{strings.Repeat("x", 100_000)}, 6)
		failOverBefore(a, b, values...)
		a.at("").setQuota("user", "consumer_byte_rate", 10_000)
		a.at("").setQuota("user", "producer_byte_rate", 5000)
		if saved := a.reverse(b).Saved; len(saved) != 1 || saved[0].Records != 6 {
			t.Fatalf("saved: %+v", saved[0])
		}
	})
}

// misplacing spoils a copy without an error. It hides a record from the consumer, or produces it to another topic.
type misplacing string

func (m misplacing) OnFetchRecordBuffered(r *kgo.Record) {
	if m == "reading" && string(r.Value) == "second" {
		r.Offset += 100
	}
}

func (m misplacing) OnProduceRecordBuffered(r *kgo.Record) {
	if m == "writing" && string(r.Value) == "second" {
		r.Topic = "elsewhere"
	}
}

func TestReversalKeepsTheOriginalsOfAnIncompleteCopy(t *testing.T) {
	t.Parallel()
	for _, fault := range []misplacing{"reading", "writing"} {
		t.Run(string(fault), func(t *testing.T) {
			withSites(t, 1, func(t *testing.T, a, b *site) {
				failOverBefore(a, b, "first", "second")
				a.place("elsewhere", a.ids...)
				r := a.reversal(b)
				r.ConnectOld = func(ctx context.Context, opts ...kgo.Opt) (*kgo.Client, error) {
					return a.newClient(ctx, append(opts, kgo.WithHooks(fault))...)
				}
				if out, err := r.Run(t.Context()); !strings.Contains(fmt.Sprint(err), "only 1 of the 2 records") {
					t.Fatalf("the reversal ends with %v: %+v", err, out)
				}
				a.awaitValues("t", "first", "second")
				a.awaitValues(a.reverse(b).Saved[0].As, "first", "first", "second")
			})
		})
	}
}

// afterWrite calls a function for each acknowledged record.
type afterWrite func(*kgo.Record)

func (f afterWrite) OnProduceRecordUnbuffered(r *kgo.Record, _ error) { f(r) }

func TestReversalKeepsTheOriginalsOfATrimmedCopy(t *testing.T) {
	withSites(t, 1, func(t *testing.T, a, b *site) {
		failOverBefore(a, b, "first", "second")
		trim := afterWrite(func(r *kgo.Record) {
			kadm.NewClient(a.admin).DeleteRecords(t.Context(), kadm.Offsets{r.Topic: {0: {Topic: r.Topic, At: 1}}})
		})
		r := a.reversal(b)
		r.ConnectOld = func(ctx context.Context, opts ...kgo.Opt) (*kgo.Client, error) {
			return a.newClient(ctx, append(opts, kgo.WithHooks(trim))...)
		}
		if _, err := r.Run(t.Context()); !strings.Contains(fmt.Sprint(err), "only 1 of the 2 records") {
			t.Fatalf("the reversal ends with %v", err)
		}
		a.awaitValues("t", "first", "second")
	})
}
