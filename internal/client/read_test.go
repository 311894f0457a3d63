package client_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/fetch"
	"ottla/internal/testkit/clienttest"
)

var everything = client.Span{From: client.AtStart, Until: client.AtEnd}

// writeLarge writes batches of 100 kB that do not compress.
func (r *rig) writeLarge(topic string, partition int32, n int) {
	value, random := make([]byte, 100_000), rand.NewChaCha8([32]byte{})
	for i := range n {
		random.Read(value)
		r.Write(r.Kafka, topic, partition, fmt.Sprintf("k%d=%s", i, value))
	}
}

// read calls each with the number of records before.
func (r *rig) read(ctx context.Context, s client.Selection, reader fetch.Reader, each func(int64)) (_ int64, err error) {
	reader.Client = r.NewClient(fetch.ReaderOptions(kgo.FetchMaxBytes(1))...)
	if reader.Left, err = client.PlanRead(ctx, reader.Client, s); err != nil {
		return 0, err
	}
	reader.Each = func(*kgo.Record, int32) error {
		each(reader.Done)
		return nil
	}
	err = reader.Run(ctx)
	return reader.Done, err
}

func TestACopyIsWholeUnderAQuota(t *testing.T) {
	for _, quota := range []string{"consumer_byte_rate", "producer_byte_rate"} {
		for _, rate := range []float64{1000, 20_000, 70_000} {
			t.Run(fmt.Sprint(quota, rate), func(t *testing.T) {
				onNodes(t, 1, func(r *rig) {
					r.Create("from", 1)
					r.Create("to", 1)
					records := 3 + int(rate)/1000
					r.writeLarge("from", 0, records)
					r.LimitAll(quota, rate)
					copied, err := client.Copy(r.Context(), r.Connect, r.Connect, client.CopyOptions{Source: "from", Target: "to", Span: everything, Timeout: 5 * time.Second})
					r.Check(nil, err)
					r.LimitAll(quota, 1e9)
					if got := len(r.Committed("to")); got != records || !copied.Complete {
						r.Errorf("copied %d of %d records: %+v", got, records, copied)
					}
				})
			})
		}
	}
}

func TestThePausesOfAQuotaAreNoTimeout(t *testing.T) {
	onNodes(t, 1, func(r *rig) {
		r.Create("t", 1)
		r.writeLarge("t", 0, 4)
		r.LimitAll("consumer_byte_rate", 2000)
		for range 2 { // the second connection begins above the quota
			found, err := client.Newest(r.Context(), r.NewClient(), client.KeyQuery{Topic: "t", Key: client.Key{Bytes: []byte("k3")}, Timeout: time.Second})
			if err != nil || found.Record == nil {
				r.Errorf("found %+v, %v", found, err)
			}
		}
	})
}

func TestAReadIsWholeThroughAChangeOfLeaders(t *testing.T) {
	for _, after := range []int64{-1, 2} {
		t.Run(fmt.Sprint(after), func(t *testing.T) {
			onNodes(t, 3, func(r *rig) {
				r.PlaceOn("t", []int32{3, 1, 2})
				r.writeLarge("t", 0, 10)
				kill := func(done int64) {
					if done == after {
						r.Hosts[3].Kill()
					}
				}
				kill(-1)
				if got, err := r.read(r.Context(), client.Selection{Topics: []string{"t"}, Span: everything}, fetch.Reader{}, kill); got != 10 || err != nil {
					r.Errorf("read %d of 10 records, %v", got, err)
				}
			})
		})
	}
}

func TestAReadFailsIfRecordsAreDeletedAheadOfIt(t *testing.T) {
	for _, start := range []int64{7, 10} {
		t.Run(fmt.Sprint(start), func(t *testing.T) {
			onNodes(t, 1, func(r *rig) {
				r.Create("t", 1)
				r.writeLarge("t", 0, 10)
				var noted error
				_, err := r.read(r.Context(), client.Selection{Topics: []string{"t"}, Span: everything}, fetch.Reader{Removed: func(err error) { noted = err }}, func(int64) {
					r.Check(r.Admin.DeleteRecords(r.Context(), kadm.Offsets{"t": {0: {Topic: "t", At: start}}}))
				})
				if !strings.Contains(fmt.Sprint(err), "incomplete") || !strings.Contains(fmt.Sprint(noted), fmt.Sprintf("to %d were deleted", start-1)) {
					r.Errorf("ended with %v after %v", err, noted)
				}
			})
		})
	}
}

func TestAPartitionWithoutALeaderHidesNoOther(t *testing.T) {
	onNodes(t, 3, func(r *rig) {
		r.PlaceOn("t", []int32{1}, []int32{3})
		r.Write(r.Kafka, "t", 0, "a=1")
		r.Write(r.Kafka, "t", 1, "b=2")
		r.Net.Isolate("n3")
		clienttest.Elapse(time.Minute)
		names := func(err error) bool { return strings.Contains(fmt.Sprint(err), "partition t:1 has no leader") }
		s := client.Selection{Topics: []string{"t"}, Span: everything}
		if _, err := client.PlanRead(r.Context(), r.NewClient(), s); !names(err) {
			r.Errorf("a plan of all: %v", err)
		}
		s.Partitions = []int32{0}
		if got, err := r.read(r.Context(), s, fetch.Reader{}, func(int64) {}); got != 1 || err != nil {
			r.Errorf("read %d records of partition 0, %v", got, err)
		}
		q := client.PageQuery[string]{Topic: "t", Span: everything, Limit: 5, Row: func(r *kgo.Record) (string, bool) { return string(r.Key), true }}
		page, err := client.ReadPage(r.Context(), r.NewClient(), q)
		if fmt.Sprint(page.Rows) != "[a]" || !names(page.Offline) || err != nil {
			r.Errorf("the page is %+v, %v", page, err)
		}

		var offline error
		s.Partitions, s.Span, s.Offline = nil, client.Span{From: client.AtStart}, func(err error) { offline = err }
		ctx, cancel := context.WithTimeout(r.Context(), 2*time.Minute)
		defer cancel()
		if got, err := r.read(ctx, s, fetch.Reader{Count: 2}, func(int64) { r.Net.HealAll() }); got != 2 || !names(offline) || err != nil {
			r.Errorf("a read without an end got %d records, %v, %v", got, offline, err)
		}
		q.Cursor = page.End
		if page, err = client.ReadPage(r.Context(), r.NewClient(), q); fmt.Sprint(page.Rows) != "[b]" || page.Offline != nil || err != nil {
			r.Errorf("the next page is %+v, %v", page, err)
		}
	})
}
